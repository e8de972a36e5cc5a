"""Columns and their functions, which are SQLFrame's."""

from __future__ import annotations

import functools
import re
from collections.abc import Iterable
from typing import Any

import sqlglot
from sqlframe.base.session import _BaseSession
from sqlframe.duckdb import Column as Column, DuckDBSession, Window as Window, WindowSpec as WindowSpec, functions as F
from sqlglot import exp

from .. import unsupported
from . import _dialect


class _Session(DuckDBSession):  # type: ignore[misc]
    """SQLFrame's functions ask this singleton for the dialect. It has no database."""

    _has_connection = True

    def __init__(self, *args: Any, **kwargs: Any) -> None:
        self.eager_validation = False
        _BaseSession.__init__(self)


SESSION = _Session()


def named(name: str) -> Any:
    """Returns the column with exactly a name. SQLFrame keeps names in lowercase."""
    return Column(exp.column(name.lower()))


def aliased(column: Any, name: str) -> Any:
    alias = exp.Alias(this=column.column_expression, alias=exp.to_identifier(name.lower()))
    alias.meta["display_name"] = name
    return Column(alias)


def titled(columns: Iterable[Any]) -> list[Any]:
    """Returns columns, with Spark's names for those that the program has not named."""
    result = []
    for item in columns:
        for column in Column.ensure_cols(item if isinstance(item, (list, tuple)) else [item]):
            tree = column.expression
            is_named = tree.alias and not re.fullmatch(r"\w+__\w*__", tree.alias)  # SQLFrame's own have this form
            keeps = is_named or isinstance(tree, (exp.Column, exp.Star, exp.Aliases, exp.Posexplode))
            result.append(column if keeps else aliased(column, _dialect.title(tree.unalias())))
    return result


def spellings(columns: Iterable[Any]) -> list[str]:
    """Returns the names of columns as the program has spelled them."""
    names = (column.expression.meta.get("display_name") for column in titled(columns))
    return [name for name in names if isinstance(name, str)]


def expr(str: str) -> Any:
    tree = sqlglot.parse_one(str, "spark")
    for node in tree.find_all(exp.Column, exp.Alias):
        node.meta["display_name"] = node.output_name
    return Column(tree)


def struct(*cols: Any) -> Any:
    column, spelled = F.struct(titled(cols)), {name.lower(): name for name in spellings(cols)}
    for field in column.column_expression.expressions:
        field.this.meta["spelling"] = spelled.get(field.name, field.name)
    return column


def rand(seed: int | None = None) -> Any:
    if seed is not None:
        unsupported.refuse("rand with a seed", "use sample or randomSplit, or omit the seed")
    return F.rand()


def percentile_approx(col: Any, percentage: Any, accuracy: Any = None) -> Any:
    return Column.invoke_expression_over_column(col, exp.ApproxQuantile, quantile=F.lit(percentage))


def split(str: Any, pattern: Any, limit: int = -1) -> Any:
    if not isinstance(limit, int) or limit > 0:
        unsupported.refuse("split with a limit", "use regexp_extract")
    return F.split(str, pattern)


def slice(x: Any, start: Any, length: Any) -> Any:
    first = F.lit(start) if isinstance(start, int) else F.col(start)
    return F.slice(x, F.when(first < 0, first + F.size(x) + 1).otherwise(first), length)


def get_json_object(col: Any, path: str) -> Any:
    return Column.invoke_anonymous_function(col, "json_extract_string", F.lit(path))


def _edge(kind: Any, col: Any, ignorenulls: bool = False) -> Any:
    call = kind(this=F.col(col).column_expression)
    return Column(exp.IgnoreNulls(this=call) if ignorenulls else call)


FUNCTIONS = {
    **{name: f for name, f in vars(F).items() if hasattr(f, "unsupported_engines") and not name.startswith("_")},
    **{name: unsupported.missing(name, alternative) for name, alternative in _dialect.DIFFERENT.items()},
    **{function.__name__: function for function in (expr, struct, rand, split, slice)},
    **{function.__name__: function for function in (percentile_approx, get_json_object)},
    "random": rand,
    "first": functools.partial(_edge, exp.First),
    "last": functools.partial(_edge, exp.Last),
    "collect_set": lambda col: Column.invoke_expression_over_column(col, exp.ArrayUniqueAgg),
    "broadcast": lambda df: df,
}
