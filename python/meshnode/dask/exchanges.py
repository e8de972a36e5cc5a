"""What a task of a disk shuffle gets in place of its partd store (see shuffles).

An exchange starts with the task's incoming pieces, and has the methods of a store that Dask calls.
Afterward, split returns one outgoing piece for each bundle, which is a list of parts. It also sets
division, which differs between two runs of a task if they have divided their rows differently.
"""

from __future__ import annotations

import collections
import marshal
import zlib
from typing import Any


class ListExchange:
    """The exchange of a bag. A piece maps parts to their elements."""

    def __init__(self, pieces: list[dict[int, list[Any]]]) -> None:
        self._parts: dict[int, list[Any]] = collections.defaultdict(list)
        self.division = 0
        for piece in pieces:
            self.append(piece)

    def append(self, data: dict[int, list[Any]], **options: Any) -> None:
        for part, elements in data.items():
            self._parts[part] += elements

    def get(self, part: int, **options: Any) -> list[Any]:
        return self._parts[part]

    def split(self, bundles: list[list[int]]) -> list[Any]:
        sums = [(part, _checksum(self._parts[part])) for parts in bundles for part in parts if part in self._parts]
        self.division = zlib.crc32(repr(sums).encode())
        return [{part: self._parts[part] for part in parts if part in self._parts} for parts in bundles]


class FrameExchange:
    """The exchange of a dataframe in which a column has the part of each row. A piece is a dataframe or None."""

    def __init__(self, column: str, pieces: list[Any]) -> None:
        self._column = column
        self._frames = [piece for piece in pieces if piece is not None]
        self.division = 0

    def append(self, data: dict[Any, Any], **options: Any) -> None:
        self._frames += data.values()

    def get(self, part: int, **options: Any) -> Any:
        if not self._frames:
            return []
        frame = self._concat()
        selected = frame[self._column].to_numpy() == part
        return frame if selected.all() else frame[selected]

    def drop(self) -> None:
        self._frames.clear()

    def split(self, bundles: list[list[int]]) -> list[Any]:
        if not self._frames or not bundles:
            return [None] * len(bundles)
        import numpy
        import pandas

        frame = self._concat()
        # Rows whose part no task reads get the position -1, and so the extra bundle at the end.
        positions = pandas.Index([part for parts in bundles for part in parts]).get_indexer(frame[self._column])
        owners = [index for index, parts in enumerate(bundles) for _ in parts] + [len(bundles)]
        bundle = numpy.array(owners, numpy.min_scalar_type(len(bundles)))[positions]
        self.division = zlib.crc32(positions.astype(numpy.int32))
        ends = numpy.bincount(bundle, minlength=len(bundles)).cumsum()
        groups = numpy.split(numpy.argsort(bundle, kind="stable"), ends)[: len(bundles)]
        # Slices would be cheaper, but one piece would keep the memory of all others alive.
        return [frame.take(rows) if len(rows) else None for rows in groups]

    def _concat(self) -> Any:
        if len(self._frames) > 1:
            from dask.dataframe.dispatch import concat

            self._frames = [concat(self._frames, uniform=True)]
        return self._frames[0]


def _checksum(elements: list[Any]) -> tuple[int, int]:
    """Summarizes elements in any order. Objects count only by their number, since their pickles can vary."""
    try:
        return len(elements), sum(zlib.crc32(marshal.dumps(element, 2)) for element in elements)
    except ValueError:
        return len(elements), 0


def append_frame(frame: Any, column: str, parts: Any, exchange: FrameExchange) -> None:
    """Replaces Dask's writer, which builds one dataframe for each part."""
    exchange.append({None: frame})
