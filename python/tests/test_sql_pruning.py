"""Queries that read less than their tables, compared with DuckDB without a mesh.

MESHNODE_TEST_LONG=1 adds more random cases.
"""

import datetime
import os
import random
import re
import unittest
from pathlib import Path
from unittest import mock

import pyarrow
import pyarrow.parquet
import sql_local
from test_sql_planner import LONG, PlannerTest

from meshnode import QueryError
from meshnode._sql import content, files, stages
from meshnode._sql.engine import Engine

# Each table has the columns id, x, s, d and p, which rise with its rows, and year and tag from its directories.
TABLES = [
    "'parquet/*/*/*.parquet'",
    "'arrow/*/*/*.parquet'",
    "'csv/*/*/*.csv'",
    "'json/*/*/*.json'",
    "read_parquet('parquet/*/*/*.parquet', union_by_name = true)",
    "read_parquet('arrow/*/*/*.parquet', hive_types = {'year': 'DOUBLE'}, filename = true)",
    "read_parquet(['parquet/year=7/*/*.parquet', 'parquet/*/*/*.parquet'])",
    "read_csv('csv/*/*/*.csv', hive_types = {'year': 'VARCHAR'})",
]

DIRECTORIES = [
    ("7", "a"), ("7", "NULL"), ("10", "a%20b"), ("10", "5"), ("NULL", "a"), ("2020", "__HIVE_DEFAULT_PARTITION__"),
]  # fmt: skip

CONDITIONS = [
    "$.year::INT = 7", "$.year = '10'", "$.year::VARCHAR < '2'", "$.year IS NULL", "$.year::INT NOT IN (7, NULL)",
    "coalesce($.year::INT, 0) < 8", "$.year IS DISTINCT FROM '7'", "$.tag = 'a b'", "$.tag IS NULL", "$.tag <> 'a'",
    "TRY_CAST($.tag AS INT) = 5", "$.year = '1'", "$.year::INT < year(current_date) - 10",
    "struct_pack($.tag)::VARCHAR LIKE '%tag%'", "$.year::INT = $.id",
    "$.id < 30", "$.id >= 330", "90 > $.id", "$.id = 119", "$.id BETWEEN 119 AND 120", "$.id IN (0, 200, 359)",
    "$.id IN ('19.6', 30.5)", "$.id = '19.6'", "$.id <= 19.5", "$.id::VARCHAR > '9'", "$.id % 100 = 0", "$.id < 0",
    "$.id IS NULL", "$.id < NULL", "$.id NOT BETWEEN 5 AND 350", "$.id::BIGINT > 300",
    "$.x < 3", "$.x = 'NaN'::DOUBLE", "$.x > 30", "$.x = 2.1", "$.x BETWEEN -0.0 AND 0", "$.x IS NULL",
    "$.x IS NOT NULL", "$.s < 'k03'", "$.s > 'é'", "$.s = repeat('z', 300) || '355'", "$.s >= 'k2'",
    "$.d = '2020-01-21'", "$.d < TIMESTAMP '2020-01-21 00:00:01'", "$.d > DATE '2020-01-01' + 340", "$.d > now()",
    "$.p > 3.395", "$.p IN (1, 0.19)",
]  # fmt: skip

SHAPES = [
    "SELECT id, x, s, year, tag FROM {table} a WHERE {a}",
    "SELECT year, count(*), sum(id) FROM {table} a WHERE {a} GROUP BY ALL",
    "SELECT count(*), min(s) FROM {table} a WHERE {a}",
    "SELECT a.id, a.year FROM {table} a {join} JOIN {other} b ON a.id = b.id WHERE {a} AND {b}",
    "SELECT a.id, a.tag FROM {table} a {join} JOIN {other} b ON a.id = b.id + 7 AND {a} AND {b}",
    "SELECT a.id FROM {table} a {join} JOIN {other} b USING (id) {join} JOIN {table} c ON c.id = a.id AND {a}",
    "SELECT id FROM {table} a WHERE {a} AND id NOT IN (SELECT id - 1 FROM {table} b WHERE {b} AND id > 0)",
    "WITH w AS (FROM {table} a WHERE {a}) SELECT id FROM w b WHERE {b} UNION ALL SELECT count(*) FROM w",
    "WITH w AS (FROM {table}) SELECT id FROM w a WHERE {a}",
    "SELECT id FROM (SELECT 359 - id AS id, -x AS x, tag AS s, d, p, year, s AS tag FROM {table}) a WHERE {a}",
    "SELECT id FROM (SELECT * REPLACE (id // 2 AS id) FROM {table}) a WHERE {a}",
    "SELECT id, n FROM (SELECT *, rank() OVER (ORDER BY id) AS n FROM {table}) a WHERE {a}",
    "SELECT id FROM (FROM {table} ORDER BY id LIMIT 100) a WHERE {a}",
    "SELECT count(*) FROM (FROM {table} a WHERE {a} LIMIT 7 OFFSET 2)",
]


def rows_of(number):
    """Returns 60 rows for a directory."""
    ids = range(60 * number, 60 * number + 60)
    return pyarrow.table({
        "id": [None if i == 70 else i for i in ids],
        "x": [None if 40 <= i < 60 else float("nan") if i % 150 == 3 else i / 10 for i in ids],
        "s": [f"k{i:03}" if i < 300 else "é" * i if i < 340 else "z" * 300 + str(i) for i in ids],
        "d": [datetime.date(2020, 1, 1) + datetime.timedelta(i) for i in ids],
        "p": pyarrow.array([str(i / 100) for i in ids]).cast(pyarrow.decimal128(9, 2)),
    })  # fmt: skip


def kept(plan):
    """Returns the bytes of the tables that a plan reads."""
    return sum(table.bytes for table in stages.tables(plan.last))


class TestPruning(PlannerTest):
    def write(self):
        for number, (year, tag) in enumerate(DIRECTORIES):
            rows = rows_of(number)
            for kind in ("parquet", "arrow", "csv", "json"):
                os.makedirs(directory := f"{kind}/year={year}/tag={tag}")
                if kind == "arrow":
                    pyarrow.parquet.write_table(rows, f"{directory}/0.parquet", row_group_size=20)
                else:
                    self.duckdb.from_arrow(rows).query("t", f"COPY t TO '{directory}/0.{kind}'")

    def test_random_filters(self):
        self.write()
        narrowed = []
        for seed in range(1500 if LONG else 30):
            pick = random.Random(seed).choice
            conditions = {}
            for alias in "ab":
                first, second = pick(CONDITIONS), pick(CONDITIONS)
                form = pick(["{0}", "{0}", "{0} AND {1}", "({0} OR {1})", "NOT ({0})"])
                conditions[alias] = form.format(first, second).replace("$", alias)
            join = pick(["INNER", "LEFT", "RIGHT", "FULL", "SEMI", "ANTI"])
            query = pick(SHAPES).format(table=pick(TABLES), other=pick(TABLES), join=join, **conditions)
            with self.subTest(query, seed=seed):
                tolerant = re.sub(r"\w\.year::INT", r"TRY(\g<0>)", query)
                self.check(query, pick([1500, 6000]), tolerant=tolerant)
                narrowed.append(self.plan and any(table.is_narrowed for table in stages.tables(self.plan.last)))
        self.assertGreater(sum(map(bool, narrowed)), 0.25 * len(narrowed))

    def test_one_of_many_directories(self):
        for kind in ("parquet", "csv", "json"):
            rows = "SELECT i, i // 10 AS k FROM range(1000) t(i)"
            self.duckdb.execute(f"COPY ({rows}) TO '{kind}' (FORMAT {kind}, PARTITION_BY k)")
            for condition, want in [("k = 42", [42]), ("filename LIKE '%k=7/%'", [7]), ("k > 99", [])]:
                query = f"SELECT sum(i) FROM (SELECT i, k, filename FROM '{kind}/*/*.{kind}') WHERE {condition}"
                self.check(query, 1000, divided=False)
                (table,) = stages.tables(self.plan.last)
                self.assertEqual([table.files[i].name.split("/")[1] for i in table.kept], [f"k={k}" for k in want])

    def test_row_groups(self):
        pyarrow.parquet.write_table(pyarrow.concat_tables(map(rows_of, range(6))), "a.parquet", row_group_size=20)
        for condition, want in [
            ("id = 45 OR 340 <= id", [2, 17]),
            ("x IS NULL", [2]),
            ("x < 5 AND s >= 'k020'", [1]),
            ("d BETWEEN '2020-01-20' AND '2020-01-21'", [0, 1]),
            ("p IN (0.2, 1)", [1, 5]),
        ]:
            self.check(f"SELECT id FROM 'a.parquet' WHERE {condition}", 500)
            self.assertEqual([group.number for group in stages.tables(self.plan.last)[0].groups], want, condition)

    def test_nan_is_found_although_statistics_omit_it(self):
        rows = pyarrow.table({"x": [1.0, float("nan"), *[1.0] * 198]})
        pyarrow.parquet.write_table(rows, "a.parquet", row_group_size=50)
        for query, want in [
            ("SELECT count(*) FROM 'a.parquet' WHERE x > 30", 1),
            ("SELECT count(*) FROM 'a.parquet' WHERE x < 30", 199),
            ("SELECT count(*) FROM 'a.parquet' WHERE x = 1", 199),
            ("SELECT count(*) FROM (FROM 'a.parquet' WHERE x = 'NaN'::DOUBLE LIMIT 1)", 1),
            ("SELECT isnan(max(x)) FROM 'a.parquet'", True),
        ]:
            for split in (100, 1 << 20):
                with self.subTest(query, split=split):
                    _, result = sql_local.run(query, split)
                    self.assertEqual(result.relation.fetchall(), [(want,)])

    def test_a_file_that_changes_before_its_footer_is_read(self):
        pyarrow.parquet.write_table(rows_of(0), "a.parquet", row_group_size=20)
        plan = Engine.plan

        def replacing(*args):
            pyarrow.parquet.write_table(rows_of(2), "a.parquet", row_group_size=10)
            return plan(*args)

        with mock.patch.object(Engine, "plan", replacing), self.assertRaisesRegex(QueryError, "a.parquet has changed"):
            sql_local.run("SELECT count(*) FROM 'a.parquet' WHERE id = 7", 500)

    def test_a_file_that_keeps_its_size_and_time(self):
        pyarrow.parquet.write_table(rows_of(0), "a.parquet")
        file, before = files.local("a.parquet"), os.stat("a.parquet")
        files.check_unchanged(file)
        while os.stat("a.parquet").st_ctime_ns == before.st_ctime_ns:  # for at most one tick of the clock
            with open("a.parquet", "r+b") as same:
                same.write(b"x")
        os.utime("a.parquet", ns=(before.st_atime_ns, before.st_mtime_ns))
        with self.assertRaisesRegex(QueryError, "a.parquet has changed"):
            files.check_unchanged(file)

    def test_explain_says_what_one_task_reads(self):
        pyarrow.parquet.write_table(rows_of(0), "a.parquet", row_group_size=20)
        self.check("SELECT id FROM 'a.parquet' WHERE id = 7", 500)
        self.assertRegex(str(self.plan), r"in one task.*\nIt reads .* bytes in 1 of 1 file")

    def test_files_whose_columns_differ(self):
        for name, columns in {
            "0": {"n": [1, 2], "m": [1, 2], "filename": ["a", "b"]},
            "1": {"m": [9.6, 9.7], "N": ["10", "9"], "filename": ["c", "d"]},
        }.items():
            pyarrow.parquet.write_table(pyarrow.table(columns), f"{name}.parquet")
        for condition in ("n = 10", "m >= 10", "filename = 'c'", "file_index = 1"):
            self.check(f"SELECT n, m FROM '?.parquet' WHERE {condition}", 10)

    def test_tasks_see_the_time_by_which_files_were_dropped(self):
        os.mkdir("k=1")
        Path("k=1/a.csv").write_text("a,b\n" + "1,2\n" * 100)
        Path("k=2").mkdir()
        Path("k=2/a.csv").write_text("a,b\n" + "1,2\n" * 100)
        for _ in range(8):
            _, rows = sql_local.run("SELECT count(*) FROM '*/a.csv' WHERE k = hash(now()) % 2 + 1", 100)
            self.assertEqual(rows.relation.fetchall(), [(100,)])


class TestLimits(PlannerTest):
    SPLIT = 20000

    def setUp(self):
        super().setUp()
        rows = "SELECT i, md5(i::VARCHAR) AS s, i::HUGEINT << 90 AS h FROM range(20000) t(i)"
        for name in ("a.csv", "a.json", "a.csv.gz"):
            self.duckdb.execute(f"COPY ({rows}) TO '{name}'")
        self.duckdb.execute(f"COPY ({rows}) TO 'a.parquet' (ROW_GROUP_SIZE 2048)")

    def test_first_rows_need_only_the_start(self):
        for name in ("a.csv", "a.json", "a.csv.gz", "a.parquet"):
            for query in [
                "FROM $ LIMIT 5",
                "SELECT i, i, i::HUGEINT << 90 FROM (FROM $) LIMIT 3 OFFSET 300",
                "SELECT max(i) FROM (FROM $ LIMIT 9)",
                "FROM $ LIMIT 0",
                *(["FROM $ WHERE i % 100 = 1 LIMIT 4"] if name != "a.csv.gz" else []),
            ]:
                with self.subTest(query, name=name):
                    self.check(query.replace("$", f"'{name}'"), self.SPLIT, divided=False, ordered=True)
                    self.assertLess(kept(self.plan), 2000)

    def test_rows_that_are_not_at_the_start(self):
        for query, divided in [
            ("FROM 'a.csv' WHERE i % 9000 = 1 LIMIT 3", True),
            ("FROM 'a.csv' LIMIT 3 OFFSET 19000", False),
            ("FROM 'a.csv' LIMIT 200000", False),
            ("SELECT count(*) FROM 'a.csv' LIMIT 1", True),
            ("SELECT max(i) OVER () FROM 'a.csv' LIMIT 1", True),
            ("FROM (FROM 'a.csv' ORDER BY i DESC) LIMIT 1", True),
            ("SELECT i FROM (SELECT 19999 AS k) LEFT JOIN 'a.csv' ON k = i LIMIT 1", None),
            ("SELECT (SELECT max(i) FROM 'a.csv') LIMIT 1", True),
        ]:
            with self.subTest(query):
                self.check(query, self.SPLIT, divided, ordered=True)

    def test_a_file_that_changes(self):
        read = content.LocalContent.read

        def touching(self, *args):
            os.utime("a.parquet", (1, 1))
            return read(self, *args)

        with mock.patch.object(content.LocalContent, "read", touching), self.assertRaisesRegex(QueryError, "changed"):
            sql_local.run("FROM 'a.parquet' LIMIT 1", self.SPLIT)

    def test_a_sample_of_json_has_all_that_duckdb_looks_at(self):
        for late in (20479, 20480, 40000):
            Path("b.json").write_text('{"a": 1}\n' * late + '{"a": 1, "b": 2}\n' + '{"a": 1}\n' * 40000)
            self.check("FROM 'b.json' LIMIT 1", 1 << 20)


if __name__ == "__main__":
    unittest.main()
