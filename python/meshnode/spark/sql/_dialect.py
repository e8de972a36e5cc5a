"""Rewrites a syntax tree in Spark's dialect, so that DuckDB gives it the same meaning.

sqlglot does most of that. The rules here cover what it and SQLFrame leave different.
"""

from __future__ import annotations

import collections
import re
from typing import Any

import sqlglot
from sqlglot import exp
from sqlglot.dialects import DuckDB

from .. import unsupported

# DuckDB rounds where Spark truncates. Only it knows the type of x, and it drops the other branches.
_TRUNCATED = r"""CASE WHEN typeof(x) IN ('DOUBLE', 'FLOAT') THEN CAST(trunc(CAST(x AS DOUBLE)) AS INT)
    WHEN regexp_matches(typeof(x), '^(DECIMAL|VARCHAR)')
    THEN CAST(regexp_replace(CAST(x AS VARCHAR), '\.\d+\s*$', '.0') AS INT) ELSE CAST(x AS INT) END"""

_ARITHMETIC = (exp.Add, exp.Sub, exp.Mul, exp.Div, exp.IntDiv, exp.Mod)
_OPERATORS = (*_ARITHMETIC, exp.EQ, exp.NEQ, exp.LT, exp.LTE, exp.GT, exp.GTE, exp.NullSafeEQ, exp.Is, exp.Between)

# DuckDB has functions of these names, with other results.
DIFFERENT = {
    **dict.fromkeys(("hash", "xxhash64"), "use md5 or sha2"),
    **dict.fromkeys(("monthname", "dayname"), "use date_format"),
    **dict.fromkeys(("input_file_name", "soundex", "typeof", "date_from_unix_date"), "use an RDD"),
}


class _DuckDB(DuckDB):  # type: ignore[misc]
    class Generator(DuckDB.Generator):  # type: ignore[misc]
        def lambda_sql(self, expression: Any, *args: Any, **kwargs: Any) -> Any:
            expression.set("colon", True)  # DuckDB 2 has dropped the arrow
            return super().lambda_sql(expression, *args, **kwargs)


def render(tree: Any, lenient: bool) -> str:
    """Returns DuckDB's text for a tree, which it changes. With lenient, a cast that fails gives null."""
    _separate_duplicates(tree)
    for node in reversed(list(tree.walk())):  # children first
        parent, key, index = node.parent, node.arg_key, node.index
        if (new := _cast(node, lenient) if isinstance(node, exp.Cast) else _call(_operand(node))) is not node:
            parent.set(key, new, index)
    try:
        return str(tree.sql(_DuckDB, identify=True, unsupported_level=sqlglot.ErrorLevel.IMMEDIATE))
    except sqlglot.UnsupportedError as e:
        unsupported.refuse(f"this expression ({e})", "use other functions, or df.rdd.map(...).toDF()")


def title(expression: Any) -> str:
    """Returns Spark's name for a column that has no alias."""

    def bare(node: Any) -> Any:
        if isinstance(node, exp.Column):
            return exp.var(str(node.meta.get("display_name", node.name)))
        return exp.var(node.name or " ") if isinstance(node, exp.Literal) else node

    if isinstance(expression, exp.Cast) and isinstance(expression.this, exp.Column):
        expression = expression.this
    if isinstance(expression, exp.Explode):
        return "col"
    text = expression.transform(bare).sql("spark", normalize_functions="lower").replace("count(*)", "count(1)")
    return f"({text})" if isinstance(expression, _OPERATORS) else str(text)


def _separate_duplicates(tree: Any) -> None:
    """Numbers the columns of a step that share a name. DuckDB would read the first for all of them.

    A later step can pass on all of them, and any other use is an error.
    """
    for cte in tree.ctes:
        names = cte.this.named_selects
        repeated = {name: count for name, count in collections.Counter(names).items() if count > 1}
        if not repeated or cte.alias_column_names or len(names) != len(cte.this.selects):
            continue
        unique = [f"{n} (ambiguous {names[:i].count(n)})" if n in repeated else n for i, n in enumerate(names)]
        cte.args["alias"].set("columns", [exp.to_identifier(name) for name in unique])
        for reader in {
            id(t.parent_select): t.parent_select for t in tree.find_all(exp.Table) if t.name == cte.alias
        }.values():
            for name, count in repeated.items():
                items = [item for item in reader.selects if isinstance(item.unalias(), exp.Column)]
                items = [i for i in items if i.unalias().name == name and i.unalias().table in ("", cte.alias)]
                for i, item in enumerate(items if len(items) == count else ()):
                    item.replace(exp.column(f"{name} (ambiguous {i})", cte.alias).as_(item.output_name, quoted=True))


def _template(text: str, x: Any) -> Any:
    """Returns an expression in DuckDB's dialect, in which the column x stands for another."""
    tree = sqlglot.parse_one(text, read="duckdb")
    return tree.transform(lambda node: x.copy() if isinstance(node, exp.Column) and node.name == "x" else node)


def _cast(node: Any, lenient: bool) -> Any:
    cast = exp.TryCast if lenient else type(node)
    if not node.to.is_type(*exp.DataType.INTEGER_TYPES) or node.this.is_int:
        return cast(**node.args)
    return _template(
        _TRUNCATED.replace("AS INT", f"AS {node.to.sql('duckdb')}").replace(
            "CAST(", "TRY_CAST(" if cast is exp.TryCast else "CAST("
        ),
        node.this,
    )


def _operand(node: Any) -> Any:
    if isinstance(node, exp.Literal) and not node.is_string and "line" not in node.meta and "." in node.name:
        node.set("this", node.name if "e" in node.name else f"{node.name}e0")  # Python's float, and not a decimal
    elif isinstance(node, exp.Identifier) and "spelling" in node.meta:
        node.set("this", node.meta["spelling"])
    elif isinstance(node, exp.Div):
        node.set("safe", True)
    elif isinstance(node, exp.Order):
        keys = (k if isinstance(k, exp.Ordered) else exp.Ordered(this=k, nulls_first=True) for k in node.expressions)
        node.set("expressions", list(keys))
    if isinstance(node, (*_OPERATORS, exp.Not, exp.In, exp.Like, exp.Connector)) and isinstance(
        node.parent, _OPERATORS
    ):
        return exp.Paren(this=node)
    return node


def _call(node: Any) -> Any:
    name = "" if not isinstance(node, exp.Func) else node.name if isinstance(node, exp.Anonymous) else node.sql_name()
    if "line" in node.meta and name.lower() in DIFFERENT:
        unsupported.refuse(name.lower(), DIFFERENT[name.lower()])
    if (
        isinstance(node, exp.Lambda)
        and node.expressions[1:]
        and isinstance(node.parent, (exp.Transform, exp.ArrayFilter))
    ):
        unsupported.refuse("a function of an element and its index", "use posexplode")
    if isinstance(node, exp.ArrayDistinct):
        return _template("list_filter(x, lambda _v, _i: list_position(x, _v) = _i)", node.this)
    if isinstance(node, exp.Sign):
        return _template("CAST(x AS DOUBLE)", node)
    if isinstance(node, (exp.StrToUnix, exp.TimeToUnix)):
        time = node.this if isinstance(node, exp.TimeToUnix) else exp.StrToTime(**node.args)
        return _template("CAST(floor(epoch(CAST(x AS TIMESTAMPTZ))) AS BIGINT)", time)  # in the session's zone
    call = node.this if isinstance(node, (exp.Window, exp.Filter)) else node
    if isinstance(call, (exp.ArrayAgg, exp.ArrayUniqueAgg)) and not isinstance(node.parent, (exp.Window, exp.Filter)):
        return _template("list_filter(coalesce(x, []), lambda _v: _v IS NOT NULL)", node)
    if isinstance(node, (exp.First, exp.Last)) and isinstance(node.parent, exp.IgnoreNulls):
        return (exp.FirstValue if isinstance(node, exp.First) else exp.LastValue)(this=node.this)
    if isinstance(node, exp.IgnoreNulls) and not isinstance(node.parent, exp.Window):
        if isinstance(node.this, (exp.FirstValue, exp.LastValue)):
            return _template(f"{node.this.key.removesuffix('value')}(x) FILTER (WHERE (x) IS NOT NULL)", node.this.this)
    elif isinstance(node, exp.ApproxQuantile):
        return exp.Anonymous(this="quantile_disc", expressions=[node.this, node.args["quantile"]])
    elif isinstance(node, exp.DayOfWeek) and "line" in node.meta:  # SQLFrame corrects the calls that it makes
        return _template("(x + 1)", node)
    elif name.lower() == "weekday":
        return _template("(isodow(CAST(x AS DATE)) - 1)", node.expressions[0])
    elif isinstance(node, (exp.Ln, exp.Log)):
        key = "expression" if node.args.get("expression") else "this"
        node.set(key, _template("nullif(greatest(x, 0), 0)", node.args[key]))
    elif isinstance(node, (exp.Floor, exp.Ceil)) and not node.args.get("decimals"):
        return _template("CAST(x AS BIGINT)", node)
    elif isinstance(node, exp.Substring):
        node.set("zero_start", True)
    elif isinstance(node, exp.RegexpReplace) and (text := node.args.get("replacement")) and text.is_string:
        text.set("this", re.sub(r"\\(.)|\$(\d)", _replacement, text.name))
    return node


def _replacement(match: re.Match[str]) -> str:
    """Translates an escape or a group's number from Java's syntax."""
    return f"\\{match[2]}" if match[2] else match[1].replace("\\", "\\\\")
