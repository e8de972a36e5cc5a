"""Random tables and queries whose results SQL determines exactly."""

import contextlib
import csv
import json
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


# Names that mean something else to DuckDB or to the planner. None reads the clock.
FUNCTIONS = ["user", "session_user", "current_schema", "current_catalog", "current_role"]
OTHER_NAMES = [
    *("sum", "count", "abs", "order", "select", "all", "main", "memory", "alias", "rowid", "filename", "file_index"),
    *("a", "a_1", "a.a", "count_star()", "unnamed_subquery", "range", "one", "two", "é", 'q"'),
    *("_rows", "_key0", "_part0", "_order1", "_sorted", "_partition", "_use0", "c0", "c1", "stage", "encoded"),
]


def quoted(name):
    return '"' + name.replace('"', '""') + '"'


class Names:
    """Random queries in which a few names serve for columns, fields, aliases, parameters and tables at once."""

    def __init__(self, seed):
        self.random = random.Random(seed)
        self.pick = self.random.choice
        self.names = self.random.sample(FUNCTIONS, 2) + self.random.sample(OTHER_NAMES, 4)
        self.split = self.pick([60, 400])  # with the smaller, joins partition both sides
        self.tables = {f"'{name}/*.parquet'": self.random.sample(self.names, 4) for name in ("one", "two")}

    def write(self, directory):
        """Creates the tables. The last column of each is a struct."""
        with duckdb.connect() as connection:
            for number, (pattern, (*plain, nested)) in enumerate(self.tables.items()):
                values = [f"nullif(hash(i, {number}, {n}) % 7, 6)::INT" for n in range(6)]
                items = [f"{value} AS {quoted(name)}" for name, value in zip(plain, values)]
                fields = [f"{quoted(name)} := {value}" for name, value in zip(self.names[1:4], values[3:])]
                items.append(f"struct_pack({', '.join(fields)}) AS {quoted(nested)}")
                folder = directory / pattern[1:].partition("/")[0]
                folder.mkdir(exist_ok=True)
                for part in range(2):
                    rows = f"SELECT {', '.join(items)} FROM range({part * 12}, {part * 12 + 12}) t(i)"
                    connection.execute(f"COPY ({rows}) TO '{folder}/{part}.parquet'")

    def queries(self, count):
        """Returns valid queries of the tables, each with whether it determines the order of its rows."""
        valid = []
        with duckdb.connect() as connection:
            while len(valid) < count:
                query, ordered = self.query()
                with contextlib.suppress(duckdb.Error):
                    connection.sql(query)
                    valid.append((query, ordered))
        return valid

    def query(self):
        query, names = self.select(0)
        ending = self.pick(["", "", "", "", "order", "order", "order", "union"])
        if ending == "union":
            query = f"({query}) UNION ALL ({query})"
        if not ending or names is None:
            return query, False
        key = self.pick([self.name(), quoted(self.pick(names)), f"hash({self.name()})"])
        positions = ", ".join(str(i + 1) for i in range(len(names)))
        return f"{query} ORDER BY {key} DESC, {positions}{self.pick(['', ' LIMIT 5'])}", True

    def chance(self, probability):
        return self.random.random() < probability

    def name(self):
        return self.spelled(self.pick(self.names + self.names[:2]))

    def spelled(self, name):
        return quoted(name.replace("a", "A").replace("u", "U") if self.chance(0.1) else name)

    def reference(self, scope):
        """scope holds the alias and the columns of each visible table."""
        if not scope or self.chance(0.15):
            return self.name()
        alias, columns = self.pick(scope)
        column = self.spelled(self.pick(columns))
        if self.chance(0.1):
            field = f"{quoted(columns[-1])}.{quoted(self.pick(self.names[1:4]))}"
            return self.pick([field, f"{alias}.{field}"])
        is_unique = sum(column in map(quoted, others) for _, others in scope) == 1
        return column if self.chance(0.8 if is_unique else 0.2) else f"{alias}.{column}"

    def value(self, scope, depth):
        """Returns an expression that is valid for any type of its names."""
        name = self.reference(scope)
        if depth < 2 and self.chance(0.12):
            table, inner = self.table(depth + 1)
            both = [*scope, inner]
            return f"(SELECT max({self.value([inner], 2)}) FROM {table} WHERE {self.condition(both, depth + 1)})"
        if depth < 2 and self.chance(0.05):
            return f"(SELECT {name})"
        return self.pick([
            name, name, name, name, f"hash({name}) % 3", f"hash({name}) % 3", f"{name}.hash() % 4",
            f"concat({name}, {self.reference(scope)})", f"struct_pack({name})::VARCHAR",
            f"list_transform([1, 2], lambda {self.name()}: concat({name}, {self.name()}))",
        ])  # fmt: skip

    def condition(self, scope, depth):
        if depth < 2 and self.chance(0.1):
            table, inner = self.table(depth + 1)
            return f"EXISTS (FROM {table} WHERE {self.equality([*scope, inner], [inner])})"
        return self.pick([f"({self.value(scope, depth)})::VARCHAR < '4'", f"hash({self.value(scope, depth)}) % 3 > 0"])

    def equality(self, left, right):
        return f"{self.reference(left)}::VARCHAR = {self.reference(right)}::VARCHAR"

    def table(self, depth):
        """Returns an item of a FROM clause, and its alias and columns."""
        alias = self.name()
        if depth < 1 and self.chance(0.25):
            query, columns = self.select(depth + 1)
            columns, name = columns or self.names, self.name()
            table = self.pick([f"({query})", f"({query})", f"(WITH {name} AS ({query}) FROM {name})"])
        else:
            table, columns = self.pick(list(self.tables.items()))
        if self.chance(0.1):
            renamed = self.pick(self.names)
            return f"{table} AS {alias}({quoted(renamed)})", (alias, [renamed, *columns[1:]])
        return f"{table} AS {alias}", (alias, columns)

    def source(self, depth):
        """Returns a FROM clause and its scope."""
        text, first = self.table(depth)
        scope = [first]
        for _ in range(self.pick([0, 0, 1, 1, 1, 1, 2][: 7 - 4 * depth])):
            if self.chance(0.12):
                alias, column = self.name(), self.pick(self.names)
                text += f", (SELECT {self.value(scope, 2)} AS {quoted(column)}) AS {alias}"
                scope.append((alias, [column]))
                continue
            table, other = self.table(depth)
            kind = self.pick(["", "", "", "LEFT", "RIGHT", "FULL", "SEMI", "ANTI"])
            on = f"ON {self.equality(scope, [other])}"
            using = f"USING ({self.spelled(self.pick(other[1]))})"
            text += self.pick([f" {kind} JOIN {table} {how}" for how in (on, on, on, using, using)] + [
                f" NATURAL {kind} JOIN {table}"
            ])  # fmt: skip
            scope += [] if kind in ("SEMI", "ANTI") else [other]
        return text, scope

    def select(self, depth):
        """Returns a SELECT, and the likely names of its columns, or None if it has a star."""
        source, scope = self.source(depth)
        shape = self.pick(["rows", "rows", "groups", "groups", "groups", "total", "windows"])
        items = [self.value(scope, depth) for _ in range(0 if shape == "total" else self.random.randint(1, 2))]
        names = [self.pick(self.names + self.names[:2]) for _ in items]
        tail = f" WHERE {self.condition(scope, depth)}" if self.chance(0.6) else ""
        if shape == "groups":
            keys = ", ".join(self.pick([item, quoted(names[i]), str(i + 1)]) for i, item in enumerate(items))
            tail += " GROUP BY " + self.pick([keys, keys, keys, "ALL", f"ROLLUP ({keys})"])
        if shape in ("groups", "total"):
            value = self.value(scope, 2)
            items.append(
                self.pick(["count(*)", f"max({value})", f"count(DISTINCT {value})", f"median(hash({value}) % 9)"])
            )
            tail += f" HAVING {self.condition(scope, 2)}" if self.chance(0.4) else ""
        if shape == "windows":
            items.append(f"rank() OVER (PARTITION BY {self.value(scope, 2)} ORDER BY {self.value(scope, 2)})")
            tail += f" QUALIFY {self.condition(scope, 2)}" if self.chance(0.5) else ""
        if self.chance(0.5):
            items.append(f"concat({self.pick([self.name(), *map(quoted, names)])})")
        names += [self.pick(self.names) for _ in items[len(names) :]]
        listed = [f"{item} AS {quoted(name)}" if self.chance(0.8) else item for item, name in zip(items, names)]
        if shape in ("rows", "windows") and self.chance(0.15):
            alias, columns = self.pick(scope)
            listed.append(self.pick([f"{alias}.*", f"{alias}.* EXCLUDE ({quoted(columns[0])})", "*"]))
            return f"SELECT {', '.join(listed)} FROM {source}{tail}", None
        return f"SELECT {'DISTINCT ' * self.chance(0.1)}{', '.join(listed)} FROM {source}{tail}", names


def _with(**values):
    return lambda row: {**row, **values}


def _renamed(old, new):
    return lambda row: {new if key == old else key: value for key, value in row.items()}


class Drift:
    """CSV or JSON files whose rows change at some point, and a query of them. DuckDB refuses many."""

    # Each changes the values or the keys of a row.
    CHANGES = (
        *(_with(v=value) for value in (1.5, "text", "007", " 7", 1 << 63, None, True, "2024-01-02")),
        *(_with(day=value) for value in ("03/02/2024", "13-02-24", "2024-01-02 03:04:05", "2024-01-02T03:04:05+02")),
        *(_with(at=value) for value in ("2024-01-02T03:04:05", "2024-01-02 03:04:05+02", "2024-01-02 03:04:05.5")),
        *(_with(none=value) for value in (5, "x", "01-02-03", "a,b", 'say "x"', "two\nlines", "#1")),
        *(_with(**{key: 9}) for key in ("extra", "V", "v_1", "", "filename")),
        *(_renamed("v", name) for name in ("V", "other", " v")),
        lambda row: dict(reversed(row.items())),
        lambda row: {key: row[key] for key in sorted(row, key=lambda key: {"n": "v", "v": "n"}.get(key, key))},
        lambda row: {key: value for key, value in row.items() if key != "none"},
    )
    NESTED = (
        *(_with(p=value) for value in ({"a": 1, "b": 2}, {"A": 2}, {"a": 1.5}, {"a": "x"}, {}, 3, [1])),
        *(_with(list=value) for value in ([{"a": 1, "b": 2}], [{"A": 2}], [], [1], {"a": 1})),
        *(_with(list=[{"a": 1, "day": value}]) for value in ("2024-01-02", "13-02-24")),
        *(_with(p=value) for value in ({f"k{i}": i for i in range(3)}, "0b7e7dee-87b0-4d3a-9a1b-1f0e5c3d2a11")),
    )
    # Each changes how a file is written.
    STYLES = (
        *({"delimiter": ";"}, {"lineterminator": "\r\n"}, {"quoting": csv.QUOTE_ALL}, {"quotechar": "'"}),
        *({"header": False}, {"title": "A title\n"}, {"title": "\n"}, {"indent": 1}, {"array": True}),
    )

    def __init__(self, seed):
        self.random = random.Random(seed)
        self.pick = self.random.choice
        self.format = self.pick(["csv", "json"])
        # DuckDB looks at 20,480 rows, and at 10 CSV files or 32 JSON files.
        sizes = [(1, 300), (1, 300), (1, 2600), (2, 300), (2, 2100), (3, 30), (3, 30), (12, 30), (34, 5), (1, 23000)]
        self.files, self.rows = self.pick(sizes)
        self.split = self.files * self.rows * (50 if self.format == "json" else 12)

    def write(self, directory):
        total = self.files * self.rows
        changes = self.CHANGES + self.NESTED * 2 if self.format == "json" else self.CHANGES
        first, change = self.pick([dict, self.pick(changes)]), self.pick(changes)
        change = self.pick([change, change, change, first])
        styles = [{}, {}]  # before and after the start
        start = self.pick([total // 2, total - total // 10, total - 1])
        if self.files > 1 and self.random.random() < 0.8:
            start -= start % self.rows
        if self.random.random() < 0.35:
            change, style = self.pick([change, dict]), self.pick(self.STYLES)
            styles = self.pick([[{}, style], [style, {}], [style, style]])
        (directory / "drift").mkdir()
        for number in range(self.files):
            indexes = range(number * self.rows, (number + 1) * self.rows)
            rows = [change(self.row(i)) if i >= start else first(self.row(i)) for i in indexes]
            with open(directory / f"drift/{number:02}.{self.format}", "w", newline="") as file:
                write = self.write_json if self.format == "json" else self.write_csv
                write(file, rows, **styles[indexes[-1] >= start])

    def row(self, i):
        row = {"n": i, "v": i % 7, "day": f"2024-01-{i % 28 + 1:02}", "at": "2024-01-15 01:02:03", "none": None}
        return {**row, "p": {"a": i % 3}, "list": [{"a": 1}]} if self.format == "json" else row

    def write_json(self, file, rows, indent=None, array=False, **others):
        file.writelines(json.dumps(value, indent=indent) + "\n" for value in ([rows] if array else rows))

    def write_csv(self, file, rows, header=True, title="", indent=None, array=False, **dialect):
        file.write(title)
        writer = csv.writer(file, **{"lineterminator": "\n", **dialect})
        writer.writerows([rows[0]] if header else [])
        writer.writerows(row.values() for row in rows)

    def query(self):
        """Returns a query. It needs the files."""
        options = self.pick(["", "", "", ", filename = true", ", filename = 'source'"])
        options += self.pick(["", ", sample_size = 100"])
        table = f"read_{self.format}('drift/*'{options})"
        columns = []  # if DuckDB refuses the files
        with duckdb.connect() as connection, contextlib.suppress(duckdb.Error):
            columns = [quoted(name) for name in connection.sql(f"FROM {table}").columns]
        chosen = self.pick([columns, columns, self.random.sample(columns, len(columns) // 2)])
        totals = "".join(f", count({name}), sum(hash({name})), max({name})" for name in chosen)
        return f"SELECT count(*){totals} FROM {table}"
