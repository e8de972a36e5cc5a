"""Runs what has no rule, in the translation of SQLFrame and sqlglot, and warns that it is unchecked."""

from __future__ import annotations

import inspect
import re
from collections.abc import Mapping, Sequence
from typing import Any

import duckdb
import sqlglot
from sqlframe.base.session import _BaseSession
from sqlframe.duckdb import Column, DuckDBSession, functions
from sqlglot import exp
from sqlglot.dialects import DuckDB
from sqlglot.optimizer.scope import traverse_scope

from ..._sql import binder, content, task
from ...errors import QueryError
from . import _checked
from ._aggregates import Group
from ._nodes import Call, Node
from ._query import Query
from ._records import shape_of, type_of
from ._rules import AGGREGATE, RULES, SCALAR, VOLATILE, Lambda, refuse
from ._settings import Session
from ._values import VARIES, Value

# DuckDB has functions of these names, with other results.
DIFFERENT = {
    **dict.fromkeys(("hash", "xxhash64"), "use md5 or sha2"),
    **dict.fromkeys(("input_file_name", "soundex", "typeof"), "use an RDD"),
}


class _Session(DuckDBSession):  # type: ignore[misc]
    """SQLFrame's functions ask this singleton for the dialect. It has no database."""

    _has_connection = True

    def __init__(self, *args: Any, **kwargs: Any) -> None:
        self.eager_validation = False
        _BaseSession.__init__(self)


class _DuckDB(DuckDB):  # type: ignore[misc]
    class Generator(DuckDB.Generator):  # type: ignore[misc]
        def lambda_sql(self, expression: Any, *args: Any, **kwargs: Any) -> Any:
            expression.set("colon", True)  # DuckDB 2 has dropped the arrow
            return super().lambda_sql(expression, *args, **kwargs)


_SESSION = _Session()

FUNCTIONS = {name: f for name, f in vars(functions).items() if hasattr(f, "unsupported_engines") and name[0] != "_"}


# The name of a column that stands for an argument. Programs have columns such as _1.
_PLACEHOLDER = r"_meshnode_argument(\d+)"


def _placeholder(index: int) -> str:
    return f"_meshnode_argument{index}"


def from_python(name: str, args: Sequence[Any], kwargs: Mapping[str, Any]) -> Node:
    """Calls a function of SQLFrame. An argument that is a Node stands for a column."""
    arguments: list[Node] = []

    def placeholder(node: Node) -> Any:
        arguments.append(node)
        return exp.column(_placeholder(len(arguments) - 1))

    def translated(value: Any) -> Any:
        if isinstance(value, Node):
            return functions.lit(value.data.constant) if value.kind == "literal" else Column(placeholder(value))
        if inspect.isfunction(value):
            refuse(f"{name} with a function")
        return [translated(item) for item in value] if isinstance(value, (list, tuple)) else value

    result = FUNCTIONS[name](*map(translated, args), **{key: translated(value) for key, value in kwargs.items()})
    tree = exp.Paren(this=result.column_expression.copy())
    for column in list(tree.find_all(exp.Column)):
        if not re.fullmatch(_PLACEHOLDER, column.name) and not column.find_ancestor(exp.Lambda):
            column.replace(placeholder(Node("column", tuple(part.name for part in column.parts))))
    return Node("foreign", Call(name, tree=tree), tuple(arguments))


def from_text(text: str, reason: str) -> Node:
    """Translates a whole expression, of which _parser does not know some part."""
    tree = sqlglot.parse_one(f"SELECT {text}\n", "spark").expressions[0]
    name, tree = tree.alias, exp.Paren(this=tree.unalias())
    if tree.find(exp.Window, exp.Query, exp.Explode):
        refuse(f"{reason} in this expression", "use spark.sql")
    columns = list(tree.find_all(exp.Column))
    for i, column in enumerate(columns):
        column.replace(exp.column(_placeholder(i)))
    arguments = tuple(Node("column", tuple(part.name for part in column.parts)) for column in columns)
    return Node("alias", (name or text,), (Node("foreign", Call(reason, tree=tree), arguments),))


def _tree(node: Node, constants: Sequence[Any] = ()) -> Any:
    """Returns sqlglot's tree for a call. It needs constants such as formats to translate them."""
    if node.data.tree is not None:
        return node.data.tree.copy()
    known = [*constants, *[VARIES] * (len(node.arguments) - len(constants))]
    texts = (exp.convert(c).sql("spark") if isinstance(c, (str, int)) else _placeholder(i) for i, c in enumerate(known))
    try:
        return sqlglot.parse_one(f"({node.data.name}({', '.join(texts)}))", "spark")
    except (sqlglot.errors.SqlglotError, ValueError):
        raise QueryError(f"{node.data.name} cannot take these {len(known)} arguments") from None


def _function_name(tree: Any) -> str:
    return str(_render(tree).partition("(")[0].lower()) if isinstance(tree, exp.Func) else ""


def kind_of(node: Node) -> str:
    """Returns the kind of the function that a node calls, or "" if it is no call."""
    if node.kind not in ("call", "foreign"):
        return ""
    if node.kind == "call" and (node.data.name in RULES or node.data.name == "struct"):
        return RULES[node.data.name].kind if node.data.name in RULES else SCALAR
    constants = [argument.data.constant if argument.kind == "literal" else VARIES for argument in node.arguments]
    called = set(re.findall(r"(\w+)\(", _render(_tree(node, constants)).lower()))
    known = binder.functions()
    return AGGREGATE if called & known.aggregates else VOLATILE if called & known.volatile else SCALAR


def apply(node: Node, arguments: Sequence[Value], group: Group | None, form: str = "") -> Value:
    """Translates a call, and asks DuckDB for its type. form says which use of a checked function this is."""
    name = node.data.name
    if name in DIFFERENT or any(isinstance(value.constant, Lambda) for value in arguments):
        refuse(name + form, DIFFERENT.get(name, "use other functions"))
    text = _render(_tree(node, [value.constant for value in arguments]))
    columns = ", ".join(
        f"CAST(NULL AS {type_of(value.type)}) AS {_placeholder(i)}" for i, value in enumerate(arguments)
    )
    with content.connect()[0] as connection:
        try:
            kind = shape_of(connection.sql(f"SELECT {text} FROM (SELECT {columns or 1})").types[0])
        except duckdb.Error as e:
            refuse(f"{name}{form} ({task.message(e).splitlines()[0]})")
    _checked.warn(name + form)

    def filled(text: str) -> str:
        return re.sub(f'"{_PLACEHOLDER}"', lambda match: arguments[int(match[1])].sql, text)

    if group:
        tree = _tree(node, [value.constant for value in arguments])
        for part in [part for part in tree.walk() if _function_name(part) in binder.functions().aggregates]:
            function, _, rest = filled(_render(part)).partition("(")
            if not rest.endswith(")") or " FILTER(" in rest:
                refuse(name + form)
            part.replace(exp.var(group.call(function, Value(rest[:-1], kind))))
        text = _render(tree)
    title = f"{name}({', '.join(value.name for value in arguments)})"
    return Value(f"CAST({filled(text)} AS {type_of(kind)})", kind, title)


def query(spark: Session, tree: Any, reason: str) -> Query:
    """Translates a whole query, of which _statements does not know some part."""
    views: dict[str, Query] = {}
    for scope in traverse_scope(tree):
        for table in scope.tables:
            if table.name.lower() in spark._views and table.name.lower() not in map(str.lower, scope.cte_sources):
                name = f"_view{len(views)}_"
                views[name] = spark._views[table.name.lower()].query().named()
                table.set("alias", table.args.get("alias") or exp.TableAlias(this=table.this.copy()))
                table.set("this", exp.to_identifier(name))
    for function in tree.find_all(exp.Func):
        name = (function.name if isinstance(function, exp.Anonymous) else function.sql_name()).lower()
        if name in DIFFERENT:
            refuse(name, DIFFERENT[name])
    text = re.sub(r'"(_view\d+_)"', lambda match: f"({views[match[1]].text})", _render(tree))
    result = Query(spark, text, stages={name: stage for view in views.values() for name, stage in view.stages.items()})
    if result.schema:
        _checked.warn(f"a query with {reason}")
    return result


def _render(tree: Any) -> str:
    try:
        return str(tree.sql(_DuckDB, identify=True, unsupported_level=sqlglot.ErrorLevel.IMMEDIATE))
    except sqlglot.UnsupportedError as e:
        refuse(f"this expression ({e})", "use other functions or df.rdd.map(...).toDF()")
