"""PySpark's GroupedData."""

from __future__ import annotations

import datetime
import decimal
from collections.abc import Sequence
from typing import TYPE_CHECKING, Any

from ...errors import QueryError
from .. import _unsupported
from . import _checked, _nodes, _steps
from ._columns import column_of, columns_of, flattened
from ._nodes import Node, call
from ._scopes import Scope
from ._values import BOOLEAN, LOCAL, is_number, make

if TYPE_CHECKING:
    from ._frame import DataFrame

# As in Spark, a pivot without a list of values may find this many.
_MAX_PIVOT = 10000


@_checked.methods
class GroupedData:
    """The groups of a DataFrame, which agg summarizes."""

    def __init__(self, frame: DataFrame, keys: Sequence[Node], sets: Any = None, pivot: Any = None) -> None:
        self._frame, self._keys, self._sets = frame, keys, sets
        self._pivot: tuple[Node, list[Any]] | None = pivot

    def agg(self, *exprs: Any) -> Any:
        if exprs and isinstance(exprs[0], dict):
            names = {name: function.lower() for name, function in exprs[0].items()}
            names = {name: {"mean": "avg", "average": "avg", "std": "stddev"}.get(f, f) for name, f in names.items()}
            return self._summarized([call(function, column_of(name)) for name, function in names.items()])
        return self._summarized(columns_of(exprs))

    def count(self) -> Any:
        return self._summarized([_nodes.alias(call("count", _nodes.literal(1)), "count")])

    def sum(self, *cols: str) -> Any:
        return self._numeric("sum", cols)

    def avg(self, *cols: str) -> Any:
        return self._numeric("avg", cols)

    mean = avg

    def min(self, *cols: str) -> Any:
        return self._numeric("min", cols)

    def max(self, *cols: str) -> Any:
        return self._numeric("max", cols)

    def pivot(self, pivot_col: str, values: list[Any] | None = None) -> Any:
        if values is None:
            found = self._frame.select(pivot_col).distinct().orderBy(1).take(_MAX_PIVOT + 1)
            values = [value for (value,) in found]
            if len(values) > _MAX_PIVOT:
                raise QueryError(f"the column of a pivot has more than {_MAX_PIVOT} values: list those that you want")
        return GroupedData(self._frame, self._keys, self._sets, (column_of(pivot_col), values))

    def _numeric(self, function: str, names: Sequence[str]) -> Any:
        relation = self._frame._relation
        nodes = columns_of(flattened(names)) or [Node("attribute", a) for a in relation.attributes if is_number(a.type)]
        for value in map(Scope(relation).compile, nodes):
            if not is_number(value.type):
                raise QueryError(f"{value.name} is not a numeric column: use agg")
        return self._summarized([call(function, node) for node in nodes])

    def _summarized(self, nodes: Sequence[Node]) -> Any:
        bare = [key.arguments[0] if key.kind == "alias" else key for key in self._keys]
        groups = _steps.grouped(self._frame._relation, bare, self._sets)
        if self._pivot is None:
            return self._frame._with(_steps.project(groups, [*self._keys, *nodes]))
        scope = Scope(groups)
        columns = _steps.Columns(scope)
        for key in self._keys:
            columns.add(key)
        for value in self._pivot[1]:
            self._add_cells(columns, scope, value, nodes)
        return self._frame._with(columns.result())

    def _add_cells(self, columns: _steps.Columns, scope: Scope, value: Any, nodes: Sequence[Node]) -> None:
        """Adds the aggregates of the rows that have one value of the pivot."""
        assert self._pivot is not None and scope.relation.grouping is not None
        is_local = Scope(self._frame._relation).compile(self._pivot[0]).type == LOCAL
        constant = _nodes.literal(_label(value) if is_local and value else value)  # a datetime would get a zone
        scope.condition = scope.relation.grouping.rows.predicate(call("<=>", self._pivot[0], constant))
        label = _label(value)
        cells = [scope.compile(node.arguments[0] if node.kind == "alias" else node) for node in nodes]
        count = scope.compile(call("count", _nodes.literal(1)))
        # Spark leaves a cell without rows null if all aggregates are numbers, and otherwise aggregates no rows.
        are_simple = all(is_number(cell.type) or cell.type == BOOLEAN for cell in cells)
        for node, cell in zip(nodes, cells):
            name = f"{label}_{node.data[0] if node.kind == 'alias' else cell.name}" if nodes[1:] else label
            shown = make(cell.type, "CASE WHEN @0 > 0 THEN @1 END", count, cell) if are_simple else cell
            columns.add_value(shown._replace(name=name), constant)


def _label(value: Any) -> str:
    """Returns a value of a pivot as Spark casts it to a string."""
    if value is None or isinstance(value, (bool, float, decimal.Decimal, datetime.datetime)):
        name = _nodes.literal(value).data.name
        return "null" if value is None else str(name).removeprefix("TIMESTAMP ").strip("'")
    return str(value)


_unsupported.add_stubs(GroupedData, dict.fromkeys(("applyInPandas", "applyInArrow", "cogroup"), "use df.rdd.groupBy"))
