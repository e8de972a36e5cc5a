"""Drops, fills and replaces missing values: df.na."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from ...errors import QueryError
from . import _checked, _nodes, _steps
from ._columns import flattened
from ._nodes import Node, call, literal
from ._relations import Attribute
from ._scopes import Scope
from ._values import BOOLEAN, FLOATS, STRING, is_number

if TYPE_CHECKING:
    from ._frame import DataFrame


@_checked.methods
class DataFrameNaFunctions:
    def __init__(self, df: DataFrame) -> None:
        self.df = df

    def drop(self, how: str = "any", thresh: int | None = None, subset: Any = None) -> Any:
        if how not in ("any", "all"):
            raise ValueError(f"how must be any or all, not {how!r}")
        relation = self.df._relation
        nodes = (
            [Node("attribute", a) for a in relation.attributes]
            if subset is None
            else list(map(_nodes.column, flattened([subset])))
        )
        present = [
            call("case", _is_missing(node, Scope(relation).compile(node).type), literal(0), literal(1))
            for node in nodes
        ]
        least = thresh if thresh is not None else len(present) if how == "any" else 1
        return self.df._with(_steps.where(relation, call(">=", _total(present), literal(least))))

    def fill(self, value: Any, subset: Any = None) -> Any:
        if value is None:
            raise TypeError("the value for fill must be a number, a string, a bool or a dictionary")
        filled = {}
        for names, fill in value.items() if isinstance(value, dict) else [(subset, value)]:
            for a in self._attributes(names):
                if isinstance(value, dict) or _fits(fill, a.type):
                    node = Node("attribute", a)
                    filled[a.column, a.name] = call("case", _is_missing(node, a.type), _typed(fill, a), node)
        return self._changed(filled)

    def replace(self, to_replace: Any, value: Any = None, subset: Any = None) -> Any:
        if not isinstance(to_replace, dict):
            old = flattened([to_replace])
            new = list(value) if isinstance(value, (list, tuple)) else [value] * len(old)
            if len(old) != len(new):
                raise ValueError(f"replace got {len(old)} values and {len(new)} replacements")
            to_replace = dict(zip(old, new))
        given = [item for pair in to_replace.items() for item in pair if item is not None]
        if len({isinstance(item, str) for item in given}) > 1:
            raise ValueError("replace cannot mix strings with other values")
        replaced = {}
        for a in self._attributes(subset):
            node = Node("attribute", a)
            pairs = [
                (call("=", node, literal(old)), _typed(new, a)) for old, new in to_replace.items() if _fits(old, a.type)
            ]
            if pairs:
                replaced[a.column, a.name] = call("case", *(part for pair in pairs for part in pair), node)
        return self._changed(replaced)

    def _attributes(self, subset: Any) -> list[Attribute]:
        attributes = self.df._relation.attributes
        if subset is None:
            return list(attributes)
        names = {name.strip("`").lower() for name in flattened([subset])}
        for name in names - {a.name.lower() for a in attributes}:
            raise QueryError(f"there is no column {name}, only {', '.join(self.df.columns)}")
        return [a for a in attributes if a.name.lower() in names]

    def _changed(self, values: dict[tuple[str, str], Node]) -> Any:
        relation = self.df._relation
        nodes = [
            _nodes.alias(values[a.column, a.name], a.name) if (a.column, a.name) in values else Node("attribute", a)
            for a in relation.attributes
        ]
        return self.df._with(_steps.project(relation, nodes))


def _total(nodes: list[Node]) -> Node:
    """Adds by halves, so that the expression for a wide table is not deep."""
    if len(nodes) <= 1:
        return nodes[0] if nodes else literal(0)
    half = len(nodes) // 2
    return call("+", _total(nodes[:half]), _total(nodes[half:]))


def _is_missing(node: Node, kind: Any) -> Node:
    return call("or", call("isnull", node), call("isnan", node)) if kind in FLOATS else call("isnull", node)


def _fits(value: Any, kind: Any) -> bool:
    """Reports whether fill and replace apply a value to a column of a type."""
    if isinstance(value, (bool, str)):
        return bool(kind == (STRING if isinstance(value, str) else BOOLEAN))
    return is_number(kind)


def _typed(value: Any, attribute: Attribute) -> Node:
    return Node("cast", (attribute.type, "CAST"), (literal(value),))
