"""Decimal arithmetic with Spark's precision, scale and rounding. DuckDB would divide as doubles."""

from __future__ import annotations

from ._casts import convert
from ._records import INTEGERS
from ._values import MAX_DIGITS, Value, decimal_type, digits, fill, make

# Spark gives up digits of the fraction to keep the whole part, but leaves this many.
_MIN_SCALE = 6


def exact(value: Value) -> Value:
    """Returns an integer or a decimal as a decimal. A constant has only the digits that it needs."""
    if value.type not in INTEGERS:
        return value
    precision = len(str(abs(value.constant))) if isinstance(value.constant, int) else digits(value.type)[0]
    return convert(value, decimal_type(precision, 0))


def _bounded(precision: int, scale: int) -> str:
    if precision > MAX_DIGITS:
        scale = max(MAX_DIGITS - (precision - scale), min(scale, _MIN_SCALE))
    return decimal_type(precision, scale)


def arithmetic(operator: str, a: Value, b: Value) -> Value:
    """Returns a sum, a difference or a product. It fails if the exact result has more than 38 digits."""
    (p, s), (q, t) = digits(a.type), digits(b.type)
    precision, scale = (p + q + 1, s + t) if operator == "*" else (max(p - s, q - t) + max(s, t) + 1, max(s, t))
    kind = _bounded(precision, scale)
    if operator == "*" and precision > MAX_DIGITS and scale > digits(kind)[1]:
        return _long_product(a, b, kind)
    left = f"CAST(@0 AS {decimal_type(MAX_DIGITS, s)})" if precision > 18 else "@0"  # or DuckDB stays with 64 bits
    return make(kind, f"{left} {operator} @1", a, b)


def _long_product(a: Value, b: Value, kind: str) -> Value:
    """Multiplies without the trailing zeros, of which a decimal from Python has many."""
    trimmed = r"regexp_replace(CAST(@0 AS VARCHAR), '(\.\d+?)0*$', '\1')"
    x, y = fill(trimmed, a), fill(trimmed, b)
    product = fill("(CAST(replace(@0, '.', '') AS HUGEINT) * CAST(replace(@1, '.', '') AS HUGEINT))", x, y)
    return _scaled(kind, product, fill("(length(split_part(@0, '.', 2)) + length(split_part(@1, '.', 2)))", x, y))


def _scaled(kind: str, number: str, scale: str) -> Value:
    """Returns the decimal that has the digits of an integer, with a point before the last few."""
    padded = "(repeat('0', @1 + 1) || abs(@0))"
    template = f"CASE WHEN @0 < 0 THEN '-' ELSE '' END || {padded}[:-@1 - 1] || '.' || right({padded}, @1)"
    return make(kind, template, number, scale)


def remainder_type(a: Value, b: Value) -> str:
    (p, s), (q, t) = digits(a.type), digits(b.type)
    return _bounded(min(p - s, q - t) + max(s, t), max(s, t))


def quotient(a: Value, b: Value, kind: str = "") -> Value:
    """Divides the digits as integers, and rounds half up."""
    (p, s), (q, t) = digits(a.type), digits(b.type)
    scale = max(_MIN_SCALE, s + q + 1)
    kind = kind or _bounded(p - s + t + scale, scale)
    scale = digits(kind)[1]
    shift = scale - s + t
    x, y = _unscaled(a, max(shift, 0)), _unscaled(b, max(-shift, 0))
    rounded = fill("(sign(@0) * sign(@1) * ((abs(@0) + abs(@1) // 2) // abs(@1)))", x, y)
    return _scaled(kind, rounded, str(scale))


def _unscaled(value: Value, zeros: int) -> str:
    return fill(f"CAST(replace(CAST(@0 AS VARCHAR), '.', '') || '{'0' * zeros}' AS HUGEINT)", value)
