"""Combines the values of equal keys in a hash table, which spills by hash when memory is full."""

from __future__ import annotations

import itertools
from collections.abc import Iterable, Iterator
from typing import Any, Callable, NamedTuple

from .._system.streams import Extent
from . import hashing
from .memory import Gauge, Spill

# A spill divides the keys among this many buckets. A bucket that is too large is divided again.
_BUCKETS = 64
_MAX_DEPTH = 4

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
        hashing.check_pair(pair, combiner.site)
        raise


class Buckets:
    """Pairs on disk. Equal keys share a bucket, and keep their order."""

    def __init__(self, depth: int = 0) -> None:
        self.spill = Spill()
        self._depth = depth
        self._extents: list[list[Extent]] = [[] for _ in range(_BUCKETS)]

    def add(self, keys: Iterable[Any], value: Callable[[Any], Any]) -> None:
        """Stores keys with the values that a function returns."""
        buckets: list[list[Any]] = [[] for _ in range(_BUCKETS)]
        for key in keys:
            # The low bits of a tuple's hash are poorly mixed, and the shuffle has already used the key's own.
            buckets[(hash((key, self._depth)) >> 24) % _BUCKETS].append(key)
        for extents, bucket in zip(self._extents, buckets):
            extents += self.spill.write(zip(bucket, map(value, bucket)))

    def merged(self, combiner: Combiner) -> Iterator[Pairs]:
        """Yields the combined pairs of one bucket after another."""
        for extents in self._extents:
            yield from _combined(combiner, self.spill.elements(extents), self._depth + 1)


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
    yield from buckets.merged(combiner.merging())
