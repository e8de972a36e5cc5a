"""Cuts a query into stages, if every part of it has a shape that is known to be safe.

It works from the inside out. The FROM clause of a SELECT is divided over its largest table, and
stays so through filters and projections. Whatever needs to see several rows ends a stage, and the
SELECT then reads that stage's result. DuckDB optimizes each piece.

The query is first made explicit, so that a piece of it which binds by itself keeps its meaning; see names.
"""

from __future__ import annotations

import copy
from collections.abc import Mapping
from typing import Callable, NamedTuple

import duckdb

from . import exchange, filters, grouping, joins, names, pruning, syntax
from .binder import Binder, functions
from .limits import Limits
from .stages import Division, Source, Stage, Stages, in_order
from .syntax import Node, WholeError
from .tables import Table

_KNOWN_TABLES = {"BASE_TABLE", "SUBQUERY", "JOIN", "EMPTY", "EXPRESSION_LIST", "TABLE_FUNCTION"}
_KNOWN_FUNCTIONS = {"range", "generate_series", "unnest", "json_each", "json_tree"}

# A job has room for this many stages of a plan.
_MAX_STAGES = 40

_ONE_PART = "its tables are in one part each, as with one row group, or with line breaks in quoted fields"


class _Named(NamedTuple):
    """A query of a WITH clause."""

    definition: Node
    uses: list[Node]


class Planner:
    """Plans one query. sources holds its tables by the schema and the lowercase name of their views.

    scratch returns a new local path.
    """

    def __init__(
        self,
        binder: Binder,
        sources: Mapping[tuple[str, str], Source],
        slots: int,
        split: int | None,
        query: str,
        scratch: Callable[[], str],
    ) -> None:
        self._binder, self._sources = binder, sources
        self._query = binder.parse(query)
        has_star = any(node.get("class") == "STAR" for node in syntax.walk(self._query))
        self._stages = Stages(binder, slots, split, None if has_star else syntax.strings(self._query))
        self._limits = Limits(binder, self._stages, scratch)
        self._reason = ""  # why nothing has been divided so far, if that is known

    def plan(self, gather: bool) -> Stage:
        """Returns the last stage, which has one task if gather is set. It follows check, and raises WholeError."""
        query = self._query
        try:
            expected = self._binder.columns(query)
            if not any(map(self._is_large, self._sources.values())):
                raise WholeError(self._reason or "its tables are small")
            query = names.explicit(self._binder, query)
            self._resolve(query, {})
            self._prune(query)
            division = self._divide(query)
            if division and gather:
                self._stages.store(query, division, "rows of the result")
                division = []
            if [column.name for column in self._binder.columns(query)] != [column.name for column in expected]:
                query = self._binder.nested(exchange.renamed(expected, "SELECT 1"), query)
            last = self._stages.add(query, division, "the result")
        except (duckdb.Error, RecursionError) as e:
            raise WholeError(f"a part of it is not valid by itself ({str(e).splitlines()[0]})") from e
        if [column.type for column in last.columns] != [column.type for column in expected]:
            raise WholeError("dividing it would change the types of its result")
        if not self._stages.is_narrowed and all(stage.tasks == 1 for stage in in_order(last)):
            raise WholeError(self._reason or _ONE_PART)
        if len(in_order(last)) > _MAX_STAGES:
            raise WholeError(f"it would need more than {_MAX_STAGES} stages")
        return last

    def check(self) -> None:
        """Raises WholeError unless the query has only known shapes, and only functions without side effects."""
        query = self._query
        try:
            is_faithful = self._binder.parse(self._binder.render(query)) == query
        except (duckdb.Error, RecursionError):
            is_faithful = False
        if not is_faithful:
            raise WholeError("DuckDB cannot write all of it back as text")
        for node in syntax.walk(query):
            name = node.get("function_name", "").lower()
            if name in functions().volatile:
                raise WholeError(f"{name} could give each task another value")
            if node.get("sample") or node.get("class") == "COLLATE" or node.get("collation"):
                raise WholeError("it has a sample or a collation")
            if syntax.is_query(node) and node["type"] not in ("SELECT_NODE", "SET_OPERATION_NODE"):
                raise WholeError("it is recursive")
            for table, path in joins.leaves(node["from_table"], []) if "from_table" in node else ():
                if table["type"] not in _KNOWN_TABLES or any(join["alias"] for join, _ in path):
                    raise WholeError("it has PIVOT, DESCRIBE, SUMMARIZE or a join with an alias")
                if (name := table.get("function", {}).get("function_name")) and name.lower() not in _KNOWN_FUNCTIONS:
                    raise WholeError(f"it reads the table function {name}")

    def _resolve(self, query: Node, scope: dict[str, _Named]) -> None:
        """Gives each table a use of its own, and removes WITH clauses."""
        own = []
        for entry in query["cte_map"]["map"]:
            self._resolve(entry["value"]["query_node"], scope)
            own.append(_Named(entry["value"], []))
            scope = {**scope, entry["key"].lower(): own[-1]}
        query["cte_map"]["map"] = []
        for node in list(syntax.walk(list(query.values()), syntax.is_query)):
            if syntax.is_query(node):
                self._resolve(node, scope)
            elif syntax.is_table(node, "BASE_TABLE"):
                schema, name = node["schema_name"], node["table_name"].lower()
                if not schema and name in scope:
                    scope[name].uses.append(node)
                elif source := self._sources.get((schema or "main", name)):
                    table = self._stages.table(source, syntax.alias_of(node))
                    syntax.replace(node, {**table, "column_name_alias": node["column_name_alias"]})
                else:
                    raise WholeError(f"it reads {name}, which is not a file")
        for named in own:
            self._substitute(named)

    def _substitute(self, named: _Named) -> None:
        """Replaces the uses of a named query. If it has several, they must see the same rows."""
        query = named.definition["query_node"]
        if aliases := named.definition["aliases"]:
            query = self._binder.nested("FROM (SELECT 1) AS named", query)
            query["from_table"]["column_name_alias"] = aliases
        if named.uses and self._binder.binds(query) is None:
            raise WholeError("a WITH clause refers to an outer query")
        shared = None
        if named.uses[1:]:
            if any(syntax.is_table(node, "BASE_TABLE") and not node["schema_name"] for node in syntax.walk(query)):
                raise WholeError("a WITH clause that it uses twice reads an outer one")
            self._prune(query)
            shared = self._stages.add(query, self._divide(query), "a WITH clause")
        for use in named.uses:
            alias = syntax.alias_of(use)
            if shared:
                table = self._stages.table(shared, alias)
            else:
                table = {**self._binder.nested("FROM (SELECT 1)", query)["from_table"], "alias": alias}
            syntax.replace(use, {**table, "column_name_alias": use["column_name_alias"]})

    def _prune(self, query: Node) -> None:
        """Narrows the large tables of a query to the files and row groups that its conditions leave."""
        uses = self._stages.uses(query)
        tables = {schema: use.source for schema, use in uses.items() if isinstance(use.source, Table)}
        large = {schema for schema, table in tables.items() if self._is_large(table)}
        for schema, conditions in filters.find(self._binder, query, large):
            self._stages.narrow(schema, pruning.prune(self._binder, tables[schema], conditions))

    def _divide(self, query: Node) -> Division:
        """Rewrites a query that is valid by itself, and returns its division, which may be empty."""
        if not any(self._is_large(use.source) for use in self._stages.uses(query).values()):
            return []
        if query["type"] == "SET_OPERATION_NODE":
            self._settle_below(query)
            return []
        distinct = syntax.modifier(query, "DISTINCT")
        if distinct and distinct["distinct_on_targets"]:
            raise WholeError("it has DISTINCT ON")
        if self._limits.settle(query):
            self._reason = "it stops at its LIMIT"
            return []
        if len(query["modifiers"]) > bool(distinct):
            return self._divide_ordered(query)
        if distinct:
            return self._divide_distinct(query)
        self._settle_below([query["where_clause"], syntax.later(query)])
        division = self._divide_from(query)
        if division and self._sees_other_rows(query):
            return grouping.Cut(self._binder, self._stages, query).apply(division)
        return division

    def _is_large(self, source: Source) -> bool:
        if isinstance(source, Stage):
            return source.tasks > 1 and source.bytes > self._stages.least
        if source.bytes <= self._stages.least:
            return False
        obstacle = source.obstacle
        self._reason = f"{source.label} cannot be divided, because {obstacle}" if obstacle else self._reason
        return not obstacle

    def _sees_other_rows(self, select: Node) -> bool:
        return grouping.sees_other_rows(self._binder, select)

    def _divide_from(self, select: Node) -> Division:
        nodes = syntax.walk(select["from_table"], lambda node: node.get("type") != "JOIN")
        self._settle_below([node["condition"] for node in nodes if node.get("type") == "JOIN"])
        items = []
        for table, path in joins.leaves(select["from_table"], []):
            if table["type"] == "BASE_TABLE":
                (use,) = self._stages.uses(table).values()
                division = [table["schema_name"]] if self._is_large(use.source) else []
            elif table["type"] == "SUBQUERY" and self._binder.binds(table["subquery"]["node"]):
                division = self._divide(table["subquery"]["node"])
            else:
                self._settle_below(table)
                continue
            items.append(joins.Item(table, path, division, self._stages.weight(table)))
        division, whole = joins.Joins(self._binder, self._stages, select).divide(items)
        for item in whole:
            if item.table["type"] == "SUBQUERY":
                self._settle(item.table["subquery"]["node"], item.division, bool(division))
        if items and not division:
            self._reason = "no large table is on a side of its joins that can be divided"
        return division

    def _settle_below(self, value: object) -> None:
        """Prepares the subqueries in a value for tasks that all need the whole of them."""
        inner = list(value.values()) if isinstance(value, dict) else value
        for query in [node for node in syntax.walk(inner, syntax.is_query) if syntax.is_query(node)]:
            if self._binder.binds(query) is None:  # it runs for each outer row, and so in one task
                self._settle_below(query)
            else:
                self._settle(query, self._divide(query), True)

    def _settle(self, query: Node, division: Division, repeated: bool) -> None:
        """Computes a subquery in a stage if it is divided, or if two tasks could get different rows from it."""
        inner = (node for node in syntax.walk(query) if syntax.is_query(node))
        varies = any(q["type"] != "SELECT_NODE" or q["modifiers"] or self._sees_other_rows(q) for q in inner)
        if division or (repeated and varies):
            self._stages.store(query, division, "a subquery")

    def _divide_distinct(self, select: Node) -> Division:
        inner = {**select, "modifiers": []}
        division = self._divide(inner)
        syntax.replace(select, {**inner, "modifiers": select["modifiers"]})
        if not division:
            return []
        stage = self._stages.add(select, division, "distinct rows", keeps_order=False)
        if (count := self._stages.partitions(stage.bytes)) > 1:
            stage.keys, stage.partitions = [f"c{i}" for i in range(len(stage.columns))], count
        syntax.replace(select, {**self._stages.everything(stage), "modifiers": select["modifiers"]})
        return [select["from_table"]["schema_name"]] if stage.keys else []

    def _divide_ordered(self, select: Node) -> Division:
        """Moves ORDER BY and LIMIT to an outer query, for which the SELECT also computes the keys."""
        binder, columns = self._binder, self._binder.columns(select)
        order, limit = syntax.modifier(select, "ORDER"), syntax.modifier(select, "LIMIT")
        last = [modifier for modifier in select["modifiers"] if modifier["type"] != "DISTINCT_MODIFIER"]
        inner = {**select, "modifiers": select["modifiers"][: -len(last)], "select_list": [*select["select_list"]]}
        hidden: list[Node] = []
        for entry in order["orders"] if order else ():
            if entry["expression"]["class"] != "STAR":
                position = _order_position(inner, len(columns), hidden, entry["expression"])
                entry["expression"] = syntax.column("_sorted", f"c{position}")
            elif entry["expression"]["expr"]:
                raise WholeError("it orders by COLUMNS")
        if syntax.contains(limit, "SUBQUERY"):
            raise WholeError("its LIMIT is a subquery")
        if grouping.implied_groups(binder, select, hidden):
            raise WholeError("it has GROUP BY ALL, and orders by a column that it does not select")
        inner["select_list"] += hidden
        width = len(columns) + len(hidden)
        division = self._divide(inner)

        def outer(query: Node, count: int) -> Node:
            items = ", ".join(f"_sorted.c{i}" for i in range(count))
            aliases = ", ".join(f"c{i}" for i in range(width))
            return {**binder.nested(f"SELECT {items} FROM (SELECT 1) AS _sorted({aliases})", query), "modifiers": last}

        if division:
            first, size = inner, None
            bounds = [syntax.integer(limit[part]) for part in ("limit", "offset") if limit[part]] if limit else []
            limits_rows = limit and limit["limit"] and limit["limit_type"] == "ROW_COUNT"
            if limits_rows and None not in bounds:
                most = binder.parse(f"SELECT 1 LIMIT {sum(filter(None, bounds))}")["modifiers"]
                first, size = {**outer(inner, width), "modifiers": copy.deepcopy(last[:-1]) + most}, 0
            inner = self._stages.everything(
                self._stages.add(first, division, "first rows" if size == 0 else "rows", size)
            )
        syntax.replace(select, outer(inner, len(columns)))
        for item, column in zip(select["select_list"], columns):
            item["alias"] = column.name
        return []


def _order_position(select: Node, count: int, hidden: list[Node], key: Node) -> int:
    """Returns the index of the column by which a key sorts. If the count columns lack it, it is added to hidden."""
    items = select["select_list"]
    if (position := syntax.integer(key) or key.get("index")) is not None:
        return position - 1
    same = [i for i, item in enumerate(items) if syntax.key(item) == syntax.key(key)]
    if same and len(items) == count:
        return same[0]
    if select["modifiers"] or syntax.contains(key, "STAR"):
        raise WholeError("it orders by something that DISTINCT does not select, or by several columns at once")
    hidden.append({**key, "alias": f"{syntax.MARK}order{len(hidden)}"})
    return count + len(hidden) - 1
