"""Sorts the pairs of one partition, and chooses the boundaries between sorted partitions."""

from __future__ import annotations

import heapq
import itertools
import operator
from collections.abc import Iterable, Iterator
from typing import Any, Callable, Optional

from . import taskcontext
from ._memory import Gauge, Spill

# The keys that are sampled for each sorted partition, and the fewest that a task contributes.
_SAMPLES_PER_PARTITION = 100
_MIN_SAMPLES = 20

KeyFunction = Optional[Callable[[Any], Any]]


def sort(function: KeyFunction, ascending: bool, pairs: Iterable[Any]) -> Iterable[Any]:
    """Sorts pairs by a function of their keys. The sort is stable."""
    rank = operator.itemgetter(0) if function is None else lambda pair: function(pair[0])
    held: list[Any] = []
    gauge, spill, spilled = Gauge(), None, []
    for run in gauge.runs(pairs):
        held += run
        if gauge.full():
            held.sort(key=rank, reverse=not ascending)
            spill = spill or Spill()
            spilled.append(spill.elements(spill.write(held)))
            held.clear()
            gauge.emptied()
    held.sort(key=rank, reverse=not ascending)
    return heapq.merge(*spilled, held, key=rank, reverse=not ascending) if spilled else held


def sample(function: KeyFunction, partitions: int, pairs: Iterable[Any]) -> Iterator[tuple[Any, int]]:
    """Returns evenly spaced keys, each with the number of pairs that it stands for."""
    wanted = _MIN_SAMPLES + _SAMPLES_PER_PARTITION * partitions // taskcontext.current().tasks
    keys, stride, pairs = [], 1, iter(pairs)
    for pair in pairs:
        keys.append(pair[0] if function is None else function(pair[0]))
        if len(keys) > 2 * wanted:
            keys, stride = keys[::2], 2 * stride
        next(itertools.islice(pairs, stride - 1, stride - 1), None)
    return ((key, stride) for key in keys)


def boundaries(partitions: int, samples: Iterable[tuple[Any, int]]) -> Iterator[Any]:
    """Yields the largest key of each partition but the last."""
    ordered = sorted(samples, key=operator.itemgetter(0))
    total, seen, closed = sum(weight for _, weight in ordered), 0, 0
    for key, weight in ordered:
        seen += weight
        if closed < partitions - 1 and seen * partitions >= (closed + 1) * total:
            closed += 1
            yield key
