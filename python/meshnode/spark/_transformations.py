"""The transformations of an RDD that do not need pairs."""

from __future__ import annotations

import functools
import itertools
import random
from collections.abc import Iterable, Iterator, Sequence
from typing import TYPE_CHECKING, Any, Callable, TypeVar

from . import _closures, _grouping, _plan, _shuffle, _steps
from ._lineage import Lineage, check_count
from ._plan import Kind, Node

if TYPE_CHECKING:
    from .rdd import RDD

T = TypeVar("T")
U = TypeVar("U")


def choose_seed(seed: int | None) -> int:
    """Returns a seed for all runs of a task, so that they draw the same numbers."""
    return random.getrandbits(64) if seed is None else seed


def check_fraction(fraction: float) -> None:
    if not 0 <= fraction < float("inf"):
        raise ValueError(f"a fraction must be finite and not negative, not {fraction}")


class Transformations(Lineage[T]):
    def map(self, f: Callable[[T], U], preservesPartitioning: bool = False) -> RDD[U]:
        """Returns f(element) for each element."""
        return self._then(_steps.mapped, f, keeps_keys=preservesPartitioning)

    def flatMap(self, f: Callable[[T], Iterable[U]], preservesPartitioning: bool = False) -> RDD[U]:
        """Returns the items of f(element) for each element."""
        return self._then(_steps.flat_mapped, f, keeps_keys=preservesPartitioning)

    def filter(self, f: Callable[[T], Any]) -> RDD[T]:
        """Returns the elements for which f is true."""
        return self._then(_steps.filtered, f, keeps_keys=True)

    def mapPartitions(self, f: Callable[[Iterator[T]], Iterable[U]], preservesPartitioning: bool = False) -> RDD[U]:
        """Replaces each partition with the items that f returns for an iterator over it."""
        return self._then(f, keeps_keys=preservesPartitioning)

    def mapPartitionsWithIndex(
        self, f: Callable[[int, Iterator[T]], Iterable[U]], preservesPartitioning: bool = False
    ) -> RDD[U]:
        """Is like mapPartitions, but f first receives the partition's index."""
        return self._then(_steps.with_index, f, keeps_keys=preservesPartitioning)

    mapPartitionsWithSplit = mapPartitionsWithIndex

    def glom(self) -> RDD[list[T]]:
        """Returns a list of the elements of each partition."""
        return self._then(lambda elements: [list(elements)])

    def keyBy(self, f: Callable[[T], U]) -> RDD[tuple[U, T]]:
        """Returns (f(element), element) for each element."""
        return self._then(_steps.keyed, f)

    def pipe(self, command: str, env: dict[str, str] | None = None, checkCode: bool = False) -> RDD[str]:
        """Writes each partition to a command as lines, and returns the lines that it prints."""
        return self._then(_steps.piped, command, env or {}, checkCode)

    def sample(self, withReplacement: bool, fraction: float, seed: int | None = None) -> RDD[T]:
        """Returns a random sample. A seed selects other elements than in PySpark."""
        check_fraction(fraction)
        return self._then(_steps.sampled, lambda _: fraction, withReplacement, choose_seed(seed), keeps_keys=True)

    def randomSplit(self, weights: Sequence[float], seed: int | None = None) -> list[RDD[T]]:
        """Assigns each element at random to one of several RDDs, in proportion to weights."""
        if any(weight < 0 for weight in weights) or not sum(weights) > 0:
            raise ValueError(f"the weights must not be negative, and one must be positive: {list(weights)}")
        sums, seed = list(itertools.accumulate(weights, initial=0)), choose_seed(seed)
        source = self._then(iter, keeps_keys=True)
        if not _plan.is_one_stage(self._pending()[0]):
            source.cache()  # another run of a shuffle may have another order, and the splits would overlap
        return [
            source._then(_steps.drawn_between, low / sums[-1], high / sums[-1], seed, keeps_keys=True)
            for low, high in zip(sums, sums[1:])
        ]

    def union(self, other: RDD[U]) -> RDD[T | U]:
        """Returns the elements of both RDDs, including duplicates."""
        others: list[Any] = [other]
        return self.concatenated(others)  # type: ignore[return-value]

    def __add__(self, other: RDD[U]) -> RDD[T | U]:
        return self.union(other) if isinstance(other, Lineage) else NotImplemented

    def cartesian(self, other: RDD[U]) -> RDD[tuple[T, U]]:
        """Returns all pairs. Each task reads all of other, so that should be the smaller RDD."""
        return self._with_all(_grouping.product, other)

    def repartition(self, numPartitions: int) -> RDD[T]:
        """Spreads the elements over numPartitions partitions, with a shuffle."""
        count = check_count(numPartitions)
        return self._shuffled(functools.partial(_shuffle.in_turn, count), count)

    def coalesce(self, numPartitions: int, shuffle: bool = False) -> RDD[T]:
        """Joins neighboring partitions. Unlike in Spark, the earlier steps keep their number of tasks."""
        return self.repartition(numPartitions) if shuffle else self._coalesced(numPartitions)

    def zip(self, other: RDD[U]) -> RDD[tuple[T, U]]:
        """Pairs the elements by position. The partitions of both RDDs must have the same sizes."""
        counts = self.getNumPartitions(), other.getNumPartitions()
        if counts[0] != counts[1]:
            raise ValueError(f"zip needs equal numbers of partitions, not {counts}: use zipWithIndex and join")
        return self._zipped([self, other], functools.partial(_steps.zipped, _closures.call_site()))

    def zipWithIndex(self) -> RDD[tuple[T, int]]:
        """Returns (element, index) for each element, counting from 0."""
        source = self._once()
        return source._with_all(_steps.numbered, source._then(_steps.counted))

    def zipWithUniqueId(self) -> RDD[tuple[T, int]]:
        """Is like zipWithIndex, but the numbers may have gaps, so the partitions need not be counted."""
        return self._then(_steps.identified)

    def _coalesced(self, count: int) -> RDD[T]:
        if count >= self.getNumPartitions():
            return self._then(iter)
        count = check_count(count)
        return self._shuffled(functools.partial(_shuffle.in_order, count), count)

    def _with_all(self, function: Callable[..., Any], other: Lineage[Any]) -> RDD[Any]:
        """Returns an RDD whose partitions are a function of this one's, and of all elements of another."""
        return self._new(Node(Kind.NARROW, _closures.call_site(), [self._to_node()], function, beside=other._to_node()))

    def _once(self) -> RDD[T]:
        """Returns the same elements, which each job computes only once however many of its stages read them."""
        node = self._to_node()
        return self._new(node if node.cached else Node(Kind.UNION, _closures.call_site(), [node], None))
