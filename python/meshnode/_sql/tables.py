"""The tables of files that a query reads. Each has one schema, which DuckDB settles for all its files."""

from __future__ import annotations

import functools
from collections.abc import Container
from typing import NamedTuple

from ..errors import QueryError
from . import exchange, files, references, scans
from .binder import Binder
from .content import LOCAL, Content
from .exchange import Column, literals, quoted
from .files import File
from .references import Reference
from .scans import Part, Scan

_FORMATS = {
    **dict.fromkeys(("read_parquet", "parquet_scan"), "parquet"),
    **dict.fromkeys(("read_csv", "read_csv_auto"), "csv"),
    **dict.fromkeys(("read_json", "read_json_auto", "read_ndjson", "read_ndjson_auto"), "json"),
}

# The columns in which the functions that do not read rows name their files.
_NAMING = {"filename", "file_name"}

# The most row groups in one part.
_MAX_GROUPS = 4096


class Listing(NamedTuple):
    """A reference with its files."""

    label: str
    function: str
    format: str  # or "" if the function does not read rows of one
    files: list[File]
    options: dict[str, str]


def listed(binder: Binder, reference: Reference) -> Listing:
    patterns = binder.value(reference.paths)
    patterns = patterns if isinstance(patterns, list) else [patterns]
    if not patterns or not all(isinstance(pattern, str) for pattern in patterns):
        raise QueryError(f"{reference.function} needs a path or a list of paths, not {reference.paths}")
    kind = _FORMATS.get(reference.function, "")
    found = [file for pattern in patterns for file in files.match(binder.connection, pattern, kind)]
    if not reference.function and not (kind := references.format_of(found[0].name)):
        raise QueryError(f"the name {found[0].name} does not tell its format: use read_csv, read_json or read_parquet")
    label = patterns[0] + (", ..." if patterns[1:] else "")
    return Listing(label, reference.function or f"read_{kind}", kind, found, dict(reference.options))


class Table:
    """Files that a table function reads. If they are Parquet, it can divide them by row groups."""

    def __init__(self, binder: Binder, listing: Listing) -> None:
        self._binder = binder
        self.label, self.function, self.format, self.files, self.options = listing
        binder.filesystem.files.update({f.name: Content(f.cid, 0, f.size) for f in self.files if not f.local})
        self.bytes = sum(file.size for file in self.files)
        self._virtual: list[str] = []
        self.columns = binder.columns(f"FROM {self.here(self.files)}")

    def here(self, chosen: list[File], function: str = "", options: dict[str, str] | None = None) -> str:
        """Returns a call with which the driver reads some of the files."""
        paths = literals(file.pattern for file in chosen)
        return scans.call(function or self.function, paths, self.options if options is None else options)

    def virtual(self, names: list[str]) -> list[Column]:
        """Returns the columns with some lowercase names that the reader has although * omits them."""
        queries = (f"SELECT {name} FROM {self.here(self.files)}" for name in names if not self._has(name))
        return [column for query in queries for column in self._binder.binds(query) or ()]

    def reveal(self, columns: list[Column]) -> None:
        """Adds virtual columns to the schema."""
        self._virtual = [column.name for column in columns]
        self.columns = [*self.columns, *columns]

    def whole(self) -> Part:
        """Returns all rows."""
        return Part([Scan(self._query())], [(file.url, 0, file.size) for file in self.files])

    def size(self, names: Container[str] | None) -> int:
        """Returns the bytes that hold the columns among some lowercase names, or all columns."""
        if self.format != "parquet" or names is None:
            return self.bytes
        return sum(size for name, size in self._column_sizes if name.lower() in names)

    @functools.cached_property
    def expansion(self) -> float:
        """How many times larger its data is without compression."""
        if self.format != "parquet":
            return 1
        ratio = self._binder.value(f"sum(total_uncompressed_size) / sum(total_compressed_size) FROM {self._metadata}")
        return max(1.0, float(ratio or 1))

    @functools.cached_property
    def obstacle(self) -> str:
        """Why the table cannot be divided, or ""."""
        if self.format != "parquet":
            return f"{self.function} cannot read it in parts"
        real = {"file_index", "file_row_number"} - {*self._virtual, *self.options}
        return next((f"it has a column named {name}" for name in sorted(real) if self._has(name)), "")

    def divide(self, size: int) -> list[Part]:
        """Returns consecutive parts of about a size.

        Every part names all files, and so gets the same schema. DuckDB opens only the first file and its own.
        """
        rows = self._binder.rows(
            "SELECT file_name, any_value(row_group_num_rows), "
            "min(coalesce(nullif(dictionary_page_offset, 0), data_page_offset)), sum(total_compressed_size) "
            f"FROM {self._metadata} GROUP BY file_name, row_group_id ORDER BY row_group_id"
        )
        by_name: dict[str, list[tuple[int, int, int]]] = {}
        for name, *group in rows:
            by_name.setdefault(name, []).append((*group,))
        starts, ranges = [], []  # of each row group: the file's index and the first row, and the place
        for index, file in enumerate(self.files):
            first = 0
            for count, offset, length in by_name.get(file.name, ()):
                starts.append((index, first))
                ranges.append((file.url, offset, length))
                first += count
        parts = []
        for batch in scans.batches([length for _, _, length in ranges], size, _MAX_GROUPS):
            # The first and the last part are open, so the parts cover all rows whatever the footers say.
            low = starts[batch.start] if batch.start else (0, 0)
            high = starts[batch.stop] if batch.stop < len(starts) else (len(self.files), 0)
            conditions = _between(low, high)
            parts.append(
                Part([Scan(f"{self._query()} WHERE {c}") for c in conditions], ranges[batch.start : batch.stop])
            )
        return parts or [self.whole()]

    def _query(self) -> str:
        """Returns the query with which a task reads all files."""
        values = (f"{self._value(column)} AS {quoted(column.name)}" for column in self.columns)
        paths = literals(file.url for file in self.files)
        return f"SELECT {', '.join(values)} FROM {scans.call(self.function, paths, self.options)}"

    def _value(self, column: Column) -> str:
        """Returns the expression for a column, with local files under the names that the query gave them."""
        name = quoted(column.name)
        if self.function == "parquet_full_metadata":  # each column has the rows of one of the other functions
            renamed = f"struct_update(r, file_name := regexp_replace(r.file_name, '^{LOCAL}', ''))"
            return f"list_transform({name}, lambda r: {renamed})"
        return f"regexp_replace({name}, '^{LOCAL}', '')" if self.is_name(column) else name

    def is_name(self, column: Column) -> bool:
        """Reports whether a column has the names of the files."""
        if "filename" in self.options and (option := self._filename_option):
            return column.name == (option if isinstance(option, str) else "filename")
        return column.name in (_NAMING.intersection(self._virtual) if self.format else _NAMING)

    @functools.cached_property
    def _filename_option(self) -> object:
        return self._binder.value(self.options["filename"])

    def _has(self, name: str) -> bool:
        return any(column.name.lower() == name for column in self.columns)

    @property
    def _metadata(self) -> str:
        return self.here(list(dict.fromkeys(self.files)), "parquet_metadata", {})

    @functools.cached_property
    def _column_sizes(self) -> list[tuple[str, int]]:
        rows = self._binder.rows(f"SELECT path_in_schema, sum(total_compressed_size) FROM {self._metadata} GROUP BY 1")
        return [(path.partition(", ")[0], size) for path, size in rows]


class Frame(Table):
    """The rows of a pandas or Arrow table, which it has written to a local file."""

    def __init__(self, binder: Binder, name: str, frame: object, path: str) -> None:
        binder.connection.register("frame", frame)
        try:
            given = binder.columns("FROM frame")
            query = exchange.encoded(given, "FROM frame")
            binder.connection.execute(f"COPY ({query}) TO {exchange.literal(path)} ({exchange.OPTIONS})")
        finally:
            binder.connection.unregister("frame")
        super().__init__(binder, Listing(name, "read_parquet", "parquet", [files.local(path)], {}))
        self.columns = given

    def virtual(self, names: list[str]) -> list[Column]:
        return []

    def size(self, names: Container[str] | None) -> int:
        return self.bytes

    def _query(self) -> str:
        return exchange.decoded(self.columns, [self.files[0].url])


def _between(low: tuple[int, int], high: tuple[int, int]) -> list[str]:
    """Returns conditions for the rows from one file's index and row number up to another.

    Each is simple enough for DuckDB to skip the other files and row groups.
    """
    (first, start), (last, end) = low, high
    if first == last:
        return [f"file_index = {first} AND file_row_number >= {start} AND file_row_number < {end}"]
    conditions = [f"file_index = {first} AND file_row_number >= {start}"] if start else []
    if (whole := first + bool(start)) < last:
        conditions.append(f"file_index >= {whole} AND file_index < {last}")
    if end:
        conditions.append(f"file_index = {last} AND file_row_number < {end}")
    return conditions
