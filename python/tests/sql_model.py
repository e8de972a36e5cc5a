"""Random tables and queries whose results SQL determines exactly."""

import random

import duckdb

# The same rows in several forms. Row groups and files are tiny, and some files have no rows.
FACTS = [
    "'f.parquet'",
    "'parts/*.parquet'",
    "read_parquet('hive/*/*.parquet')",
    "'f.csv'",
    "'texts/*.csv'",
    "'f.jsonl'",
]


def write(directory):
    """Creates the tables: facts (id, k, g, s, d, x), a large one (k, id, w), and a small one (g, label)."""
    with duckdb.connect() as c:
        c.execute("""
            CREATE TABLE f AS SELECT i AS id,
                CASE WHEN hash(i, 1) % 11 > 0 THEN hash(i, 2) % 900 END::BIGINT AS k,
                CASE WHEN hash(i, 3) % 9 > 0 THEN hash(i, 4) % 5 END::BIGINT AS g,
                [NULL, 'a', 'B', 'it''s, "so"', 'é', 'b'][(hash(i, 5) % 6)::INT + 1] AS s,
                DATE '2024-01-01' + (hash(i, 6) % 500)::INT AS d,
                CASE WHEN i % 7 > 0 THEN ((hash(i, 7) % 2000)::INT - 1000) / 4 END AS x
            FROM range(9000) t(i);
            CREATE TABLE big AS
            SELECT nullif(hash(i, 8) % 1200, 7)::INT AS k, i AS id, (i / 100)::DECIMAL(9, 2) AS w FROM range(5000) t(i)
        """)
        for name in ("parts", "texts"):
            (directory / name).mkdir()
        copies = [("f", "f.parquet"), ("f", "f.csv"), ("f", "f.jsonl"), ("big", "big.parquet")]
        copies.append(
            ("(FROM (VALUES (0, 'zero'), (1, 'one'), (1, 'uno'), (9, 'nine'), (NULL, '?')) t(g, label))", "s.csv")
        )
        for i, (low, high) in enumerate([(0, 4000), (0, 0), (4000, 4001), (4001, 9000), (0, 0)]):
            rows = f"(FROM f WHERE id >= {low} AND id < {high})"
            copies += [(rows, f"parts/{i}.parquet"), (rows, f"texts/{i}.csv")]
        for rows, name in copies:
            options = "(ROW_GROUP_SIZE 2048)" * name.endswith(".parquet")
            c.execute(f"COPY {rows} TO '{directory}/{name}' {options}")
        c.execute(f"COPY f TO '{directory}/hive' (FORMAT parquet, PARTITION_BY g)")


class Generator:
    def __init__(self, seed):
        self.random = random.Random(seed)
        self.pick = self.random.choice

    def some(self, items, least=1, most=3):
        return self.random.sample(items, self.random.randint(least, most))

    def facts(self, depth=0):
        """Returns a table with the columns of the facts, in which id is unique."""
        inner = self.facts(depth + 1) if depth < 1 and self.random.random() < 0.3 else None
        if inner is None:
            return self.pick(FACTS)
        return self.pick([
            f"(SELECT id, k, g, s, d, x FROM {inner} f WHERE {self.condition()})",
            f"(SELECT id, k, g, s, d, x FROM {inner} f ORDER BY x, id LIMIT 3000)",
            f"(SELECT min(id) AS id, k, max(g) g, min(s) s, max(d) d, sum(x) x FROM {inner} f GROUP BY k)",
            f"(SELECT id, k, g, s, d, x FROM {inner} f QUALIFY row_number() OVER (PARTITION BY k ORDER BY id) < 4)",
        ])  # fmt: skip

    def condition(self):
        return self.pick([
            "f.x > 10", "f.g IS NULL", "f.id < 100", "f.id < 0", "f.s <> 'a' OR f.k < 50", "true",
            "f.d >= '2025-01-01'",
            "f.k IN (SELECT k FROM 'big.parquet' GROUP BY k HAVING count(*) > 4)",
            "f.k NOT IN (SELECT k FROM 'big.parquet' WHERE id < 500)",
            "f.x > (SELECT avg(w) FROM 'big.parquet')",
            "EXISTS (FROM 's.csv' z WHERE z.g = f.g)",
            "f.g < (SELECT count(*) FROM 's.csv' z WHERE z.g <= f.g)",
        ])  # fmt: skip

    def source(self):
        """Returns a FROM clause, and the further columns that it has."""
        facts = f"{self.facts()} f"
        kind = self.pick(["", "", "LEFT", "RIGHT", "FULL", "SEMI", "ANTI"])
        small, large = "'s.csv' m", self.pick(["'big.parquet' b", "(FROM 'big.parquet' WHERE id % 3 = 0) b"])
        on = self.pick(["ON f.k = b.k", "USING (k)", "ON b.k = f.k AND w > 20", "ON f.id = b.id + 1", "USING (id)"])
        seen = kind not in ("SEMI", "ANTI")
        outer, second = kind if seen else "", self.pick(["LEFT", "RIGHT", "FULL"])
        return self.pick([
            (facts, []), (facts, []), (facts, []),
            (f"{facts} {kind} JOIN {small} ON f.g = m.g", ["label"] * seen),
            (f"{small} {outer} JOIN {facts} USING (g)", ["m.label"]),
            (f"{facts} {kind} JOIN {large} {on}", ["w", "b.k"] * seen),
            (f"{large} {outer} JOIN {facts} {on}", ["b.w", "b.id"]),
            (f"{facts} {outer} JOIN {large} {on} {second} JOIN {small} ON m.g = f.g", ["w", "label"]),
            (f"{facts}, unnest([1, f.g]) u(n)", ["n"]),
        ])  # fmt: skip

    def query(self):
        """Returns a query, and whether it determines the order of its rows."""
        source, more = self.source()
        values = ["f.g", "s", "f.k", "year(d)", "f.k % 7", "x > 0", "upper(f.s)", *more]
        aggregates = [
            "count(*)", "count(x)", "sum(x)", "sum(f.k)", "avg(x)", "avg(f.k)", "min(s)", "max(d)", "bool_or(x > 240)",
            "count(DISTINCT f.g)", "sum(DISTINCT x)", "median(x)", "sum(x) FILTER (f.g = 1)", "count_if(x > 0)",
            "stddev(x)::FLOAT", "sum(x) / count(*)", "string_agg(DISTINCT s ORDER BY s)", "list(f.id ORDER BY f.id)[1]",
            "sum(f.id::DECIMAL(12, 3))", "avg(f.id::DECIMAL(12, 3))", "max(x, 2)",
        ]  # fmt: skip
        windows = [
            "rank() OVER (PARTITION BY f.k ORDER BY x)", "sum(x) OVER (PARTITION BY f.k, f.g)", "count(*) OVER ()",
            "max(x) OVER (PARTITION BY f.g ORDER BY d)", "dense_rank() OVER (PARTITION BY f.k % 2 ORDER BY s)",
        ]  # fmt: skip
        shape, tail = self.pick(["rows", "distinct", "total", "groups", "groups", "groups", "windows"]), ""
        items = self.some(aggregates if shape == "total" else values)
        if shape == "groups":
            keys = ", ".join(items)
            positions = [str(i + 1) for i in range(len(items))]
            aliases = ", ".join(f"v{i}" for i in range(len(items)))
            tail = " GROUP BY " + self.pick([keys, keys, "ALL", ", ".join(positions), aliases, f"ROLLUP ({keys})"])
            items += self.some(aggregates) + self.pick([[], [], [], ["rank() OVER (ORDER BY count(*))"]])
            tail += self.pick(["", "", " HAVING count(*) > 9", " HAVING max(x) > (SELECT max(w) FROM 'big.parquet')"])
        elif shape == "windows":
            items += self.some(windows, 1, 2)
        listed = ", ".join(f"{item} AS v{i}" for i, item in enumerate(items))
        query = f"SELECT {'DISTINCT ' * (shape == 'distinct')}{listed} FROM {source} WHERE {self.condition()}{tail}"
        ending = self.pick(["", "", "", "order", "order", "with", "union"])
        if ending == "with":
            return f"WITH q AS ({query}) FROM q WHERE v0 IS DISTINCT FROM (SELECT max(v0) FROM q)", False
        if ending == "union":
            return f"({query}) {self.pick(['UNION', 'UNION ALL', 'EXCEPT ALL'])} ({query} ORDER BY ALL LIMIT 3)", False
        if not ending:
            return query, False
        keys = [
            self.pick([f"v{i}", str(i + 1), item]) + self.pick(["", " DESC", " NULLS FIRST"])
            for i, item in enumerate(items)
        ]
        hidden = {"rows": ["x"], "total": ["min(x)"], "groups": ["min(f.id) DESC"]}.get(shape, [])
        order = self.pick(["ALL", ", ".join(keys), ", ".join(hidden + keys)])
        return (
            f"{query} ORDER BY {order}{self.pick(['', ' LIMIT 7', ' LIMIT 5 OFFSET 3', ' LIMIT 0', ' OFFSET 2'])}",
            True,
        )
