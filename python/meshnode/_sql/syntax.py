"""DuckDB's syntax tree, in the form that json_serialize_sql returns.

A node is a dict. Expressions have the key class, and queries and tables are told apart by type.
Rewriting replaces the content of a node, so its parent need not be known.
"""

from __future__ import annotations

import copy
import json
from collections.abc import Iterator
from typing import Any, Callable

Node = dict[str, Any]

# The parts of a SELECT that are evaluated after its FROM and WHERE clauses.
LATER = ("select_list", "group_expressions", "having", "qualify")

# Starts the names that the planner makes up. A query that has such a name itself runs whole.
MARK = "_meshnode_"

# Starts the alias of each table in an explicit query; see names.
TABLE = f"{MARK}table"


class WholeError(Exception):
    """The query has a shape that is not known to be safe to divide. The message says which."""


def walk(value: Any, stop: Callable[[Node], bool] = lambda node: False) -> Iterator[Node]:
    """Yields the nodes in a value, each before its descendants. It omits those of nodes for which stop is true."""
    waiting = [value]
    while waiting:
        value = waiting.pop()
        if isinstance(value, dict):
            stopped = stop(value)  # the caller may rewrite the node
            yield value
            waiting += () if stopped else reversed(value.values())
        elif isinstance(value, list):
            waiting += reversed(value)


def is_query(node: Node) -> bool:
    return isinstance(node.get("type"), str) and node["type"].endswith("_NODE")


def is_table(node: Node, kind: str) -> bool:
    return node.get("type") == kind and "class" not in node


def expressions(value: Any, *classes: str) -> Iterator[Node]:
    """Yields the expressions of some classes in a value, except those within its subqueries."""
    return (node for node in walk(value, is_query) if node.get("class") in classes)


def contains(value: Any, *classes: str) -> bool:
    return next(expressions(value, *classes), None) is not None


def later(select: Node) -> list[Any]:
    return [select[part] for part in LATER]


def modifier(query: Node, kind: str) -> Node | None:
    return next((found for found in query["modifiers"] if found["type"] == f"{kind}_MODIFIER"), None)


def conjuncts(condition: Node | None) -> list[Node]:
    if condition is None or condition["type"] != "CONJUNCTION_AND":
        return [] if condition is None else [condition]
    return [part for child in condition["children"] for part in conjuncts(child)]


def column(*names: str, alias: str = "") -> Node:
    return {"class": "COLUMN_REF", "type": "COLUMN_REF", "alias": alias, "column_names": list(names)}


def constant(number: int) -> Node:
    return {
        "class": "CONSTANT",
        "type": "VALUE_CONSTANT",
        "alias": "",
        "literal": {"kind": "INTEGER", "text": str(number)},
    }


def name_of(expression: Node) -> str:
    """Returns the lowercase name of a column without a qualifier, or ""."""
    names = expression.get("column_names", [])
    return str(names[0].lower()) if len(names) == 1 else ""


def integer(expression: Node | None) -> int | None:
    """Returns the value of an integer constant."""
    value = (expression or {}).get("literal", {})
    return int(value["text"]) if value.get("kind") == "INTEGER" and value["text"].isdecimal() else None


def alias_of(table: Node) -> str:
    name = table.get("table_name") or table.get("function", {}).get("function_name")
    return str(table["alias"] or name or "unnamed_subquery")


def strings(value: Any) -> set[str]:
    """Returns all strings in a value, in lowercase. They include the name of each column that it uses."""
    found = (item for node in walk(value) for item in node.values())
    flat = (text for item in found for text in (item if isinstance(item, list) else [item]))
    return {text.lower() for text in flat if isinstance(text, str)}


def key(expression: Node) -> str:
    """Returns a value that is equal for expressions that differ only in their alias and the case of columns."""
    plain = {**copy.deepcopy(expression), "alias": ""}
    for reference in expressions(plain, "COLUMN_REF"):  # DuckDB ignores only the case of ASCII letters
        reference["column_names"] = [name.encode().lower().decode() for name in reference["column_names"]]
    return json.dumps(plain, sort_keys=True)


def replace(node: Node, new: Node) -> None:
    new = dict(new)
    node.clear()
    node.update(new)
