"""The RDD class, and its actions.

Most actions summarize each partition in a task, and merge the summaries in the driver.
"""

from __future__ import annotations

import collections
import functools
import itertools
import math
import operator
import random
from collections.abc import Iterable, Iterator, Sequence
from typing import Any, Callable, TypeVar

from .._client import api
from . import _batches, _closures, _formats, _paths, _plan, _saving, _stages, _steps, _summaries, _unsupported
from ._combining import Combiner
from ._hashing import portable_hash as portable_hash
from ._lineage import Partitioner as Partitioner
from ._pairs import Binary, PairTransformations
from ._runner import Action
from ._transformations import choose_seed
from .job import Job
from .statcounter import StatCounter

T = TypeVar("T")
U = TypeVar("U")

_GZIP = "org.apache.hadoop.io.compress.GzipCodec"

# The range of HyperLogLog's precision, in bits.
_MIN_BITS, _MAX_BITS = 4, 24

# The partitions that take has computed grow by this factor with each round.
_GROWTH = 4

# Another level of treeReduce pays only if each of its tasks merges this many results.
_MIN_FAN_IN = 8


class RDD(PairTransformations[T]):
    """A lazy, partitioned collection with the methods of PySpark's RDD. Get one from a SparkContext.

        lengths = sc.textFile("books").flatMap(str.split).map(len)
        print(lengths.mean())

    A transformation, such as map, only returns another RDD. An action, such as collect, runs a job
    on the mesh. Each action computes its elements again, so cache an RDD that several use. Methods
    that work by key need elements that are pairs of a key and a value.
    """

    def collect(self) -> list[T]:
        """Returns all elements in a list."""
        return self._act(_collect)

    def submit(self, name: str) -> Job:
        """Starts collect as one job, and returns without waiting. meshnode.spark.attach(name) finds the job."""
        return self.ctx.runner.submit(self._to_node(), Action(_closures.call_site(), _collect), name)

    def toLocalIterator(self, prefetchPartitions: bool = False) -> Iterator[T]:
        """Returns all elements. It computes partitions as it gets to them, unless that would repeat a shuffle."""
        return itertools.chain.from_iterable(job.elements() for job in self._in_rounds(_collect))

    def collectAsMap(self) -> dict[Any, Any]:
        """Returns all pairs in a dictionary, which keeps one value for each key."""
        return self._summarize(iter, dict)

    def foreach(self, f: Callable[[T], object]) -> None:
        """Calls f with each element, on the workers."""
        self.map(f).foreachPartition(iter)

    def foreachPartition(self, f: Callable[[Iterator[T]], object]) -> None:
        """Calls f with an iterator over each partition, on the workers."""

        def visit(elements: Iterator[T]) -> tuple[()]:
            result = f(elements)
            collections.deque(result if isinstance(result, Iterator) else (), 0)
            return ()

        self._summarize(visit, lambda nothing: None)

    def count(self) -> int:
        """Returns the number of elements."""
        return int(self._summarize(_steps.counted, sum))

    def sum(self) -> Any:
        """Returns the sum of the elements."""
        return self._summarize(lambda elements: [sum(elements)], sum)

    def reduce(self, f: Callable[[T, T], T]) -> T:
        """Combines the elements with an associative function. It raises ValueError if there are none."""
        return self._only(functools.partial(_summaries.reduced, f))

    def fold(self, zeroValue: T, op: Callable[[T, T], T]) -> T:
        """Is like reduce, but starts from zeroValue in each partition, and again to merge their results."""
        return self.aggregate(zeroValue, op, op)

    def aggregate(self, zeroValue: U, seqOp: Callable[[U, T], U], combOp: Callable[[U, U], U]) -> U:
        """Folds each partition into zeroValue with seqOp, and merges the results with combOp."""
        merge: Callable[[Iterator[U]], U] = functools.partial(_summaries.folded, zeroValue, combOp)
        return self._summarize(lambda elements: [_summaries.folded(zeroValue, seqOp, elements)], merge)

    def treeReduce(self, f: Callable[[T, T], T], depth: int = 2) -> T:
        """Is like reduce, but merges the results of partitions in up to depth rounds."""
        totals: RDD[T] = self._then(_summaries.reduced, f)
        return totals._narrowed(f, depth).reduce(f)

    def treeAggregate(self, zeroValue: U, seqOp: Callable[[U, T], U], combOp: Callable[[U, U], U], depth: int = 2) -> U:
        """Is like aggregate, but merges the results of partitions in up to depth rounds."""
        totals: RDD[U] = self._then(lambda elements: [_summaries.folded(zeroValue, seqOp, elements)])
        return totals._narrowed(combOp, depth).reduce(combOp)

    def max(self, key: Callable[[T], Any] | None = None) -> T:
        """Returns the largest element. It raises ValueError if there are none."""
        return self._only(functools.partial(_summaries.extreme, max, key))

    def min(self, key: Callable[[T], Any] | None = None) -> T:
        """Returns the smallest element. It raises ValueError if there are none."""
        return self._only(functools.partial(_summaries.extreme, min, key))

    def stats(self) -> StatCounter:
        """Returns the count, mean, variance and range of the elements, from one job."""
        return self._statistic(lambda counter: counter)

    def mean(self) -> Any:
        """Returns the arithmetic mean of the elements."""
        return self._statistic(StatCounter.mean)

    def variance(self) -> Any:
        """Returns the population variance, which divides by the count."""
        return self._statistic(StatCounter.variance)

    def stdev(self) -> Any:
        """Returns the square root of variance."""
        return self._statistic(StatCounter.stdev)

    def sampleVariance(self) -> Any:
        """Returns the sample variance, which divides by the count minus one."""
        return self._statistic(StatCounter.sampleVariance)

    def sampleStdev(self) -> Any:
        """Returns the square root of sampleVariance."""
        return self._statistic(StatCounter.sampleStdev)

    def histogram(self, buckets: int | Sequence[Any]) -> tuple[Sequence[Any], list[int]]:
        """Counts the elements in equal buckets, or between sorted edges. It ignores None and NaN."""
        if isinstance(buckets, int):
            if buckets < 1:
                raise ValueError(f"a histogram needs at least one bucket, not {buckets}")
            ranges = self.filter(_summaries.is_present).map(lambda x: (x, x))
            low, high = ranges._only(functools.partial(_summaries.reduced, _widest), False)
            edges: Sequence[Any] = _summaries.even_edges(low, high, buckets)
        elif not isinstance(buckets, (list, tuple)):
            raise TypeError(f"buckets must be a number or a list of edges, not {buckets!r}")
        elif (
            len(edges := buckets) < 2 or not all(map(_summaries.is_present, edges)) or sorted(set(edges)) != list(edges)
        ):
            raise ValueError(f"a histogram needs two or more increasing edges, not {buckets!r}")
        return self._summarize(
            lambda elements: [_summaries.histogram(edges, elements)], lambda parts: (edges, list(map(sum, zip(*parts))))
        )

    def countByValue(self) -> dict[T, int]:
        """Returns how often each element occurs."""
        site = _closures.call_site()
        merge = functools.partial(_summaries.table, Combiner(None, operator.add, operator.add, site))
        return self._summarize(
            functools.partial(_summaries.tally, site), lambda pairs: collections.defaultdict(int, merge(pairs))
        )

    def countByKey(self) -> dict[Any, int]:
        """Returns the number of pairs with each key."""
        return self.keys().countByValue()

    def countApproxDistinct(self, relativeSD: float = 0.05) -> int:
        """Estimates the number of distinct elements, with a relative standard deviation of relativeSD."""
        bits = max(_MIN_BITS, math.ceil(2 * math.log2(1.054 / relativeSD))) if relativeSD > 0 else math.inf
        if bits > _MAX_BITS:
            raise ValueError(f"relativeSD must be at least 0.0003, not {relativeSD}: use distinct().count()")
        sketch = functools.partial(_summaries.registers, _closures.call_site(), int(bits))
        return int(self._summarize(lambda elements: [sketch(elements)], _summaries.cardinality))

    def reduceByKeyLocally(self, func: Binary) -> dict[Any, Any]:
        """Is like reduceByKey, but returns a dictionary and needs no shuffle."""
        merge = functools.partial(_summaries.table, Combiner(None, func, func, _closures.call_site()))
        return self._summarize(lambda pairs: merge(pairs).items(), merge)

    def lookup(self, key: Any) -> list[Any]:
        """Returns the values of the pairs with a key."""
        return self._then(lambda pairs: (pair[1] for pair in pairs if pair[0] == key)).collect()

    def top(self, num: int, key: Callable[[T], Any] | None = None) -> list[T]:
        """Returns the num largest elements, in descending order."""
        return self._ordered(num, key, True)

    def takeOrdered(self, num: int, key: Callable[[T], Any] | None = None) -> list[T]:
        """Returns the num smallest elements, in ascending order."""
        if num < 0:
            raise ValueError(f"num must not be negative, not {num}")
        return self._ordered(num, key, False)

    def take(self, num: int) -> list[T]:
        """Returns the first elements. It computes only the partitions that it needs, unless that repeats a shuffle."""
        if num <= 0:
            return []
        heads = self._then(lambda elements: itertools.islice(elements, num))

        def first(job: Job) -> list[T]:
            return list(itertools.islice(job.elements(), num))

        elements = itertools.chain.from_iterable(job.elements() for job in heads._in_rounds(first))
        return list(itertools.islice(elements, num))

    def first(self) -> T:
        """Returns the first element. It raises ValueError if there are none."""
        for element in self.take(1):
            return element
        raise ValueError("RDD is empty")

    def isEmpty(self) -> bool:
        """Reports whether there are no elements."""
        return not self._then(lambda elements: (None for _ in elements)).take(1)

    def takeSample(self, withReplacement: bool, num: int, seed: int | None = None) -> list[T]:
        """Returns num random elements in random order. Without replacement, it returns at most all."""
        if num < 0:
            raise ValueError(f"num must not be negative, not {num}")
        seed = choose_seed(seed)
        lowest = functools.partial(_summaries.ordered, num, operator.itemgetter(0), False)
        drawn = [pair[1] for pair in lowest(self._then(_steps.with_draws, seed)._then(lowest).run().elements())]
        if not withReplacement or not drawn:
            return drawn
        # Each draw repeats an earlier element as often as a uniform draw would, or else takes the next new one.
        total, generator, used, sample = sum(self._then(_steps.counted).run().elements()), random.Random(seed), 0, []
        for _ in range(num):
            index = min(generator.randrange(total), used, len(drawn) - 1)
            used += index == used
            sample.append(drawn[index])
        return sample

    def saveAsTextFile(self, path: _paths.Path, compressionCodecClass: str | None = None) -> None:
        """Writes a line for each element into a new local or mesh:// directory, with a file for each partition."""
        if compressionCodecClass not in (None, _GZIP):
            _unsupported.refuse(f"the codec {compressionCodecClass}", f"use {_GZIP}")
        self._save(path, *((_formats.write_gzip, ".gz") if compressionCodecClass else (_formats.write_lines, "")))

    def saveAsPickleFile(self, path: _paths.Path, batchSize: int = 10) -> None:
        """Saves the elements for SparkContext.pickleFile. Spark itself cannot read the files."""
        self._save(path, _batches.encode, "")

    def _in_rounds(self, finish: Callable[[Job], Any]) -> Iterator[Job]:
        """Runs jobs for more and more of the partitions. If one job must compute them all, it gets finish."""
        node = self._to_node()
        if node.partitions == 1 or not _plan.is_separable(node) or _stages.overflow(node) is not None:
            return iter([self.run(finish)])
        count, site = self.ctx.runner.count_partitions(node), _closures.call_site()
        ends = [*itertools.takewhile(count.__gt__, (_GROWTH**power for power in itertools.count())), count]
        return (self.ctx.runner.run(node, Action(site, only=range(*pair))) for pair in zip([0, *ends], ends))

    def _save(self, path: _paths.Path, write: Callable[..., Any], suffix: str) -> None:
        target = _paths.locate(path)
        with api.at(self.ctx.runner.node_directory):
            _saving.check_absent(target)
        self._act(functools.partial(_saving.save, target, suffix), write)

    def _summarize(self, each: Callable[[Iterator[T]], Iterable[Any]], merge: Callable[[Iterator[Any]], U]) -> U:
        """Returns merge of the concatenated results of each, which gets one partition."""
        return self._then(each)._act(lambda job: merge(job.elements()))

    def _only(self, reduce: Callable[[Iterable[Any]], list[T]], final: bool = True) -> T:
        """Applies a function that returns at most one element to each partition, and then to their results."""
        site = _closures.call_site()

        def finish(job: Job) -> T:
            for result in reduce(job.elements()):
                return result
            raise ValueError(f"{site}: the RDD is empty")

        return finish(self._then(reduce).run(finish if final else None))

    def _ordered(self, count: int, key: Any, largest: bool) -> list[T]:
        select = functools.partial(_summaries.ordered, count, key, largest)
        return self._summarize(select, select)

    def _statistic(self, get: Callable[[StatCounter], U]) -> U:
        merge = functools.partial(_summaries.folded, StatCounter(), StatCounter.mergeStats)
        return self._summarize(lambda elements: [StatCounter(elements)], lambda counters: get(merge(counters)))

    def _narrowed(self, f: Binary, depth: int) -> RDD[T]:
        """Reduces neighboring partitions in up to depth - 1 stages, so that the driver gets fewer results."""
        if depth < 1:
            raise ValueError(f"depth must be at least 1, not {depth}")
        rdd, count = self, self._estimate()
        fan_in = max(math.ceil(count ** (1 / depth)), _MIN_FAN_IN)
        while count > 2 * fan_in:
            count = min(-(-count // fan_in), _plan.MAX_PARTITIONS)
            rdd = rdd.coalesce(count)._then(_summaries.reduced, f)
        return rdd


def _collect(job: Job) -> list[Any]:
    return list(job.elements())


def _widest(a: tuple[Any, Any], b: tuple[Any, Any]) -> tuple[Any, Any]:
    return min(a[0], b[0]), max(a[1], b[1])


_unsupported.add_stubs(RDD, _unsupported.RDD)
