"""Parts that follow the holders of their files, compared with DuckDB without a mesh.

MESHNODE_TEST_LONG=1 adds more random cases.
"""

import functools
import io
import os
import random
import tempfile
import unittest
from unittest import mock

import pyarrow
import pyarrow.parquet
from test_sql_planner import LONG, PlannerTest

from meshnode._sql import content, excerpts, files, places, scans, stages
from meshnode.errors import QueryError

TABLES = [
    "'t/0.parquet'",
    "'t/*.parquet'",
    "read_parquet('t/*.parquet', union_by_name = true)",
    "read_parquet(['t/1.parquet', 't/*.parquet'])",
    "read_parquet('t/*.parquet', filename = true, file_row_number = true)",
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
    def __init__(self, files, generator, cuts):
        self._starts, self._holders = {}, {}
        for file in files:
            self._starts[file] = sorted([0, *generator.sample(range(1, file.size), generator.choice(cuts))])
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

    def test_ranges_go_to_the_holders_of_most_bytes(self):
        file = files.File("mesh://t", 100, spread=True)
        held = [(0, frozenset("ab")), (40, frozenset("bc")), (60, frozenset("ad"))]
        with mock.patch.object(places, "find", return_value=[held]):
            found = places.Places([file])
        for ranges, want in [([(0, 40)], "ab"), ([(30, 55)], "b"), ([(0, 100)], "a"), ([(45, 50), (90, 100)], "ad")]:
            self.assertEqual(found.holders_of_most(file, ranges), frozenset(want), ranges)

    def test_ordered_parts_end_where_their_holders_do(self):
        items = [places.Item(8 << 20, frozenset(holders)) for holders in ["a", "ab", "b", "b", "b", "a"]]
        self.assertEqual(places.divide(items, 24 << 20, 100, True), [[0, 1], [2, 3, 4], [5]])


class TestExcerpt(unittest.TestCase):
    def setUp(self):
        self.rows = pyarrow.table(
            {"id": range(400), "x": [i / 2 for i in range(400)], "tags": [[str(i)] * (i % 3) for i in range(400)]}
        )
        buffer = io.BytesIO()
        order = [pyarrow.parquet.SortingColumn(0)]
        pyarrow.parquet.write_table(self.rows, buffer, row_group_size=20, write_page_index=True, sorting_columns=order)
        self.data = buffer.getvalue()

    def excerpt(self, data, numbers):
        with tempfile.NamedTemporaryFile() as file:
            file.write(data)
            file.flush()
            spliced = excerpts.excerpt("t", content.LocalContent(file.name, 0, len(data)), numbers)
            return b"".join(spliced.read("t", at, at + 1000) for at in range(0, spliced.size, 1000))

    def test_another_reader_finds_exactly_the_groups(self):
        for numbers in ([], [19], [0, 3, 4, 17], range(20)):
            file = pyarrow.parquet.ParquetFile(io.BytesIO(self.excerpt(self.data, numbers)))
            wanted = [row for number in numbers for row in self.rows.slice(20 * number, 20).to_pylist()]
            self.assertEqual(file.read().to_pylist(), wanted)
            self.assertEqual(file.metadata.num_rows, len(wanted))

    def test_damage_is_an_error_of_the_query(self):
        length = int.from_bytes(self.data[-8:-4], "little")
        cut = self.data[: -8 - length // 2] + (length - length // 2).to_bytes(4, "little") + b"PAR1"
        for data, numbers in [(b"", [0]), (self.data[:-1], [0]), (cut, [0]), (self.data, [20])]:
            self.assertRaisesRegex(QueryError, "damaged Parquet footer", self.excerpt, data, numbers)


class TestQueries(PlannerTest):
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
        cases = cases * 10 if LONG else cases[::5]
        gathered = 0
        for seed, (query, ordered) in enumerate(cases):
            with self.subTest(query, seed=seed):
                gathered += self.check_scattered(query, seed, [0, 9, 30], ordered)
        self.assertGreater(gathered, 0)

    def test_excerpts_keep_partitions_names_and_row_numbers(self):
        for number in range(2):
            os.makedirs(f"h/year={number}")
            rows = pyarrow.table({"id": range(900 * number, 900 * number + 900)})
            pyarrow.parquet.write_table(rows, f"h/year={number}/0.parquet", row_group_size=20)
        for table in ("'h/year=1/0.parquet'", "'h/*/*.parquet'"):
            for key, uses_excerpts in [("year", True), ("filename", False), ("file_row_number % 7", False)]:
                query = f"SELECT {key}, count(*), sum(id) FROM {table} GROUP BY ALL"
                with self.subTest(query):
                    self.assertEqual(self.check_scattered(query, seed=1, cuts=[50]), uses_excerpts)

    def test_few_groups_need_no_shuffle(self):
        rows = "SELECT hash(i) id, nullif(hash(i) % 8, 7)::VARCHAR AS Kind FROM range(60000) t(i)"
        self.duckdb.execute(f"COPY ({rows}) TO 't.parquet' (ROW_GROUP_SIZE 30000)")
        for key, table, shuffles in [
            ("kind", "'t.parquet'", False),
            ("id", "'t.parquet'", True),
            ("kind", "'t.parquet' t(kind, id)", True),
            ("kind", "(SELECT id, id AS kind FROM 't.parquet')", True),
            ("b.kind", "'t.parquet' a JOIN 't.parquet' b USING (id)", False),
            ("a.kind, b.kind", "'t.parquet' a JOIN 't.parquet' b USING (id)", True),
        ]:
            with self.subTest(table, key=key):
                self.check(f"SELECT {key}, count(id) FROM {table} GROUP BY ALL", 20000, divided=True)
                self.assertEqual(self.plan.last.tasks > 1, shuffles)

    def check_scattered(self, query, seed, cuts, ordered=False):
        """Checks a query on files with random holders, and reports whether a task read an excerpt."""
        found = functools.partial(RandomPlaces, generator=random.Random(seed), cuts=cuts)
        with mock.patch.multiple(places, _MIN_BYTES=0, Places=found):
            self.check(query, 2500, divided=True, ordered=ordered)
        parts = stages.in_order(self.plan.last)[0].parts
        return any(isinstance(scan, scans.Groups) for part in parts for scan in part.scans)
