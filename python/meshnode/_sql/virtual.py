"""Gives tables the virtual columns that a query uses.

A reader of files has columns such as filename, which a name can mean although * omits them. The view that
stands for the reader cannot hide a column, so it gets one only if the query may mean it.
"""

from __future__ import annotations

import contextlib
from collections.abc import Collection
from typing import NamedTuple

from ..errors import QueryError
from . import joins, references, syntax
from .binder import Binder
from .exchange import Column
from .stages import Use
from .syntax import MARK, Node, WholeError
from .tables import Table

_NAMES = ("filename", "file_row_number", "file_index")


def reveal(binder: Binder, text: str, views: Collection[Use]) -> None:
    """Adds columns to the tables and their views. It raises QueryError if a view cannot stand for its reader."""
    words = references.words(text)
    if "natural" in words:  # it uses columns without naming them
        words |= {column.name.lower() for view in views for column in view.source.columns}
    names = [name for name in _NAMES if name in words]
    if not names:
        return
    for table in dict.fromkeys(view.source for view in views if isinstance(view.source, Table)):
        _Reader(binder, text, table, [view for view in views if view.source is table]).reveal(names)


class _Place(NamedTuple):
    """A table in the FROM clause of a SELECT."""

    select: Node
    table: Node
    path: joins.Path

    @property
    def alias(self) -> str:
        return syntax.alias_of(self.table).lower()

    def may_mean(self, name: str) -> bool:
        """Reports whether anything in the SELECT has the form of a use of the table's column."""
        # DuckDB looks up each column of a natural join's left side in its right side, as it does a name.
        if any(join["ref_type"] == "NATURAL" and side == "right" for join, side in self.path):
            return True
        for node in syntax.walk({**self.select, "cte_map": None}):
            path = node.get("column_names") or node.get("qualified_name", {}).get("path", [])[:-1]
            if [part.lower() for part in path] in ([name], [self.alias, name]):
                return True
            if name in map(str.lower, node.get("using_columns", ())):
                return True
        return False

    def expands(self) -> bool:
        """Reports whether the SELECT may use the table's columns without naming them."""
        clauses = [clause for part, clause in self.select.items() if part != "modifiers"]  # ORDER BY ALL is a star
        for node in syntax.walk(clauses, syntax.is_query):
            is_star = node.get("class") == "STAR" and node["relation_name"].lower() in ("", self.alias)
            if is_star or node.get("class") == "POSITIONAL_REFERENCE":
                return True
            if node.get("ref_type") == "NATURAL" or syntax.is_table(node, "PIVOT"):
                return True
        return False

    def renamed(self, columns: list[Column]) -> list[Column]:
        """Returns the columns whose names a list of aliases removes, as that of t(a, b) does."""
        aliases = [alias.lower() for alias in self.table["column_name_alias"]]
        return [column for column in columns[: len(aliases)] if column.name.lower() not in aliases]


class _Reader:
    """One table of a query, and the views that stand for it."""

    def __init__(self, binder: Binder, text: str, table: Table, views: list[Use]) -> None:
        self._binder, self._text, self._table, self._views = binder, text, table, views

    def reveal(self, names: list[str]) -> None:
        table = self._table
        try:
            places = self._places(self._binder.parse(self._text))
        except WholeError:
            self._check_pivot(names)
            return
        wanted = [name for name in names if any(place.may_mean(name) for place in places)]
        self._check_renamed(places, wanted)
        if columns := table.virtual(wanted):
            if not any(place.expands() for place in places) and not self._uses_row(places, columns):
                table.reveal(columns)
            elif self._means(table.columns, columns):
                raise _refusal(columns[0].name)
        self._declare(table.columns)

    def _check_pivot(self, names: list[str]) -> None:
        """Refuses a query with a PIVOT that may use a virtual column, because a PIVOT groups by all other columns."""
        queries = []
        for text in references.around_pivots(self._text):
            with contextlib.suppress(WholeError):
                queries.append(self._binder.parse(text))
        places = self._places(queries)
        for column in self._table.virtual(names):
            if any(place.may_mean(column.name) for place in places) or self._binder.binds(self._text) is None:
                raise _refusal(column.name)

    def _check_renamed(self, places: list[_Place], wanted: list[str]) -> None:
        """Refuses a query that renames a real column, and uses the virtual one that it hid."""
        columns = self._table.columns
        for column in (column for place in places for column in place.renamed(columns)):
            others = [other._replace(name=f"{MARK}renamed") if other == column else other for other in columns]
            if column.name.lower() in wanted and self._means(others, [column]):
                raise QueryError(
                    f"a query that renames the column {column.name} of {self._table.label} in its FROM clause "
                    "cannot also use its virtual column of that name: rename it in a SELECT"
                )

    def _places(self, queries: Node | list[Node]) -> list[_Place]:
        keys = {(view.schema, view.name.lower()) for view in self._views}
        places = []
        for select in (node for node in syntax.walk(queries) if "from_table" in node):
            for leaf, path in joins.leaves(select["from_table"], []):
                table = leaf.get("source", leaf)  # of a PIVOT
                if (table.get("schema_name") or "main", table.get("table_name", "").lower()) in keys:
                    places.append(_Place(select, table, path))
        return places

    def _uses_row(self, places: list[_Place], virtual: list[Column]) -> bool:
        """Reports whether the table's alias stands for its row. A column often has the same name."""
        if not any(syntax.name_of(node) == place.alias for place in places for node in syntax.walk(place.select)):
            return False
        field = virtual[0]._replace(name=f"{MARK}field")
        meaning = self._meaning([*self._table.columns, field, *virtual])
        return meaning is None or field.name in meaning

    def _means(self, real: list[Column], virtual: list[Column]) -> bool:
        """Reports whether a name may mean a virtual column. If none does, it does not matter what they are called."""
        marked = [column._replace(name=MARK + column.name) for column in virtual]
        named, unnamed = self._meaning([*real, *virtual]), self._meaning([*real, *marked])
        if named is None or unnamed is None:
            return named != unnamed
        return named.replace(MARK, "") != unnamed.replace(MARK, "")

    def _meaning(self, columns: list[Column]) -> str | None:
        """Returns the query's meaning if the table had some columns, or None if it would not be valid."""
        self._declare(columns)
        if self._binder.binds(self._text) is None:
            return None
        try:
            return self._binder.meaning(self._text)
        except WholeError:
            raise _refusal(columns[-1].name.removeprefix(MARK)) from None

    def _declare(self, columns: list[Column]) -> None:
        for view in self._views:
            self._binder.declare(view.schema, view.name, columns)


def _refusal(name: str) -> QueryError:
    return QueryError(
        "a query that takes all columns of a table, as *, PIVOT and NATURAL JOIN do, "
        f"cannot also use its virtual column {name}: "
        "name the columns, or make it a real one, as in read_csv(..., filename = true)"
    )
