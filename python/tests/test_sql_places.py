"""Parts that follow the holders of their files, compared with DuckDB without a mesh.

MESHNODE_TEST_LONG=1 adds more random cases.
"""

import functools
import os
import random
import unittest
from unittest import mock

import pyarrow
import pyarrow.parquet
from test_sql_planner import LONG, PlannerTest

from meshnode._sql import places, row_groups, stages

TABLES = [
    "'t/0.parquet'",
    "'t/*.parquet'",
    "read_parquet('t/*.parquet', union_by_name = true)",
    "read_parquet(['t/1.parquet', 't/*.parquet'])",
    "'t/0.csv'",
    "'t/*.csv'",
    "'t/0.json'",
]

# Each query, and whether its result has an order.
SHAPES = [
    ("SELECT id % 7, count(*), sum(id), max(s) FROM {} GROUP BY ALL", False),
    ("SELECT count(*), sum(id) FROM {} WHERE id < 100 OR id BETWEEN 300 AND 1100", False),
    ("SELECT DISTINCT s FROM {}", False),
    ("SELECT id, s FROM {} WHERE id % 3 = 0", True),
    ("SELECT id, row_number() OVER () FROM {}", True),
    ("SELECT list(id) FROM {}", True),
]


def random_holders(generator):
    return frozenset(generator.sample("abc", generator.choice([0, 1, 1, 1, 2])))


class RandomPlaces(places.Places):
    def __init__(self, files, generator):
        self._starts, self._holders = {}, {}
        for file in files:
            self._starts[file] = sorted([0, *generator.sample(range(1, file.size), generator.choice([0, 9]))])
            self._holders[file] = [random_holders(generator) for _ in self._starts[file]]


class TestDivide(unittest.TestCase):
    def test_each_item_is_in_one_part(self):
        for seed in range(200):
            generator = random.Random(seed)
            sizes = [generator.randrange(9) << 20 for _ in range(generator.randrange(60))]
            items = [places.Item(size, random_holders(generator)) for size in sizes]
            ordered, gathered = (places.divide(items, 20 << 20, 5, keeps_order) for keeps_order in (True, False))
            self.assertEqual([i for part in ordered for i in part], list(range(len(items))), seed)
            self.assertEqual(sorted(i for part in gathered for i in part), list(range(len(items))), seed)
            for part in ordered + gathered:
                self.assertTrue(0 < len(part) <= 5 and part == sorted(part), seed)
            for part in gathered:
                holders = [items[i].holders for i in part]
                self.assertTrue(frozenset.intersection(*holders) or not any(holders), seed)

    def test_copies_even_out_the_shares(self):
        items = [places.Item(10, frozenset(holders)) for holders in ["ab", "a"] * 4]
        self.assertEqual(places.divide(items, 40, 100, False), [[1, 3, 5, 7], [0, 2, 4, 6]])

    def test_ordered_parts_end_where_their_holders_do(self):
        items = [places.Item(8 << 20, frozenset(holders)) for holders in ["a", "ab", "b", "b", "b", "a"]]
        self.assertEqual(places.divide(items, 24 << 20, 100, True), [[0, 1], [2, 3, 4], [5]])


class TestQueries(PlannerTest):
    @mock.patch.object(row_groups, "_SCAN_RUNS", 2)
    def test_results_do_not_depend_on_the_holders(self):
        self.duckdb.execute("SET threads = 1")  # so that a list has the order of the rows
        os.mkdir("t")
        for number in range(3):
            ids = range(600 * number, 600 * number + 600)
            rows = pyarrow.table({"id": ids, "s": [f'"{i % 50},' for i in ids]})
            pyarrow.parquet.write_table(rows, f"t/{number}.parquet", row_group_size=40)
            for kind in ("csv", "json"):
                self.duckdb.from_arrow(rows).query("t", f"COPY t TO 't/{number}.{kind}'")
        cases = [(shape.format(table), ordered) for table in TABLES for shape, ordered in SHAPES]
        gathered = 0
        for seed, (query, ordered) in enumerate(cases * 10 if LONG else cases[::5]):
            found = functools.partial(RandomPlaces, generator=random.Random(seed))
            with self.subTest(query, seed=seed), mock.patch.multiple(places, _MIN_BYTES=0, Places=found):
                self.check(query, 2500, divided=True, ordered=ordered)
                gathered += any(len(part.scans) > 1 for part in stages.in_order(self.plan.last)[0].parts)
        self.assertGreater(gathered, 2)
