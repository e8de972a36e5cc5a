"""The columns that directories such as year=2026 give the files below them."""

from __future__ import annotations

import datetime
import re
import urllib.parse
from collections.abc import Iterable

from ._records import ZONED
from ._values import DATE, DOUBLE, INT, LONG, STRING, decimal_type

NULL = "__HIVE_DEFAULT_PARTITION__"


def columns(directories: Iterable[str]) -> dict[str, str]:
    """Returns the names in the order of the paths, with the types that Spark infers from all their values."""
    kinds: dict[str, set[str]] = {}
    for directory in set(directories):
        for name, value in re.findall(r"([^/=]+)=([^/]*)", directory):
            kinds.setdefault(name, set()).update([] if value == NULL else [_type_of(urllib.parse.unquote(value))])
    return {name: _common(found) for name, found in kinds.items()}


def _type_of(value: str) -> str:
    if re.fullmatch(r"[+-]?\d{1,38}", value):
        number = int(value)
        return INT if -(2**31) <= number < 2**31 else LONG if -(2**63) <= number < 2**63 else decimal_type(38, 0)
    if re.fullmatch(r"[+-]?(\d+\.?\d*|\.\d+)([eE][+-]?\d+)?", value):
        return DOUBLE
    if not re.fullmatch(r"\d{4}-\d\d-\d\d( \d\d:\d\d:\d\d)?", value):
        return STRING
    try:
        datetime.datetime.fromisoformat(value)
    except ValueError:
        return STRING
    return ZONED if " " in value else DATE


def _common(kinds: set[str]) -> str:
    """Spark mixes only types of which one holds every value of the other."""
    for widening in ([INT, LONG, decimal_type(38, 0)], [INT, DOUBLE], [DATE, ZONED]):
        if kinds and kinds <= set(widening):
            return max(kinds, key=widening.index)
    return STRING
