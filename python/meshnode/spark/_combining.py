"""Combines the values of equal keys in a hash table, which spills by hash when memory is full."""

from __future__ import annotations

import heapq
import itertools
from collections.abc import Iterable, Iterator
from typing import Any, Callable, NamedTuple

from .._system.streams import Extent
from . import _hashing
from ._memory import Gauge, Spill

# A spill divides the keys among this many buckets. A bucket that is too large is divided again.
_BUCKETS = 64
_MAX_DEPTH = 4

# The size of the batches that are merged, one from each bucket at a time.
_MERGE_BYTES = 16 << 10

_ABSENT = object()

Pairs = Iterable[tuple[Any, Any]]


class Combiner(NamedTuple):
    """The functions of combineByKey, and the place of its call."""

    create: Callable[[Any], Any] | None  # None means that a value is its own aggregate
    add: Callable[[Any, Any], Any]
    merge: Callable[[Any, Any], Any]
    site: str

    def merging(self) -> Combiner:
        """Returns the combiner for values that are already aggregates."""
        return Combiner(None, self.merge, self.merge, self.site)


def tables(combiner: Combiner, pairs: Pairs) -> Iterator[dict[Any, Any]]:
    """Combines pairs before a shuffle. It yields a table whenever memory is full, and then clears it."""
    table: dict[Any, Any] = {}
    gauge = Gauge()
    for run in gauge.runs(pairs):
        fill(table, combiner, run)
        if gauge.full():
            yield table
            table.clear()
            gauge.emptied()
    yield table


def combine(combiner: Combiner, pairs: Pairs) -> Iterator[tuple[Any, Any]]:
    """Returns each key once, with the aggregate of its values."""
    return itertools.chain.from_iterable(_combined(combiner, pairs, 0))


def fill(table: dict[Any, Any], combiner: Combiner, pairs: Pairs) -> None:
    get, create, add, absent = table.get, combiner.create, combiner.add, _ABSENT
    pair = None, None
    try:
        for pair in pairs:
            key, value = pair
            known = get(key, absent)
            if known is not absent:
                table[key] = add(known, value)
            else:
                table[key] = value if create is None else create(value)
    except (TypeError, ValueError):
        _hashing.check_pair(pair, combiner.site)
        raise


class Buckets:
    """Pairs on disk. Equal keys share a bucket, and keep their order.

    The keys come out in the order in which they first came in, as from a table in memory. Two tasks
    that read one shuffle thus agree on the order, even if only one of them spills.
    """

    def __init__(self, depth: int = 0) -> None:
        self.spill = Spill()
        self._depth = depth
        self._extents: list[list[Extent]] = [[] for _ in range(_BUCKETS)]
        self._positions = itertools.count()

    def add(self, keys: Iterable[Any], value: Callable[[Any], Any]) -> None:
        """Stores keys with the values that a function returns."""
        buckets: list[list[Any]] = [[] for _ in range(_BUCKETS)]
        for entry in zip(keys, self._positions):
            # The low bits of a tuple's hash are poorly mixed, and the shuffle has already used the key's own.
            buckets[(hash((entry[0], self._depth)) >> 24) % _BUCKETS].append(entry)
        for extents, bucket in zip(self._extents, buckets):
            extents += self.spill.write((key, (position, value(key))) for key, position in bucket)

    def merged(self, merge: Callable[[Any, Any], Any], site: str) -> Pairs:
        """Returns each key once, with the merge of its values."""

        def both(a: tuple[int, Any], b: tuple[int, Any]) -> tuple[int, Any]:
            return a[0], merge(a[1], b[1])

        runs = []
        for extents in self._extents:
            pairs = _combined(Combiner(None, both, both, site), self.spill.elements(extents), self._depth + 1)
            runs.append(self.spill.write(itertools.chain.from_iterable(pairs), _MERGE_BYTES))
        ordered = heapq.merge(*map(self.spill.elements, runs), key=lambda pair: pair[1][0])
        return ((key, value) for key, (_, value) in ordered)


def _combined(combiner: Combiner, pairs: Pairs, depth: int) -> Iterator[Pairs]:
    table: dict[Any, Any] = {}
    gauge, buckets = Gauge(), None
    for run in gauge.runs(pairs):
        fill(table, combiner, run)
        if gauge.full() and len(table) > 1 and depth < _MAX_DEPTH:
            buckets = buckets or Buckets(depth)
            buckets.add(table, table.__getitem__)
            table.clear()
            gauge.emptied()
    if buckets is None:
        yield table.items()
        return
    buckets.add(table, table.__getitem__)
    table.clear()
    yield buckets.merged(combiner.merge, combiner.site)
