"""The parts of actions that summarize a partition in a worker, or merge such summaries in the driver."""

from __future__ import annotations

import bisect
import collections
import functools
import heapq
import math
from collections.abc import Iterable, Sequence
from typing import Any, Callable

from . import _combining, _hashing
from ._combining import Combiner

_MASK = (1 << 64) - 1

Binary = Callable[[Any, Any], Any]


def reduced(f: Binary, elements: Iterable[Any]) -> list[Any]:
    """Returns a list with the reduction of elements, or an empty one."""
    elements = iter(elements)
    for first in elements:
        return [folded(first, f, elements)]
    return []


def folded(total: Any, f: Binary, elements: Iterable[Any]) -> Any:
    return functools.reduce(f, elements, total)


def extreme(choose: Callable[..., Any], key: Any, elements: Iterable[Any]) -> list[Any]:
    """Is like reduced, for min and max."""
    missing = object()
    found = choose(elements, key=key, default=missing)
    return [] if found is missing else [found]


def ordered(count: int, key: Any, largest: bool, elements: Iterable[Any]) -> list[Any]:
    return (heapq.nlargest if largest else heapq.nsmallest)(count, elements, key=key)


def table(combiner: Combiner, pairs: Iterable[Any]) -> dict[Any, Any]:
    totals: dict[Any, Any] = {}
    _combining.fill(totals, combiner, pairs)
    return totals


def tally(site: str, elements: Iterable[Any]) -> Iterable[tuple[Any, int]]:
    counts: dict[Any, int] = collections.defaultdict(int)
    element = None
    try:
        for element in elements:
            counts[element] += 1
    except TypeError:
        _hashing.check_key(element, site)
        raise
    return counts.items()


def is_present(value: Any) -> bool:
    return value is not None and value == value


def histogram(edges: Sequence[Any], elements: Iterable[Any]) -> list[int]:
    """Counts the elements between each two edges. Only the last bucket includes its upper edge."""
    counts = [0] * (len(edges) - 1)
    for element in elements:
        if is_present(element) and edges[0] <= element <= edges[-1]:
            counts[min(bisect.bisect_right(edges, element), len(counts)) - 1] += 1
    return counts


def even_edges(low: Any, high: Any, buckets: int) -> list[Any]:
    """Returns the edges of equal buckets. They are integers if that is exact."""
    if low == high or buckets == 1:
        return [low, high]
    width = (high - low) / buckets
    if math.isinf(width):
        raise ValueError("an RDD with infinite values has no equal buckets: pass a list of edges")
    if int(width) * buckets == high - low:
        width = int(width)
    return [*(low + i * width for i in range(buckets)), high]


def registers(site: str, bits: int, elements: Iterable[Any]) -> bytearray:
    """Returns the HyperLogLog registers of elements."""
    ranks = bytearray(1 << bits)
    for element in elements:
        try:
            code = _hashing.portable_hash(element) & _MASK
        except TypeError:
            _hashing.check_key(element, site)
            raise
        for shift, factor in ((30, 0xBF58476D1CE4E5B9), (27, 0x94D049BB133111EB), (31, 1)):  # SplitMix64's finalizer
            code = (code ^ code >> shift) * factor & _MASK
        index, rest = divmod(code, 1 << 64 - bits)
        ranks[index] = max(ranks[index], 65 - bits - rest.bit_length())
    return ranks


def cardinality(parts: Iterable[bytearray]) -> int:
    """Estimates the number of distinct elements from the registers of all partitions."""
    (ranks,) = reduced(lambda a, b: bytearray(map(max, a, b)), parts)
    size, zeros = len(ranks), ranks.count(0)
    estimate = 0.7213 / (1 + 1.079 / size) * size * size / sum(2.0**-rank for rank in ranks)
    return round(size * math.log(size / zeros) if zeros and estimate <= 2.5 * size else estimate)
