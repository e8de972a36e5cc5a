"""Reads expressions in Spark's SQL. sqlglot parses them, but leaves the names and arguments of functions alone."""

from __future__ import annotations

import decimal
import re
from typing import Any, Callable, ClassVar

import sqlglot
from sqlglot import TokenType, exp
from sqlglot.dialects import Spark

from ...errors import QueryError
from . import _schemas
from ._casts import convert
from ._nodes import Call, Frame, Node, alias, call, literal, sort
from ._records import INTEGERS, type_of
from ._rules import NotCovered
from ._values import DATE, FLOATS, LOCAL, TIMES, Value, constant

# The functions whose arguments have keywords between them.
_SPECIAL = ("CAST", "TRY_CAST", "EXTRACT", "OVERLAY", "POSITION", "SUBSTRING", "TRIM")

_OPERATORS = {
    **{exp.Add: "+", exp.Sub: "-", exp.Mul: "*", exp.Div: "/", exp.Mod: "%", exp.IntDiv: "div", exp.DPipe: "concat"},
    **{exp.EQ: "=", exp.NEQ: "!=", exp.LT: "<", exp.LTE: "<=", exp.GT: ">", exp.GTE: ">=", exp.NullSafeEQ: "<=>"},
    **{exp.And: "and", exp.Or: "or", exp.Not: "not", exp.Neg: "negate", exp.BitwiseNot: "~"},
    **{exp.BitwiseAnd: "&", exp.BitwiseOr: "|", exp.BitwiseXor: "^"},
    **{exp.BitwiseLeftShift: "shiftleft", exp.BitwiseRightShift: "shiftright"},
    **{exp.Like: "like", exp.ILike: "ilike", exp.RegexpLike: "rlike", exp.Between: "between"},
    **{exp.CurrentDate: "current_date", exp.CurrentTimestamp: "current_timestamp"},
    **{exp.Substring: "substring", exp.Overlay: "overlay"},
}
_OPERANDS = ("this", "expression", "low", "high", "start", "length", "from_", "for_")

# The functions that are casts.
_CASTS = (
    "boolean",
    "tinyint",
    "smallint",
    "int",
    "bigint",
    "float",
    "double",
    "decimal",
    "string",
    "binary",
    "date",
    "timestamp",
)

_UNITS = ("YEAR", "MONTH", "WEEK", "DAY", "HOUR", "MINUTE", "SECOND")


class _Spark(Spark):  # type: ignore[misc]
    class Tokenizer(Spark.Tokenizer):  # type: ignore[misc]
        STRING_ESCAPES: ClassVar[list[str]] = ["\\", "'"]

    class Parser(Spark.Parser):  # type: ignore[misc]
        FUNCTIONS: ClassVar[dict[str, Any]] = {"ARRAY": lambda args: exp.Array(expressions=args)}  # or [] misreads it
        FUNCTION_PARSERS: ClassVar[dict[str, Any]] = {name: Spark.Parser.FUNCTION_PARSERS[name] for name in _SPECIAL}
        NO_PAREN_FUNCTION_PARSERS: ClassVar[dict[str, Any]] = {"CASE": Spark.Parser.NO_PAREN_FUNCTION_PARSERS["CASE"]}
        EXTRACT_FUNCTIONS: ClassVar[dict[str, Any]] = {}  # so that extract(dow FROM t) is not rewritten
        STRICT_CAST = True

        def _parse_cast(self, strict: bool, safe: bool | None = None) -> Any:
            tree = super()._parse_cast(strict, safe)
            tree.meta["written"] = "TRY_CAST" if safe else "CAST"  # and not a typed constant, such as DATE '2024-01-02'
            return tree

        def _parse_position(self, haystack_first: bool = False) -> Any:
            start = self._index
            tree = super()._parse_position(haystack_first)
            has_keyword = any(token.token_type == TokenType.IN for token in self._tokens[start : self._index])
            tree.meta["written"] = "locate" if has_keyword else "position"
            return tree

        def _parse_placeholder(self) -> Any:
            start = self._index
            if tree := super()._parse_placeholder():
                tree.meta["start"] = start  # the clauses of a tree are not in the order of the text
            return tree

        def _parse_extract(self) -> Any:
            spelling = self._curr.text
            tree = super()._parse_extract()
            tree.set("this", exp.var(spelling))
            return tree


def parse(text: str) -> Any:
    try:
        return sqlglot.parse_one(text, _Spark)
    except sqlglot.errors.SqlglotError as e:
        raise QueryError(re.sub(r"\x1b\[\d+m", "", str(e))) from None


class Reader:
    """Turns sqlglot's trees into nodes. It raises NotCovered for syntax that it does not know.

    subquery turns a query and the Scope around it into a Relation. windows has those of a WINDOW clause.
    """

    def __init__(self, subquery: Callable[[Any, Any], Any], windows: dict[str, Any] | None = None) -> None:
        self._subquery, self._windows = subquery, windows or {}

    def read(self, tree: Any) -> Node:
        if "node" in tree.meta:  # a parameter
            node: Node = tree.meta["node"]
            return node
        if isinstance(tree, exp.Neg) and (number := _number(tree.this, "-")):
            return number
        if type(tree) in _OPERATORS:
            return self._operator(tree)
        if number := _number(tree, ""):
            return number
        if type(tree) not in _READERS:
            raise NotCovered(tree.sql("spark"))
        return _READERS[type(tree)](self, tree)

    def all(self, trees: Any) -> tuple[Node, ...]:
        return tuple(self.read(tree) for tree in trees if tree is not None)

    def _operator(self, tree: Any, *more: Any) -> Node:
        if tree.args.get("symmetric"):
            raise NotCovered("SYMMETRIC")
        node = call(_OPERATORS[type(tree)], *self.all([*map(tree.args.get, _OPERANDS), *more]))
        if isinstance(tree, exp.Not) and isinstance(tree.this, exp.Is) and node.arguments[0].data.name == "isnull":
            return call("isnotnull", *node.arguments[0].arguments)
        return call("not", node) if tree.args.get("negate") else node

    def _column(self, tree: Any) -> Node:
        names = tuple(part.name for part in tree.parts)
        return Node("star", names[:-1]) if isinstance(tree.this, exp.Star) else Node("column", names)

    def _star(self, tree: Any) -> Node:
        if any(tree.args.values()):
            raise NotCovered("* EXCEPT")
        return Node("star", ())

    def _dot(self, tree: Any) -> Node:
        base = self.read(tree.this)
        if base.kind == "column" and isinstance(tree.expression, exp.Identifier):
            return Node("column", (*base.data, tree.name))
        if not isinstance(tree.expression, exp.Identifier):
            raise NotCovered(tree.sql("spark"))
        return call("[]", base, literal(tree.name))

    def _function(self, tree: Any) -> Node:
        name, trees = tree.name.lower(), tree.expressions
        if name in _CASTS and len(trees) == 1:
            return Node("cast", (_schemas.parse(name), ""), self.all(trees))
        if name in ("grouping", "grouping_id"):
            return Node("level", name, self.all(trees))
        if trees and isinstance(trees[0], exp.Distinct):
            return Node("call", Call(name, distinct=True), self.all([*trees[0].expressions, *trees[1:]]))
        if name in ("timestampadd", "timestampdiff") or (
            name in ("dateadd", "date_add", "datediff", "date_diff") and trees[2:]
        ):
            return call(f"timestamp_{'add' if 'add' in name else 'diff'}", literal(trees[0].name), *self.all(trees[1:]))
        return call(name, *self.all(trees))

    def _modified(self, tree: Any) -> Node:
        node = self.read(tree.this)
        if node.kind != "call":
            raise NotCovered(tree.sql("spark"))
        if isinstance(tree, exp.Filter):
            return node._replace(data=node.data._replace(condition=self.read(tree.expression.this)))
        return node._replace(data=node.data._replace(ignores_nulls=isinstance(tree, exp.IgnoreNulls)))

    def _cast(self, tree: Any) -> Node:
        kind = _schemas.from_tree(tree.to)
        if "written" not in tree.meta and kind in TIMES and tree.this.is_string:
            keyword = {DATE: "DATE", LOCAL: "TIMESTAMP_NTZ"}.get(kind, "TIMESTAMP")
            text = tree.this.name if kind == DATE or ":" in tree.this.name else f"{tree.this.name} 00:00:00"
            return Node("literal", convert(constant(tree.this.name), kind)._replace(name=f"{keyword} '{text}'"))
        return Node("cast", (kind, tree.meta.get("written", "CAST")), self.all([tree.this]))

    def _case(self, tree: Any) -> Node:
        arguments = []
        for branch in tree.args["ifs"]:
            test = self.read(branch.this)
            arguments += [call("=", self.read(tree.this), test) if tree.this else test, self.read(branch.args["true"])]
        return call("case", *arguments, *self.all([tree.args.get("default")]))

    def _is(self, tree: Any) -> Node:
        value, negated = self.read(tree.this), tree.args.get("negate")
        if isinstance(tree.expression, exp.Null):
            return call("isnotnull" if negated else "isnull", value)
        node = call("<=>", value, self.read(tree.expression))
        return call("not", node) if negated else node

    def _in(self, tree: Any) -> Node:
        if query := tree.args.get("query"):
            return self._query(query, "in")._replace(arguments=self.all([tree.this]))
        return call("in", *self.all([tree.this, *tree.expressions]))

    def _query(self, tree: Any, use: str = "scalar") -> Node:
        return Node("subquery", (use, lambda scope: self._subquery(tree, scope)))

    def _exists(self, tree: Any) -> Node:
        return self._query(tree.this, "exists")

    def _tuple(self, tree: Any) -> Node:
        names = (
            literal(item.output_name if isinstance(item, (exp.Column, exp.Alias)) else f"col{i}")
            for i, item in enumerate(tree.expressions, 1)
        )
        return call("named_struct", *(node for pair in zip(names, self.all(tree.expressions)) for node in pair))

    def _trim(self, tree: Any) -> Node:
        name = {"LEADING": "ltrim", "TRAILING": "rtrim"}.get(tree.args.get("position"), "trim")
        return call(name, *self.all([tree.expression, tree.this]))

    def _interval(self, tree: Any) -> Node:
        unit = tree.unit.name.upper().removesuffix("S") if isinstance(tree.unit, exp.Var) else ""
        amount = tree.this.sql().strip("'") if tree.this else ""
        if unit not in _UNITS or not re.fullmatch(r"-?\d+", amount):
            raise NotCovered(tree.sql("spark"))
        count, unit = (int(amount) * 7, "DAY") if unit == "WEEK" else (int(amount), unit)
        shown = f"{'-' if count < 0 else ''}{abs(count):0{2 if unit in _UNITS[4:] else 1}}"
        return Node(
            "literal", Value(f"CAST('{count} {unit}' AS INTERVAL)", f"INTERVAL {unit}", f"INTERVAL '{shown}' {unit}")
        )

    def _window(self, tree: Any) -> Node:
        parts = dict(tree.args)
        if name := parts.get("alias"):
            if name.name.lower() not in self._windows:
                raise QueryError(f"there is no window {name.name}")
            parts = {**self._windows[name.name.lower()].args, **{key: part for key, part in parts.items() if part}}
        sorts = parts["order"].expressions if parts.get("order") else []
        spec, frame = parts.get("spec"), None
        if spec:
            frame = Frame(spec.args["kind"].upper(), self._bound(spec, "start"), self._bound(spec, "end"))
        return Node("window", frame, self.all([tree.this, *(parts.get("partition_by") or []), *sorts]))

    def _bound(self, spec: Any, which: str) -> tuple[Node, str] | None:
        distance = spec.args.get(which) or "CURRENT ROW"
        if isinstance(distance, str):
            return None if distance.upper() == "UNBOUNDED" else (literal(0), "")
        return self.read(distance), spec.args[f"{which}_side"].upper()


def _number(tree: Any, sign: str) -> Node | None:
    """Returns the node of a number, which may have a suffix such as L."""
    has_suffix = isinstance(tree, exp.Cast) and "written" not in tree.meta and tree.this.is_number
    digits = tree.this if has_suffix else tree
    if not isinstance(digits, exp.Literal) or digits.is_string:
        return None
    text = sign + digits.name
    kind = _schemas.from_tree(tree.to) if has_suffix else None
    fits_suffix = kind in FLOATS or (kind in INTEGERS and digits.is_int)
    if has_suffix and not fits_suffix:
        return None
    if kind is None and "." in text and "e" not in text.lower():
        return literal(decimal.Decimal(text))
    value = constant(float(text) if kind in FLOATS or not text.lstrip("-").isdigit() else int(text))
    if kind in (*INTEGERS, *FLOATS):
        value = value._replace(sql=f"CAST({value.sql} AS {type_of(kind)})", type=kind)
    return Node("literal", value)


_READERS: dict[type, Callable[[Reader, Any], Node]] = {
    **{exp.Column: Reader._column, exp.Star: Reader._star, exp.Dot: Reader._dot, exp.Anonymous: Reader._function},
    **{exp.Case: Reader._case, exp.Is: Reader._is, exp.In: Reader._in, exp.Trim: Reader._trim},
    **{exp.Interval: Reader._interval, exp.Window: Reader._window, exp.Exists: Reader._exists},
    exp.Tuple: Reader._tuple,
    exp.Concat: lambda _, tree: literal("".join(part.name for part in tree.expressions)),  # adjacent strings
    **dict.fromkeys((exp.Cast, exp.TryCast), Reader._cast),
    **dict.fromkeys((exp.Filter, exp.IgnoreNulls, exp.RespectNulls), Reader._modified),
    **dict.fromkeys((exp.Subquery, exp.Select), Reader._query),
    **dict.fromkeys((exp.Literal, exp.RawString), lambda _, tree: literal(tree.name)),
    exp.Null: lambda _, tree: literal(None),
    exp.Boolean: lambda _, tree: literal(tree.this),
    exp.HexString: lambda _, tree: literal(bytes.fromhex(tree.name)),
    exp.Identifier: lambda _, tree: Node("column", (tree.name,)),
    exp.Paren: lambda reader, tree: reader.read(tree.this),
    exp.Alias: lambda reader, tree: alias(reader.read(tree.this), tree.alias),
    exp.PropertyEQ: lambda reader, tree: alias(reader.read(tree.expression), tree.name),
    exp.Aliases: lambda reader, tree: alias(reader.read(tree.this), *(name.name for name in tree.expressions)),
    exp.Ordered: lambda reader, tree: sort(
        reader.read(tree.this), bool(tree.args.get("desc")), bool(tree.args.get("nulls_first"))
    ),
    exp.Lambda: lambda reader, tree: Node("lambda", [name.name for name in tree.expressions], reader.all([tree.this])),
    exp.Bracket: lambda reader, tree: call("[]", *reader.all([tree.this, *tree.expressions])),
    exp.Array: lambda reader, tree: call("array", *reader.all(tree.expressions)),
    exp.Escape: lambda reader, tree: reader._operator(tree.this, tree.expression),
    exp.NullSafeNEQ: lambda reader, tree: call("not", call("<=>", *reader.all([tree.this, tree.expression]))),
    exp.Extract: lambda reader, tree: call("extract", literal(tree.name), reader.read(tree.expression)),
    exp.StrPosition: lambda reader, tree: call(
        tree.meta["written"], *reader.all(map(tree.args.get, ("substr", "this", "position")))
    ),
}
