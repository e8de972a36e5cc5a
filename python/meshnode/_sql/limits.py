"""Keeps a LIMIT without ORDER BY from reading all of a large table.

The driver runs such a SELECT on the start of the table. If that gives enough rows, they replace the SELECT, and no
task reads the table. Otherwise a SELECT that drops no rows stays in one task, in which DuckDB stops by itself.
"""

from __future__ import annotations

from typing import Callable

import duckdb

from ..errors import QueryError
from . import exchange, files, grouping, joins, syntax
from .binder import Binder
from .exchange import literal
from .row_groups import Encoded
from .scans import Scans
from .stages import Stages, Use
from .syntax import Node
from .tables import Part, Table

# The driver looks for at most this many rows.
_MAX_ROWS = 100_000

# The bytes that it reads in each attempt, as multiples of the least part.
_ATTEMPTS = (0.25, 4)


class Limits:
    """Works on the explicit SELECTs of one plan. scratch returns a new local path."""

    def __init__(self, binder: Binder, stages: Stages, scratch: Callable[[], str]) -> None:
        self._binder, self._stages, self._scratch = binder, stages, scratch

    def settle(self, select: Node) -> bool:
        """Reports whether a SELECT that reads a large table needs no division. It may rewrite the SELECT."""
        if [modifier["type"] for modifier in select["modifiers"]] != ["LIMIT_MODIFIER"]:
            return False
        (limit,) = select["modifiers"]
        count = syntax.integer(limit["limit"])
        offset = syntax.integer(limit["offset"]) if limit["offset"] else 0
        if limit["limit_type"] != "ROW_COUNT" or count is None or offset is None:
            return False
        uses = list(self._stages.uses(select).values())
        large = [use for use in uses if use.source.bytes > self._stages.least]
        if len(large) != 1 or not all(isinstance(use.source, Table) for use in uses):
            return False
        if not (selects := self._down_to(select, large[0].schema)):
            return False
        keeps_all = not any(one["where_clause"] or one["from_table"]["type"] == "JOIN" for one in selects)
        if count + offset <= _MAX_ROWS and self._take(select, count, large[0], keeps_all):
            return True
        return keeps_all

    def _down_to(self, select: Node, schema: str) -> list[Node]:
        """Returns the SELECTs from one down to a use, if further rows of the use would only add to its rows."""
        if grouping.sees_other_rows(self._binder, select):
            return []
        for table, path in joins.leaves(select["from_table"], []):
            if schema not in self._stages.uses(table) or not joins.is_divisible(path):
                continue
            if table["type"] == "BASE_TABLE":
                return [select]
            inner = table["subquery"]["node"] if table["type"] == "SUBQUERY" else {}
            if inner.get("type") == "SELECT_NODE" and not inner["modifiers"] and self._binder.binds(inner):
                below = self._down_to(inner, schema)
                return [select, *below] if below else []
        return []

    def _take(self, select: Node, count: int, large: Use, keeps_all: bool) -> bool:
        table = large.source
        assert isinstance(table, Table)
        columns = self._binder.columns(select)
        query = exchange.encoded(columns, self._binder.render(select))
        sizes = [max(1, int(self._stages.least * factor)) for factor in _ATTEMPTS]
        for size in sizes:
            try:
                part = table.first(size)
                # A file may have no smaller parts. A task would have to get all of a local one.
                is_cheap = sum(length for _, _, length in part.ranges) <= 2 * sizes[-1]
                if not is_cheap and not (keeps_all and all(file.local for file in part.files)):
                    return False
                path = self._scratch()
                if self._write(query, path, self._stages.uses(select), large, part) < count:
                    continue
            except (duckdb.Error, QueryError):  # the tasks find out whether it concerns the query
                return False
            names = [column._replace(name=f"c{i}") for i, column in enumerate(columns)]
            rows = self._stages.everything(Encoded(self._binder, f"the first rows of {table.label}", names, path))
            syntax.replace(select, self._binder.nested(exchange.renamed(columns, "SELECT 1"), rows))
            self._stages.is_narrowed = True
            return True
        return False

    def _write(self, query: str, path: str, uses: dict[str, Use], large: Use, first: Part) -> int:
        """Writes the rows that a query has with only the first part of one use, and returns their number."""
        evaluator, filesystem = self._binder.evaluator(), self._binder.filesystem
        before, opened = dict(filesystem.files), []
        evaluator.execute("BEGIN")  # the views must lose their rows again
        try:
            for schema, name, table in uses.values():
                assert isinstance(table, Table)
                part = first if schema == large.schema else table.whole()
                opened += part.files
                filesystem.files.update({file.url: file.content for file in part.files})
                evaluator.execute(exchange.definition(schema, name, Scans(part.scans).open(table.columns, filesystem)))
            ((count,),) = evaluator.execute(f"COPY ({query}) TO {literal(path)} ({exchange.OPTIONS})").fetchall()
        finally:
            evaluator.execute("ROLLBACK")
            filesystem.files = before
        for file in opened:
            files.check_unchanged(file)
        return int(count)
