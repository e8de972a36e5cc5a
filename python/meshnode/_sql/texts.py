"""Divides tables of CSV and JSON files into whole files and ranges of lines.

A part is read with the types of the whole table, and a range with the dialect of its file.
"""

from __future__ import annotations

import functools
import json
import re
from typing import Any

import duckdb

from . import scans
from .exchange import literal, quoted
from .files import File
from .scans import Lines, Part, Scan
from .tables import Table

# The options that a range of lines keeps, and those that give way to the settled dialect and types.
_KEPT = {"nullstr", "decimal_separator", "thousands", "max_line_size", "maximum_object_size", "allow_quoted_nulls"}
_TYPES = {"types", "dtypes", "column_types", "all_varchar", "hive_partitioning", "hive_types", "filename"}
_DIALECT = {"delim", "sep", "quote", "escape", "header", "names", "columns", "auto_detect", "sample_size", "format"}
_FORMATS = {"dateformat", "timestampformat"}

# The start of a file that shows whether it has one row in each line, and the rows that show its types.
_HEAD, _SAMPLE_ROWS = 256 << 10, 2048

# The most files in one part, each of which is a branch of its query.
_MAX_FILES = 128

_EMPTY = "(empty)"  # how sniff_csv reports that a file has no such character


class TextTable(Table):
    """CSV or JSON files."""

    @functools.cached_property
    def obstacle(self) -> str:
        if unknown := sorted(self.options.keys() - _KEPT - _TYPES - _DIALECT - _FORMATS):
            return f"the option {unknown[0]} applies to all of it"
        samples, is_json = [f"LIMIT {_SAMPLE_ROWS}"], self.format == "json"
        if is_json and "columns" not in self.options:  # a part cannot be given the detected format of a late date
            dates = (quoted(c.name) for c in self.columns if re.search("DATE|TIMESTAMP", c.type))
            samples += [rf"WHERE regexp_matches({name}::VARCHAR, '\d-\d\d-\d') LIMIT 1" for name in dates]
        try:
            rows = f"SELECT {self._values(0)} FROM"
            settled = self.here(self.files if is_json else self.files[:1], options=self._file_options)
            same = not any(
                self._binder.rows(f"({rows} {settled} {sample}) EXCEPT ALL ({rows} {self.here(self.files)} {sample})")
                for sample in samples
            )
        except duckdb.Error:
            same = False
        return "" if same else "its values depend on formats that DuckDB detects for all of it"

    def divide(self, size: int) -> list[Part]:
        pieces: list[tuple[Scan | Lines, tuple[str, int, int]]] = []
        options = self._file_options
        for index, file in enumerate(self.files):
            count = round(file.size / size)
            head = f"SELECT {self._values(index)} FROM {self.function}("
            if count > 1 and (dialect := self._dialect(file)) is not None:
                first, later, quote = dialect
                bounds = [file.size * i // count for i in range(count + 1)]
                for start, end in zip(bounds, bounds[1:]):
                    tail = scans.arguments(later if start else first) + ")"
                    pieces.append((Lines(file.url, start, end, quote, head, tail), (file.url, start, end - start)))
            elif file.size:
                scan = Scan(f"{head}{literal(file.url)}{scans.arguments(options)})")
                pieces.append((scan, (file.url, 0, file.size)))
        batches = scans.batches([place[2] for _, place in pieces], size, _MAX_FILES)
        parts = [Part([pieces[i][0] for i in batch], [pieces[i][1] for i in batch]) for batch in batches]
        return parts or [self.whole()]

    def _values(self, index: int) -> str:
        """Returns the items of a SELECT that reads one file, or a part of it."""
        known = {column.name: literal(self.files[index].name) for column in self.columns if self.is_name(column)}
        if "file_index" in self._virtual:
            known["file_index"] = f"{index}::UBIGINT"
        return ", ".join(f"{known.get(c.name, quoted(c.name))} AS {quoted(c.name)}" for c in self.columns)

    def _hive_keys(self) -> set[str]:
        """Returns the columns that come from the names of directories."""
        if self.options.get("hive_partitioning", "").lower() in ("false", "0"):
            return set()
        keys = {frozenset(re.findall(r"([^/=]+)=[^/=]*(?=/)", file.name)) for file in self.files}
        return set(*keys) if len(keys) == 1 else set()

    def _typed(self) -> tuple[str, dict[str, str]]:
        """Returns the types of the columns in the files, and the options for the other columns."""
        keys = self._hive_keys()
        inner: list[str] = []
        outer: list[str] = []
        for column in self.columns:
            if not self.is_name(column) and column.name not in self._virtual:
                (outer if column.name in keys else inner).append(f"{literal(column.name)}: {literal(column.type)}")
        hive = {"hive_types": "{" + ", ".join(outer) + "}"} if outer else {"hive_partitioning": "false"}
        return "{" + ", ".join(inner) + "}", hive

    @functools.cached_property
    def _file_options(self) -> dict[str, str]:
        """The options for one whole file. Like DuckDB, they assume the dialect of the first file."""
        types, hive = self._typed()
        options = {name: value for name, value in self.options.items() if name not in _TYPES}
        if self.format == "json":
            return {**options, **hive, "columns": types}
        sniffed = self._sniff(self.files[0], {})
        formats = {name: literal(sniffed[name]) for name in _FORMATS if sniffed[name]}
        typed = {} if "columns" in options else {"types": types}
        dialect = {name: literal(sniffed[name]) for name in ("quote", "escape")}
        dialect.update({} if "sep" in options else {"delim": literal(sniffed["delimiter"])})
        return {**formats, **dialect, "header": str(sniffed["hasheader"]), **options, **typed, **hive}

    def _dialect(self, file: File) -> tuple[dict[str, str], dict[str, str], bytes] | None:
        """Returns the options for the first range and for later ones, and the quote, if each line is a row."""
        if file.name.lower().endswith((".gz", ".zst")):
            return None
        lines, settled = file.head(_HEAD).split(b"\n")[:-1], self._file_options
        if self.format == "json":
            options = {**settled, "format": "'newline_delimited'"}
            return (options, options, b"") if lines and all(map(_is_object, lines[:2])) else None
        sniffed = self._sniff(file, {name: value for name, value in settled.items() if name not in _TYPES - {"types"}})
        quote, columns = sniffed["quote"].encode(), sniffed["columns"]
        plain = not sniffed["skiprows"] and not sniffed["comment"] and sniffed["escape"] in ("", sniffed["quote"])
        # With one column, a range could start with an empty line that is a row.
        if not lines or not plain or len(columns) < 2 or (quote and any(line.count(quote) % 2 for line in lines)):
            return None
        options = {
            **{name: value for name, value in settled.items() if name in _KEPT | _FORMATS | _TYPES - {"types"}},
            "auto_detect": "false",
            "delim": literal(sniffed["delimiter"]),
            **{name: literal(sniffed[name]) for name in ("quote", "escape")},
            "columns": "{" + ", ".join(f"{literal(c['name'])}: {literal(c['type'])}" for c in columns) + "}",
        }
        return {**options, "header": str(sniffed["hasheader"])}, {**options, "header": "false"}, quote

    def _sniff(self, file: File, settled: dict[str, str]) -> dict[str, Any]:
        given = settled or {name: value for name, value in self.options.items() if name not in _TYPES}
        options = {name: value for name, value in given.items() if name != "auto_detect"}
        result = self._binder.connection.execute("FROM " + scans.call("sniff_csv", literal(file.pattern), options))
        names = [description[0].lower() for description in result.description]
        return {name: "" if value == _EMPTY else value for name, value in zip(names, result.fetchall()[0])}


def _is_object(line: bytes) -> bool:
    try:
        return isinstance(json.loads(line), dict)
    except ValueError:
        return False
