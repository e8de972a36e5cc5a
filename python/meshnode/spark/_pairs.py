"""The transformations of an RDD that group, join or sort by key."""

from __future__ import annotations

import copy
import functools
import operator
from collections.abc import Iterable, Mapping, Sequence
from typing import TYPE_CHECKING, Any, Callable, TypeVar

from . import _closures, _combining, _grouping, _plan, _shuffle, _sorting, _steps
from ._combining import Combiner
from ._hashing import portable_hash
from ._lineage import Partitioner, check_count
from ._plan import Kind, Node
from ._sorting import KeyFunction
from ._transformations import Transformations, check_fraction, choose_seed

if TYPE_CHECKING:
    from .rdd import RDD

    Pairs = RDD[tuple[Any, Any]]

T = TypeVar("T")

Unary = Callable[[Any], Any]
Binary = Callable[[Any, Any], Any]
Hash = Callable[[Any], int]

# A join adds up the partitions of its sides, which a loop would multiply. Beyond this many, plan.width limits it.
_MAX_GROWTH = 8


class PairTransformations(Transformations[T]):
    def keys(self) -> RDD[Any]:
        """Returns the key of each pair."""
        return self._then(_steps.mapped, operator.itemgetter(0))

    def values(self) -> RDD[Any]:
        """Returns the value of each pair."""
        return self._then(_steps.mapped, operator.itemgetter(1))

    def mapValues(self, f: Unary) -> Pairs:
        """Replaces each pair's value with f(value)."""
        return self._then(_steps.values_mapped, f, keeps_keys=True)

    def flatMapValues(self, f: Callable[[Any], Iterable[Any]]) -> Pairs:
        """Returns a pair with the same key for each item of f(value)."""
        return self._then(_steps.values_flat_mapped, f, keeps_keys=True)

    def sampleByKey(self, withReplacement: bool, fractions: Mapping[Any, float], seed: int | None = None) -> RDD[T]:
        """Is like sample, with a fraction for each key."""
        for fraction in fractions.values():
            check_fraction(fraction)
        seed = choose_seed(seed)
        return self._then(_steps.sampled, lambda pair: fractions[pair[0]], withReplacement, seed, keeps_keys=True)

    def partitionBy(self, numPartitions: int | None, partitionFunc: Hash = portable_hash) -> Pairs:
        """Moves each pair to the partition partitionFunc(key) % numPartitions."""
        return self._partitioned(self._partitioner(numPartitions, partitionFunc))

    def combineByKey(
        self,
        createCombiner: Unary | None,
        mergeValue: Binary,
        mergeCombiners: Binary,
        numPartitions: int | None = None,
        partitionFunc: Hash = portable_hash,
    ) -> Pairs:
        """Returns a pair for each key, with a summary of its values.

        createCombiner makes a summary of one value, mergeValue adds a value to a summary, and
        mergeCombiners merges two summaries.
        """
        combiner = Combiner(createCombiner, mergeValue, mergeCombiners, _closures.call_site())
        partitioner = self._partitioner(numPartitions, partitionFunc)
        if partitioner == self.partitioner:
            return self._then(_combining.combine, combiner, keeps_keys=True)
        divide = functools.partial(_shuffle.combined, combiner, *partitioner)
        shuffled = self._shuffled(divide, partitioner.numPartitions, partitioner)
        return shuffled._then(_combining.combine, combiner.merging(), keeps_keys=True)

    def reduceByKey(self, func: Binary, numPartitions: int | None = None, partitionFunc: Hash = portable_hash) -> Pairs:
        """Returns a pair for each key, whose values are combined with an associative and commutative function."""
        return self.combineByKey(None, func, func, numPartitions, partitionFunc)

    def aggregateByKey(
        self,
        zeroValue: Any,
        seqFunc: Binary,
        combFunc: Binary,
        numPartitions: int | None = None,
        partitionFunc: Hash = portable_hash,
    ) -> Pairs:
        """Folds each key's values into a copy of zeroValue with seqFunc, and merges the results with combFunc."""

        def create(value: Any) -> Any:
            return seqFunc(copy.deepcopy(zeroValue), value)

        return self.combineByKey(create, seqFunc, combFunc, numPartitions, partitionFunc)

    def foldByKey(
        self, zeroValue: Any, func: Binary, numPartitions: int | None = None, partitionFunc: Hash = portable_hash
    ) -> Pairs:
        """Is like reduceByKey, but starts from a copy of zeroValue in each partition."""
        return self.aggregateByKey(zeroValue, func, func, numPartitions, partitionFunc)

    def groupByKey(self, numPartitions: int | None = None, partitionFunc: Hash = portable_hash) -> Pairs:
        """Returns each key with an iterable of its values, which need not fit in memory."""
        return self.partitionBy(numPartitions, partitionFunc)._then(
            _grouping.group, _closures.call_site(), keeps_keys=True
        )

    def groupBy(
        self, f: Callable[[T], Any], numPartitions: int | None = None, partitionFunc: Hash = portable_hash
    ) -> Pairs:
        """Returns each result of f with an iterable of the elements that have it."""
        return self.keyBy(f).groupByKey(numPartitions, partitionFunc)

    def distinct(self, numPartitions: int | None = None) -> RDD[T]:
        """Returns each element once."""
        return self._as_keys().reduceByKey(operator.or_, numPartitions).keys()

    def cogroup(self, other: RDD[Any], numPartitions: int | None = None) -> Pairs:
        """Returns (key, (values here, values in other)) for each key of either RDD."""
        return self._together([other], numPartitions, _grouping.cogroup)

    def groupWith(self, other: RDD[Any], *others: RDD[Any]) -> Pairs:
        """Is like cogroup, for any number of RDDs."""
        return self._together([other, *others], None, _grouping.cogroup)

    def join(self, other: RDD[Any], numPartitions: int | None = None) -> Pairs:
        """Returns (key, (value, other value)) for every two pairs with equal keys."""
        return self._together([other], numPartitions, _grouping.join, False, False)

    def leftOuterJoin(self, other: RDD[Any], numPartitions: int | None = None) -> Pairs:
        """Is like join, but keeps the keys that other lacks, with None as its value."""
        return self._together([other], numPartitions, _grouping.join, True, False)

    def rightOuterJoin(self, other: RDD[Any], numPartitions: int | None = None) -> Pairs:
        """Is like join, but keeps the keys that only other has, with None as the first value."""
        return self._together([other], numPartitions, _grouping.join, False, True)

    def fullOuterJoin(self, other: RDD[Any], numPartitions: int | None = None) -> Pairs:
        """Is like join, but keeps the keys that either side lacks, with None as that side's value."""
        return self._together([other], numPartitions, _grouping.join, True, True)

    def subtractByKey(self, other: RDD[Any], numPartitions: int | None = None) -> RDD[T]:
        """Returns the pairs whose keys other lacks."""
        groups = self.cogroup(other.mapValues(lambda _: None), numPartitions)
        return groups._then(_steps.values_flat_mapped, lambda sides: () if sides[1] else sides[0], keeps_keys=True)

    def subtract(self, other: RDD[Any], numPartitions: int | None = None) -> RDD[T]:
        """Returns the elements that other lacks."""
        return self.keyBy(lambda x: x).subtractByKey(other._as_keys(), numPartitions).values()

    def intersection(self, other: RDD[Any]) -> RDD[T]:
        """Returns each element that both RDDs have, once."""
        return self._as_keys().cogroup(other._as_keys()).filter(lambda group: all(group[1])).keys()

    def sortByKey(
        self, ascending: bool | None = True, numPartitions: int | None = None, keyfunc: KeyFunction = None
    ) -> RDD[T]:
        """Sorts the pairs by key, or by keyfunc(key)."""
        count, site, ascending = self._count(numPartitions), _closures.call_site(), bool(ascending)
        if count == 1:
            ranges = self._shuffled(functools.partial(_shuffle.in_order, 1), 1)
        else:
            source = self._once()
            samples = source._then(_sorting.sample, keyfunc, count)._to_node()
            boundaries = Node(Kind.GATHER, site, [samples], functools.partial(_sorting.boundaries, count), 1)
            divide = functools.partial(_shuffle.by_range, site, count, keyfunc, ascending)
            ranges = source._shuffled(divide, count, beside=boundaries)
        return ranges._then(_sorting.sort, keyfunc, ascending)

    def sortBy(self, keyfunc: Callable[[T], Any], ascending: bool = True, numPartitions: int | None = None) -> RDD[T]:
        """Sorts the elements by keyfunc(element)."""
        return self.keyBy(keyfunc).sortByKey(ascending, numPartitions).values()

    def repartitionAndSortWithinPartitions(
        self,
        numPartitions: int | None = None,
        partitionFunc: Hash = portable_hash,
        ascending: bool = True,
        keyfunc: KeyFunction = None,
    ) -> RDD[T]:
        """Is like partitionBy, and sorts each partition by key."""
        return self.partitionBy(numPartitions, partitionFunc)._then(_sorting.sort, keyfunc, ascending, keeps_keys=True)

    def _as_keys(self) -> Pairs:
        return self._then(lambda elements: ((element, 0) for element in elements))

    def _count(self, count: int | None, default: int = 0) -> int:
        """Returns the number of partitions after a shuffle."""
        if count is not None:
            return check_count(count)
        return min(self.ctx.parallelism or default or self._estimate(), _plan.MAX_PARTITIONS)

    def _partitioner(self, count: int | None, function: Hash) -> Partitioner:
        return Partitioner(self._count(count), portable_hash if function is hash else function)

    def _partitioned(self, partitioner: Partitioner) -> Pairs:
        if partitioner == self.partitioner:
            return self._then(iter, keeps_keys=True)
        divide = functools.partial(_shuffle.by_key, _closures.call_site(), *partitioner)
        return self._shuffled(divide, partitioner.numPartitions, partitioner)

    def _together(
        self, others: Sequence[RDD[Any]], count: int | None, function: Callable[..., Any], *flags: bool
    ) -> Pairs:
        """Partitions RDDs alike, and passes their partitions to a function. One that already is does not move."""
        rdds, site = [self, *others], _closures.call_site()
        known = [rdd.partitioner for rdd in rdds if rdd.partitioner and count in (None, rdd.partitioner.numPartitions)]
        most = max(_MAX_GROWTH, self.ctx.defaultParallelism, _plan.width([rdd._pending()[0] for rdd in rdds]))
        default = Partitioner(self._count(count, min(most, sum(rdd._estimate() for rdd in rdds))), portable_hash)
        partitioner = max(known, key=operator.itemgetter(0), default=default)
        inputs = [
            rdd if rdd.partitioner == partitioner else rdd._then(_steps.as_pairs, site)._partitioned(partitioner)
            for rdd in rdds
        ]
        return self._zipped(inputs, functools.partial(function, site, *flags), partitioner)
