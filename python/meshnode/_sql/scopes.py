"""The names that are visible at a place in a query, and a proposal for what a reference to one means.

Nothing here is trusted: see names, which has DuckDB confirm every proposal.
"""

from __future__ import annotations

import dataclasses
from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

from . import syntax
from .exchange import Column
from .syntax import Node


class Visible(NamedTuple):
    """An item of a FROM clause."""

    name: str  # in the user's query, in lowercase
    alias: str  # in the explicit query
    columns: list[Column]

    def reference(self, name: str) -> Node | None:
        """Returns a reference to the column with a lowercase name."""
        return next((syntax.column(self.alias, c.name) for c in self.columns if c.name.lower() == name), None)


@dataclasses.dataclass(frozen=True)
class Scope:
    """The names of one SELECT. Each mapping leads from a lowercase name to an explicit expression."""

    outer: Scope | None = None
    tables: Sequence[Visible] = ()
    columns: Mapping[str, Node] = dataclasses.field(default_factory=dict)
    aliases: Mapping[str, Node] = dataclasses.field(default_factory=dict)  # of its items
    preferred: Mapping[str, Node] = dataclasses.field(default_factory=dict)  # the aliases that hide columns
    parameters: Mapping[str, Node] = dataclasses.field(default_factory=dict)  # of lambda functions

    def chain(self) -> Iterator[Scope]:
        """Yields this scope and those around it, from the inside out."""
        scope: Scope | None = self
        while scope is not None:
            yield scope
            scope = scope.outer

    def table(self, name: str) -> Visible | None:
        return next((table for table in self.tables if table.name == name.lower()), None)

    def qualified(self, names: list[str]) -> Node | None:
        """Returns the expression for a dotted name that starts with a table of this scope or an outer one."""
        if len(names) < 2:
            return None
        for table in (table for scope in self.chain() for table in scope.tables):
            if table.name == names[0].lower() and (column := table.reference(names[1].lower())):
                return _field(column, names[2:])
        return None

    def find(self, names: list[str]) -> Node | None:
        """Returns the expression for any other name, without looking at outer scopes."""
        first = names[0].lower()
        if len(names) == 1:
            row = syntax.column(table.alias) if (table := self.table(first)) else None
            column = self.parameters.get(first) or self.preferred.get(first) or self.columns.get(first)
            return column or row or self.aliases.get(first)
        if struct := self.parameters.get(first) or self.columns.get(first):
            return _field(struct, names[1:])
        return self.aliases.get(names[1].lower()) if first == "alias" and len(names) == 2 else None


def of_table(table: Visible, outer: Scope | None) -> Scope:
    columns = {column.name.lower(): syntax.column(table.alias, column.name) for column in table.columns}
    return Scope(outer, [table], columns)


def of_join(join: Node, left: Scope, right: Scope) -> Scope:
    """Returns the scope of a join's condition. USING and NATURAL merge the columns of one name."""
    columns = {**right.columns, **left.columns}
    merged = right.columns if join["ref_type"] == "NATURAL" else [name.lower() for name in join["using_columns"]]
    for name in left.columns.keys() & right.columns.keys() & set(merged):
        if join["join_type"] == "RIGHT":
            columns[name] = right.columns[name]
        elif join["join_type"] in ("FULL", "OUTER"):
            sides = []
            for column in (left.columns[name], right.columns[name]):
                sides += column.get("children", [column])  # an earlier full join has merged it already
            columns[name] = {"class": "OPERATOR", "type": "OPERATOR_COALESCE", "alias": "", "children": sides}
    return Scope(left.outer, [*left.tables, *right.tables], columns)


def _field(struct: Node, fields: list[str]) -> Node | None:
    return syntax.column(*struct["column_names"], *fields) if struct["class"] == "COLUMN_REF" else None
