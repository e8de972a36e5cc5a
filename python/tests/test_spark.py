"""meshnode.spark on a private node. MESHNODE_BIN names the binary, and MESHNODE_TEST_LONG=1 adds slow cases."""

from __future__ import annotations

import bz2
import collections
import contextlib
import dataclasses
import decimal
import fractions
import importlib
import io
import os
import pickle
import random
import tempfile
import unittest
import zipfile
from operator import add
from pathlib import Path
from typing import Any
from unittest import mock

import machines
import spark_model

from meshnode._client import api
from meshnode.errors import NotRunningError
from meshnode.spark import RDD, AccumulatorParam, SparkConf, SparkContext, SparkException, SparkFiles, _batches, _stages

LONG = bool(os.environ.get("MESHNODE_TEST_LONG"))


@unittest.skipUnless(machines.BINARY, "MESHNODE_BIN is not set")
class ContextTest(unittest.TestCase):
    sc: SparkContext
    folder: Path
    memory = "512m"

    @classmethod
    def setUpClass(cls) -> None:
        stack = contextlib.ExitStack()
        cls.addClassCleanup(stack.close)
        cls.folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        stack.enter_context(mock.patch.dict(os.environ, MESHNODE_DIR=str(cls.folder / "absent")))
        cls.sc = stack.enter_context(SparkContext(conf=SparkConf().set("spark.python.worker.memory", cls.memory)))


class TestRDD(ContextTest):
    def test_random_pipelines_agree_with_plain_python(self) -> None:
        for seed in range(300 if LONG else 10):
            generator = random.Random(seed)
            cases = spark_model.pipeline(self.sc, generator, 8)
            for case in (generator.choice(cases), cases[-1]):  # the second may reuse what the first has stored
                message = f"seed {seed}:\n" + "\n".join(case.text for case in cases)
                self.assertEqual(spark_model.canonical(case.rdd.collect()), spark_model.canonical(case.model), message)

    def test_a_loop_does_not_multiply_partitions(self) -> None:
        for start in [self.sc.range(9, numSlices=200), self.sc.range(9, numSlices=2).repartition(200)]:
            rdd = start.keyBy(abs)
            for _ in range(12):
                rdd = rdd.union(rdd.join(rdd.map(tuple))).distinct()
            self.assertEqual(rdd._estimate(), 13 * 200)

    def test_equal_keys_land_together(self) -> None:
        Point = collections.namedtuple("Point", "x y")

        @dataclasses.dataclass(frozen=True)
        class Field:
            name: str
            default: Any

        class Folded(str):
            def __eq__(self, other: object) -> bool:
                return self.lower() == str(other).lower()

            def __hash__(self) -> int:
                return hash(self.lower())

        groups: list[list[Any]] = [
            [1, 1.0, True, decimal.Decimal(1), fractions.Fraction(1), 1 + 0j],
            [(2, None), Point(2.0, None)],
            [Field("a", None), Field("a", None)],
            [Field("a", (None, int)), Field("a", (None, int))],
            [frozenset({None, 3}), frozenset({3.0, None})],
            [Folded("KEY"), Folded("Key"), "key"],
            [range(0), range(5, 5)],
        ]
        pairs = [(key, number) for number, group in enumerate(groups) for key in group] * 2
        found = self.sc.parallelize(pairs, len(pairs) // 2).groupByKey(7).values().map(list).collect()
        self.assertEqual(sorted(found), [[number] * 2 * len(group) for number, group in enumerate(groups)])

    def test_errors_name_their_place(self) -> None:
        class Unstable:
            def __hash__(self) -> int:
                return id(self)

        def divide(x: int) -> float:
            return 1 / x

        numbers = self.sc.range(3)
        place = r" at test_spark\.py:\d+"
        cases: list[tuple[RDD[Any], str]] = [
            (numbers.map(lambda x: ([x], x)).reduceByKey(add), rf"reduceByKey{place}: the key \[\d\] cannot be hashed"),
            (numbers.keyBy(lambda x: object()).groupByKey(), rf"groupByKey{place}: .* compared by identity"),
            (numbers.keyBy(lambda x: Unstable()).partitionBy(2), "differs between processes"),
            (numbers.join(numbers), rf"join{place} needs \(key, value\) pairs, but an element is \d"),
            (numbers.map(divide), rf"(?s)collect{place}.*test_spark.py\", line \d+, in divide\n *return 1 / x"),
            (numbers.map(lambda x: next(iter(()))), "StopIteration"),
            (numbers.map(os._exit), "partition . of the stage .* (exited|exit status)"),
        ]
        for rdd, pattern in cases:
            with self.subTest(pattern), self.assertRaisesRegex(SparkException, pattern):
                rdd.collect()
        with self.assertRaisesRegex(pickle.PicklingError, f"map{place}.*a task cannot use an RDD"):
            numbers.map(lambda x: numbers.count()).collect()
        with self.assertRaisesRegex(NotImplementedError, "binaryFiles"):
            self.sc.sequenceFile("x")  # type: ignore[attr-defined]
        clustering = importlib.import_module("meshnode.spark.ml.clustering")
        with self.assertRaisesRegex(NotImplementedError, "ml.clustering.KMeans: .*scikit-learn"):
            clustering.KMeans(k=2)
        with self.assertRaisesRegex(FileNotFoundError, "missing"):
            self.sc.textFile(self.folder / "missing*")
        (odd := self.folder / os.fsdecode(b"caf\xe9")).write_text("x")
        with self.assertRaisesRegex(ValueError, r"caf\\xe9' is not UTF-8"):
            self.sc.textFile(odd)
        with self.assertRaisesRegex(ValueError, "4,096"):
            numbers.repartition(5000)

    def test_cache_and_accumulators(self) -> None:
        class Union(AccumulatorParam[set[int]]):
            def zero(self, value: set[int]) -> set[int]:
                return set()

            def addInPlace(self, value1: set[int], value2: set[int]) -> set[int]:
                return value1 | value2

        calls, workers = self.sc.accumulator(100), self.sc.accumulator(set(), Union())

        def watched(x: int) -> int:
            calls.add(1)
            workers.add({os.getpid()})
            return x

        cached = self.sc.range(40, numSlices=20).map(watched).cache()
        self.assertEqual((cached.count(), cached.sum(), cached.take(3), calls.value), (40, 780, [0, 1, 2], 140))
        self.assertEqual((cached.unpersist().max(), calls.value), (39, 180))
        sums = cached.keyBy(lambda x: x % 2).reduceByKey(add, 2)
        self.assertEqual(([sums.count() for _ in range(3)], calls.value), ([2, 2, 2], 220))
        ordered = cached.sortBy(abs, numPartitions=2)
        self.assertEqual(([ordered.count() for _ in range(2)], calls.value), ([40, 40], 260))
        self.assertLessEqual(len(workers.value), os.cpu_count() or 1, "jobs must share their workers")

    def test_a_result_leaves_the_classes_of_the_program_alone(self) -> None:
        factor = 1

        class Scaled:
            def get(self) -> int:
                return factor

        (result,) = self.sc.range(1).map(lambda _: Scaled()).collect()
        factor = 2
        self.assertEqual((type(result), result.get()), (Scaled, 2))

    def test_a_lost_cache_is_computed_again(self) -> None:
        cached = self.sc.range(5).cache()
        cached.count()
        node = cached._to_node()
        assert node.stored is not None
        node.stored = node.stored._replace(root="bafkreigh2akiscaildcqabsyg3dfr6chu3fgpregiymsck7e7aqa4s52zy")
        self.assertEqual(cached.sum(), 10)

    def test_unpersist_keeps_the_variables_of_earlier_rounds(self) -> None:
        rounds, chain = (400, _stages._MAX_CHAIN) if LONG else (5, 2)
        current = self.sc.parallelize([0], 1)
        for i in range(rounds):
            previous, current = current, current.map(lambda x: x + i).cache()  # noqa: B023
            previous.unpersist()
        with mock.patch.object(_stages, "_MAX_CHAIN", chain):
            self.assertEqual(current.unpersist().map(str).collect(), [str(sum(range(rounds)))])

    def test_the_most_shuffles_of_a_job_compile(self) -> None:
        pairs = self.sc.parallelize([(0, 1)], 1)
        for _ in range(_stages._BUDGET):
            pairs = pairs.map(tuple).reduceByKey(add, 1)
        compiled = _stages.Compiler()
        compiled.finish(pairs._to_node(), "collect", _batches.encode, None)
        self.assertEqual(len(compiled.specs), _stages._BUDGET + 1)

    def test_splits_of_a_random_order_are_disjoint(self) -> None:
        train, test = self.sc.range(100, numSlices=2).sortBy(lambda _: random.random()).randomSplit([1, 1])
        self.assertEqual(sorted(train.collect() + test.collect()), list(range(100)))

    def test_a_driver_waits_for_its_node(self) -> None:
        job = self.sc.range(1).run()
        job.folder = None  # a private node is never restarted
        final = [{"result": {"state": "final", "total": 1, "done": 1, "waiting": ""}}]
        with contextlib.redirect_stderr(io.StringIO()) as printed:
            with mock.patch.object(api, "stream", side_effect=[NotRunningError(), NotRunningError(), final]):
                job.wait()
        self.assertEqual(printed.getvalue().count("the local node has stopped"), 1)

    def test_a_loop_of_more_stages_than_a_job_may_have(self) -> None:
        rounds, budget = (400, _stages._BUDGET) if LONG else (12, 8)
        total = base = self.sc.parallelize([(0, 0), (1, 0)], 1)
        for i in range(rounds):  # a shuffle fixes the value of i, as in PySpark
            total = total.join(base, 1).map(lambda row: (1 - row[0], row[1][0] + i)).reduceByKey(add)  # noqa: B023
        with mock.patch.object(_stages, "_BUDGET", budget):
            self.assertEqual(total.collectAsMap(), dict.fromkeys((0, 1), sum(range(rounds))))

    def test_files(self) -> None:
        folder = self.folder / "files, {odd}"
        (folder / "in").mkdir(parents=True)
        contents = {
            "a.txt": b"\xef\xbb\xbfone\r\ntwo\rthree\n\n\xff",
            "b.bz2": bz2.compress(b"five\n"),
            "c": b"",
            "_d": b"x",
        }
        for name, data in contents.items():
            (folder / "in" / name).write_bytes(data)
        lines = self.sc.textFile(folder / "in", 3)
        self.assertEqual(lines.collect(), ["one", "two", "three", "", "\ufffd", "five"])
        self.assertEqual(lines.getNumPartitions(), lines.glom().count())
        self.assertEqual(self.sc.binaryFiles(folder / "in").values().collect(), list(contents.values())[:3])
        lines.coalesce(1).saveAsTextFile(folder / "out")
        self.assertEqual(sorted(os.listdir(folder / "out")), ["_SUCCESS", "part-00000"])
        self.assertEqual((folder / "out" / "part-00000").read_text(), "one\ntwo\nthree\n\n\ufffd\nfive\n")
        with self.assertRaises(FileExistsError):
            lines.saveAsTextFile(folder / "out")
        self.sc.addFile(folder / "in" / "_d")
        tasks = self.sc.range(8, numSlices=8)
        with contextlib.redirect_stderr(io.StringIO()):
            tasks.foreach(lambda _: Path(SparkFiles.get("_d")).write_text("changed"))
        self.assertEqual(set(tasks.map(lambda _: Path(SparkFiles.get("_d")).read_text()).collect()), {"x"})

    def test_modules_by_pattern(self) -> None:
        with tempfile.TemporaryDirectory() as folder:
            Path(folder, "added_one.py").write_text("N = 1")
            with zipfile.ZipFile(Path(folder, "added.zip"), "w") as archive:
                archive.writestr("added_two.py", "N = 2")
            self.sc.addPyFile(f"{folder}/added*")
        names = self.sc.parallelize(["added_one", "added_two"])
        self.assertEqual(names.map(lambda name: __import__(name).N).collect(), [1, 2])

    def test_actions(self) -> None:
        numbers, table = self.sc.parallelize([3, 1, 4, 1, 5, 9, 2, 6], 3), self.sc.broadcast({1: "one"})
        self.assertEqual(numbers.take(5), [3, 1, 4, 1, 5])
        self.assertEqual(numbers.map(lambda x: table.value.get(x)).countByValue(), {"one": 2, None: 6})
        self.assertEqual(numbers.histogram(2), ([1, 5, 9], [5, 3]))
        self.assertAlmostEqual(numbers.variance(), 6.609375)
        self.assertEqual(numbers.pipe("tr 1 x").top(2), ["x", "x"])
        self.assertEqual(self.sc.range(40, numSlices=20).map(str).treeReduce(add), "".join(map(str, range(40))))
        self.assertAlmostEqual(self.sc.range(5000).countApproxDistinct(), 5000, delta=600)
        with contextlib.redirect_stderr(io.StringIO()) as printed:
            numbers.foreach(print)
        self.assertEqual(sorted(printed.getvalue().split()), list("11234569"))

    def test_an_element_larger_than_a_record(self) -> None:
        size = (70 if LONG else 9) << 20
        large = self.sc.range(2).map(lambda x: (0, bytes([x]) * size)).partitionBy(2)
        self.assertEqual(large.values().map(lambda data: (data[-1], len(data))).collect(), [(0, size), (1, size)])


class TestSpilling(ContextTest):
    """Each partition holds more than ten times the memory of an operation."""

    memory = "2m"

    def test_results_are_complete(self) -> None:
        count = 40_000
        pairs = self.sc.range(count, numSlices=1).map(lambda x: (x % 2 and x // 4, f"{x:0600}"))  # half have the key 0
        groups = pairs.groupByKey(1).mapValues(lambda values: (type(values).__name__, sum(map(int, values))))
        found = groups.collectAsMap()
        self.assertEqual(found.pop(0), ("SpilledIterable", sum(range(0, count, 2)) + 4))
        self.assertEqual(found, {key: ("ResultIterable", 8 * key + 4) for key in range(1, count // 4)})
        self.assertEqual(pairs.values().map(lambda text: (text[::-1], 1)).reduceByKey(add).values().sum(), count)
        ordered = pairs.values().sortBy(lambda text: text[::-1], False, 1).map(int).collect()
        self.assertEqual(ordered, sorted(range(count), key=lambda x: f"{x:06}"[::-1], reverse=True))
        matches = self.sc.parallelize([(0, 1), (7, 1), (-1, 1)], 1).leftOuterJoin(pairs, 1).countByKey()
        self.assertEqual(matches, {0: count // 2 + 2, 7: 2, -1: 1})
