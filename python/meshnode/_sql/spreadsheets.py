"""Recognizes what spreadsheets and editors leave in CSV files, and DuckDB refuses or takes for data."""

from __future__ import annotations

import csv
import io
import re
from collections.abc import Sequence

from .files import File

# The bytes at each end of a file in which these functions search.
_EDGE = 64 << 10

# The size up to which all rows of a table are checked before DuckDB reads it leniently.
_MAX_CHECKED = 32 << 20

# The rows among which a header is expected below a title.
TITLE_ROWS = 10

_BARE_LINE_FEED = re.compile(rb"(?<!\r)\n")
_EMPTY_ROW = re.compile(rb"\n(?:,+|;+|\|+|\t+)\r?\n")
_GENERATED_NAME = re.compile(r"column\d+")


def _is_plain(file: File) -> bool:
    return not file.name.lower().endswith((".gz", ".zst"))


def mixes_line_ends(file: File) -> bool:
    """Reports whether a file has both CRLF and LF, as far as it would be checked."""
    text = file.head(_MAX_CHECKED) if _is_plain(file) else b""
    return b"\r\n" in text and bool(_BARE_LINE_FEED.search(text))


def are_regular(files: Sequence[File], delimiter: str, width: int) -> bool:
    """Reports whether some small files are strict CSV but for their line ends, and all rows have a number of values."""
    if sum(file.size for file in files) > _MAX_CHECKED or not all(map(_is_plain, files)) or len(delimiter) != 1:
        return False
    for file in files:
        text = io.StringIO(file.head(file.size).decode("utf-8-sig", "replace"), newline="")
        try:
            if any(len(row) not in (0, width) for row in csv.reader(text, delimiter=delimiter, strict=True)):
                return False
        except csv.Error:
            return False
    return True


def has_empty_row(file: File) -> bool:
    """Reports whether a line near the start or the end of a file has only separators."""
    if not file.size or not _is_plain(file):
        return False
    if file.size <= 2 * _EDGE:
        return bool(_EMPTY_ROW.search(b"\n" + file.head(file.size) + b"\n"))
    end = file.content.read(file.url, file.size - _EDGE, file.size)
    return bool(_EMPTY_ROW.search(b"\n" + file.head(_EDGE)) or _EMPTY_ROW.search(end + b"\n"))


def may_be_title(names: Sequence[str]) -> bool:
    """Reports whether a header names some columns, but at most half of them, and not the last."""
    named = [name for name in names if not _GENERATED_NAME.fullmatch(name)]
    return 0 < len(named) <= len(names) // 2 and names[-1] not in named


def header_index(rows: Sequence[Sequence[object]]) -> int | None:
    """Returns the index of the first row that has text in every column, as a header does."""
    for index, row in enumerate(rows):
        if all(isinstance(value, str) for value in row):
            return index
    return None
