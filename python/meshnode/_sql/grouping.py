"""Cuts a SELECT with aggregates or windows in two, after its WHERE clause.

The first half sends the columns that the rest uses. If every aggregate can be combined from partial
results, it groups by those columns first. That is a finer grouping than the query's own, whatever that is.
"""

from __future__ import annotations

import re
from typing import Any, NamedTuple

from . import joins, syntax
from .binder import Binder
from .exchange import Column, literal
from .stages import Division, Stage, Stages
from .syntax import MARK, Node, WholeError

# The alias of the first half's result.
_ROWS = f"{MARK}rows"

_PARTIAL = "?"

# The assumed size of a value in a partial result.
_VALUE_BYTES = 8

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


def sees_other_rows(binder: Binder, select: Node) -> bool:
    """Reports whether a SELECT that is valid by itself has groups, aggregates or windows."""
    # An aggregate in a subquery may belong to this query. DuckDB then refuses a plain column beside it.
    if syntax.contains(syntax.later(select), "SUBQUERY") and not binder.binds(
        {**select, "select_list": [*select["select_list"], binder.parse_expression("#1")]}
    ):
        return True
    return is_aggregated(binder, select) or syntax.contains(syntax.later(select), "WINDOW")


def groups(binder: Binder, select: Node) -> list[Node]:
    """Returns the expressions by which an explicit SELECT groups. For positions, these are its items."""
    items: list[Node] = select["select_list"]
    if select["aggregate_handling"] == "FORCE_AGGREGATES":  # GROUP BY ALL
        return [item for item in items if not binder.aggregates(item) and not syntax.contains(item, "WINDOW")]
    by_position = dict(enumerate(items, 1))
    return [by_position.get(syntax.integer(group) or 0, group) for group in select["group_expressions"]]


def implied_groups(binder: Binder, select: Node, value: Any) -> list[Node]:
    """Returns the columns in a value that GROUP BY ALL adds to its groups, because no aggregate or group has them."""
    if select["aggregate_handling"] != "FORCE_AGGREGATES":
        return []
    keys = {syntax.key(group) for group in groups(binder, select)}

    def is_settled(node: Node) -> bool:
        is_group = "class" in node and syntax.key(node) in keys
        return is_group or syntax.is_query(node) or binder.is_aggregate(node)

    return [node for node in syntax.walk(value, is_settled) if _is_column(node) and not is_settled(node)]


class Cut:
    """Rewrites one explicit SELECT without modifiers, whose FROM clause is divided."""

    def __init__(self, binder: Binder, stages: Stages, select: Node) -> None:
        self._binder, self._stages, self._select = binder, stages, select
        self._table: Node = select["from_table"]
        self._carried: dict[str, Node] = {}  # the expressions of the first half, by lowercase name
        self._names: dict[str, str] = {}  # the names of those, by syntax.key
        self._keys: set[str] = set()  # the syntax.key of each computed group
        self._partials: dict[str, str] = {}  # the names of its aggregates, by their SQL
        self._combines = False

    def apply(self, division: Division) -> Division:
        """Moves the first half to a stage, and returns the division of what remains."""
        binder, select = self._binder, self._select
        before = binder.columns(select)
        self._name_items(before)
        if any(len(column["column_names"]) != 2 for column in implied_groups(binder, select, syntax.later(select))):
            raise WholeError("GROUP BY ALL groups by a struct of which it uses only a part")
        aggregated = is_aggregated(binder, select)
        windows = list(syntax.expressions(syntax.later(select), "WINDOW"))
        calls = [call for call in binder.aggregates(syntax.later(select)) if not call["distinct"]]
        self._combines = aggregated and all(self._halves(call) for call in calls)
        # With several sets, an expression that missed its key would be computed from the nulls of other keys.
        grouped_by = groups(binder, select) if len(select["group_sets"]) < 2 else []
        for group in grouped_by:
            computed = group["class"] != "COLUMN_REF" and syntax.contains(group, "COLUMN_REF")
            if computed and _is_scalar(group) and binder.type_in(self._table, group):
                self._keys.add(syntax.key(group))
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
        stage = self._stages.add(first, division, purpose, carried, keeps_order=not self._combines)

        # Rows that are equal in some of the columns of every group, or of every window, can be processed alone.
        sets = [grouped_by] if aggregated else []
        sets += [window["partitions"] for window in windows]
        positions_by_set = [{i for i in map(self._position, keys) if i is not None} for keys in sets]
        common = set.intersection(*positions_by_set)
        if common and (count := self._stages.partitions(carried)) > 1 and not self._has_few_groups(stage):
            stage.keys, stage.partitions = [f"c{i}" for i in sorted(common)], count
        select.update(from_table=self._stages.table(stage, _ROWS), where_clause=None)
        # A function such as struct_pack takes the names of its arguments, and must not have got a new one.
        if binder.binds(select) != before or f'"{MARK}column' in binder.meaning(select):
            raise WholeError("an expression after the WHERE clause cannot be separated from its tables")
        return [select["from_table"]["schema_name"]] if stage.keys else []

    def _has_few_groups(self, stage: Stage) -> bool:
        """Reports whether statistics show that the first half's result is too small to be worth a shuffle."""
        paths = [item.get("column_names", []) for item in self._carried.values()]
        if not self._combines or any(len(path) != 2 for path in paths):
            return False
        aliases = {alias for alias, _ in paths}
        for table, _ in joins.leaves(self._table, []):
            source = self._stages.source(table)
            if source is None or aliases != {syntax.alias_of(table)}:
                continue
            rows = source.distinct([name.lower() for _, name in paths])
            if rows is None:
                return False
            if isinstance(source, Stage) or table["schema_name"] not in stage.division:
                rows *= stage.tasks  # each may see every group
            size = rows * len(stage.columns) * _VALUE_BYTES
            return self._stages.suits_one_task(size, self._stages.weight(self._table))
        return False

    def _name_items(self, columns: list[Column]) -> None:
        """Makes the names of the items independent of their expressions."""
        items = self._select["select_list"]
        if len(items) != len(columns) or syntax.contains(syntax.later(self._select), "STAR", "POSITIONAL_REFERENCE"):
            raise WholeError("an expression beside an aggregate or a window stands for several columns")
        for item, column in zip(items, columns):
            item["alias"] = column.name

    def _position(self, expression: Node) -> int | None:
        """Returns the index of the first half's column that a lifted expression is, or None."""
        names = [name.lower() for name in expression.get("column_names", ())]
        is_carried = names[:-1] == [_ROWS] and names[-1] in self._carried
        return list(self._carried).index(names[-1]) if is_carried else None

    def _lift(self, value: Any) -> None:
        """Rewrites expressions so that they read the first half's result."""
        if isinstance(value, list):
            for item in value:
                self._lift(item)
        elif not isinstance(value, dict):
            pass
        elif syntax.is_query(value):
            if self._binder.binds(value) is None:
                raise WholeError("a subquery beside an aggregate or a window refers to the outer query")
        elif _is_column(value) or self._is_key(value):
            self._carry(value)
        elif self._combines and self._binder.is_aggregate(value) and not value["distinct"]:
            halves = self._halves(value)
            assert halves is not None
            name = self._partials.setdefault(halves.partial, f"{MARK}column_part{len(self._partials)}")
            final = self._binder.parse_expression(halves.final.replace(_PARTIAL, f"{_ROWS}.{name}", 1))
            syntax.replace(value, {**final, "alias": value["alias"]})
        else:
            self._lift(list(value.values()))

    def _is_key(self, node: Node) -> bool:
        return bool(self._keys) and "class" in node and syntax.key(node) in self._keys

    def _carry(self, expression: Node) -> None:
        """Has the first half compute an expression. A column keeps its name, unless another one has it."""
        if (key := syntax.key(expression)) not in self._names:
            name = expression.get("column_names", [""])[-1]
            if not name or name.lower() in self._carried:
                name = f"{MARK}column{len(self._carried)}"
            self._names[key] = name
            self._carried[name.lower()] = {**expression, "alias": name}
        syntax.replace(expression, syntax.column(_ROWS, self._names[key], alias=expression["alias"]))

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


def _is_column(expression: Node) -> bool:
    return bool(expression.get("column_names", [""])[0].startswith(syntax.TABLE))


def _is_scalar(expression: Node) -> bool:
    """Reports whether an expression has one value for each row, and reads no table."""
    calls = {call["function_name"].lower() for call in syntax.expressions(expression, "FUNCTION")}
    return not syntax.contains(expression, "SUBQUERY") and calls.isdisjoint(("unnest", "unlist", "generate_subscripts"))
