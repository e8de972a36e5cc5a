"""Finds, for each use of a table, conditions that every row must meet to affect the query.

The query keeps its conditions, so it is right for a table to yield further rows. It works on an explicit query
without volatile functions; see names.
"""

from __future__ import annotations

import copy
from collections.abc import Iterator, Mapping

from . import grouping, joins, syntax
from .binder import Binder
from .exchange import Column
from .syntax import MARK, Node

# In a join of these types, a row of these sides has no effect unless it meets the condition.
_MATCHED = {
    "INNER": ("left", "right"),
    "SEMI": ("left", "right"),
    "LEFT": ("right",),
    "ANTI": ("right",),
    "RIGHT": ("left",),
}

_STAR_OPTIONS = ("columns", "exclude_list", "qualified_exclude_list", "replace_list", "rename_list")

# Starts the name by which a condition refers to a column of its table. The column's position follows.
COLUMN = f"{MARK}filtered"


def find(binder: Binder, query: Node, schemas: set[str]) -> Iterator[tuple[str, list[Node]]]:
    """Yields the conditions for the uses with some schemas, if they have any."""
    handed_down: dict[int, list[Node]] = {}  # by the ID of a subquery
    for select in (node for node in syntax.walk(query) if node.get("type") == "SELECT_NODE"):  # outer ones first
        where = syntax.conjuncts(select["where_clause"]) + handed_down.get(id(select), [])
        for table, path in joins.leaves(select["from_table"], []):
            conditions = [condition for condition in _applicable(where, path) if _is_about(condition, table)]
            if not conditions or not any(node.get("schema_name") in schemas for node in syntax.walk(table)):
                continue
            columns = _columns(binder, table)
            if table["type"] == "BASE_TABLE":
                values = [syntax.column(f"{COLUMN}{i}") for i in range(len(columns))]
                yield table["schema_name"], _substituted(conditions, columns, values)
            elif table["type"] == "SUBQUERY":
                inner = table["subquery"]["node"]
                handed_down[id(inner)] = _substituted(conditions, columns, _values(binder, inner, columns))


def _applicable(where: list[Node], path: joins.Path) -> Iterator[Node]:
    """Yields the conditions that could be applied at the end of a path, before its joins."""
    if joins.is_divisible(path):
        yield from where
    for depth, (join, side) in enumerate(path, 1):
        is_matched = join["ref_type"] == "REGULAR" and side in _MATCHED.get(join["join_type"], ())
        if is_matched and joins.is_divisible(path[depth:]):
            yield from syntax.conjuncts(join["condition"])


def _is_about(condition: Node, table: Node) -> bool:
    """Reports whether a condition uses whole columns of one table, and nothing else."""
    if syntax.contains(condition, "SUBQUERY", "STAR", "POSITIONAL_REFERENCE"):
        return False
    qualifiers = {(*node["column_names"][:-1],) for node in syntax.expressions(condition, "COLUMN_REF")}
    return qualifiers == {(syntax.alias_of(table),)}


def _columns(binder: Binder, table: Node) -> list[Column]:
    """Returns the columns of an item of a FROM clause, or none if it refers to another."""
    return binder.binds({**binder.parse("SELECT *"), "from_table": table}) or []


def _values(binder: Binder, query: Node, columns: list[Column]) -> list[Node]:
    """Returns an expression for each column of a subquery, or none if its rows depend on each other."""
    is_plain_select = query["type"] == "SELECT_NODE" and not query["modifiers"]
    if not columns or not is_plain_select or grouping.sees_other_rows(binder, query):
        return []
    source = query["from_table"]
    items = []
    for item in query["select_list"]:
        if not syntax.contains(item, "STAR"):
            items.append(item)
        elif item["class"] == "STAR" and source["type"] != "JOIN" and not any(map(item.get, _STAR_OPTIONS)):
            items += [syntax.column(syntax.alias_of(source), column.name) for column in _columns(binder, source)]
        else:
            return []
    if len(items) != len(columns):
        return []
    return [_typed(binder, item, column) for item, column in zip(items, columns)]


def _typed(binder: Binder, item: Node, column: Column) -> Node:
    """Returns an item with the type of its column. A literal would otherwise adapt to its new place."""
    if item["class"] == "COLUMN_REF":
        return item
    return {**binder.parse_expression(f"CAST(NULL AS {column.type})"), "child": {**item, "alias": ""}}


def _substituted(conditions: list[Node], columns: list[Column], values: list[Node]) -> list[Node]:
    """Replaces columns with values. It omits the conditions for which a value is lacking."""
    by_name: Mapping[str, Node] = {column.name: value for column, value in zip(columns, values)}
    results = []
    for condition in copy.deepcopy(conditions):
        references = list(syntax.expressions(condition, "COLUMN_REF"))
        if all(reference["column_names"][-1] in by_name for reference in references):
            for reference in references:
                value = copy.deepcopy(by_name[reference["column_names"][-1]])
                syntax.replace(reference, {**value, "alias": reference["alias"]})
            results.append(condition)
    return results
