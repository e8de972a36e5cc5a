"""PySpark's Column, Window and WindowSpec. They only build nodes, which a DataFrame resolves."""

from __future__ import annotations

import sys
from collections.abc import Iterable
from typing import Any, Callable, NoReturn

from sqlglot import exp

from .. import _unsupported
from . import _checked, _nodes, _schemas
from ._casts import convert
from ._nodes import Frame, Node, call
from ._values import LONG, constant


def value_of(value: Any) -> Node:
    """Returns the node of a column, or of any other value as a constant."""
    if isinstance(value, list):
        return call("array", *map(value_of, value))
    return value._node if isinstance(value, Column) else _nodes.literal(value)


def column_of(value: Any) -> Node:
    """Is like value_of, but a string names a column."""
    return _nodes.column(value) if isinstance(value, str) else value_of(value)


def columns_of(values: Iterable[Any]) -> list[Node]:
    """Returns the nodes of columns and names, which may be in lists."""
    return [column_of(item) for item in flattened(values)]


def flattened(values: Iterable[Any]) -> list[Any]:
    return [item for value in values for item in (value if isinstance(value, (list, tuple, set)) else [value])]


def _operator(name: str) -> Callable[..., Column]:
    return lambda self, *others: Column(call(name, self._node, *map(value_of, others)))


def _reflected(name: str) -> Callable[..., Column]:
    return lambda self, other: Column(call(name, value_of(other), self._node))


def _method(name: str) -> Callable[..., Column]:
    return lambda self, other: Column(call(name, self._node, value_of(other)))


def _search(name: str) -> Callable[..., Column]:
    return lambda self, value: Column(call(name, self._node, value_of(value)))


def _sort(descending: bool, nulls_first: bool) -> Callable[..., Column]:
    return lambda self: Column(_nodes.sort(self._node, descending, nulls_first))


@_checked.methods
class Column:
    """An expression over the columns of a DataFrame."""

    def __init__(self, node: Node) -> None:
        self._node = node

    __add__, __sub__, __mul__, __truediv__, __mod__ = map(_operator, "+-*/%")
    __radd__, __rmul__ = __add__, __mul__
    __rsub__, __rtruediv__, __rmod__ = map(_reflected, "-/%")
    __div__, __rdiv__ = __truediv__, __rtruediv__
    __pow__, __rpow__ = _operator("power"), _reflected("power")
    __eq__, __ne__ = _operator("="), _operator("!=")  # type: ignore[assignment]
    __lt__, __le__, __gt__, __ge__ = map(_operator, ("<", "<=", ">", ">="))
    __and__ = __rand__ = _operator("and")
    __or__ = __ror__ = _operator("or")
    __neg__, __invert__ = _operator("negative"), _operator("not")
    __hash__ = object.__hash__

    isNull, isNotNull, isNaN = map(_operator, ("isnull", "isnotnull", "isnan"))
    eqNullSafe, like, ilike = map(_method, ("<=>", "like", "ilike"))
    contains, startswith, endswith = map(_search, ("contains", "startswith", "endswith"))
    bitwiseAND, bitwiseOR, bitwiseXOR = map(_method, "&|^")
    asc, asc_nulls_first, asc_nulls_last = _sort(False, True), _sort(False, True), _sort(False, False)
    desc, desc_nulls_first, desc_nulls_last = _sort(True, False), _sort(True, True), _sort(True, False)

    def __bool__(self) -> NoReturn:
        raise ValueError("a column has no truth value: use &, | and ~ for and, or and not, with parentheses")

    def __call__(self, *args: Any, **kwargs: Any) -> NoReturn:
        _unsupported.refuse("this method of a column", f"check its name, {_checked.REAL_SPARK}")

    def __iter__(self) -> NoReturn:
        raise TypeError("a column is not iterable: use isin, contains or explode")

    def __repr__(self) -> str:
        return f"Column<{'.'.join(self._node.data) if self._node.kind == 'column' else self._node.kind!r}>"

    def __getattr__(self, name: str) -> Column:
        if name.startswith("__"):
            raise AttributeError(name)
        return self.getField(name)

    def __getitem__(self, key: Any) -> Column:
        if not isinstance(key, slice):
            return self.getItem(key)
        if key.step is not None or key.start is None or key.stop is None:
            raise ValueError("a slice of a column needs a start and a length, and no step")
        return self.substr(key.start, key.stop)

    def getItem(self, key: Any) -> Column:
        return Column(call("[]", self._node, value_of(key)))

    def getField(self, name: Any) -> Column:
        return self.getItem(name)

    def alias(self, name: str, *names: str, metadata: Any = None) -> Column:
        return Column(_nodes.alias(self._node, name, *names))

    name = alias

    def cast(self, dataType: Any, dialect: Any = None) -> Column:
        if dialect not in (None, "spark"):
            dataType = exp.DataType.build(dataType, dialect=dialect).sql("spark")
        return Column(Node("cast", (_schemas.parse(dataType), "CAST"), (self._node,)))

    astype = cast

    def try_cast(self, dataType: Any) -> Column:
        return Column(Node("cast", (_schemas.parse(dataType), "TRY_CAST"), (self._node,)))

    def substr(self, startPos: Any, length: Any) -> Column:
        return Column(call("substr", self._node, value_of(startPos), value_of(length)))

    def rlike(self, regexp: Any) -> Column:
        return Column(call("rlike", self._node, value_of(regexp)))

    def isin(self, *cols: Any) -> Column:
        return Column(call("in", self._node, *map(value_of, flattened(cols))))

    def between(self, lowerBound: Any, upperBound: Any) -> Column:
        low, high = call(">=", self._node, value_of(lowerBound)), call("<=", self._node, value_of(upperBound))
        return Column(call("and", low, high))

    def when(self, condition: Column, value: Any) -> Column:
        return self._continued(condition, value)

    def otherwise(self, value: Any) -> Column:
        return self._continued(value)

    def _continued(self, *values: Any) -> Column:
        node = self._node
        if node.kind != "call" or node.data.name != "case" or len(node.arguments) % 2:
            raise ValueError("when and otherwise must follow when")
        return Column(call("case", *node.arguments, *map(value_of, values)))

    def over(self, window: WindowSpec) -> Column:
        function = self._node.arguments[0] if self._node.kind == "alias" else self._node
        return Column(Node("window", window._frame, (function, *window._keys, *window._sorts)))


@_checked.methods
class WindowSpec:
    """The partitions, the order and the frame of a window."""

    def __init__(self, keys: Iterable[Node] = (), sorts: Iterable[Node] = (), frame: Frame | None = None) -> None:
        self._keys, self._sorts, self._frame = tuple(keys), tuple(sorts), frame

    def partitionBy(self, *cols: Any) -> WindowSpec:
        return WindowSpec(columns_of(cols), self._sorts, self._frame)

    def orderBy(self, *cols: Any) -> WindowSpec:
        sorts = (node if node.kind == "sort" else _nodes.sort(node) for node in columns_of(cols))
        return WindowSpec(self._keys, sorts, self._frame)

    def rowsBetween(self, start: int, end: int) -> WindowSpec:
        return WindowSpec(self._keys, self._sorts, Frame("ROWS", _bound(start), _bound(end)))

    def rangeBetween(self, start: int, end: int) -> WindowSpec:
        return WindowSpec(self._keys, self._sorts, Frame("RANGE", _bound(start), _bound(end)))


def _bound(distance: int) -> tuple[Node, str] | None:
    if abs(distance) >= sys.maxsize:
        return None
    return Node("literal", convert(constant(distance), LONG)), "FOLLOWING"


class Window:
    """Starts a WindowSpec."""

    unboundedPreceding, currentRow, unboundedFollowing = -(1 << 63), 0, (1 << 63) - 1

    partitionBy, orderBy = WindowSpec().partitionBy, WindowSpec().orderBy
    rowsBetween, rangeBetween = WindowSpec().rowsBetween, WindowSpec().rangeBetween


_unsupported.add_stubs(Column, dict.fromkeys(("withField", "dropFields"), "build a new struct"))
