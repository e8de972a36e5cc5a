"""How a task reads a table of files, or its part of one. The driver builds these, and workers run them."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import NamedTuple, Union

from ..errors import QueryError
from . import excerpts, exchange
from .content import LOCAL, PART, FileSystem, Readable
from .exchange import Column, literal

# The bytes that a task reads at a time while it looks for the end of a line.
_LINE_STEP = 64 << 10


class Scan(NamedTuple):
    """Reads files with one query."""

    query: str

    def open(self, filesystem: FileSystem) -> str:
        return self.query


class Groups(NamedTuple):
    """Reads some row groups of a Parquet file, which the query knows by another URL; see excerpts."""

    url: str
    numbers: list[int]
    excerpt_url: str
    query: str

    def open(self, filesystem: FileSystem) -> str:
        filesystem.files[self.excerpt_url] = excerpts.excerpt(self.url, filesystem.whole(self.url), self.numbers)
        return self.query


class Lines(NamedTuple):
    """Reads the lines that start within a range of a text file."""

    url: str
    start: int
    end: int
    quote: bytes  # which may enclose line breaks, or b""
    head: str  # the query up to the path, and after it
    tail: str
    example: bytes = b""  # lines to read first, which the query must skip

    def open(self, filesystem: FileSystem) -> str:
        content = filesystem.whole(self.url)
        start, end = self._line_at(content, self.start), self._line_at(content, self.end)
        data = content.read(self.url, start, end)
        # The first part starts at a row. A later one does if all before it have closed their quotes.
        if self.quote and data.count(self.quote) % 2:
            raise QueryError(
                f"{self.url.removeprefix(LOCAL)} may have a line break in a quoted field near byte {end:,}"
            )
        url = part_url(self.url, str(self.start))
        filesystem.files[url] = self.example + data
        return self.head + literal(url) + self.tail if data else ""

    def _line_at(self, content: Readable, offset: int) -> int:
        """Returns the start of the first line at or after an offset."""
        for at in range(offset - 1, content.size, _LINE_STEP) if offset else ():
            if (found := content.read(self.url, at, at + _LINE_STEP).find(b"\n")) >= 0:
                return at + found + 1
        return offset and content.size


AnyScan = Union[Scan, Groups, Lines]


class Scans(NamedTuple):
    """Reads the rows of several scans, in order."""

    scans: list[AnyScan]

    def open(self, columns: list[Column], filesystem: FileSystem) -> str:
        """Returns a query for the rows."""
        queries = list(filter(None, (scan.open(filesystem) for scan in self.scans)))
        return " UNION ALL ".join(f"({query})" for query in queries) or exchange.empty(columns)


def part_url(url: str, label: str) -> str:
    """Returns the URL of a part of a file. It ends with the file's path, from which DuckDB takes hive partitions."""
    return f"{PART}{label}/{url.partition('://')[2]}"


def call(function: str, paths: str, options: Mapping[str, str]) -> str:
    """Returns a call of a table function."""
    return f"{function}({paths}{arguments(options)})"


def arguments(options: Mapping[str, str]) -> str:
    return "".join(f", {name} = {value}" for name, value in options.items())


def batches(sizes: list[int], target: int, most: int) -> Iterator[range]:
    """Yields the ranges of consecutive items whose sizes add up to about target, with at most most items each."""
    start = total = 0
    for i, size in enumerate(sizes):
        total += size
        if i + 1 == len(sizes) or i + 1 - start == most or total + sizes[i + 1] // 2 > target:
            yield range(start, i + 1)
            start, total = i + 1, 0
