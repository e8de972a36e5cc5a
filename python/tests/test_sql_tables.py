"""Tables as people and spreadsheets save them give the clean file's result, or one line with the cause."""

import contextlib
import io
import json
import unittest
from pathlib import Path
from unittest import mock

import sql_local
from test_sql_planner import PlannerTest

from meshnode import QueryError
from meshnode._sql import ambiguity

CLEAN = "city,amount,day\nOslo,9200.5,2024-01-02\nZürich,10000.25,2024-03-14\nOslo,150.75,2024-02-11\n"
TOTALS = "SELECT city, count(*), max(amount), max(day)::VARCHAR FROM {} GROUP BY city ORDER BY 3 DESC"
RESULT = [("Zürich", 1, 10000.25, "2024-03-14"), ("Oslo", 2, 9200.5, "2024-02-11")]

# More rows than DuckDB detects a schema from.
MANY = 25000


class TestTables(PlannerTest):
    def rows(self, query, options="", name="t.csv", split=None):
        table = f"read_{name.rpartition('.')[2]}({name!r}, {options})" if options else repr(name)
        with contextlib.redirect_stderr(io.StringIO()) as printed:
            _, rows = sql_local.run(query.format(table), split)
        self.assertEqual(printed.getvalue(), "")
        return rows.relation.fetchall()

    def refused(self, cause, query, **options):
        with self.assertRaises(QueryError) as raised:
            self.rows(query, **options)
        self.assertIn(cause, str(raised.exception))
        self.assertNotIn("\n", str(raised.exception))

    def write(self, text, encoding="utf-8"):
        Path("t.csv").write_bytes(text.encode(encoding))

    def test_forms_with_one_meaning(self):
        for text in (
            CLEAN.replace("\n", "\r\n", 2),
            CLEAN.replace("\n", "\r"),
            CLEAN.replace("\nZ", "\n   \n\nZ"),
            CLEAN + ",,\n,,",
            CLEAN.replace(",", ", "),
            "\ufeff" + CLEAN.replace(",", ";"),
            "sep=,\n" + CLEAN,
        ):
            with self.subTest(text):
                self.write(text)
                self.assertEqual(self.rows(TOTALS), RESULT)
        self.write(CLEAN, "utf-16")
        self.assertEqual(self.rows(TOTALS), RESULT)

    def test_a_copy_keeps_quoted_lines_and_the_name(self):
        self.write('n,note\r\n1,"a\r\n,\n b"\n,\r\n')
        self.assertEqual(self.rows("SELECT n, note, filename FROM {}"), [(1, "a\r\n,\n b", "t.csv")])

    def test_padding_is_no_part_of_a_value(self):
        self.write('n, note\n1, "a, b"\n2,"c, d"\n3, e\n')
        self.assertEqual(self.rows("SELECT note FROM {}"), [("a, b",), ("c, d",), ("e",)])

    def test_a_table_without_rows(self):
        self.write("city,amount\n")
        self.refused('no values for "amount"', "SELECT sum(amount) FROM {}")
        self.write("")
        self.refused("t.csv is empty", "SELECT sum(amount) FROM {}")

    def test_a_copy_is_divided(self):
        self.write("n,city\r\n" + '1,Oslo\n2,"Ro,me"\r\n \n' * 500)
        self.assertEqual(self.rows("FROM {}", split=1000), [(1, "Oslo"), (2, "Ro,me")] * 500)

    def test_the_option_that_a_refusal_names_gives_the_result(self):
        semicolons = CLEAN.replace(",", ";")
        for text, cause, options in (
            (semicolons.replace("9200", "9,200"), "thousands separator", "thousands = ','"),
            (semicolons.replace(".", ","), "decimal comma", "decimal_separator = ','"),
            (CLEAN.replace("150.75", "n/a"), "'n/a' among numbers", "nullstr = ['', 'n/a']"),
            ("Sales,,\n,,\n" + CLEAN, "looks like a title", "skip = 2"),
        ):
            with self.subTest(text):
                self.write(text)
                self.refused(cause, TOTALS)
                self.refused(options, "SELECT sum(amount) FROM {}")
                self.assertEqual(self.rows(TOTALS, options), RESULT)

    def test_an_encoding_must_be_named(self):
        self.write(CLEAN.replace("Oslo", "€"), "windows-1252")
        self.refused("is not UTF-8: name its encoding, as in read_csv(..., encoding = 'windows-1252')", TOTALS)
        self.assertEqual([row[0] for row in self.rows(TOTALS, "encoding = 'windows-1252'")], ["Zürich", "€"])
        self.refused("cannot read t.csv as klingon", TOTALS, options="encoding = 'klingon'")

    def test_other_ambiguities(self):
        for old, new, cause in (
            ("2024-01-02", "2 Jan 2024", "two spellings of dates"),
            ("\nOslo,1", "\n Oslo,1", "use trim"),
            ("\nOslo,1", "\nZu\u0308rich,1", "use nfc_normalize"),
            ("9200.5", "9,200.5", "line 2 has 4 values, but line 1 has 3"),
            ("150.75", "$150.75", "not written like -1234.5"),
        ):
            with self.subTest(new):
                self.write(CLEAN.replace(old, new))
                self.refused(cause, TOTALS)

    def test_text_is_refused_only_where_it_is_ordered(self):
        self.write('id,amount,title\n007,"9,200",1984\n120,"10,000",Emma\n033,950,Ulysses\n')
        for query in (
            "SELECT amount AS a FROM {} ORDER BY a",
            "SELECT id FROM (SELECT id, amount AS a FROM {}) WHERE a > '500'",
            "SELECT arg_max(id, amount) FROM {}",
            "SELECT rank() OVER (ORDER BY amount) FROM {}",
        ):
            with self.subTest(query):
                self.refused("thousands separator", query)
        self.assertEqual(self.rows("SELECT max(replace(amount, ',', '')::INT) FROM {}"), [(10000,)])
        self.assertEqual(self.rows("SELECT max(id), max(title) FROM {}"), [("120", "Ulysses")])
        self.assertEqual(self.rows("SELECT amount FROM {} ORDER BY id LIMIT 1"), [("9,200",)])
        self.assertEqual(self.rows("SELECT max(amount) FROM {}", "types = {'amount': 'VARCHAR'}"), [("950",)])

    def test_day_and_month_are_not_guessed(self):
        self.write("clear,unclear\n13/04/2026,03/04/2026\n")
        self.refused("dateformat = '%d/%m/%Y' or '%m/%d/%Y'", "FROM {}")
        self.assertEqual(self.rows("SELECT month(clear) FROM {}"), [(4,)])
        self.assertEqual(self.rows("SELECT month(unclear) FROM {}", "dateformat = '%d/%m/%Y'"), [(4,)])
        Path("t.json").write_text('{"day": "01-02-03"}\n')
        self.refused("the day is unclear", "SELECT day FROM {}", name="t.json")

    def test_a_header_is_not_guessed(self):
        self.write("city,2025\nOslo,7\n")
        self.refused("header = true", "SELECT count(*) FROM {}")
        self.assertEqual(self.rows("SELECT count(*) FROM {}", "header = true"), [(1,)])
        self.assertEqual(self.rows("SELECT count(column1) FROM {}"), [(2,)])
        self.write(",city\na,Oslo\n")
        self.assertEqual(self.rows("SELECT city FROM {}"), [("Oslo",)])

    def test_later_rows_of_csv(self):
        start = "n,x,city\n" + "1,0.5,Oslo\n" * MANY
        for split in (None, 100000):
            with self.subTest(split):
                self.write(start + '2.0,0.5,"Rome"\n,0.5,"Rome, NY"\n')
                rows = self.rows("SELECT city, sum(n) FROM {} GROUP BY 1 ORDER BY 1", split=split)
                self.assertEqual(rows, [("Oslo", MANY), ("Rome", 2), ("Rome, NY", None)])
                self.write(start + "1.5,n/a,Oslo\n")
                self.refused("has 1.5 after rows of short integers", "SELECT sum(n) FROM {}", split=split)
                self.refused(f"t.csv, line {MANY + 2}: column \"x\" has 'n/a'", "SELECT sum(x) FROM {}", split=split)

    def test_later_spellings(self):
        start = "city,code,day\n" + "Zürich,007,2 Jan 2024\n" * MANY
        for row, query, cause in (
            ("Zürich ,007,", "SELECT DISTINCT city FROM {}", 'has "Zürich ", unlike its first rows: use trim'),
            ("Zu\u0308rich,007,", "SELECT city, count(*) FROM {} GROUP BY 1", "use nfc_normalize"),
            ("Rome,1000,", "SELECT max(code) FROM {}", 'has "1000", unlike its first rows'),
            ("Rome,007,2024-01-02", "SELECT DISTINCT day FROM {}", 'has "2024-01-02", unlike its first rows'),
        ):
            for split in (None, 100000):
                with self.subTest(row=row, split=split):
                    self.write(f"{start}{row}\n")
                    self.refused(cause, query, split=split)
                    self.assertTrue(self.rows(query, "all_varchar = true", split=split))
                    self.write(f"{start}São Paulo,120,13 May 2024\n")
                    self.assertTrue(self.rows(query, split=split))

    @mock.patch.object(ambiguity, "MAX_SEARCHED", 0)
    def test_a_late_fraction_in_large_json(self):
        start = (json.dumps({"n": 1, "p": {"a": [1]}}) + "\n") * MANY
        query = "SELECT sum(n), sum(p.a[1]) FROM {}"
        for split in (None, 100000):
            for last in ({"n": 1.5}, {"p": {"a": [1.5]}}):
                with self.subTest(split=split, last=last):
                    Path("t.json").write_text(start + json.dumps(last))
                    self.refused("sample_size = -1", query, name="t.json", split=split)
                    self.assertEqual(self.rows("SELECT n FROM {} LIMIT 1", name="t.json", split=split), [(1,)])
            Path("t.json").write_text(start + json.dumps({"n": (1 << 62) + 1}))
            self.assertEqual(self.rows(query, name="t.json", split=split), [(MANY + (1 << 62) + 1, MANY)])

    def test_a_row_of_totals(self):
        self.write(CLEAN + "Total,19351.5,\n")
        self.refused("""add WHERE "city" IS DISTINCT FROM 'Total'""", TOTALS)
        self.refused("has the sum of the others", "SELECT city FROM {} WHERE amount > 0 GROUP BY city")
        for condition in (""" "city" IS DISTINCT FROM 'Total' """, "day >= '2024-01-01'"):
            self.assertEqual(self.rows(f"SELECT sum(amount) FROM {{}} WHERE {condition}"), [(19351.5,)])
        self.write("firm;n\nBP;1,5\nShell;2\nTotal;3,5\n")
        self.refused("has the sum of the others", "SELECT sum(n) FROM {}", options="decimal_separator = ','")
        self.write("firm,n\nBP,1\nShell,2\nTotal,4\n")
        self.assertEqual(self.rows("SELECT sum(n) FROM {}"), [(7,)])

    def test_the_expression_that_a_refusal_names_gives_the_result(self):
        for values, expression, greatest in (
            ("$9|$10.5", """replace("v", '$', '')::DOUBLE""", "10.5"),
            ("$9.5|$1,200.5", """replace(replace("v", '$', ''), ',', '')::DOUBLE""", "1200.5"),
            ("9,5 €|1.200,5 €", """replace(replace(replace("v", '€', ''), '.', ''), ',', '.')::DOUBLE""", "1200.5"),
            ("2 Jan 2024|13 Feb 2023", """strptime("v", '%d %b %Y')""", "2024-01-02 00:00:00"),
            ("13.01.2024|2023-12-31", """strptime("v", ['%d.%m.%Y', '%Y-%m-%d'])""", "2024-01-13 00:00:00"),
        ):
            with self.subTest(values):
                self.write("n;v\n" + "".join(f"1;{value}\n" for value in values.split("|")))
                self.refused(expression, "SELECT max(v) FROM {}")
                self.assertEqual(self.rows(f"SELECT max({expression})::VARCHAR FROM {{}}"), [(greatest,)])
        self.write("n,v\n1,02.01.2024\n")
        self.refused("dateformat = '%d.%m.%Y' or", "SELECT max(v) FROM {}")
        self.assertEqual(self.rows("SELECT month(v) FROM {}", "dateformat = '%d.%m.%Y'"), [(1,)])

    def test_long_integers_stay_exact(self):
        self.write("id,n\n" + f"{(1 << 62) + 1},1\n" * MANY)
        self.assertEqual(self.rows("SELECT max(id), sum(n) FROM {}"), [((1 << 62) + 1, MANY)])

    def test_later_rows_of_json(self):
        start = (json.dumps({"n": 1, "p": {"a": "x"}}) + "\n") * MANY
        Path("t.json").write_text(start + json.dumps({"n": 1.5, "p": {"a": "x", "b": "y"}}))
        for query in ("SELECT sum(n) FROM {}", "SELECT DISTINCT p FROM {}"):
            self.refused("sample_size = -1", query, name="t.json")
        self.assertEqual(self.rows("SELECT max(p.a) FROM {}", name="t.json"), [("x",)])
        self.assertEqual(self.rows("SELECT sum(n) FROM {}", "sample_size = -1", "t.json"), [(MANY + 1.5,)])

        for name in ("0.json", "1.json"):
            Path(name).write_text('{"a": "x"}\n' * MANY + '{"a": "x", "late": 1}\n')
        self.refused('the key "late"', "FROM {}", name="[01].json")


if __name__ == "__main__":
    unittest.main()
