"""Presents some row groups of a Parquet file as a file of their own.

DuckDB spends time on every row group of a file in each scan, even on those that a filter excludes. A task that reads
many scattered runs of groups therefore gets the file with another footer, which lists only its groups. All other bytes
stay in place, so the offsets in the footer remain valid. Only the name of the file and the numbers of its rows change.

The footer is a struct in Thrift's compact protocol. This module copies its fields, and decodes only the row counts.
"""

from __future__ import annotations

import functools
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from ..errors import QueryError
from .content import Readable, Spliced

_MAGIC = b"PAR1"
_TRAILER = 8  # the footer's length and the magic number

# The types of the compact protocol.
_TRUE, _FALSE, _BYTE, _I16, _I32, _I64, _DOUBLE, _BINARY, _LIST, _SET, _MAP, _STRUCT, _UUID = range(1, 14)
_WIDTHS = {_TRUE: 1, _FALSE: 1, _BYTE: 1, _DOUBLE: 8, _UUID: 16}

# A list with this many items or more has its length after its header.
_LONG_LIST = 15

# The numbers of fields: num_rows of FileMetaData and of RowGroup, and row_groups of FileMetaData.
_ROWS, _ROW_GROUPS = 3, 4


class _Field(NamedTuple):
    number: int
    kind: int
    start: int  # of its value


class _Group(NamedTuple):
    encoded: bytes
    rows: int


class _Footer(NamedTuple):
    offset: int  # in the file
    fields: list[tuple[_Field, bytes]]  # with their values, which are empty for the rows and the row groups
    groups: list[_Group]


def excerpt(url: str, content: Readable, numbers: Sequence[int]) -> Spliced:
    """Returns a file with only the row groups of some numbers."""
    try:
        footer = _read_footer(url, content)
        groups = [footer.groups[number] for number in numbers]
    except (IndexError, KeyError, ValueError, RecursionError):
        raise QueryError(f"{url} has a damaged Parquet footer") from None
    header = bytes([_LONG_LIST << 4 | _STRUCT]) + _encode(len(groups))
    replaced = {
        _ROWS: _encode(sum(group.rows for group in groups) << 1),
        _ROW_GROUPS: header + b"".join(group.encoded for group in groups),
    }
    encoded = bytearray()
    for field, value in footer.fields:
        encoded.append(field.kind)
        encoded += _encode(field.number << 1)
        encoded += replaced.get(field.number, value)
    encoded.append(0)
    return Spliced(content, footer.offset, bytes(encoded) + len(encoded).to_bytes(4, "little") + _MAGIC)


@functools.lru_cache(maxsize=2)
def _read_footer(url: str, content: Readable) -> _Footer:
    """Splits a file's footer. A worker keeps the latest, because its next task usually reads the same file."""
    end = content.size - _TRAILER
    trailer = content.read(url, max(0, end), content.size)
    offset = end - int.from_bytes(trailer[:4], "little")
    if trailer[4:] != _MAGIC or offset < 0:
        raise ValueError("no footer")
    cursor = _Cursor(content.read(url, offset, end))
    footer = _Footer(offset, [], [])
    for field in cursor.fields():
        value = b""
        if field.number == _ROW_GROUPS:
            count, _ = cursor.list_header()
            footer.groups.extend(_read_group(cursor) for _ in range(count))
        else:
            cursor.skip_field(field)
            value = cursor.since(field.start)
        footer.fields.append((field, value))
    return footer


def _read_group(cursor: _Cursor) -> _Group:
    start, rows = cursor.position, 0
    for field in cursor.fields():
        if field.number == _ROWS:
            rows = cursor.count()
        else:
            cursor.skip_field(field)
    return _Group(cursor.since(start), rows)


class _Cursor:
    """A position in encoded values. Its methods advance it, and raise IndexError at the end of the data."""

    def __init__(self, data: bytes) -> None:
        self._data = data
        self.position = 0

    def since(self, start: int) -> bytes:
        return self._data[start : self.position]

    def fields(self) -> Iterator[_Field]:
        """Yields the fields of a struct. The caller must read or skip the value of each."""
        number = 0
        while header := self._byte():
            step = header >> 4
            number = number + step if step else self.count()
            yield _Field(number, header & 15, self.position)

    def count(self) -> int:
        """Reads a signed integer that must not be negative."""
        value = self._varint()
        if value & 1:
            raise ValueError("a negative number")
        return value >> 1

    def list_header(self) -> tuple[int, int]:
        """Reads the number and the type of a list's items."""
        length, kind = divmod(self._byte(), 16)
        return self._varint() if length == _LONG_LIST else length, kind

    def skip_field(self, field: _Field) -> None:
        if field.kind > _FALSE:  # the header of a boolean field has its value
            self._skip(field.kind)

    def _skip(self, kind: int) -> None:
        if kind == _STRUCT:
            self._skip_struct()
        elif _I16 <= kind <= _I64:
            self._varint()
        elif kind == _BINARY:
            self._advance(self._varint())
        elif kind in (_LIST, _SET):
            length, item = self.list_header()
            for _ in range(length):
                self._skip(item)
        elif kind == _MAP:
            length = self._varint()
            kinds = divmod(self._byte(), 16) if length else (0, 0)
            for i in range(2 * length):
                self._skip(kinds[i % 2])
        else:
            self._advance(_WIDTHS[kind])

    def _skip_struct(self) -> None:
        """Skips a struct. Footers consist mostly of integer fields, so it skips those without a call."""
        data, at = self._data, self.position
        while header := data[at]:
            at += 1
            if header < 16:  # the field's number follows
                while data[at] >= 128:
                    at += 1
                at += 1
            kind = header & 15
            if _I16 <= kind <= _I64:
                while data[at] >= 128:
                    at += 1
                at += 1
            elif kind > _FALSE:
                self.position = at
                self._skip(kind)
                at = self.position
        self.position = at + 1

    def _advance(self, length: int) -> None:
        self.position += length
        if self.position > len(self._data):
            raise IndexError("past the end")

    def _byte(self) -> int:
        self.position += 1
        return self._data[self.position - 1]

    def _varint(self) -> int:
        value = 0
        for shift in range(0, 70, 7):
            byte = self._byte()
            value |= (byte & 127) << shift
            if byte < 128:
                return value
        raise ValueError("an integer of more than 64 bits")


def _encode(value: int) -> bytes:
    """Encodes an unsigned integer. A signed one that is not negative is encoded as its double."""
    encoded = bytearray()
    while value >= 128:
        encoded.append(value & 127 | 128)
        value >>= 7
    encoded.append(value)
    return bytes(encoded)
