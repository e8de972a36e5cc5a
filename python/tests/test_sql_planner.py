"""Divided queries compared with DuckDB, without a mesh: names that collide, and files whose schema drifts.

MESHNODE_TEST_LONG=1 adds more random cases.
"""

import contextlib
import io
import os
import tempfile
import unittest
from pathlib import Path

import duckdb
import sql_local
import sql_model

from meshnode import QueryError

LONG = bool(os.environ.get("MESHNODE_TEST_LONG"))


@contextlib.contextmanager
def new_directory():
    before = os.getcwd()
    with tempfile.TemporaryDirectory() as directory:
        os.chdir(directory)
        try:
            yield Path(directory)
        finally:
            os.chdir(before)


def content(relation, ordered):
    rows = [repr(row) for row in relation.fetchall()]
    return relation.columns, [str(kind) for kind in relation.types], rows if ordered else sorted(rows)


class PlannerTest(unittest.TestCase):
    def setUp(self):
        stack = contextlib.ExitStack()
        self.addCleanup(stack.close)
        stack.enter_context(new_directory())
        self.duckdb = stack.enter_context(duckdb.connect())

    def check(self, query, split, divided=None, ordered=False):
        """Requires DuckDB's result, or an error if DuckDB has one. Reports whether a divided plan gave the result."""
        try:
            want = content(self.duckdb.sql(query), ordered)
        except duckdb.Error:
            want = None
        with contextlib.redirect_stderr(io.StringIO()) as messages:
            try:
                plan, rows = sql_local.run(query, split)
            except QueryError:
                if want is None and divided is None:
                    return False
                raise
        got = content(rows.relation, ordered)
        self.assertTrue(got == want, f"{query}\n{plan}\n{got!r:.900}\n{want!r:.900}")
        was_divided = not plan.reason and not messages.getvalue()
        if divided is not None:
            self.assertEqual(was_divided, divided, f"{query}\n{plan}\n{messages.getvalue()}")
        return was_divided


class TestNames(PlannerTest):
    SPLIT = 500

    def setUp(self):
        super().setUp()
        for name, items in {
            "o": "i AS id, i % 9 AS n, {'id': i % 2} AS v",
            "v": "i AS id, ['ann', 'bob'][i % 2 + 1] AS user, i % 3 AS localtime, i % 4 AS _key0",
        }.items():
            os.mkdir(name)
            for part in range(2):
                rows = f"SELECT {items} FROM range({part * 40}, {part * 40 + 40}) t(i)"
                self.duckdb.execute(f"COPY ({rows}) TO '{name}/{part}.parquet'")

    def tables(self, query):
        return query.replace("$o", "'o/*.parquet'").replace("$v", "'v/*.parquet'")

    def test_random_names(self):
        divided = []
        for seed in range(100 if LONG else 3):
            with self.subTest(seed=seed), new_directory() as directory:
                model = sql_model.Names(seed)
                model.write(directory)
                for query, ordered in model.queries(8):
                    try:
                        divided.append(self.check(query, model.SPLIT, ordered=ordered))
                    except QueryError as e:
                        self.assertIn("cannot also use its virtual column", str(e), query)
        self.assertGreater(sum(divided), 0.5 * len(divided))

    def test_names_with_several_meanings_are_divided(self):
        for query in [
            "SELECT count(*) FROM $o o JOIN $v v ON o.id = v.id WHERE user = 'bob' AND localtime = 1",
            "SELECT 'u' || n AS user, upper(user), count(*) FROM $o GROUP BY ALL",
            "SELECT count(*) FROM $v WHERE user <> (SELECT user)",
            "SELECT count(*) FROM $o WHERE current_timestamp = now() AND localtime IS NOT NULL",
            "SELECT user.upper(), sum(_key0) FROM $v GROUP BY 1",
            "SELECT count(*) FROM $o o JOIN $v v ON o.id = v.id + 1 WHERE v.id = 1",
            "SELECT n % 2 AS n, sum(id) AS id FROM $o GROUP BY n % 2 HAVING id > 1500",
            "SELECT id AS n, row_number() OVER (PARTITION BY n ORDER BY id) AS r FROM $o QUALIFY r = 1",
            "SELECT list_transform([1], lambda n: n + o.n), count(*) FROM $o o GROUP BY n",
            "SELECT (SELECT max(id) FROM $v WHERE id < 3), current_role, count(*) FROM $o",
        ]:
            with self.subTest(query):
                self.check(self.tables(query), self.SPLIT, divided=True)
        query = "SELECT -id AS id, n AS user FROM $o ORDER BY user || '', id + 0 LIMIT 9"
        self.check(self.tables(query), self.SPLIT, divided=True, ordered=True)

    def test_names_in_doubt_run_whole(self):
        for query in [
            "SELECT struct_pack(o.id)::VARCHAR, struct_pack(v.id)::VARCHAR, count(*) "
            "FROM $o o JOIN $v v ON o.id = v.id + 1 GROUP BY o.id, v.id",
            "SELECT alias(n + 1), count(*) FROM $o GROUP BY n",
            "SELECT n AS _meshnode_column0, count(*) FROM $o GROUP BY n",
        ]:
            with self.subTest(query):
                self.check(self.tables(query), self.SPLIT, divided=False)

    def test_names_of_files(self):
        for kind in ("csv", "json"):
            for part in range(2):
                self.duckdb.execute(f"COPY (FROM 'v/{part}.parquet') TO 'v/{part}.{kind}'")
        for kind in ("parquet", "csv", "json"):
            for query in [
                "SELECT source, count(*) FROM read_{0}('v/*.{0}', filename = 'source') GROUP BY ALL",
                "SELECT 'x' AS filename, upper(filename), file_index, id FROM 'v/*.{0}'",
            ]:
                with self.subTest(query.format(kind)):
                    self.check(query.format(kind), self.SPLIT, divided=True)
        Path("real.csv").write_text("filename,n\n" + "local://a,1\n" * 200)
        for query in [
            "SELECT filename, count(*) FROM read_csv('real.csv', filename = false) GROUP BY 1",
            "SELECT *, user AS filename FROM $v ORDER BY filename",
            "FROM (SELECT filename, id FROM $v) WHERE filename LIKE 'v/1%'",
            "SELECT filename FROM read_json_objects('v/0.json')",
            "SELECT filename FROM read_text('real.csv')",
            "SELECT file_name FROM parquet_schema('v/0.parquet')",
            "FROM parquet_full_metadata('v/0.parquet')",
        ]:
            with self.subTest(query):
                self.check(self.tables(query), self.SPLIT)
        with self.assertRaisesRegex(QueryError, "virtual column filename"):
            sql_local.run(self.tables("SELECT *, 1 AS filename, filename FROM $v"), self.SPLIT)


if __name__ == "__main__":
    unittest.main()
