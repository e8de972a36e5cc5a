"""Cuts a SELECT with aggregates or windows in two, after its WHERE clause.

The first half sends the columns that the rest uses, under the same names, so DuckDB resolves them as
before. If every aggregate can be combined from partial results, it groups by those columns first.
That is a finer grouping than the query's own, whatever that is.
"""

from __future__ import annotations

import re
from typing import Any, NamedTuple

from . import syntax
from .binder import Binder
from .exchange import Column, literal, quoted
from .stages import Division, Stages
from .syntax import Node, WholeError

# The alias of the first half's result.
_ROWS = "_rows"

_PARTIAL = "?"

# The aggregates whose partial results have their own type, and the function that combines those.
_COMBINED = {
    **dict.fromkeys(("sum", "count", "count_star", "count_if", "countif"), "sum"),
    **{name: name for name in ("min", "max", "bool_and", "bool_or", "bit_and", "bit_or", "bit_xor")},
}

# The aggregates whose partial results are DuckDB's own states.
_AVERAGES = {"avg", "mean"}
_STATISTICS = {"stddev", "stddev_samp", "stddev_pop", "variance", "var_samp", "var_pop", "covar_pop", "covar_samp"}

# The types whose equal values can be told apart later, such as 0.0 and -0.0, or a month and 30 days.
_LOOSE = re.compile("FLOAT|DOUBLE|INTERVAL|VARIANT")

_SMALL_INTEGERS = {"TINYINT", "SMALLINT", "INTEGER", "BIGINT", "UTINYINT", "USMALLINT", "UINTEGER"}


class _Halves(NamedTuple):
    """The SQL of an aggregate's partial result, and of its value."""

    partial: str
    final: str  # in which _PARTIAL stands for the column of partial results


def is_aggregated(binder: Binder, select: Node) -> bool:
    grouped = select["group_sets"] or select["group_expressions"] or select["having"]
    return bool(
        grouped or select["aggregate_handling"] != "STANDARD_HANDLING" or binder.aggregates(syntax.later(select))
    )


class Cut:
    """Rewrites one SELECT without modifiers, whose FROM clause is divided."""

    def __init__(self, binder: Binder, stages: Stages, select: Node) -> None:
        self._binder, self._stages, self._select = binder, stages, select
        self._table: Node = select["from_table"]
        self._carried: dict[str, Node] = {}  # the expressions of the first half, by lowercase name
        self._keys: dict[str, str] = {}  # the names of the computed ones, by syntax.key
        self._partials: dict[str, str] = {}  # the names of its aggregates, by their SQL
        self._combines = False

    def apply(self, division: Division) -> Division:
        """Moves the first half to a stage, and returns the division of what remains."""
        binder, select = self._binder, self._select
        before = binder.columns(select)
        self._name_items(before)
        aggregated, groups = is_aggregated(binder, select), self._groups()
        windows = list(syntax.expressions(syntax.later(select), "WINDOW"))
        calls = [call for call in binder.aggregates(syntax.later(select)) if not call["distinct"]]
        self._combines = aggregated and all(self._halves(call) for call in calls)
        # With several sets, an expression that missed its key would be computed from the nulls of other keys.
        groups = groups if len(select["group_sets"]) < 2 else []
        for group in groups:
            computed = group["class"] != "COLUMN_REF" and syntax.contains(group, "COLUMN_REF")
            if computed and _is_scalar(group) and binder.type_in(self._table, group):
                self._keys.setdefault(syntax.key(group), f"_key{len(self._keys)}")
        self._lift(syntax.later(select))

        items = [
            *self._carried.values(),
            *({**binder.parse_expression(t), "alias": n} for t, n in self._partials.items()),
        ]
        first = binder.select(items or [binder.parse_expression("1")], self._table, select["where_clause"])
        if self._combines:
            keys = [str(i + 1) for i in range(len(self._carried))]
            loose = (item for item in self._carried.values() if _LOOSE.search(binder.type_in(self._table, item)))
            keys += [f"CAST({binder.text(item)} AS VARCHAR)" for item in loose]
            # A part without rows must not start a group.
            grouped = binder.parse(f"SELECT 1 GROUP BY {', '.join(keys)}" if keys else "SELECT 1 HAVING count(*) > 0")
            first.update({part: grouped[part] for part in ("group_expressions", "group_sets", "having")})
        purpose = "partial aggregates" if self._combines else "rows for " + ("grouping" if aggregated else "windows")
        carried = self._stages.weight(self._table, syntax.strings(list(self._carried.values()))) if self._carried else 0
        stage = self._stages.add(first, division, purpose, carried)

        # Rows that are equal in some of the columns of every group, or of every window, can be processed alone.
        sets = [groups] if aggregated else []
        sets += [window["partitions"] for window in windows]
        positions_by_set = [{i for i in map(self._position, keys) if i is not None} for keys in sets]
        common = set.intersection(*positions_by_set)
        if common and (count := self._stages.partitions(carried)) > 1:
            stage.keys, stage.partitions = [f"c{i}" for i in sorted(common)], count
        select.update(from_table=self._stages.table(stage, _ROWS), where_clause=None)
        if binder.binds(select) != before:
            raise WholeError("an expression after the WHERE clause cannot be separated from its tables")
        return [select["from_table"]["schema_name"]] if stage.keys else []

    def _name_items(self, columns: list[Column]) -> None:
        """Expands stars, and makes the names of the items independent of their expressions."""
        items = []
        for item in self._select["select_list"]:
            if item["class"] != "STAR" or item["columns"] or item["replace_list"] or item["rename_list"]:
                items.append(item)
            else:
                names = [column.name for column in self._binder.columns(self._binder.select([item], self._table))]
                items += [syntax.column(*filter(None, [item["relation_name"]]), name) for name in names]
        self._select["select_list"] = items
        if len(items) != len(columns) or syntax.contains(syntax.later(self._select), "STAR", "POSITIONAL_REFERENCE"):
            raise WholeError("an expression beside an aggregate or a window stands for several columns")
        for item, column in zip(items, columns):
            item["alias"] = column.name

    def _groups(self) -> list[Node]:
        """Returns the expressions by which the SELECT groups. For positions and aliases, these are its items."""
        items: list[Node] = self._select["select_list"]
        if self._select["aggregate_handling"] == "FORCE_AGGREGATES":  # GROUP BY ALL
            return [item for item in items if not self._binder.aggregates(item) and not syntax.contains(item, "WINDOW")]
        groups = []
        for group in self._select["group_expressions"]:
            named = [item for item in items if item["alias"].lower() == syntax.name_of(group)]
            if (position := syntax.integer(group)) is not None:
                group = items[position - 1]
            elif len(named) == 1 and not self._binder.type_in(self._table, group):
                group = named[0]
            groups.append(group)
        return groups

    def _position(self, expression: Node) -> int | None:
        """Returns the index of the first half's column that a lifted expression is, or None."""
        names = [name.lower() for name in expression.get("column_names", ())]
        is_carried = names[:-1] in ([], [_ROWS]) and names and names[-1] in self._carried
        return list(self._carried).index(names[-1]) if is_carried else None

    def _lift(self, value: Any, in_lambda: bool = False) -> None:
        """Rewrites expressions so that they read the first half's result."""
        if isinstance(value, list):
            for item in value:
                self._lift(item, in_lambda)
        elif not isinstance(value, dict):
            pass
        elif syntax.is_query(value):
            if self._binder.binds(value) is None:
                raise WholeError("a subquery beside an aggregate or a window refers to the outer query")
        elif "class" in value and not in_lambda and (name := self._keys.get(syntax.key(value))):
            self._carry(value, name, True)
        elif value.get("class") == "COLUMN_REF":
            self._lift_column(value, in_lambda)
        elif self._combines and any(call is value for call in self._binder.aggregates(value)) and not value["distinct"]:
            halves = self._halves(value)
            assert halves is not None
            name = self._partials.setdefault(halves.partial, f"_part{len(self._partials)}")
            final = self._binder.parse_expression(halves.final.replace(_PARTIAL, f"{_ROWS}.{name}", 1))
            syntax.replace(value, {**final, "alias": value["alias"]})
        else:
            self._lift(list(value.values()), in_lambda or value.get("class") == "LAMBDA")

    def _lift_column(self, reference: Node, in_lambda: bool) -> None:
        *qualifiers, name = reference["column_names"]
        if not self._binder.type_in(self._table, reference):
            return  # it is an alias or a parameter
        if not qualifiers:
            self._carry(reference, name, False)
        elif in_lambda:
            raise WholeError("a lambda function beside an aggregate or a window has a qualified name")
        else:
            same = self._is_only(qualifiers, name)
            self._carry(reference, name if same else ".".join(reference["column_names"]), True)

    def _is_only(self, qualifiers: list[str], name: str) -> bool:
        """Reports whether a qualified column is the one that its name alone would mean."""
        nodes = list(syntax.walk(self._table, syntax.is_query))
        aliases = {syntax.alias_of(node).lower() for node in nodes if "column_name_alias" in node}
        merged = any(
            node.get("ref_type") == "NATURAL" or name.lower() in map(str.lower, node.get("using_columns", ()))
            for node in nodes
        )
        star = {**self._binder.parse("SELECT *"), "from_table": self._table}
        count = sum(column.name.lower() == name.lower() for column in self._binder.columns(star))
        own = self._binder.binds({**self._binder.parse(f"SELECT {quoted(qualifiers[0])}.*"), "from_table": self._table})
        is_column = len(qualifiers) == 1 and qualifiers[0].lower() in aliases and own
        return bool(is_column and any(c.name.lower() == name.lower() for c in own or ())) and count == 1 and not merged

    def _carry(self, expression: Node, name: str, qualify: bool) -> None:
        self._carried.setdefault(name.lower(), {**expression, "alias": name})
        if qualify:
            syntax.replace(expression, syntax.column(_ROWS, name, alias=expression["alias"]))

    def _halves(self, call: Node) -> _Halves | None:
        """Returns None for an aggregate that needs all rows at once."""
        binder, name = self._binder, call["function_name"].lower()
        arguments = [argument["expression"] for argument in call["arguments"]]
        plain = not call["order_bys"]["orders"] and not call["export_state"] and not call["schema"]
        if not plain or not (kind := binder.type_in(self._table, call)):
            return None
        if name in _COMBINED and len(arguments) < 2:
            total = f"{_COMBINED[name]}({_PARTIAL})"
            total = f"coalesce({total}, 0)" if name in ("count", "count_star") else total
            return _Halves(binder.text(call), f"CAST({total} AS {kind})")
        if name not in _AVERAGES | _STATISTICS or kind != "DOUBLE":
            return None
        # A state names the types that its function really takes.
        given = [binder.type_in(self._table, argument) for argument in arguments]
        types = [_summed_as(one) if name in _AVERAGES else "DOUBLE" for one in given]
        values = ", ".join(f"CAST({binder.text(argument)} AS {one})" for argument, one in zip(arguments, types))
        condition = f" FILTER ({binder.text(call['filter'])})" if call["filter"] else ""
        state = f"{name}({values}){condition} EXPORT_STATE"
        layout = binder.type_in(self._table, binder.parse_expression(state))
        restored = f"to_aggregate_state({_PARTIAL}, {literal(name)}, [{', '.join(map(literal, types))}])"
        return _Halves(f"CAST({state} AS {layout})", f"finalize(combine_aggr({restored}))")


def _summed_as(kind: str) -> str:
    if kind in _SMALL_INTEGERS:
        return "BIGINT"
    return kind if kind.startswith("DECIMAL") else "HUGEINT" if kind in ("HUGEINT", "UBIGINT") else "DOUBLE"


def _is_scalar(expression: Node) -> bool:
    """Reports whether an expression has one value for each row, and reads no table."""
    calls = {call["function_name"].lower() for call in syntax.expressions(expression, "FUNCTION")}
    return not syntax.contains(expression, "SUBQUERY") and calls.isdisjoint(("unnest", "unlist", "generate_subscripts"))
