"""The map side of shuffles. Each function divides a task's elements, and yields their records."""

from __future__ import annotations

import bisect
import functools
import itertools
import operator
from collections.abc import Iterable, Iterator
from typing import Any, Callable

from . import _batches, _combining, _hashing, taskcontext
from ._combining import Combiner, Pairs
from ._sorting import KeyFunction

# A task divides about this many bytes at a time.
_ROUND_BYTES = 4 << 20


def by_key(site: str, count: int, function: Callable[[Any], int], pairs: Pairs) -> Iterator[bytes]:
    """Sends each pair to the partition that a function of its key selects."""

    def divide(batch: list[Any]) -> bytes:
        try:
            keys, values = [key for key, _ in batch], [value for _, value in batch]
        except (TypeError, ValueError):
            for pair in batch:
                _hashing.check_pair(pair, site)
            raise
        return _divide(site, count, function, keys, values)

    return _batches.in_batches(divide, pairs, _ROUND_BYTES)


def combined(combiner: Combiner, count: int, function: Callable[[Any], int], pairs: Pairs) -> Iterator[bytes]:
    """Is like by_key, but sends aggregates."""

    def divide(values: Iterator[Any], keys: list[Any]) -> bytes:
        return _divide(combiner.site, count, function, keys, list(itertools.islice(values, len(keys))))

    for table in _combining.tables(combiner, pairs):
        yield from _batches.in_batches(functools.partial(divide, iter(table.values())), table, _ROUND_BYTES)


def by_range(
    site: str, count: int, function: KeyFunction, ascending: bool, pairs: Pairs, boundaries: Iterable[Any]
) -> Iterator[bytes]:
    """Sends each pair to the partition between whose boundaries its key falls."""
    position = functools.partial(bisect.bisect_left, list(boundaries))

    def choose(key: Any) -> int:
        index = position(key if function is None else function(key))
        return index if ascending else count - 1 - index

    return by_key(site, count, position if function is None and ascending else choose, pairs)


def in_turn(count: int, elements: Iterable[Any]) -> Iterator[bytes]:
    """Deals elements to the partitions in turn."""
    task = taskcontext.current()
    turn = task.index * max(1, count // task.tasks)

    def deal(batch: list[Any]) -> bytes:
        nonlocal turn
        data = b"".join(
            _batches.record(_batches.ROWS, _batches.dumps(batch[i::count]), (turn + i) % count)
            for i in range(min(count, len(batch)))
        )
        turn += len(batch)
        return data

    return _batches.in_batches(deal, elements, _ROUND_BYTES)


def in_order(count: int, elements: Iterable[Any]) -> Iterator[bytes]:
    """Sends all elements to one partition, which neighboring tasks share."""
    task = taskcontext.current()
    partition = ((task.index + 1) * count - 1) // task.tasks
    return (_batches.record(_batches.ROWS, data, partition) for data in _batches.in_batches(_batches.dumps, elements))


def _divide(site: str, count: int, function: Callable[[Any], int], keys: list[Any], values: list[Any]) -> bytes:
    witnessed = False
    if function is not _hashing.portable_hash:
        hashes = [operator.index(function(key)) for key in keys]
    elif _hashing.is_plain(keys):
        hashes = list(map(hash, keys))
    else:
        try:
            hashes = list(map(function, keys))
        except TypeError:
            for key in keys:
                _hashing.check_key(key, site)
            raise
        witnessed = count > 1  # the receiver checks that it computes the same hashes
    positions: list[list[int]] = [[] for _ in range(count)]
    for position, code in enumerate(hashes):
        positions[code % count].append(position)
    records = []
    for partition, chosen in enumerate(positions):
        if chosen:
            pick = (
                operator.itemgetter(*chosen)
                if len(chosen) > 1
                else operator.itemgetter(slice(chosen[0], chosen[0] + 1))
            )
            columns = pick(keys), pick(values), pick(hashes) if witnessed else None
            records.append(_batches.record(_batches.COLUMNS, _batches.dumps(columns), partition))
    return b"".join(records)
