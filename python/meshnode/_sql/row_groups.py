"""Divides tables of Parquet files by row groups."""

from __future__ import annotations

import collections
import functools
import hashlib
import itertools
import os
import re
from collections.abc import Container, Iterator, Sequence
from typing import NamedTuple

from . import exchange, files, hive, places, scans
from .binder import Binder
from .exchange import Column, literal, literals, quoted
from .files import File
from .scans import AnyScan, Groups, Scan
from .syntax import MARK
from .tables import Listing, Part, Table

# The most row groups in one part, and the most runs of them, each of which may be a branch of its query.
_MAX_GROUPS, _MAX_RUNS = 4096, 256

# With these options, a column of the table has the values of the files' columns of its name.
_PLAIN_OPTIONS = {*hive.OPTIONS, "filename", "union_by_name", "file_row_number", "can_have_nan"}

# With these options, an excerpt of a file has the same values as the file.
_EXCERPT_OPTIONS = {*hive.OPTIONS, "binary_as_string", "can_have_nan"}


class Group(NamedTuple):
    """A row group."""

    file: int  # an index
    number: int
    first: int  # the number of its first row in the file
    rows: int
    is_last: bool  # in its file
    offset: int
    length: int
    uncompressed: int
    columns: list[str]  # the paths of its chunks, and their lengths
    lengths: list[int]
    distinct: list[int | None]  # the number of values other than NULL in each, if the writer has recorded it

    def ranges(self, paths: Container[str]) -> Iterator[tuple[int, int]]:
        """Yields about the start and the end of the chunks with some paths."""
        start = self.offset
        for path, length in zip(self.columns, self.lengths):
            if path in paths:
                yield start, start + length
            start += length


class ParquetTable(Table):
    """Parquet files. It reads the footers only of those that it has kept."""

    _groups: list[Group] | None = None
    _chunk_table = ""

    @property
    def groups(self) -> list[Group]:
        """The row groups that it has kept, in order."""
        if self._groups is None:
            self._groups = list(self._read_footers())
        return self._groups

    def only(self, kept: Sequence[int]) -> ParquetTable:
        table = super().only(kept)
        assert isinstance(table, ParquetTable)
        vars(table).pop("_sizes", None)
        if self._groups is not None:
            wanted = set(kept)
            table._groups = [group for group in self._groups if group.file in wanted]
            table.bytes = sum(group.length for group in table._groups)
        return table

    def only_groups(self, groups: list[Group]) -> ParquetTable:
        """Is like only, for some of its row groups."""
        table = self.only(list(dict.fromkeys(group.file for group in groups)))
        table._groups, table.bytes = groups, sum(group.length for group in groups)
        return table

    @functools.cached_property
    def obstacle(self) -> str:
        real = {"file_index", "file_row_number"} - {*self._virtual, *self.options}
        return next((f"it has a column named {name}" for name in sorted(real) if self._has(name)), "")

    @property
    def expansion(self) -> float:
        stored = sum(group.length for group in self.groups)
        return max(1.0, sum(group.uncompressed for group in self.groups) / max(1, stored))

    def size(self, names: Container[str] | None) -> int:
        if names is None:
            return self.bytes
        return sum(size for path, size in self._sizes.items() if _is_among(path, names))

    def distinct(self, names: list[str]) -> int | None:
        paths = [column.name for column in self.columns if column.name.lower() in names and self.has_statistics(column)]
        if len(paths) != len(names):
            return None
        total = 0
        for group in self.groups:
            counts = dict(zip(group.columns, group.distinct))
            combinations = 1
            for path in paths:
                if (count := counts.get(path)) is None:
                    return None
                combinations *= count + 1
            total += min(combinations, group.rows)
        return total

    @functools.cached_property
    def _sizes(self) -> dict[str, int]:
        """The bytes that it has kept of each path."""
        sizes: dict[str, int] = collections.defaultdict(int)
        for group in self.groups:
            for path, length in zip(group.columns, group.lengths):
                sizes[path] += length
        return sizes

    def whole(self) -> Part:
        return self._part([self.groups]) if self.is_narrowed else super().whole()

    def first(self, size: int) -> Part:
        sizes = [self.files[index].size for index in self.kept]
        count = len(next(scans.batches(sizes, size, _MAX_GROUPS)))
        groups = self.only(self.kept[:count]).groups
        count = len(next(scans.batches([group.length for group in groups], size, _MAX_GROUPS), ()))
        return self._part([groups[:count]])

    def divide(self, size: int, names: Container[str] | None, keeps_order: bool) -> list[Part]:
        groups, found = self.groups, places.Places(self.files[index] for index in self.kept)
        paths = {path for path in self._sizes if _is_among(path, names)} or self._sizes
        items = [places.Item(g.length, found.holders_of_most(self.files[g.file], g.ranges(paths))) for g in groups]
        # Each scan of such a table opens all its files, or reads all between its first and its last.
        needs_one_run = self.depends_on_positions or (len(self.files) > 1 and "union_by_name" in self.options)
        parts = []
        for chosen in places.divide(items, size, _MAX_GROUPS, keeps_order or needs_one_run):
            runs = [groups[run.start : run.stop] for run in _runs(chosen)]
            parts += [self._part(runs[start : start + _MAX_RUNS]) for start in range(0, len(runs), _MAX_RUNS)]
        return parts or [self.whole()]

    def has_statistics(self, column: Column) -> bool:
        """Reports whether a column's values are those of the files' columns of its name, if these have its type."""
        name = column.name.lower()
        renamed = re.fullmatch(r"(.*)_\d+", name)  # as DuckDB does with the second of two equal names
        if ", " in name or (renamed and self._has(renamed[1])):
            return False
        added = {*self._virtual, "file_row_number", *map(str.lower, self.hive.types)}
        return self.options.keys() <= _PLAIN_OPTIONS and name not in added and not self.is_name(column)

    def statistics(self, columns: dict[int, Column]) -> str:
        """Returns a query for file_name, row_group_id and, for each key i, the columns low<i>, high<i>, and
        has_nulls<i> and has_values<i>. What a footer does not tell for certain is NULL.
        """
        items = ["file_name", "row_group_id"]
        for i, column in columns.items():
            own = f"FILTER (path_in_schema = {literal(column.name)} AND duckdb_type = {literal(column.type)})"
            items += [
                f"any_value(TRY_CAST(low AS {column.type})) {own} AS low{i}",
                f"any_value(TRY_CAST(high AS {column.type})) {own} AS high{i}",
                f"any_value(stats_null_count <> 0) {own} AS has_nulls{i}",
                f"any_value(stats_null_count <> row_group_num_rows) {own} AS has_values{i}",
            ]
        # Bytes that are not valid text appear as escapes, which sort differently. INT96 has no order.
        return rf"""
            WITH types AS (
                SELECT file_name, any_value(name) AS path_in_schema, any_value(duckdb_type) AS duckdb_type
                FROM {self._footers("parquet_schema")} GROUP BY file_name, lower(name)
                HAVING count(*) = 1 AND any_value(type) <> 'INT96'
            ), chunks AS (
                SELECT *,
                    CASE WHEN NOT contains(stats_min_value, '\x') THEN stats_min_value END AS low,
                    CASE WHEN NOT contains(stats_max_value, '\x') AND max_is_exact IS NOT false
                        THEN stats_max_value END AS high
                FROM {self._chunks()}
            )
            SELECT {", ".join(items)} FROM chunks LEFT JOIN types USING (file_name, path_in_schema)
            GROUP BY file_name, row_group_id"""

    def _chunks(self) -> str:
        """Returns the name of a table that describes at least the column chunks of the files that it has kept."""
        if not self._chunk_table:
            name = f"{MARK}chunks{os.urandom(6).hex()}"
            self._binder.connection.execute(
                f"""CREATE TABLE {name} AS SELECT file_name, row_group_id, row_group_num_rows, path_in_schema,
                    coalesce(nullif(dictionary_page_offset, 0), data_page_offset) AS start,
                    total_compressed_size, total_uncompressed_size,
                    stats_min_value, stats_max_value, max_is_exact, stats_null_count, stats_distinct_count
                FROM {self._footers("parquet_metadata")}"""
            )
            for index in self.kept:  # no task checks a file that its footer excludes
                files.check_unchanged(self.files[index])
            self._chunk_table = name
        return self._chunk_table

    def _footers(self, function: str) -> str:
        return self.here(list(dict.fromkeys(self.files[index] for index in self.kept)), function, {})

    def _read_footers(self) -> Iterator[Group]:
        if not self.kept:
            return
        rows = self._binder.rows(
            "SELECT file_name, row_group_id, row_group_num_rows, start, total_uncompressed_size, "
            f"path_in_schema, total_compressed_size, stats_distinct_count FROM {self._chunks()}"
        )
        by_name: dict[str, dict[int, list[list[int]]]] = {}
        for name, number, *chunk in rows:
            by_name.setdefault(name, {}).setdefault(number, []).append(chunk)
        for index in self.kept:
            groups, first = by_name.get(self.files[index].name, {}), 0
            for number, chunks in sorted(groups.items()):
                counts, offsets, sizes, paths, lengths, distinct = map(list, zip(*chunks))
                is_last = number == len(groups) - 1
                place = min(offsets), sum(lengths), sum(sizes)
                yield Group(index, number, first, counts[0], is_last, *place, paths, lengths, distinct)
                first += counts[0]

    def _part(self, runs: list[list[Group]]) -> Part:
        """Returns the rows of some runs of groups, and of those that it has not kept within a run in the same file.

        A file's first and last group are open, so the parts cover all its rows whatever its footer says.
        """
        by_file: dict[int, list[list[Group]]] = collections.defaultdict(list)
        for run in runs:
            for index, own in itertools.groupby(run, lambda group: group.file):
                by_file[index].append(list(own))
        scattered = [index for index, own in by_file.items() if len(own) > 1 and self._allows_excerpts]
        bounds = [(index, _condition(run)) for index, own in by_file.items() if index not in scattered for run in own]
        queries: list[AnyScan] = []
        opened: set[File] = set()
        for condition, alike in itertools.groupby(bounds, lambda bound: bound[1]):
            listed, options, selection = self._selection([index for index, _ in alike])
            urls = [file.url for file in listed]
            queries.append(Scan(f"{self._query(urls, options)} WHERE {selection} AND ({condition})"))
            opened.update(listed)
        for index in scattered:  # several runs mean that their order does not matter
            listed, options, selection = self._selection([index])
            *others, url = (file.url for file in listed)
            numbers = [group.number for run in by_file[index] for group in run]
            excerpt_url = _excerpt_url(url, numbers)
            query = f"{self._query([*others, excerpt_url], options)} WHERE {selection}"
            queries.append(Groups(url, numbers, excerpt_url, query))
            opened.update(listed)
        ranges = [(self.files[group.file].url, group.offset, group.length) for run in runs for group in run]
        return Part(queries, ranges, sorted(opened))

    @functools.cached_property
    def _allows_excerpts(self) -> bool:
        """Whether its rows do not depend on the names of its files, or on their own numbers."""
        return not self._virtual and self.options.keys() <= _EXCERPT_OPTIONS

    def _selection(self, chosen: list[int]) -> tuple[list[File], dict[str, str], str]:
        """Returns the files and options of a reader with the table's schema, and a condition for some of its files.

        The condition names files if it can, because DuckDB renumbers them when a filter excludes some.
        """
        if len(self.files) == 1 or self.depends_on_positions:
            return self.files, self.options, f"file_index >= {chosen[0]} AND file_index <= {chosen[-1]}"
        options = dict(self.options)
        if self._filename_option or not self._has("filename") or "filename" in self._virtual:
            name = quoted(self._filename_option or "filename")
        else:
            name = f"{MARK}file"
            options["filename"] = literal(name)
        own = [self.files[index] for index in chosen]
        if "union_by_name" in options:
            return self.files, options, f"{name} IN {literals(file.url for file in own)}"
        options = {key: value for key, value in options.items() if key not in hive.OPTIONS}
        options.update(self.hive.options)
        if chosen[0] == 0:
            return own, options, "true"
        return [self.files[0], *own], options, f"{name} <> {literal(self.files[0].url)}"  # it has the schema


class Encoded(ParquetTable):
    """Rows in a local file, which has the form of exchange.encoded."""

    def __init__(self, binder: Binder, label: str, columns: list[Column], path: str) -> None:
        options = {"hive_partitioning": "false"}
        super().__init__(binder, Listing(label, "read_parquet", "parquet", [files.local(path)], options))
        self.columns = columns

    def virtual(self, names: list[str]) -> list[Column]:
        return []

    def size(self, names: Container[str] | None) -> int:
        return self.bytes

    def has_statistics(self, column: Column) -> bool:
        return False

    def _query(self, urls: list[str], options: dict[str, str]) -> str:
        return exchange.decoded(self.columns, urls)


def _condition(run: list[Group]) -> str:
    """Returns a condition for the rows of one file from a run's first group to its last."""
    first, last = run[0], run[-1]
    bounds = [f"file_row_number >= {first.first}"] if first.first else []
    if not last.is_last:
        bounds.append(f"file_row_number < {last.first + last.rows}")
    return " AND ".join(bounds) or "true"


def _excerpt_url(url: str, numbers: list[int]) -> str:
    """Returns a URL that means only these row groups of this file, because DuckDB caches footers by URL."""
    return scans.part_url(url, hashlib.sha256(repr((url, numbers)).encode()).hexdigest()[:32])


def _is_among(path: str, names: Container[str] | None) -> bool:
    return names is None or path.partition(", ")[0].lower() in names


def _runs(numbers: list[int]) -> list[range]:
    """Returns the ranges of consecutive numbers."""
    runs: list[range] = []
    for number in numbers:
        if runs and runs[-1].stop == number:
            runs[-1] = range(runs[-1].start, number + 1)
        else:
            runs.append(range(number, number + 1))
    return runs


def of_frame(binder: Binder, name: str, frame: object, path: str) -> Encoded:
    """Writes the rows of a pandas or Arrow table to a path."""
    binder.connection.register("frame", frame)
    try:
        columns = binder.columns("FROM frame")
        query = exchange.encoded(columns, "FROM frame")
        binder.connection.execute(f"COPY ({query}) TO {literal(path)} ({exchange.OPTIONS})")
    finally:
        binder.connection.unregister("frame")
    return Encoded(binder, name, columns, path)
