"""The values of one key, as groupByKey and cogroup return them."""

from __future__ import annotations

import itertools
import pickle
from collections.abc import Iterator
from typing import TYPE_CHECKING, Any, Union

if TYPE_CHECKING:
    from ._memory import Spill

# A pickled list of values, or its extent in a scratch file.
Segment = Union[bytes, tuple[int, int]]


class ResultIterable(list[Any]):
    """Values in memory. Programs should only iterate over them and take their length."""

    __slots__ = ()

    @property
    def data(self) -> list[Any]:
        return list(self)


class SpilledIterable:
    """Values that each iteration reads from a scratch file, so that they need not fit in memory."""

    def __init__(self, spill: Spill, segments: list[Segment], length: int) -> None:
        self._spill = spill
        self._segments = segments
        self._length = length

    def __iter__(self) -> Iterator[Any]:
        load = self._spill.load
        return itertools.chain.from_iterable(
            pickle.loads(segment) if isinstance(segment, bytes) else load(segment) for segment in self._segments
        )

    def __len__(self) -> int:
        return self._length

    def __reduce__(self) -> Any:
        return ResultIterable, (), None, iter(self)

    @property
    def data(self) -> list[Any]:
        return list(self)
