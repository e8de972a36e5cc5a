"""The rules of mathematical functions. DuckDB fails outside of a function's domain, where Spark has NaN or null."""

from __future__ import annotations

import functools

from ._casts import convert, text
from ._records import INTEGERS
from ._rules import VOLATILE, call, define, mismatch, refuse, rule
from ._values import (
    BINARY,
    DOUBLE,
    FLOATS,
    INT,
    LONG,
    MAX_DIGITS,
    STRING,
    Value,
    decimal_type,
    digits,
    fill,
    is_decimal,
    let,
    make,
)

_NAN = "CAST('NaN' AS DOUBLE)"
_UPPER = "@F(@*)"

for _name in ("exp", "cbrt", "atan", "sinh", "cosh", "tanh", "asinh", "degrees", "radians"):
    define(_name, "double", DOUBLE, f"{_name}(@0)", _UPPER)
for _name, _outside in {
    **dict.fromkeys(("sin", "cos", "tan"), "isinf(@0)"),
    **dict.fromkeys(("asin", "acos", "atanh"), "abs(@0) > 1"),
    **{"sqrt": "@0 < 0", "acosh": "@0 < 1"},
}.items():
    define(_name, "double", DOUBLE, f"CASE WHEN {_outside} THEN {_NAN} ELSE {_name}(@0) END", _UPPER)
define("ln", "double", DOUBLE, "CASE WHEN @0 > 0 THEN ln(@0) END")
define("log10", "double", DOUBLE, "CASE WHEN @0 > 0 THEN log10(@0) END", _UPPER)
define("log2", "double", DOUBLE, "CASE WHEN @0 > 0 THEN ln(@0) / ln(2) END", _UPPER)
define(
    "log1p",
    "double",
    DOUBLE,
    "CASE WHEN 1 + @0 = 1 OR @0 = 'inf' THEN @0 WHEN @0 > -1 THEN ln(1 + @0) * (@0 / (1 + @0 - 1)) END",
    _UPPER,
)
define(
    "expm1", "double", DOUBLE, "CASE WHEN abs(@0) < 1 THEN 2 * sinh(@0 / 2) * exp(@0 / 2) ELSE exp(@0) - 1 END", _UPPER
)
define("cot", "double", DOUBLE, f"CASE WHEN isinf(@0) THEN {_NAN} ELSE 1 / tan(@0) END", _UPPER)
define("atan2", "double double", DOUBLE, "atan2(@0 + 0, @1 + 0)", _UPPER)
define("hypot", "double double", DOUBLE, "sqrt(@0 * @0 + @1 * @1)", _UPPER)
define("power", "double double", DOUBLE, "pow(@0, @1)", _UPPER)
define("pow", "double double", DOUBLE, "pow(@0, @1)")
define("pi", "", DOUBLE, "pi()", _UPPER)
define("e", "", DOUBLE, "exp(1)", _UPPER)
define("abs", "number", 0, "abs(@0)")
_SIGN = "CASE WHEN isnan(@0) OR @0 = 0 THEN @0 ELSE sign(@0) END"
define("sign", "double", DOUBLE, _SIGN)
define("signum", "double", DOUBLE, _SIGN, _UPPER)
define("rint", "double", DOUBLE, "CASE WHEN abs(@0 - trunc(@0)) = 0.5 THEN 2 * round(@0 / 2) ELSE round(@0) END")
define("factorial", "int", LONG, "CASE WHEN @0 BETWEEN 0 AND 20 THEN factorial(@0) END")
define("bin", "long", STRING, "bin(@0)")
define("bit_count", "integral", INT, "bit_count(CAST(@0 AS BIGINT))")


@rule("log", "double double?", "")
def _log(first: Value, second: Value | None = None) -> Value:
    if second is None:
        return call("ln", first)._replace(name=f"LOG(E(), {first.name})")
    result = make(DOUBLE, "@0 / @1", call("ln", second), call("ln", first))
    return result._replace(name=f"LOG({first.name}, {second.name})")


@rule("hex", "any")
def _hex(value: Value) -> Value:
    if value.type in (STRING, BINARY):
        return make(STRING, "hex(@0)", value)
    return make(STRING, "hex(@0)", convert(value, LONG))


def _whole(function: str, value: Value, scale: Value | None = None) -> Value:
    name = "CEIL" if function == "ceil" else "FLOOR"
    if scale is not None:
        refuse(f"{function} with a scale", "multiply and divide by a power of ten")
    if is_decimal(value.type):
        precision, fraction = digits(value.type)
        result = make(decimal_type(precision - fraction + 1, 0) if fraction else value.type, f"{function}(@0)", value)
    elif value.type in INTEGERS:
        result = convert(value, LONG)
    else:
        result = make(LONG, f"CASE WHEN isnan(@0) THEN 0 ELSE {function}(@0) END", value)
    return result._replace(name=f"{name}({value.name})")


rule("floor", "number int?", "")(functools.partial(_whole, "floor"))
rule("ceil", "number int?", "")(functools.partial(_whole, "ceil"))
rule("ceiling", "number int?")(functools.partial(_whole, "ceil"))


def _round(to_even: bool, value: Value, scale: Value) -> Value:
    """Rounds the decimal digits with which a number is written, so that 2.675 gives 2.68."""
    places = int(scale.constant)
    if value.type in INTEGERS:
        return value if places >= 0 else make(value.type, _rounded("CAST(@0 AS DECIMAL(38,0))", places, to_even), value)
    if is_decimal(value.type):
        precision, fraction = digits(value.type)
        whole, kept = precision - fraction + 1, min(fraction, max(places, 0))
        kind = decimal_type(max(whole, 1 - places) + kept, kept)
        wide = f"CAST(@0 AS {decimal_type(MAX_DIGITS, fraction)})"
        return make(kind, _rounded(wide, places, to_even) if places < fraction else "@0", value)
    if abs(places) > 15:
        refuse("rounding to more than 15 places", "cast to a decimal first")
    # The digits matter only near a tie, and are slow to get.
    scaled = f"(@0 * 1e{places})" if places >= 0 else f"(@0 / 1e{-places})"
    quick = f"round({scaled}) / 1e{places}" if places >= 0 else f"round({scaled}) * 1e{-places}"
    fraction = min(max(places, 0) + 18, 21) if places < 4 else places + 17
    exact = _rounded(f"TRY_CAST(CAST(@0 AS VARCHAR) AS DECIMAL(38,{fraction}))", places, to_even)
    template = f"""CASE WHEN abs({scaled}) < 1e11 AND abs(abs({scaled} % 1) - 0.5) > 0.001 THEN {quick} + 0
        ELSE coalesce(CAST(CAST({exact} AS VARCHAR) AS DOUBLE), @0) END"""
    return make(value.type, template, convert(value, DOUBLE))


def _rounded(number: str, places: int, to_even: bool) -> str:
    """Returns a template that rounds a decimal, of which number is a template."""
    up = f"round({number}, {places})"
    if not to_even:
        return up
    half, double = (format(factor * 10.0**-places, f".{max(places + 1, 0)}f") for factor in (0.5, 2))
    return f"(CASE WHEN abs({number}) % {double} = {half} THEN trunc({number}, {places}) ELSE {up} END)"


rule("round", "number int!", defaults=[0])(functools.partial(_round, False))
rule("bround", "number int!", defaults=[0])(functools.partial(_round, True))


@rule("format_number", "any any!")
def _format_number(value: Value, places: Value) -> Value:
    if places.type not in INTEGERS or places.constant < 0:
        refuse("format_number with a pattern", "pass the number of decimal places")
    if value.type in FLOATS:
        template = (
            f"CASE WHEN isfinite(@0) THEN format('{{:,.{places.constant}f}}', @0) ELSE replace(@1, 'Infinity', '∞') END"
        )
        return make(STRING, template, convert(value, DOUBLE), text(value))
    if value.type not in INTEGERS and not is_decimal(value.type):
        raise mismatch("format_number", value)
    plain = text(convert(call("bround", value, places), decimal_type(MAX_DIGITS, places.constant)))
    grouped = r"reverse(rtrim(regexp_replace(reverse(regexp_extract(@0, '\d+')), '\d{3}', '\0,', 'g'), ','))"
    sign = fill("CASE WHEN @0 < 0 THEN '-' ELSE '' END", value)
    return make(STRING, "@0", let(plain, rf"@1 || {grouped} || regexp_extract(@0, '\.\d+')", sign))


@rule("width_bucket", "double double double long")
def _width_bucket(value: Value, low: Value, high: Value, count: Value) -> Value:
    template = """CASE WHEN @3 > 0 AND @1 <> @2 AND NOT isnan(@0) AND isfinite(@1) AND isfinite(@2)
        THEN least(greatest(floor(@3 * (@0 - @1) / (@2 - @1)) + 1, 0), @3 + 1) END"""
    return make(LONG, template, value, low, high, count)


def _random(template: str, seed: Value | None = None) -> Value:
    if seed is not None:
        refuse("rand with a seed", "use sample or randomSplit, or omit the seed")
    return make(DOUBLE, template)


rule("rand random", "any?", kind=VOLATILE)(functools.partial(_random, "random()"))
