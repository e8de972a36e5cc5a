"""Rewrites a query so that none of its names depends on its surroundings.

What a name means in SQL depends on the clause and on all else that is visible: user can be a column, an
alias, a table or a function. The planner moves expressions to other clauses and queries, so it works
only on an *explicit* query:

- Each table, named query and lambda parameter has a name with syntax.MARK, which nothing else has.
- Each column is qualified by its table.
- Each use of an item's alias has become the item's position or a copy of its expression.
- Each function is called with parentheses, even current_date, and not as a method.

Wherever a piece of an explicit query is moved, it means the same or does not bind at all.

The rewriting only proposes meanings. DuckDB binds both queries, and unless its two plans are equal, the
query runs whole.
"""

from __future__ import annotations

import copy
import dataclasses
import itertools
from collections.abc import Mapping
from typing import Any

from . import exchange, grouping, scopes, syntax
from .binder import CLOCKS, Binder
from .exchange import Column, quoted
from .scopes import Scope, Visible
from .syntax import MARK, Node, WholeError

# The explicit name of each visible query of a WITH clause, by its lowercase name.
_Named = Mapping[str, str]


def explicit(binder: Binder, query: Node) -> Node:
    """Returns an explicit query that has the meaning of a valid one. It raises WholeError or duckdb.Error."""
    rewriter, result = _Rewriter(binder), copy.deepcopy(query)
    rewriter.query(result, None, {})
    if any(MARK in name for name in rewriter.columns | syntax.strings(query)):
        raise WholeError(f"it has a name with {MARK}")
    if binder.meaning(result) != binder.meaning(query):
        raise WholeError("the meaning of one of its names is in doubt")
    return result


class _Rewriter:
    """Changes one query in place."""

    def __init__(self, binder: Binder) -> None:
        self._binder = binder
        self._numbers = itertools.count()
        self.columns: set[str] = set()  # the lowercase names of the columns of the query's tables

    def query(self, query: Node, outer: Scope | None, named: _Named) -> None:
        for entry in query["cte_map"]["map"]:
            name = self._named_query(entry["value"], outer, named)
            named = {**named, entry["key"].lower(): name}
            entry["key"] = name
        if query["type"] == "SELECT_NODE":
            self._select(query, outer, named)
        else:
            self._set_operation(query, outer, named)
        self._expression(syntax.modifier(query, "LIMIT"), Scope(outer), named)

    def _named_query(self, definition: Node, outer: Scope | None, named: _Named) -> str:
        """Returns the new name. A view of that name lets the pieces that use it bind without the WITH clause."""
        self.query(definition["query_node"], outer, named)
        rows = self._binder.nested("FROM (SELECT 1) AS named", definition["query_node"])
        rows["from_table"]["column_name_alias"] = definition["aliases"]
        name = f"{MARK}with{next(self._numbers)}"
        self._binder.declare("main", name, self._columns(rows, outer))
        return name

    def _set_operation(self, query: Node, outer: Scope | None, named: _Named) -> None:
        for child in query["children"]:
            self.query(child, outer, named)
        for key in _keys(query):
            if key["class"] != "STAR" and syntax.integer(key) is None:
                positions = (self._position(part, key, outer) for part in (query, *query["children"]))
                if (position := next(filter(None, positions), None)) is None:
                    raise WholeError("it orders a set operation by an expression")
                syntax.replace(key, syntax.constant(position))

    def _select(self, select: Node, outer: Scope | None, named: _Named) -> None:
        scope = self._from(select["from_table"], outer, named)
        if grouping.is_aggregated(self._binder, select) or syntax.contains(syntax.later(select), "WINDOW"):
            select["select_list"] = [new for item in select["select_list"] for new in self._expand(item, select, scope)]
        positions: dict[str, int] = {}  # of the items that have an alias
        for position, item in enumerate(select["select_list"], 1):
            alias = item["alias"].lower()
            self._item(item, scope, named)
            if alias:
                positions[alias] = position
                scope = dataclasses.replace(scope, aliases={**scope.aliases, alias: item})
        self._expression([select["where_clause"], select["qualify"]], scope, named)

        for group in select["group_expressions"]:
            if (name := syntax.name_of(group)) in positions and name not in scope.columns and not scope.table(name):
                syntax.replace(group, syntax.constant(positions[name]))
            self._expression(group, scope, named)
        if select["having"]:
            self._having(select, scope, named)

        has_star = syntax.contains(select["select_list"], "STAR")
        for key in _keys(select):
            place = self._position(select, key, outer) if has_star else positions.get(syntax.name_of(key))
            if place:
                syntax.replace(key, syntax.constant(place))
            self._expression(key, scope, named)

    def _having(self, select: Node, scope: Scope, named: _Named) -> None:
        """Rewrites a HAVING clause, in which an alias hides a column unless that column is a group."""
        grouped = {syntax.key(group) for group in grouping.groups(self._binder, select)}
        kept = {name for name, column in scope.columns.items() if syntax.key(column) in grouped}
        hiding = {name: item for name, item in scope.aliases.items() if name not in kept}
        self._expression(select["having"], dataclasses.replace(scope, preferred=hiding), named)

    def _item(self, item: Node, scope: Scope, named: _Named) -> None:
        """Rewrites an item of a SELECT, and keeps the name of its column."""
        name = item["alias"]
        if not name and not syntax.contains(item, "STAR"):
            name = item["column_names"][-1] if item["class"] == "COLUMN_REF" else self._binder.text(item)
        self._expression(item, scope, named)
        if name.lower() != item.get("column_names", [""])[-1].lower():
            item["alias"] = name

    def _expand(self, item: Node, select: Node, scope: Scope) -> list[Node]:
        """Returns the columns for which a plain star stands, or else the item itself."""
        if item["class"] != "STAR" or any(item[part] for part in ("columns", "replace_list", "rename_list")):
            return [item]
        star = copy.deepcopy(item)
        _rename_tables(star, scope)
        names = [column.name for column in self._binder.binds(self._binder.select([star], select["from_table"])) or ()]
        if not names or len({name.lower() for name in names}) < len(names):
            return [item]
        return [syntax.column(*filter(None, [item["relation_name"]]), name) for name in names]

    def _position(self, query: Node, key: Node, outer: Scope | None) -> int | None:
        """Returns the position, from 1, of the column of a query that a key names."""
        if not (name := syntax.name_of(key)):
            return None
        names = [column.name.lower() for column in self._columns({**query, "modifiers": []}, outer)]
        return names.index(name) + 1 if name in names else None

    def _from(self, table: Node, outer: Scope | None, named: _Named) -> Scope:
        if table["type"] == "JOIN":
            left = self._from(table["left"], outer, named)
            both = scopes.of_join(table, left, self._from(table["right"], left, named))
            self._expression([table["condition"], table.get("ranking_expression")], both, named)
            return left if table["join_type"] in ("SEMI", "ANTI") else both
        name = syntax.alias_of(table)
        if table["type"] == "SUBQUERY":
            self.query(table["subquery"]["node"], outer, named)
        elif table["type"] != "BASE_TABLE":
            self._expression(list(table.values()), Scope(outer), named)
        elif not table["schema_name"] and (new := named.get(table["table_name"].lower())):
            table.update(table_name=new, qualified_name={"path": [new]})
        if table["type"] in ("EMPTY", "EXPRESSION_LIST"):  # only a star reads the latter
            return Scope(outer)
        star = {**self._binder.parse("SELECT *"), "from_table": table}
        columns = self._columns(star, None if table["type"] == "BASE_TABLE" else outer)
        table["alias"] = f"{syntax.TABLE}{next(self._numbers)}"
        table["column_name_alias"] = [column.name for column in columns]
        self.columns.update(column.name.lower() for column in columns)
        return scopes.of_table(Visible(name.lower(), table["alias"], columns), outer)

    def _columns(self, query: Node, outer: Scope | None) -> list[Column]:
        """Returns the columns of an explicit query, which may refer to outer tables."""
        text = self._binder.render(query)
        if outer is None:
            return self._binder.columns(text)
        tables = {table.alias: table for scope in outer.chain() for table in scope.tables}
        used = [f"({exchange.empty(t.columns)}) AS {alias}" for alias, t in tables.items() if alias in text]
        return self._binder.columns(f"SELECT {MARK}.* FROM {', '.join([*used, f'({text}) AS {MARK}'])}")

    def _expression(self, value: Any, scope: Scope, named: _Named) -> None:
        def has_own_scope(node: Node) -> bool:
            if scope.preferred and self._binder.is_aggregate(node):  # no alias hides a column in its arguments
                return True
            return syntax.is_query(node) or _is_lambda(node)

        for node in syntax.walk(value, lambda node: has_own_scope(node) or node.get("class") == "COLUMN_REF"):
            if node.get("class") == "FUNCTION":
                self._method(node, scope)
            if node.get("class") == "COLUMN_REF":
                self._reference(node, scope)
            elif node.get("class") == "STAR":
                _rename_tables(node, scope)
            elif syntax.is_query(node):
                self.query(node, scope, named)
            elif _is_lambda(node):
                self._lambda(node, scope, named)
            elif has_own_scope(node):
                self._expression(list(node.values()), dataclasses.replace(scope, preferred={}), named)

    def _lambda(self, function: Node, scope: Scope, named: _Named) -> None:
        parameters = dict(scope.parameters)
        for parameter in syntax.expressions(function["lhs"], "COLUMN_REF"):
            # Equal expressions must stay equal, because one may be a key of GROUP BY.
            name = syntax.name_of(parameter)
            parameter["column_names"] = [f"{MARK}parameter_{name}"]
            parameters[name] = parameter
        self._expression(function["expr"], dataclasses.replace(scope, parameters=parameters), named)

    def _method(self, call: Node, scope: Scope) -> None:
        """Turns x.f(y) into f(x, y), unless x is a schema."""
        *receiver, function = call["qualified_name"]["path"]
        if receiver and self._find(receiver, scope):
            call.update(schema="", catalog="", qualified_name={"path": [function]})
            call["arguments"].insert(0, {"name": "", "expression": syntax.column(*receiver)})

    def _reference(self, reference: Node, scope: Scope) -> None:
        found = self._find(reference["column_names"], scope)
        if found is None:
            raise WholeError(f"the meaning of {'.'.join(reference['column_names'])} is in doubt")
        syntax.replace(reference, {**copy.deepcopy(found), "alias": reference["alias"]})

    def _find(self, names: list[str], scope: Scope) -> Node | None:
        if own := scope.qualified(names) or scope.find(names):
            return own
        outer = (around.find(names) for around in scope.chain())
        return self._function(names) or next(filter(None, outer), None)

    def _function(self, names: list[str]) -> Node | None:
        """Returns the call for which a name stands where nothing has that name."""
        bare = f"SELECT {quoted(names[0])}"
        if names[1:] or not self._binder.binds(bare):
            return None
        meaning = self._binder.meaning(bare)
        for function in (names[0], *CLOCKS):
            call = f"{quoted(function)}()"
            if self._binder.binds(f"SELECT {call}") and self._binder.meaning(f"SELECT {call}") == meaning:
                return self._binder.parse_expression(call)
        return None


def _keys(query: Node) -> list[Node]:
    """Returns the expressions of ORDER BY and DISTINCT ON."""
    order, distinct = syntax.modifier(query, "ORDER"), syntax.modifier(query, "DISTINCT")
    ordering = [entry["expression"] for entry in order["orders"]] if order else []
    return ordering + (distinct["distinct_on_targets"] if distinct else [])


def _is_lambda(node: Node) -> bool:
    return node.get("syntax_type") == "LAMBDA_KEYWORD"  # the other syntax is the arrow of JSON


def _rename_tables(star: Node, scope: Scope) -> None:
    if table := scope.table(star["relation_name"]):
        star["relation_name"] = table.alias
    for column in (*star["qualified_exclude_list"], *(entry["key"] for entry in star["rename_list"])):
        if table := scope.table(column["table"]):
            column["table"] = table.alias
