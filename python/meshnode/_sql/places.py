"""Forms parts that one node holds, so that their tasks fetch little.

A table is a sequence of items, which are row groups or pieces of text. Their holders are only a hint: whatever they
are, each item is in exactly one part, and a part has its items in order.
"""

from __future__ import annotations

import bisect
import collections
import itertools
from collections.abc import Iterable
from typing import NamedTuple

from .._client import api
from . import scans
from .files import File

# A part that must keep the order ends where its holders do, but only once it has this many bytes, and these shares
# of the usual part and of the table. A smaller one would cost more as a task than as a transfer.
_MIN_BYTES, _MIN_OF_PART, _MIN_OF_TABLE = 4 << 20, 1 / 8, 1 / 512

# The most files whose holders are looked up.
_MAX_FILES = 1 << 14

Holders = frozenset[str]


class Item(NamedTuple):
    size: int
    holders: Holders


class Places:
    """The workers that hold the ranges of some files. It knows none for local files."""

    def __init__(self, files: Iterable[File]) -> None:
        self._starts: dict[File, list[int]] = {}
        self._holders: dict[File, list[Holders]] = {}
        shared = [file for file in dict.fromkeys(files) if not file.local]
        may_differ = len(shared) > 1 or any(file.spread for file in shared)
        if may_differ and len(shared) <= _MAX_FILES:
            for file, ranges in zip(shared, find(shared)):
                self._starts[file] = [offset for offset, _ in ranges]
                self._holders[file] = [holders for _, holders in ranges]

    def starts(self, file: File) -> list[int]:
        """Returns 0 and the offsets at which a file's holders change."""
        return self._starts.get(file) or [0]

    def holders(self, file: File, offset: int) -> Holders:
        index = bisect.bisect_right(self.starts(file), offset) - 1
        return self._holders[file][index] if self._holders.get(file) else frozenset()

    def holders_of_most(self, file: File, ranges: Iterable[tuple[int, int]]) -> Holders:
        """Returns the workers that hold the most bytes of some ranges, which are starts and ends."""
        if not (holders := self._holders.get(file)):
            return frozenset()
        starts = self._starts[file]
        sizes: dict[Holders, int] = collections.defaultdict(int)
        for start, end in ranges:
            while start < end:
                following = bisect.bisect_right(starts, start)
                stop = min(end, starts[following]) if following < len(starts) else end
                sizes[holders[following - 1]] += stop - start
                start = stop
        if len(sizes) == 1:
            return next(iter(sizes))

        held: collections.Counter[str] = collections.Counter()
        for nodes, size in sizes.items():
            held.update(dict.fromkeys(nodes, size))
        most = max(held.values(), default=0)
        return frozenset(node for node, size in held.items() if size == most)


def find(files: list[File]) -> list[list[tuple[int, Holders]]]:
    """Returns the offsets and holders of each file's ranges, or nothing if the node cannot tell."""
    try:
        workers = frozenset(peer["id"] for peer in api.workers(api.call("/v1/peers")))
        if len(workers) < 2:
            return []
        found = api.call("/v1/find/ranges", {"files": [{"cid": file.cid, "spread": file.spread} for file in files]})
    except api.NodeError:
        return []
    return [[(one["offset"], workers.intersection(one.get("holders", ()))) for one in ranges] for ranges in found]


def divide(items: list[Item], target: int, most: int, keeps_order: bool) -> list[list[int]]:
    """Returns the indexes of each part's items. A part has about target bytes or less, and at most most items."""
    if len({item.holders for item in items}) < 2:
        return _batches(items, list(range(len(items))), target, most)
    parts = []
    for share in _stretches(items, target) if keeps_order else _shares(items, target):
        count = max(1, round(_size(items, share) / target))
        parts += _evenly(items, share, count, most)
    return parts


def _stretches(items: list[Item], target: int) -> list[list[int]]:
    """Cuts the items where no node holds all since the last cut."""
    least = max(_MIN_BYTES, target * _MIN_OF_PART, sum(item.size for item in items) * _MIN_OF_TABLE)
    stretches: list[list[int]] = [[]]
    size, common = 0, items[0].holders
    for i, item in enumerate(items):
        if not common & item.holders and size >= least and item.holders != items[i - 1].holders:
            stretches.append([])
            size, common = 0, item.holders
        stretches[-1].append(i)
        size += item.size
        common &= item.holders
    return stretches


def _shares(items: list[Item], target: int) -> list[list[int]]:
    """Gives each run of items to the holder that has the fewest bytes so far, and returns the items of each node."""
    runs = []
    for _, alike in itertools.groupby(range(len(items)), lambda i: items[i].holders):
        runs += _batches(items, list(alike), target, len(items))
    # Those with the least choice and the most bytes go first, so that the others can even out the shares.
    runs.sort(key=lambda run: (len(items[run[0]].holders), -_size(items, run)))
    shares: dict[str, list[int]] = collections.defaultdict(list)
    loads: collections.Counter[str] = collections.Counter()
    for run in runs:
        node = min(sorted(items[run[0]].holders), key=loads.__getitem__, default="")
        shares[node] += run
        loads[node] += _size(items, run)
    return [sorted(share) for share in shares.values()]


def _evenly(items: list[Item], chosen: list[int], count: int, most: int) -> list[list[int]]:
    """Cuts some items into count parts of about equal size, and again where one would have more than most."""
    total = max(1, _size(items, chosen))
    parts: dict[int, list[int]] = collections.defaultdict(list)
    before = 0
    for i in chosen:
        middle = before + items[i].size // 2
        parts[min(count - 1, middle * count // total)].append(i)
        before += items[i].size
    return [part[start : start + most] for part in parts.values() for start in range(0, len(part), most)]


def _batches(items: list[Item], chosen: list[int], target: int, most: int) -> list[list[int]]:
    batches = scans.batches([items[i].size for i in chosen], target, most)
    return [chosen[batch.start : batch.stop] for batch in batches]


def _size(items: list[Item], chosen: list[int]) -> int:
    return sum(items[i].size for i in chosen)
