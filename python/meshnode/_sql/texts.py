"""Divides tables of CSV and JSON files into whole files and ranges of lines.

A part is read with the types of the whole table, and a range with the dialect of its file. Where that
could give other rows than DuckDB's reading of the whole table, the table has an obstacle or the part fails.
"""

from __future__ import annotations

import functools
import itertools
import json
import re
from collections.abc import Callable, Container, Iterator, Mapping
from typing import Any, NamedTuple

import duckdb

from ..errors import QueryError
from . import exchange, layouts, objects, places, references, scans, spreadsheets, totals
from .content import PART
from .exchange import Column, literal, literals, quoted
from .files import File
from .scans import Lines, Scan
from .syntax import MARK
from .tables import Part, Table

# The options that a range of lines keeps, and those that give way to the settled dialect and types.
_KEPT = {"nullstr", "decimal_separator", "thousands", "max_line_size", "maximum_object_size", "allow_quoted_nulls"}
_TYPES = {"types", "dtypes", "column_types", "all_varchar", "hive_partitioning", "hive_types", "filename"}
_DIALECT = {"delim", "sep", "quote", "escape", "header", "names", "columns", "auto_detect", "sample_size", "format"}
_FORMATS = {"dateformat", "timestampformat"}
_EXPLICIT = {"auto_detect", "delim", "quote", "escape", "header", "columns"}

# The options that give columns their types, and those with which integers can still be read as DOUBLE.
_TYPING = {"types", "dtypes", "column_types", "columns"}
_PLAIN = {"delim", "sep", "quote", "escape", "header", "skip", "nullstr", "filename", "hive_partitioning", *_FORMATS}

# The rows from which DuckDB detects types.
_DETECTED_ROWS = 20480

# A DOUBLE holds every integer below this. A column is read as one if its first values are far smaller.
_MAX_EXACT, _SHORT_INTEGER = 1 << 53, r" *[-+]?\d{1,14} *"

# The start of a file that shows whether it has one row in each line, and the rows that show its types.
_HEAD, _SAMPLE_ROWS = 256 << 10, 2048

# The most files in one part, each of which is a branch of its query.
_MAX_FILES = 128

# DuckDB reads text in buffers of 32 MB, although it detects a schema from the first rows. The driver's buffer for
# CSV holds the longest line, unless the query has an option for either.
_BUFFER, _BUFFER_OPTIONS = 2_000_000, {"buffer_size", "max_line_size", "maximum_line_size"}

# For JSON, the driver shows DuckDB only the start of each file that it samples. That has this many lines, which is
# a vector more than its default sample, and is left out if it would have more than this many bytes.
_SAMPLED_FILES, _SAMPLED_LINES, _MAX_SAMPLE = 32, _DETECTED_ROWS + 2048, 8 << 20

_EMPTY = "(empty)"  # how sniff_csv reports that a file has no such character

_numbers = itertools.count()


class _Ranges(NamedTuple):
    """How the ranges of a file are read; see Lines."""

    first: str  # the tail of the first range's query
    later: str
    quote: bytes = b""
    example: bytes = b""


class _Piece(NamedTuple):
    """A file, or a range of its lines."""

    scan: Scan | Lines
    file: File
    offset: int
    length: int


class TextTable(Table):
    """CSV or JSON files."""

    def _detect(self) -> list[Column]:
        self._sampled: dict[File, str] = {}  # the URLs of the starts that stand for files in the driver
        self._buffer: dict[str, str] = {}  # the driver's further options
        self._texts: dict[str, list[str]] = {}  # see texts
        self._refused: dict[str, dict[str, str]] = {}  # see refuse_later
        self._separator = ""  # of the first file, if it is detected
        # It runs before JSON is read whole, which would round a late fraction. If it is set, parts refuse one.
        self.check_fractions: Callable[[], None] | None = None
        self.may_lack_header = False  # see layouts
        self.doubt = ""  # why it may lack a column that the user means
        if self.format == "csv" and _BUFFER_OPTIONS.isdisjoint(self.options):
            self._buffer = {"buffer_size": str(_BUFFER)}
        elif self.format == "json" and self.options.keys().isdisjoint(("sample_size", "columns", "compression")):
            for file in self.files[:_SAMPLED_FILES]:
                if start := _json_sample(file):
                    self._sampled[file] = f"{PART}sample/{file.name}"
                    self._binder.filesystem.files[self._sampled[file]] = start
        try:
            columns = super()._detect()
        except duckdb.Error:  # the message must have the query's own files and options
            self._sampled, self._buffer = {}, {}
            columns = super()._detect()
        detects_layout = self.format == "csv" and "auto_detect" not in self.options
        if detects_layout and self.files[0].size:
            self._settle_layout()
        elif detects_layout:
            self.doubt = f"{self.files[0].name} is empty, and has no header"
        return columns

    def _settle_layout(self) -> None:
        """Refuses a CSV file that DuckDB would misread, and allows for quotes in later rows."""
        file = self.files[0]
        head = spreadsheets.head(file)
        try:
            sniffed = self._layout
        except (duckdb.BinderException, duckdb.InvalidInputException):  # sniff_csv lacks some options of read_csv
            return
        if flaw := layouts.flaw(head, sniffed, self.options):
            raise QueryError(f"{file.name}: {flaw}")
        self._separator = sniffed["delimiter"]
        self.may_lack_header = layouts.may_lack_header(sniffed, self.options)
        if len(sniffed["columns"]) == 1 and (title := layouts.title_of_list(head)):
            self.doubt = f"{file.name}: {title}"

        if self._has_later_rows:
            self.options = {**self.options, **layouts.late_quotes(head, sniffed, self.options)}

    @functools.cached_property
    def _layout(self) -> dict[str, Any]:
        """What DuckDB detects in the first file. The table's options take precedence."""
        return self._sniff(self.files[0], {})

    @functools.cached_property
    def _has_later_rows(self) -> bool:
        """Whether it may have rows that DuckDB does not detect its schema from."""
        first = self.files[0]
        return len(self.files) > 1 or first.size > _DETECTED_ROWS or spreadsheets.is_compressed(first)

    @property
    def detected(self) -> list[Column]:
        """The columns of its files whose types the query leaves to DuckDB."""
        given = " ".join(self.options[name] for name in _TYPING.intersection(self.options)).lower()
        if "all_varchar" in self.options or "columns" in self.options or given.startswith("["):
            return []
        own, words = self._typed()[0], references.words(given)
        return [column for column in self.columns if column.name in own and column.name.lower() not in words]

    @functools.cached_property
    def _first_rows(self) -> str:
        """The name of a table with the first rows of the detected columns, as they are written."""
        name, columns = f"{MARK}start{next(_numbers)}", [column.name for column in self.detected]
        rows = f"SELECT {', '.join(map(quoted, columns))} FROM {self._as_text(columns)} LIMIT {_DETECTED_ROWS}"
        self._binder.connection.execute(f"CREATE TABLE {quoted(name)} AS {rows}")
        return quoted(name)

    def texts(self, names: list[str]) -> list[list[str]]:
        """Returns, for each of some columns, the different values in the first rows, as they are written."""
        if missing := [name for name in names if name not in self._texts]:
            lists = ", ".join(f"list(DISTINCT {name} ORDER BY {name})" for name in map(quoted, missing))
            for name, values in zip(missing, self._binder.rows(f"SELECT {lists} FROM {self._first_rows}")[0]):
                self._texts[name] = [value for value in values or () if value is not None]
        return [self._texts[name] for name in names]

    def later_texts(self, name: str) -> list[str]:
        """Is like texts, for a column whose first rows are empty."""
        values = f"SELECT {quoted(name)} FROM {self._as_text([name])} WHERE {quoted(name)} IS NOT NULL"
        return [value for (value,) in self._binder.rows(f"SELECT DISTINCT * FROM ({values} LIMIT {_DETECTED_ROWS})")]

    def refuse_later(self, name: str, condition: str, before: str, after: str) -> None:
        """Makes a task fail on a value of a column that meets a condition. Its message is around the value."""
        if self._has_later_rows:
            failure = f"error({literal(before)} || to_json(left({quoted(name)}, 40)) || {literal(after)})"
            self._refused.setdefault(name, {})[condition] = failure

    def _checked(self, name: str) -> str:
        """Returns the expression for a column that has been passed to refuse_later."""
        cases = " ".join(f"WHEN {condition} THEN {failure}" for condition, failure in self._refused[name].items())
        return f"CASE {cases} ELSE {quoted(name)} END"

    def totals_row(self) -> dict[str, str]:
        """Returns the last row of the first file by column, if it is one of totals."""
        first = self.files[:1]
        row = dict(zip(self._typed()[0], totals.labeled_row(first[0], self._separator)))
        if not row:
            return {}
        options = {name: value for name, value in self.options.items() if name not in _TYPING}
        source = self.here(first, options={**options, "all_varchar": "true"})
        return row if self._binder.value(f"{totals.has_sum(row)} FROM {source}") else {}

    def _as_text(self, names: list[str]) -> str:
        if self.format == "json":
            as_text = {"columns": exchange.struct(dict.fromkeys(names, "VARCHAR"))}
        else:
            as_text = {"all_varchar": "true"}
        return self.here(self.files, options={**self.options, **as_text})

    def columns_of_all_rows(self) -> list[Column]:
        """Returns the columns that DuckDB detects in all rows of JSON, or none if that cannot add anything."""
        everything = {"sample_size": "-1", "maximum_sample_files": "-1"}
        if not self._has_later_rows or not self.options.keys().isdisjoint((*everything, "columns")):
            return []
        paths = literals(file.pattern for file in self.files)
        return self._binder.columns(f"FROM {scans.call(self.function, paths, {**self.options, **everything})}")

    @functools.cached_property
    def _integers(self) -> list[str]:
        """The columns of CSV that tasks read as DOUBLE and cast, because DuckDB would round a later 1.5 to 2."""
        if self.format != "csv" or not self._has_later_rows or not self.options.keys() <= _PLAIN:
            return []
        names = [column.name for column in self.detected if column.type == "BIGINT"]
        if not names:
            return []
        # Long identifiers do not fit, and have no fractions.
        fits = (f"bool_and(regexp_full_match({quoted(name)}, {literal(_SHORT_INTEGER)}))" for name in names)
        (row,) = self._binder.rows(f"SELECT {', '.join(fits)} FROM {self._first_rows}")
        return list(itertools.compress(names, row))

    def _value(self, column: Column) -> str:
        if column.name in self._refused:
            return self._checked(column.name)
        return _integer(column.name, self.label) if column.name in self._integers else super()._value(column)

    def _query(self, urls: list[str], options: dict[str, str]) -> str:
        types = {"types": exchange.struct(dict.fromkeys(self._integers, "DOUBLE"))} if self._integers else {}
        return super()._query(urls, {**options, **types})

    def here(self, chosen: list[File], function: str = "", options: dict[str, str] | None = None) -> str:
        paths = literals(self._sampled.get(file, file.pattern) for file in chosen)
        given = self.options if options is None else options
        return scans.call(function or self.function, paths, {**given, **self._buffer})

    @functools.cached_property
    def obstacle(self) -> str:
        if unknown := sorted(self.options.keys() - _KEPT - _TYPES - _DIALECT - _FORMATS):
            return f"the option {unknown[0]} applies to all of it"
        try:
            if self._objects and list(self._objects.types()) == ["json"]:
                return "its rows may not be objects with fixed keys"
            settled = self.here(self.files if self.format == "json" else self.files[:1], options=self._file_options)
            part = f"SELECT {self._values(0)} FROM {settled}"
            whole = f"SELECT {self._values(0, detected=True)} FROM {self.here(self.files)}"
            same = all(self._agrees(part, whole, clause) for clause in self._samples())
        except duckdb.Error:
            same = False
        return "" if same else "its values depend on formats or keys that DuckDB detects for all of it"

    def _samples(self) -> Iterator[str]:
        """Yields clauses that select the rows in which a part would first differ from the whole table."""
        yield f"LIMIT {_SAMPLE_ROWS}"
        names = {column.name.lower() for column in self.columns}
        for column in self.columns if self._objects else ():
            if re.search("DATE|TIMESTAMP", column.type):
                yield rf"WHERE regexp_matches({quoted(column.name)}::VARCHAR, '\d-\d\d-\d') LIMIT 1"
            # DuckDB numbers a key that is empty or differs only in case, so no object has the column's name.
            numbered = re.fullmatch(r"c\d+|(.*)_\d+", column.name.lower())
            if numbered and (not numbered[1] or numbered[1] in names):
                yield f"WHERE {quoted(column.name)} IS NOT NULL LIMIT 1"

    def _agrees(self, part: str, whole: str, clause: str) -> bool:
        got, want = (self._binder.rows(f"SELECT hash(*COLUMNS(*)) FROM (FROM ({q}) {clause})") for q in (part, whole))
        return got == (want if self.format == "json" else want[: len(got)])  # of CSV, the part has only one file

    def whole(self) -> Part:
        if not self.is_narrowed or len(self.kept) > _MAX_FILES:
            if self.check_fractions:
                self.check_fractions()
            return super().whole()
        return _part(list(self._pieces(None)))

    def first(self, size: int) -> Part:
        pieces, total = [], 0
        for piece in itertools.islice(self._pieces(size), _MAX_FILES):
            pieces.append(piece)
            total += piece.length
            if 2 * total > size:
                break
        return _part(pieces)

    def divide(self, size: int, names: Container[str] | None, keeps_order: bool) -> list[Part]:
        found = places.Places(self.files[index] for index in self.kept)
        pieces = list(self._pieces(size, found))
        items = [places.Item(piece.length, found.holders(piece.file, piece.offset)) for piece in pieces]
        parts = [_part([pieces[i] for i in chosen]) for chosen in places.divide(items, size, _MAX_FILES, keeps_order)]
        return parts if parts[1:] else [self.whole()]

    def _pieces(self, size: int | None, found: places.Places | None = None) -> Iterator[_Piece]:
        """Yields the files that it has kept, in ranges of about a size if there is one."""
        for index in self.kept:
            file = self.files[index]
            head = f"SELECT {self._values(index)} FROM (FROM {self.function}("
            if size and round(file.size / size) > 1 and (ranges := self._ranges(file)):
                for start, end in _spans(file.size, size, found.starts(file) if found else [0]):
                    tail = ranges.later if start else ranges.first
                    lines = Lines(file.url, start, end, ranges.quote, head, tail, ranges.example)
                    yield _Piece(lines, file, start, end - start)
            elif file.size:
                yield _Piece(Scan(f"{head}{literal(file.url)}{_tail(self._file_options)}"), file, 0, file.size)

    def _values(self, index: int, detected: bool = False) -> str:
        """Returns the items of a SELECT that reads one file or a part of it, or else the table as it is detected."""
        values = {column.name: quoted(column.name) for column in self.columns}
        if self._objects and not detected:
            values.update({name: self._objects.value(name) for name in self._objects.types()})
        if not detected:
            values.update({name: _integer(name, self.label) for name in self._integers})
            values.update({name: self._checked(name) for name in self._refused})
        values.update({column.name: literal(self.files[index].name) for column in self.columns if self.is_name(column)})
        if "file_index" in self._virtual:
            values["file_index"] = f"{index}::UBIGINT"
        return ", ".join(f"{value} AS {quoted(name)}" for name, value in values.items())

    @functools.cached_property
    def _objects(self) -> objects.Schema | None:
        """The schema of JSON, if DuckDB has detected it."""
        if self.format != "json" or "columns" in self.options:
            return None
        kinds = {name: self._binder.connection.sqltype(kind) for name, kind in self._typed()[0].items()}
        return objects.Schema(kinds, self.options, refuses_fractions=self.check_fractions is not None)

    def _typed(self) -> tuple[dict[str, str], dict[str, str]]:
        """Returns the types of the columns in the files, and the options for the other columns."""
        real = [column for column in self.columns if not self.is_name(column) and column.name not in self._virtual]
        return {column.name: column.type for column in real if column.name not in self.hive.types}, self.hive.options

    @functools.cached_property
    def _file_options(self) -> dict[str, str]:
        """The options for one whole file. Like DuckDB, they assume the dialect of the first file."""
        types, hive = self._typed()
        options = {name: value for name, value in self.options.items() if name not in _TYPES}
        if self.format == "json":
            return {**options, **hive, "columns": exchange.struct(self._objects.types() if self._objects else types)}
        if self._is_explicit:
            return {**options, **hive}
        sniffed = self._layout
        formats = {name: literal(sniffed[name]) for name in _FORMATS if sniffed[name]}
        types.update(dict.fromkeys(self._integers, "DOUBLE"))
        typed = {} if "columns" in options else {"types": exchange.struct(types)}
        dialect = {name: literal(sniffed[name]) for name in ("quote", "escape", "comment")}
        dialect["skip"] = str(sniffed["skiprows"])
        dialect.update({} if "sep" in options else {"delim": literal(sniffed["delimiter"])})
        return {**formats, **dialect, "header": str(sniffed["hasheader"]), **options, **typed, **hive}

    @functools.cached_property
    def _is_explicit(self) -> bool:
        """Whether the options of CSV turn detection off, and give the dialect and the columns."""
        if not self.options.keys() >= _EXPLICIT:
            return False
        return not self._binder.value(f"CAST({self.options['auto_detect']} AS BOOLEAN)")

    def _ranges(self, file: File) -> _Ranges | None:
        """Returns None unless each line of a file is a row."""
        if spreadsheets.is_compressed(file):
            return None
        lines = file.head(_HEAD).split(b"\n")[:-1]
        return self._json_ranges(lines) if self.format == "json" else self._csv_ranges(file, lines)

    def _json_ranges(self, lines: list[bytes]) -> _Ranges | None:
        if not lines or not all(map(_is_object, lines[:2])):
            return None
        options = {**self._file_options, "format": "'newline_delimited'"}
        if not self._objects or self.files[1:]:
            return _Ranges(_tail(options), _tail(options))
        # DuckDB refuses unknown keys only in a table of one file, and only if it has detected the known ones.
        given = options.pop("columns")
        options["sample_size"] = str(objects.EXAMPLE_LINES)
        example, url = self._objects.example(), f"{PART}example"
        self._binder.filesystem.files[url] = example
        probe = f"FROM {self.function}({literal(url)}, format = 'newline_delimited'"
        if self._binder.binds(f"{probe})") != self._binder.columns(f"{probe}, columns = {given})"):
            return None
        tail = _tail(options, objects.EXAMPLE_LINES)
        return _Ranges(tail, tail, example=example)

    def _csv_ranges(self, file: File, lines: list[bytes]) -> _Ranges | None:
        settled = self._file_options
        given = {name: value for name, value in settled.items() if name not in _TYPES - {"types"}}
        try:
            sniffed = self._sniff(file, given)
        except duckdb.InvalidInputException:
            if not self._is_explicit:
                raise
            return None  # sniff_csv rejects given columns that differ from those it detects
        quote, columns = sniffed["quote"], sniffed["columns"]
        if sniffed["skiprows"] or sniffed["comment"] or not _are_rows(lines, quote, sniffed["escape"], len(columns)):
            return None
        options = {
            **{name: value for name, value in settled.items() if name in _KEPT | _FORMATS | _TYPES - {"types"}},
            "auto_detect": "false",
            "delim": literal(sniffed["delimiter"]),
            **{name: literal(sniffed[name]) for name in ("quote", "escape")},
            "columns": exchange.struct({column["name"]: column["type"] for column in columns}),
        }
        first, later = ({**options, "header": str(header)} for header in (sniffed["hasheader"], False))
        return _Ranges(_tail(first), _tail(later), quote.encode())

    def _sniff(self, file: File, settled: dict[str, str]) -> dict[str, Any]:
        given = settled or {name: value for name, value in self.options.items() if name not in _TYPES}
        options = {name: value for name, value in given.items() if name != "auto_detect"} | self._buffer
        result = self._binder.connection.execute("FROM " + scans.call("sniff_csv", literal(file.pattern), options))
        names = [description[0].lower() for description in result.description]
        return {name: "" if value == _EMPTY else value for name, value in zip(names, result.fetchall()[0])}


def _integer(name: str, label: str) -> str:
    """Returns the expression for a column of integers that is read as DOUBLE."""
    value = quoted(name)
    remedy = f" after rows of short integers: use read_csv(..., types = {{{literal(name)}: 'DOUBLE'}}), or 'BIGINT'"
    failure = f"error({literal(f'column {value} of {label} has ')} || {value} || {literal(remedy)})"
    is_inexact = f"{value} <> trunc({value}) OR abs({value}) >= {_MAX_EXACT}"
    return f"CASE WHEN {is_inexact} THEN {failure} ELSE CAST({value} AS BIGINT) END"


def _part(pieces: list[_Piece]) -> Part:
    ranges = [(piece.file.url, piece.offset, piece.length) for piece in pieces]
    return Part([piece.scan for piece in pieces], ranges, list(dict.fromkeys(piece.file for piece in pieces)))


def _spans(total: int, size: int, starts: list[int]) -> Iterator[tuple[int, int]]:
    """Cuts a file into ranges of about a size or less, and where its holders change."""
    # A range of lines also reads the byte before it.
    cuts = [0, *(start + 1 for start in starts[1:] if start + 1 < total), total]
    for start, end in zip(cuts, cuts[1:]):
        count = max(1, round((end - start) / size))
        for i in range(count):
            yield start + (end - start) * i // count, start + (end - start) * (i + 1) // count


def _json_sample(file: File) -> bytes:
    """Returns the start of a file with an object in each line, if that has all the rows that DuckDB samples."""
    if file.size <= _HEAD or spreadsheets.is_compressed(file):
        return b""
    start = file.head(_HEAD)
    lines = start.split(b"\n")[:-1]
    if not lines or not all(map(_is_object, lines[:2])):
        return b""
    size = len(start) * _SAMPLED_LINES // len(lines) * 5 // 4
    if size >= min(file.size, _MAX_SAMPLE):
        return b""
    start = file.head(size)
    start = start[: start.rfind(b"\n") + 1]
    return start if start.count(b"\n{") >= _SAMPLED_LINES else b""


def _tail(options: Mapping[str, str], skip: int = 0) -> str:
    """Returns what follows the path in the query of a part."""
    return scans.arguments(options) + (f") OFFSET {skip})" if skip else "))")


def _are_rows(lines: list[bytes], quote: str, escape: str, width: int) -> bool:
    """Reports whether each of the first lines of CSV is a row, and counting quotes can show that of later ones."""
    if not lines or escape not in ("", quote):
        return False
    if width < 2:  # a range could start with an empty line that is a row
        return False
    return not quote or all(line.count(quote.encode()) % 2 == 0 for line in lines)


def _is_object(line: bytes) -> bool:
    try:
        return isinstance(json.loads(line), dict)
    except ValueError:
        return False
