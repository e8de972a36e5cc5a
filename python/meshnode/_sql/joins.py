"""Divides a FROM clause: over one large table, or over two that it partitions by the key of their join."""

from __future__ import annotations

import copy
from collections.abc import Iterator
from typing import NamedTuple

from . import syntax
from .binder import Binder
from .exchange import quoted
from .stages import Division, Stages
from .syntax import Node

# A join of these types gives the same rows if one of these sides is divided, and the other is whole.
_DIVISIBLE = {"INNER": ("left", "right"), "LEFT": ("left",), "SEMI": ("left",), "ANTI": ("left",), "RIGHT": ("right",)}

_INTEGERS = {"HUGEINT", *(sign + size for sign in ("", "U") for size in ("TINYINT", "SMALLINT", "INTEGER", "BIGINT"))}

# The joins from the top of a FROM clause down to a table, each with the side that has the table.
Path = list[tuple[Node, str]]


class Item(NamedTuple):
    """A table or a subquery of a FROM clause."""

    table: Node
    path: Path
    division: Division  # of the item by itself
    weight: int


def leaves(table: Node, path: Path) -> Iterator[tuple[Node, Path]]:
    if table["type"] != "JOIN":
        yield table, path
    for side in ("left", "right") if table["type"] == "JOIN" else ():
        yield from leaves(table[side], [*path, (table, side)])


def is_divisible(path: Path) -> bool:
    """Reports whether joins give the same rows if the table at the end of their path is divided."""
    return all(
        side in _DIVISIBLE.get(join["join_type"], ())
        and (join["ref_type"] in ("REGULAR", "CROSS", "NATURAL") or (join["ref_type"], side) == ("ASOF", "left"))
        for join, side in path
    )


class Joins:
    """Works on the FROM clause of one explicit SELECT."""

    def __init__(self, binder: Binder, stages: Stages, select: Node) -> None:
        self._binder, self._stages, self._select = binder, stages, select

    def divide(self, items: list[Item]) -> tuple[Division, list[Item]]:
        """Returns the division of the clause, and the items that every task then reads whole."""
        items = sorted(items, key=lambda item: -item.weight)
        divided = [item for item in items if item.division]
        for other in items if divided else ():
            pair = divided[0], other
            wanted = other.weight > self._stages.broadcast or not is_divisible(divided[0].path)
            if other is not divided[0] and wanted and (keys := self._keys(*pair)):
                count = self._stages.partitions(sum(item.weight for item in pair))
                division = [self._partition(item, [key[i] for key in keys], count) for i, item in enumerate(pair)]
                return division, [item for item in items if item is not pair[0] and item is not other]
        chosen = next((item for item in divided if is_divisible(item.path)), None)
        return chosen.division if chosen else [], [item for item in items if item is not chosen]

    def _keys(self, a: Item, b: Item) -> list[tuple[Node, Node]]:
        """Returns pairs of expressions that are equal in all rows of two items that the clause combines."""
        depth = next(i for i, (one, other) in enumerate(zip(a.path, b.path)) if one[1] != other[1])
        join = a.path[depth][0]
        others = [*a.path[:depth], *a.path[depth + 1 :], *b.path[depth + 1 :]]
        if join["ref_type"] not in ("REGULAR", "CROSS") or not is_divisible(others):
            return []
        conditions = syntax.conjuncts(join["condition"])
        if join["join_type"] == "INNER":
            conditions += syntax.conjuncts(self._select["where_clause"])
        equal = [(c["left"], c["right"]) for c in conditions if c["type"] == "COMPARE_EQUAL" and _is_simple(c)]
        pairs = [(x, y) for x, y in equal + [(y, x) for x, y in equal] if self._is_of(a, x, b) and self._is_of(b, y, a)]
        for name in join["using_columns"]:
            if self._decides(a, depth, name) and self._decides(b, depth, name):
                pairs.append((_column(a, name), _column(b, name)))
        keys = []
        for x, y in pairs:
            types = {self._binder.type_in(a.table, x), self._binder.type_in(b.table, y)}
            if "" not in types and len(types) == 1:
                keys.append((x, y))
            elif types <= _INTEGERS:  # equal values have equal hashes only if their types are equal
                keys.append((self._widened(x), self._widened(y)))
        return keys

    def _decides(self, item: Item, depth: int, name: str) -> bool:
        """Reports whether a name of USING, at a depth of an item's path, has the value of the item's own column."""
        kind = self._binder.type_in(item.table, _column(item, name))
        for join, side in item.path[depth + 1 :]:
            if join["join_type"] in ("SEMI", "ANTI"):
                continue
            columns = self._binder.binds(self._query("*", join["right" if side == "left" else "left"]))
            rivals = [column.type for column in columns or () if column.name.lower() == name.lower()]
            is_merged = join["ref_type"] == "NATURAL" or name.lower() in map(str.lower, join["using_columns"])
            if columns is None or rivals not in ([], [kind] if is_merged else []):
                return False
        return bool(kind)

    def _is_of(self, item: Item, expression: Node, other: Item) -> bool:
        return bool(self._binder.type_in(item.table, expression)) and not self._binder.type_in(other.table, expression)

    def _widened(self, expression: Node) -> Node:
        return self._binder.parse_expression(f"CAST({self._binder.text(expression)} AS HUGEINT)")

    def _partition(self, item: Item, keys: list[Node], count: int) -> str:
        """Replaces an item with a stage that partitions its rows, and returns the schema of that use."""
        binder, table = self._binder, copy.deepcopy(item.table)
        alias = syntax.alias_of(table)
        names = self._needed(item, [column.name for column in binder.columns(self._query("*", table))])
        query = self._query(", ".join(f"{alias}.{quoted(name)}" for name in names), table)
        query["select_list"] += [{**key, "alias": f"{syntax.MARK}key{i}"} for i, key in enumerate(keys)]
        filters = syntax.conjuncts(self._select["where_clause"]) if is_divisible(item.path) else []
        if own := [binder.text(c) for c in filters if _is_simple(c) and binder.type_in(table, c)]:
            query["where_clause"] = binder.parse_expression(" AND ".join(f"({text})" for text in own))
        stage = self._stages.add(query, item.division, "rows for a join", keeps_order=False)
        stage.keys, stage.partitions = [f"c{len(names) + i}" for i in range(len(keys))], count
        stage.columns, stage.hidden = stage.columns[: len(names)], len(keys)
        stage.origin = self._stages.source(table)
        syntax.replace(item.table, self._stages.table(stage, alias))
        return str(item.table["schema_name"])

    def _query(self, items: str, table: Node) -> Node:
        return {**self._binder.parse(f"SELECT {items}"), "from_table": table}

    def _needed(self, item: Item, names: list[str]) -> list[str]:
        """Returns the columns of an item that the rest of the SELECT may use."""
        rest = [node for node in syntax.walk(self._select, lambda node: node is item.table) if node is not item.table]
        alias = syntax.alias_of(item.table).lower()
        if any(
            node.get("class") in ("STAR", "POSITIONAL_REFERENCE")
            or node.get("ref_type") == "NATURAL"
            or (node.get("class") == "COLUMN_REF" and syntax.name_of(node) == alias)
            for node in rest
        ):
            return names
        paths = (node.get("column_names", []) for node in rest)
        used = {path[1].lower() for path in paths if path[:1] == [alias]}
        used.update(name.lower() for node in rest for name in node.get("using_columns", ()))
        return [name for name in names if name.lower() in used]


def _column(item: Item, name: str) -> Node:
    return syntax.column(syntax.alias_of(item.table), name)


def _is_simple(expression: Node) -> bool:
    return not syntax.contains(expression, "SUBQUERY", "STAR", "POSITIONAL_REFERENCE")
