"""Answers the driver's questions about SQL with a local DuckDB.

The planner infers no types itself, and relies on no name that DuckDB has not confirmed; see names.
"""

from __future__ import annotations

import contextlib
import functools
import hashlib
import json
import os
import re
from typing import Any, NamedTuple

import duckdb

from .._system.machine import cache_directory
from .._system.streams import replace_file
from . import content, exchange, syntax
from .exchange import Column, literal
from .syntax import Node, WholeError

# These read the clock, and a task replaces them with the driver's values.
CLOCKS = (
    *("now", "get_current_timestamp", "transaction_timestamp", "current_localtimestamp"),
    *("today", "current_date", "get_current_time", "current_localtime"),
)

# These depend on the clock, the process or the query's text although DuckDB does not call them volatile.
_UNSTEADY = {"age", "ago", "alias", "current_setting", "txid_current"}

# The version of the rules of _classify, whose results are kept in a file.
_CLASSIFICATION = 1

# The fields of a plan that only record how the query was spelled. A plan refers to columns by their index.
_STRING = r'"(?:[^"\\]|\\.)*"'
_SPELLING = (
    rf',"(?:alias|ctename)":{_STRING}|,"query_location\w*":\d+'
    rf'|,"(?:bound_columns|parameter_names)":\[(?:{_STRING},?)*\]'
)


class Functions(NamedTuple):
    aggregates: set[str]
    volatile: set[str]


class Binder:
    """A database in which each table of a query is a view without rows. It is not safe for concurrent use."""

    def __init__(self) -> None:
        self.connection, self.filesystem = content.connect()
        self.connection.execute("SET GLOBAL read_ahead_depth = 0")  # it needs only the first rows of a file
        self._settings: tuple[str, ...] = ()
        self._evaluator: duckdb.DuckDBPyConnection | None = None
        self._converted: dict[tuple[str, str], str] = {}  # by function and argument

    def rows(self, query: str) -> list[tuple[Any, ...]]:
        return self.connection.execute(query).fetchall()

    def value(self, expression: str) -> Any:
        return self.rows(f"SELECT {expression}")[0][0]

    def declare(self, schema: str, name: str, columns: list[Column]) -> None:
        self.connection.execute(exchange.definition(schema, name, exchange.empty(columns)))

    def columns(self, query: str | Node) -> list[Column]:
        """Returns the columns of a query. It raises duckdb.Error if the query is not valid by itself."""
        return exchange.columns_of(self.connection.sql(query if isinstance(query, str) else self.render(query)))

    def binds(self, query: str | Node) -> list[Column] | None:
        """Is like columns, but returns None for a query that is not valid by itself."""
        try:
            return self.columns(query)
        except (duckdb.BinderException, duckdb.CatalogException):
            return None

    def meaning(self, query: str | Node) -> str:
        """Returns DuckDB's unoptimized plan for a valid query, which does not depend on how names are spelled."""
        text = query if isinstance(query, str) else self.render(query)
        plan = f"json_serialize_plan({literal(text)}, skip_default := true, skip_empty := true, skip_null := true)"
        meaning = str(self.value(f"regexp_replace({plan}, {literal(_SPELLING)}, '', 'g')"))
        if not meaning.startswith('{"error":false'):
            raise WholeError("DuckDB cannot show what its names mean")
        return meaning

    def type_in(self, table: Node, expression: Node) -> str:
        """Returns the type of an expression in the rows of a FROM clause, or "" if it needs anything else."""
        columns = self.binds(self.select([{**expression, "alias": ""}], table))
        return columns[0].type if columns and len(columns) == 1 else ""

    def parse(self, query: str) -> Node:
        """Returns the tree of a valid query, without the positions in its text."""
        parsed = json.loads(self._convert("json_serialize_sql", query), object_hook=_without_position)
        if parsed["error"]:
            raise WholeError("DuckDB has no syntax tree for it")
        node: Node = parsed["statements"][0]["node"]
        return node

    def parse_expression(self, text: str) -> Node:
        expression: Node = self.parse(f"SELECT {text}")["select_list"][0]
        return expression

    def render(self, query: Node) -> str:
        tree = json.dumps({"error": False, "statements": [{"node": query}]})
        return self._convert("json_deserialize_sql", tree)

    def _convert(self, function: str, text: str) -> str:
        """Converts between SQL and trees. The planner asks for many conversions more than once."""
        if (function, text) not in self._converted:
            self._converted[function, text] = self.value(f"{function}({literal(text)})")
        return self._converted[function, text]

    def text(self, expression: Node) -> str:
        """Returns the SQL of an expression."""
        return self.render(self.select([{**expression, "alias": ""}])).removeprefix("SELECT ")

    def select(self, items: list[Node], table: Node | None = None, where: Node | None = None) -> Node:
        """Returns a new query."""
        query = self.parse("SELECT 1")
        return {**query, "select_list": items, "from_table": table or query["from_table"], "where_clause": where}

    def nested(self, text: str, query: Node) -> Node:
        """Returns a new query from a text in which the subquery (SELECT 1) stands for another."""
        outer = self.parse(text)
        outer["from_table"]["subquery"]["node"] = query
        return outer

    def aggregates(self, value: Any) -> list[Node]:
        """Returns the calls of aggregate functions in a value, except those within its subqueries."""
        return [call for call in syntax.expressions(value, "FUNCTION") if self.is_aggregate(call)]

    def is_aggregate(self, node: Node) -> bool:
        return node.get("class") == "FUNCTION" and node["function_name"].lower() in functions().aggregates

    def evaluator(self) -> duckdb.DuckDBPyConnection:
        """Returns a connection on which an expression has the same value as in the tasks of the latest plan."""
        if self._evaluator is None:
            self._evaluator = content.cursor(self.connection, self._settings)
        return self._evaluator

    def stop_clock(self) -> tuple[str, ...]:
        """Starts a plan. It returns statements that give a task this machine's time zone and the present time."""
        zone = self.value("current_setting('TimeZone')")
        values = self.rows("SELECT " + ", ".join(f'"{name}"()::VARCHAR, typeof("{name}"())' for name in CLOCKS))[0]
        macros = (
            f'CREATE TEMP MACRO "{name}"() AS CAST({literal(value)} AS {kind})'
            for name, value, kind in zip(CLOCKS, values[::2], values[1::2])
        )
        self._settings, self._evaluator = (f"SET TimeZone = {literal(zone)}", *macros), None
        return self._settings


@functools.cache
def functions() -> Functions:
    """Returns the kinds of DuckDB's functions. Listing them takes as long as planning, so it keeps them in a file."""
    build = f"{_CLASSIFICATION} {duckdb.__version__} {duckdb.__git_revision__} {sorted(_UNSTEADY)}"
    path = os.path.join(cache_directory(), f"functions-{hashlib.sha256(build.encode()).hexdigest()[:24]}.json")
    with contextlib.suppress(OSError, ValueError, TypeError), open(path, "rb") as file:
        return Functions(*map(set, json.load(file)))
    found = _classify()
    with contextlib.suppress(OSError):  # the file only saves time
        replace_file(path, json.dumps([sorted(names) for names in found]).encode())
    return found


def _classify() -> Functions:
    """Classifies DuckDB's functions. A macro is of the same kinds as the functions that it calls."""
    with duckdb.connect() as connection:
        query = "SELECT DISTINCT function_name, function_type, stability, macro_definition FROM duckdb_functions()"
        rows = connection.execute(query).fetchall()
    aggregates = {name for name, kind, _, _ in rows if kind == "aggregate"}
    volatile = {name for name, _, stability, _ in rows if stability == "VOLATILE"} - {"error"} | _UNSTEADY
    calls = {name: set(re.findall(r'(\w+)"?\(', body)) for name, kind, _, body in rows if kind == "macro"}
    for names in (aggregates, volatile):
        while callers := {name for name, called in calls.items() if called & names} - names:
            names |= callers
    return Functions(aggregates, volatile)


def _without_position(node: Node) -> Node:
    return {name: value for name, value in node.items() if not name.startswith("query_location")}
