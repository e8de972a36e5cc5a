"""Spark's casts. DuckDB rounds where Spark truncates, reads other text, and writes other text."""

from __future__ import annotations

import datetime
import re
from collections.abc import Sequence

from ..._sql.exchange import literal
from ...errors import QueryError
from .. import _unsupported
from . import _checked
from ._records import INTEGERS, ZONED, Shape, type_of
from ._values import (
    BINARY,
    BOOLEAN,
    DATE,
    DAYS,
    DURATION,
    FLOATS,
    LOCAL,
    LONG,
    STRING,
    TIMES,
    Value,
    common,
    digits,
    each,
    element,
    entries,
    field,
    fill,
    is_ansi,
    is_decimal,
    is_duration,
    is_nested,
    is_number,
    let,
    make,
    pack,
    spark_name,
)

_NUMBER = r"[+-]?(\d+\.?\d*|\.\d+)([eE][+-]?\d+)?"
_DATE = r"^\s*\+?(\d{4})(?:-(\d\d?)(?:-(\d\d?)(?:[ T].*)?)?)?\s*$"
_TIMESTAMP = (
    r"^\s*\+?(\d{4})(?:-(\d\d?)(?:-(\d\d?)(?:[ T]([01]?\d|2[0-3])(?::([0-5]?\d)(?::([0-5]?\d)(\.\d*)?"
    r"\s*(Z|(?:UTC|GMT)?[+-]\d\d?(?::?\d\d)?|[A-Z]{3}|[A-Z]\w+/[\w/+-]+)?)?)?)?)?)?\s*$"
)

# The usual forms, which DuckDB reads as Spark does, and faster.
_ISO_DATE = r"\d{4}-\d\d-\d\d"
_ISO_TIME = rf"{_ISO_DATE}[ T]([01]\d|2[0-3]):[0-5]\d:[0-5]\d(\.\d{{1,6}})?"

# The seconds in the last unit of an interval's type.
_UNITS = {"DAY": 86400, "HOUR": 3600, "MINUTE": 60, "SECOND": 1}


def convert(value: Value, kind: Shape, lenient: bool = False) -> Value:
    """Casts a value, which keeps its name. With lenient, a value that does not fit gives null."""
    if type_of(value.type) == type_of(kind) and spark_name(value.type) == spark_name(kind):
        return value
    keeps_constant = value.type is None or (value.type in INTEGERS and is_number(kind))
    result = Value(_sql(value, kind, lenient), kind, value.name)
    return result._replace(constant=value.constant) if keeps_constant else result


def unify(values: Sequence[Value]) -> list[Value]:
    """Casts values to their common type."""
    kind = common(value.type for value in values)
    return [convert(value, kind) for value in values]


def _sql(value: Value, kind: Shape, lenient: bool) -> str:
    source, target = value.type, type_of(kind)
    if source is None:
        return f"CAST(NULL AS {target})"
    if kind == STRING:
        return text(value).sql
    if is_nested(source) or is_nested(kind):
        return _nested(value, kind, lenient).sql
    if kind in (DATE, LOCAL) and _is_iso_date(value.constant):  # a plain constant lets a filter skip parts of files
        return f"CAST({value.sql} AS {target})"
    if source == STRING and kind != BINARY:
        parsed = parse(value, kind, truncates=not lenient and not is_ansi())
        return parsed.sql if lenient else required(parsed, value, spark_name(kind), "try_cast").sql
    cast = "TRY_CAST" if lenient or (is_decimal(kind) and not is_ansi()) else "CAST"
    return fill(f"{cast}({_simple(source, kind)} AS {target})", value)


def _is_iso_date(constant: object) -> bool:
    if not isinstance(constant, str) or not re.fullmatch(_ISO_DATE, constant):
        return False
    try:
        datetime.date.fromisoformat(constant)
    except ValueError:
        return False
    return True


def required(parsed: Value, source: Value, what: str, alternative: str) -> Value:
    """Returns a parsed value that fails in ANSI mode where its source could not be read."""
    if not is_ansi():
        return parsed
    message = f"'cannot read \"' || @1 || '\" as ' || @2 || ': correct it, or use {alternative}'"
    return make(
        parsed.type, f"coalesce(@0, CASE WHEN @1 IS NOT NULL THEN error({message}) END)", parsed, source, literal(what)
    )


def _simple(source: str, kind: str) -> str:
    """Returns a template for a value that DuckDB's own cast then converts as Spark does."""
    is_truncated = kind in INTEGERS and (source in FLOATS or is_decimal(source))
    is_wide_decimal = is_decimal(source) and digits(source)[0] > 15
    if is_truncated:
        return "trunc(@0)"
    if source in FLOATS and is_decimal(kind):
        return "CASE WHEN isfinite(@0) THEN CAST(CAST(@0 AS DOUBLE) AS VARCHAR) END"
    if is_wide_decimal and kind in FLOATS:
        return "CAST(@0 AS VARCHAR)"
    if all(is_number(side) or side == BOOLEAN for side in (source, kind)):
        return "@0 <> 0" if kind == BOOLEAN else "@0"
    if source == LOCAL and kind == ZONED:
        return instant("@0")
    if source in TIMES and kind in TIMES:
        return "@0"
    if is_duration(source) and kind == DURATION:
        return "@0"
    if source == ZONED and is_number(kind):
        return "floor(epoch_us(@0) / 1e6)" if kind in INTEGERS else "epoch_us(@0) / 1e6"
    if is_number(source) and kind == ZONED:
        return "make_timestamptz(CAST(trunc(@0 * CAST(1000000 AS BIGINT)) AS BIGINT))"
    if is_duration(source) and kind in INTEGERS and source.split()[-1] in _UNITS:
        return f"trunc(epoch(@0) / {_UNITS[source.split()[-1]]})"
    if source == STRING and kind == BINARY:
        return "encode(@0)"
    raise _impossible(source, kind)


def _impossible(source: Shape, kind: Shape) -> QueryError:
    return QueryError(f"cannot cast {spark_name(source)} to {spark_name(kind)}: use a function, {_checked.REAL_SPARK}")


def instant(local: str, zone: str = "") -> str:
    """Returns the instant of a local time, by default in the session's zone. Of two, Spark takes the earlier."""
    to_instant, to_local = ("timezone(@1, {})",) * 2 if zone else ("CAST({} AS TIMESTAMPTZ)", "CAST({} AS TIMESTAMP)")
    later = to_instant.format("@0")
    earlier = f"({later} - INTERVAL 1 HOUR)"
    return fill(f"(CASE WHEN {to_local.format(earlier)} = @0 THEN {earlier} ELSE {later} END)", local, zone)


def offset(zone: str) -> str:
    """Returns the interval of a zone such as Z or +05:30, and null for any other name."""
    parts = fill(r"regexp_extract(@0, '^(?:UTC|GMT)?([+-])(\d\d?):?(\d\d)?$', ['sign', 'hours', 'minutes'])", zone)
    minutes = (
        "TRY_CAST(@0['sign'] || '1' AS INT) * (TRY_CAST(@0['hours'] AS INT) * 60 + CAST('0' || @0['minutes'] AS INT))"
    )
    return fill("to_minutes(CASE WHEN @0 = 'Z' THEN 0 ELSE @1 END)", zone, let(parts, minutes))


def in_zone(local: str, zone: str) -> str:
    """Returns the instant of a local time in a zone, which is an offset, a name, or empty for the session's."""
    template = "(CASE WHEN @1 = '' THEN @2 ELSE coalesce(timezone('UTC', @0 - @3), TRY(@4)) END)"
    return fill(template, local, zone, instant(local), offset(zone), instant(local, zone))


def parse(value: Value, kind: Shape, truncates: bool = False) -> Value:
    """Reads a string, and gives null if Spark cannot. With truncates, an integer may have a fraction."""
    if kind in INTEGERS:
        whole = r"regexp_replace(@0, '^\s*([+-]?)(\d*)\.\d*\s*$', '\10\2')" if truncates else "@0"
        return make(kind, rf"TRY_CAST(regexp_extract({whole}, '^\s*([+-]?\d+)\s*$', 1) AS {kind})", value)
    if is_number(kind):
        pattern = (
            rf"(?i)^\s*(?:({_NUMBER})[df]?|([+-]?inf(?:inity)?|nan))\s*$" if kind in FLOATS else rf"^\s*({_NUMBER})\s*$"
        )
        groups = r"\1\4" if kind in FLOATS else r"\1"
        template = f"CASE WHEN regexp_matches(@0, @1) THEN TRY_CAST(regexp_replace(@0, @1, '{groups}') AS {kind}) END"
        return make(kind, template, value, literal(pattern))
    if kind == BOOLEAN:
        template = r"""CASE WHEN regexp_full_match(@0, '(?i)\s*(t|true|y|yes|1)\s*') THEN true
            WHEN regexp_full_match(@0, '(?i)\s*(f|false|n|no|0)\s*') THEN false END"""
        return make(kind, template, value)
    if kind not in TIMES:
        raise _impossible(STRING, kind)
    if str(value.constant).strip().lower() in ("epoch", "now", "today", "yesterday", "tomorrow"):
        _unsupported.refuse(f"the time {value.constant!r}", f"use current_date, {_checked.REAL_SPARK}")
    day = "@0['y'] || '-' || coalesce(nullif(@0['m'], ''), '1') || '-' || coalesce(nullif(@0['d'], ''), '1')"
    if kind == DATE:
        parts = fill(f"regexp_extract(@0, '{_DATE}', ['y', 'm', 'd'])", value)
        general = let(parts, f"TRY_CAST({day} AS DATE)")
        return make(
            kind,
            f"CASE WHEN regexp_full_match(@0, '{_ISO_DATE}') THEN TRY_CAST(@0 AS DATE) ELSE @1 END",
            value,
            general,
        )
    dated = r"regexp_replace(@0, '^\s*T?(\d\d?:)', CAST(current_date AS VARCHAR) || ' \1')" if kind == ZONED else "@0"
    parts = fill(f"regexp_extract({dated}, '{_TIMESTAMP}', ['y', 'm', 'd', 'h', 'i', 's', 'f', 'z'])", value)
    clock = " || ':' || ".join(f"lpad(@0['{part}'], 2, '0')" for part in "his")
    local = f"TRY_CAST({day} || ' ' || {clock} || rpad(coalesce(nullif(@0['f'], ''), '.'), 7, '0') AS TIMESTAMP)"
    quick, general = fill("TRY_CAST(@0 AS TIMESTAMP)", value), let(parts, local)
    if kind == ZONED:
        both = let(parts, f"struct_pack(t := {local}, z := @0['z'])")
        quick, general = instant(quick), let(both, in_zone("@0['t']", "@0['z']"))
    return make(kind, f"CASE WHEN regexp_full_match(@0, '{_ISO_TIME}') THEN @1 ELSE @2 END", value, quick, general)


def _nested(value: Value, kind: Shape, lenient: bool) -> Value:
    if type(value.type) is not type(kind) or len(value.type) != len(kind):
        raise _impossible(value.type, kind)
    if isinstance(kind, dict):
        pairs = zip(value.type, kind.items())
        return pack({new: convert(field(value, old), shape, lenient) for old, (new, shape) in pairs}, value)
    if isinstance(kind, tuple):
        return make(kind, "map_from_entries(@0)", convert(entries(value), entries(Value("", kind)).type, lenient))
    item = element(value)
    return make(kind, "@0", each(value, item, convert(item, kind[0], lenient)))


def text(value: Value, pretty: bool = False) -> Value:
    """Returns a value as a string. With pretty, it has the form that show prints."""
    kind = value.type
    if is_nested(kind):
        return _nested_text(value, pretty)
    if kind in FLOATS:
        return _float_text(value)
    if kind in (LOCAL, ZONED):
        return make(STRING, "CAST(CAST(@0 AS TIMESTAMP) AS VARCHAR)", value)
    if kind == BINARY:
        return make(
            STRING, r"'[' || trim(regexp_replace(hex(@0), '..', '\0 ', 'g')) || ']'" if pretty else "decode(@0)", value
        )
    if kind == DAYS:
        return make(STRING, "'INTERVAL ''' || @0 || ''' DAY'", convert(value, LONG))
    if kind == DURATION:
        template = """'INTERVAL ''' || CASE WHEN @0 < 0 THEN '-' ELSE '' END || abs(@0) // 86400000000 || ' '
            || CAST(CAST(make_timestamp(abs(@0)) AS TIME) AS VARCHAR) || ''' DAY TO SECOND'"""
        return make(STRING, template, fill("CAST(epoch(@0) * 1e6 AS BIGINT)", value))
    if is_decimal(kind):
        return make(STRING, r"regexp_replace(CAST(@0 AS VARCHAR), '^(-?)\.', '\10.')", value)
    if isinstance(kind, str) and kind.startswith("INTERVAL"):
        raise _impossible(kind, STRING)
    return make(STRING, "CAST(@0 AS VARCHAR)", value)


def _nested_text(value: Value, pretty: bool) -> Value:
    def inner(part: Value) -> str:
        return f"coalesce({text(part, pretty).sql}, '{'NULL' if pretty else 'null'}')"

    if isinstance(value.type, dict):
        fields = " || ', ' || ".join(inner(field(value, name)) for name in value.type)
        return make(STRING, "CASE WHEN @0 IS NOT NULL THEN '{' || @1 || '}' END", value, fields)
    is_map = isinstance(value.type, tuple)
    array = entries(value) if is_map else value
    item = element(array)
    body = f"{inner(field(item, 'key'))} || ' -> ' || {inner(field(item, 'value'))}" if is_map else inner(item)
    texts = joined(each(array, item, Value(body, STRING)), "', '")
    return make(STRING, "'{' || @0 || '}'" if is_map else "'[' || @0 || ']'", texts)


def joined(strings: Value | str, separator: Value | str) -> str:
    """Joins the strings of an array that are not null."""
    present = fill("list_filter(@0, lambda _s: _s IS NOT NULL)", strings)
    return fill(
        "(CASE WHEN len(@0) = 0 THEN left(@1, 0) ELSE list_reduce(@0, lambda _s, _t: _s || @1 || _t) END)",
        present,
        separator,
    )


def _float_text(value: Value) -> Value:
    """Writes a number as Java does, with the shortest digits, which DuckDB finds too."""
    parts = fill(
        r"regexp_extract(CAST(@0 AS VARCHAR), '(-?)(\d+)\.?(\d*)e?(.*)', ['sign', 'whole', 'rest', 'power'])", value
    )
    significant = "ltrim(@0['whole'] || @0['rest'], '0')"
    scientific = f"""@0['sign'] || left({significant}, 1) || '.'
        || coalesce(nullif(rtrim({significant}[2:], '0'), ''), '0') || 'E'
        || (coalesce(TRY_CAST(@0['power'] AS INT), 0) + length({significant}) - length(@0['rest']) - 1)"""
    template = """CASE WHEN isnan(@0) THEN 'NaN' WHEN isinf(@0) THEN replace(CAST(@0 AS VARCHAR), 'inf', 'Infinity')
        WHEN @0 = 0 OR abs(@0) >= 0.001 AND abs(@0) < 1e7 THEN CAST(@0 AS VARCHAR) ELSE @1 END"""
    return make(STRING, template, value, let(parts, scientific))
