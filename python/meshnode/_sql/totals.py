"""Recognizes a row of totals at the end of a CSV file, by the rule of internal/core/task/table/totals.go.

That is a last row that begins with a word such as Total, and has the sum of a column of two or more rows.
"""

from __future__ import annotations

import csv
import re

from . import spreadsheets
from .exchange import literal, quoted
from .files import File

_LABEL = re.compile(r"((grand )?totals?|sum):?", re.IGNORECASE)

# How much of a file's end is searched for its last row.
_TAIL = 64 << 10

# These convert numbers with a decimal point, and with a decimal comma, to the plain form.
_READINGS = ("replace({}, ',', '')", "replace(replace({}, '.', ''), ',', '.')")

# The relative error that a sum of floats may have.
_TOLERANCE = 1e-9


def labeled_row(file: File, separator: str) -> list[str]:
    """Returns the last row of a file if it begins with a word such as Total, and otherwise no values."""
    if spreadsheets.is_compressed(file) or len(separator) != 1:
        return []
    tail = file.content.read(file.url, max(0, file.size - _TAIL), file.size).rstrip(b"\r\n")
    line = re.split(b"[\r\n]", tail)[-1].decode("utf-8", "replace").replace("\0", "")
    row = next(csv.reader([line], delimiter=separator), [])
    return row if _LABEL.fullmatch(label(row).strip()) else []


def label(row: list[str]) -> str:
    """Returns the first value of a row."""
    return next((value for value in row if value.strip()), "")


def has_sum(row: dict[str, str]) -> str:
    """Returns an aggregate of a table of text, which tells whether one of its rows has the sum of the others."""
    tests = []
    for name, value in row.items():
        for reading in _READINGS:
            number = f"TRY_CAST({reading} AS DOUBLE)"
            total, each = number.format(literal(value)), number.format(quoted(name))
            tests.append(f"abs(sum({each}) - 2 * {total}) < {_TOLERANCE} * abs({total})")
    return f"count(*) > 2 AND ({' OR '.join(tests)})"
