"""Groups and joins the pairs of one partition. Neither the partition nor one group has to fit in memory."""

from __future__ import annotations

import collections
import functools
import itertools
import operator
from collections.abc import Iterable, Iterator
from typing import Any

from . import _hashing, _memory
from ._combining import Buckets, Pairs
from .resultiterable import ResultIterable, Segment, SpilledIterable

# Spilled values are pickled in segments of this many. A segment of more bytes stays on disk until
# it is iterated over, and a smaller one moves with its key.
_SEGMENT_LENGTH = 4096
_MAX_INLINE = 4 << 10


class _Groups:
    """The values of each key, for each of several inputs."""

    def __init__(self, sides: int, site: str) -> None:
        self.tables: list[dict[Any, ResultIterable]] = [collections.defaultdict(ResultIterable) for _ in range(sides)]
        self.buckets: Buckets | None = None  # set once the groups have spilled
        self._site = site
        self._gauge = _memory.Gauge()

    def add(self, side: int, pairs: Pairs) -> None:
        table, pair = self.tables[side], (None, None)
        try:
            for run in self._gauge.runs(pairs):
                for pair in run:
                    key, value = pair
                    table[key].append(value)
                if self._gauge.full():
                    self._spill()
        except (TypeError, ValueError):
            _hashing.check_pair(pair, self._site)
            raise

    def items(self) -> Iterator[tuple[Any, tuple[Any, ...]]]:
        """Returns each key with its values from each side."""
        if self.buckets is None:
            keys = dict.fromkeys(itertools.chain.from_iterable(self.tables))
            return zip(keys, zip(*(map(table.__getitem__, keys) for table in self.tables)))
        self._spill()
        return ((key, self._restore(parts)) for key, parts in self.buckets.merged(operator.iadd, self._site))

    def _spill(self) -> None:
        self.buckets = self.buckets or Buckets()
        for side, table in enumerate(self.tables):
            self.buckets.add(table, functools.partial(self._parts, self.buckets.spill, side))
            table.clear()
        self._gauge.emptied()

    def _parts(self, spill: _memory.Spill, side: int, key: Any) -> list[tuple[int, int, Segment]]:
        """Returns the side, the length and the segment of each part of a key's values."""
        values, parts = self.tables[side][key], []
        for start in range(0, len(values), _SEGMENT_LENGTH):
            part = values[start : start + _SEGMENT_LENGTH]
            data = _memory.dumps(part)
            segment: Segment = data if len(data) <= _MAX_INLINE else spill.append(data)
            parts.append((side, len(part), segment))
        return parts

    def _restore(self, parts: list[tuple[int, int, Segment]]) -> tuple[Any, ...]:
        assert self.buckets is not None
        groups: list[Any] = []
        for side in range(len(self.tables)):
            own = [part for part in parts if part[0] == side]
            group = SpilledIterable(self.buckets.spill, [part[2] for part in own], sum(part[1] for part in own))
            groups.append(ResultIterable(group) if all(isinstance(part[2], bytes) for part in own) else group)
        return tuple(groups)


def group(site: str, pairs: Pairs) -> Iterable[tuple[Any, Any]]:
    groups = _Groups(1, site)
    groups.add(0, pairs)
    if groups.buckets is None:
        return groups.tables[0].items()
    return ((key, sides[0]) for key, sides in groups.items())


def cogroup(site: str, *inputs: Pairs) -> Iterator[tuple[Any, tuple[Any, ...]]]:
    groups = _Groups(len(inputs), site)
    for side, pairs in enumerate(inputs):
        groups.add(side, pairs)
    return groups.items()


def join(site: str, keep_left: bool, keep_right: bool, left: Pairs, right: Pairs) -> Iterator[tuple[Any, Any]]:
    """Joins two inputs. The flags say whether a side's unmatched pairs are kept, with None for the other value."""
    groups = _Groups(2, site)
    groups.add(1, right)
    no_left, no_right = (None,) * keep_right, (None,) * keep_left
    if groups.buckets is None and not keep_right:  # the left side can stream past the table
        get = groups.tables[1].get
        return ((key, (v, w)) for key, v in left for w in get(key, no_right))
    groups.add(0, left)
    return ((key, (v, w)) for key, (vs, ws) in groups.items() for v in vs or no_left for w in ws or no_right)


def product(left: Iterable[Any], right: Iterable[Any]) -> Iterator[tuple[Any, Any]]:
    """Yields each element of left with each of right."""
    for _, rights in group("cartesian", ((None, element) for element in right)):
        yield from ((x, y) for x in left for y in rights)
