"""The rules of aggregate and window functions."""

from __future__ import annotations

import functools
from typing import Callable, NamedTuple

from . import _decimals
from ._casts import convert
from ._records import INTEGERS, Shape
from ._rules import AGGREGATE, WINDOW, NotCovered, call, mismatch, rule
from ._values import (
    BOOLEAN,
    DOUBLE,
    DURATION,
    INT,
    LONG,
    MAX_DIGITS,
    STRING,
    VARIES,
    Value,
    decimal_type,
    digits,
    fill,
    is_decimal,
    is_duration,
    is_nested,
    is_number,
    make,
    pack,
    sort_key,
    typed,
)


class Group(NamedTuple):
    """The rows that a function sees: a group or a window, with the modifiers of the call."""

    column: Callable[[str], str]  # computes one of DuckDB's calls, and returns the column that has its result
    distinct: bool = False
    condition: str = ""
    ignores_nulls: bool = False
    order: str = ""  # of the rows of a group, if the program has sorted them
    is_window: bool = False

    def call(self, function: str, *arguments: Value, where: str = "", ordered: bool = False) -> str:
        text = ", ".join(map(typed, arguments))
        if self.distinct:
            text = f"DISTINCT {text}"
        elif ordered and self.order:
            text += f" ORDER BY {self.order}"
        conditions = " AND ".join(filter(None, (self.condition, where)))
        return self.column(f"{function}({text}) FILTER (WHERE {conditions})" if conditions else f"{function}({text})")


def _aggregate(
    names: str, signature: str, title: str = "@f(@*)"
) -> Callable[[Callable[..., Value]], Callable[..., Value]]:
    return rule(names, signature, title, AGGREGATE)


def _plain(function: str, result: Shape, group: Group, *values: Value) -> Value:
    return make(result or values[0].type, "@0", group.call(function, *values))


def _present(*values: Value) -> str:
    return " AND ".join(f"{value.sql} IS NOT NULL" for value in values)


@_aggregate("count", "any any*")
def _count(group: Group, *values: Value) -> Value:
    if values[1:]:
        row = pack({f"c{i}": value for i, value in enumerate(values)})
        return make(LONG, "@0", group.call("count", row, where=_present(*values)))
    return make(LONG, "@0", group.call("count", *values))


@_aggregate("sum", "number")
def _sum(group: Group, value: Value) -> Value:
    if is_decimal(value.type):
        precision, scale = digits(value.type)
        return _plain("sum", decimal_type(precision + 10, scale), group, value)
    return (
        _plain("sum", LONG, group, value)
        if value.type in INTEGERS
        else _plain("sum", DOUBLE, group, convert(value, DOUBLE))
    )


@_aggregate("avg mean", "any")
def _average(group: Group, value: Value) -> Value:
    if is_duration(value.type):
        mean = _plain("avg", DOUBLE, group, make(LONG, "epoch(@0) * 1e6", value))
        return make(DURATION, "to_microseconds(CAST(round(@0) AS BIGINT))", mean)
    if not is_number(value.type) and value.type not in (STRING, None):
        raise mismatch("avg", value)
    if not is_decimal(value.type):
        return _plain("avg", DOUBLE, group, convert(value, DOUBLE))
    precision, scale = digits(value.type)
    count = make(decimal_type(20, 0), "nullif(@0, 0)", _count(group, value))
    total = _plain("sum", decimal_type(MAX_DIGITS, scale), group, value)
    return _decimals.quotient(total, count, decimal_type(precision + 4, scale + 4))


def _extreme(function: str, group: Group, value: Value, key: Value | None = None) -> Value:
    if key is None and not is_nested(value.type):
        return _plain(function, None, group, value)
    return make(
        value.type,
        "@0",
        group.call(f"arg_{function}_null", value, sort_key(key or value), where=_present(key or value)),
    )


for _name in ("min", "max"):
    _aggregate(_name, "any")(functools.partial(_extreme, _name))
    _aggregate(f"{_name}_by", "any any")(functools.partial(_extreme, _name))
_aggregate("bool_and every", "boolean")(functools.partial(_plain, "bool_and", BOOLEAN))
_aggregate("bool_or any some", "boolean")(functools.partial(_plain, "bool_or", BOOLEAN))
for _name in ("bit_and", "bit_or", "bit_xor"):
    _aggregate(_name, "integral")(functools.partial(_plain, _name, None))
_aggregate("product", "double")(functools.partial(_plain, "product", DOUBLE))
_aggregate("count_if", "boolean")(lambda group, test: make(LONG, "@0", group.call("count", test, where=test.sql)))
_aggregate("median", "double")(functools.partial(_plain, "median", DOUBLE))


def _moment(function: str, group: Group, *values: Value) -> Value:
    """DuckDB fails for values that are not finite, where Spark gives NaN."""
    finite = " AND ".join(f"isfinite({value.sql})" for value in values)
    result = group.call(function, *values, where=finite)
    others = group.call("count", values[0], where=f"NOT ({finite}) AND {_present(*values)}")
    count = group.call("count", values[0], where=_present(*values))
    least = 1 if function.endswith("pop") else 2
    template = f"CASE WHEN @2 < {least} THEN NULL WHEN @1 > 0 THEN CAST('NaN' AS DOUBLE) ELSE @0 END"
    return make(DOUBLE, template, result, others, count)


for _names in ("stddev_samp stddev std", "stddev_pop", "var_samp variance", "var_pop"):
    _aggregate(_names, "double")(functools.partial(_moment, _names.split()[0]))
for _name in ("covar_samp", "covar_pop"):
    _aggregate(_name, "double double")(functools.partial(_moment, _name))


@_aggregate("corr", "double double")
def _correlation(group: Group, a: Value, b: Value) -> Value:
    spreads = (group.call("var_pop", value, where=f"isfinite({a.sql}) AND isfinite({b.sql})") for value in (a, b))
    template = "CASE WHEN @1 * @2 = 0 THEN NULL ELSE @0 END"
    return make(DOUBLE, template, _moment("corr", group, a, b), *spreads)


def _shape(template: str, group: Group, value: Value) -> Value:
    """Converts DuckDB's estimate for a sample, @0, to that of the population. @1 is the number of values."""
    function = "skewness" if "sqrt" in template else "kurtosis_pop"
    moments = group.call(function, value), group.call("count", value), group.call("var_pop", value)
    return make(DOUBLE, f"CASE WHEN @2 > 0 THEN {template} END", *moments)


_aggregate("skewness", "double")(
    functools.partial(_shape, "CASE WHEN @1 = 2 THEN 0 ELSE @0 * (@1 - 2) / sqrt(@1 * (@1 - 1)) END")
)
_aggregate("kurtosis", "double")(functools.partial(_shape, "@0"))


@_aggregate("collect_list array_agg", "any", "collect_list(@0)")
def _collect_list(group: Group, value: Value) -> Value:
    return make([value.type], "coalesce(@0, [])", group.call("list", value, where=_present(value), ordered=True))


@_aggregate("collect_set", "any")
def _collect_set(group: Group, value: Value) -> Value:
    return call("sort_array", _collect_list(group._replace(distinct=True), value))


def _edge(function: str, group: Group, value: Value, skips: Value | None = None) -> Value:
    ignores_nulls = group.ignores_nulls or (skips is not None and skips.constant)
    if group.is_window and not group.condition:
        return make(
            value.type,
            "@0",
            group.column(f"{function}_value({typed(value)}{' IGNORE NULLS' if ignores_nulls else ''})"),
        )
    return make(
        value.type, "@0", group.call(function, value, where=_present(value) if ignores_nulls else "", ordered=True)
    )


_aggregate("first first_value any_value", "any boolean!?", "@f(@0)")(functools.partial(_edge, "first"))
_aggregate("last last_value", "any boolean!?", "@f(@0)")(functools.partial(_edge, "last"))


@_aggregate("mode", "any")
def _mode(group: Group, value: Value) -> Value:
    return _plain("mode", None, group, value)


def _quantile(function: str, group: Group, value: Value, fraction: Value, last: Value) -> Value:
    if function == "quantile_cont" and last.constant != 1:
        raise NotCovered("a frequency")
    if value.type == STRING or (function == "quantile_cont" and is_number(value.type)):
        value = convert(value, DOUBLE)
    if is_nested(value.type) or value.type == BOOLEAN:
        raise mismatch("a percentile", value)
    several = isinstance(fraction.type, list)
    result = group.call(function, value, convert(fraction, [DOUBLE] if several else DOUBLE))
    return make([value.type] if several else value.type, "@0", result)


rule("percentile", "any any int", kind=AGGREGATE, defaults=[1])(functools.partial(_quantile, "quantile_cont"))
rule("percentile_approx approx_percentile", "any any long", kind=AGGREGATE, defaults=[10000])(
    functools.partial(_quantile, "quantile_disc")
)

for _name, _result in {
    "row_number": INT,
    "rank": INT,
    "dense_rank": INT,
    "percent_rank": DOUBLE,
    "cume_dist": DOUBLE,
}.items():
    rule(_name, "", "@F()" if "rank" in _name else "@f()", WINDOW)(functools.partial(_plain, _name, _result))
rule("ntile", "int!", kind=WINDOW, defaults=[1])(functools.partial(_plain, "ntile", INT))


def _shifted(function: str, group: Group, value: Value, *more: Value) -> Value:
    if more[1:] and more[1].constant is VARIES and more[1].type != value.type:
        raise mismatch(function, value, more[1])
    arguments = [typed(value), more[0].sql, *(convert(default, value.type).sql for default in more[1:])]
    text = fill("@0(@1@2)", function, ", ".join(arguments), " IGNORE NULLS" if group.ignores_nulls else "")
    return make(value.type, "@0", group.column(text))


for _name in ("lag", "lead"):
    rule(_name, "any int! any", kind=WINDOW, defaults=[1, None])(functools.partial(_shifted, _name))
rule("nth_value", "any int!", kind=WINDOW)(functools.partial(_shifted, "nth_value"))
