"""Encodes elements as pickled batches, which the nodes move without looking inside.

A batch is the value of a length-prefixed record (see the Go package record). In a shuffle, the
record's key is the number of its partition. The first byte of the value is its kind.
"""

from __future__ import annotations

import itertools
import pickle
from collections.abc import Iterable, Iterator
from typing import Any, Callable

from ..errors import MeshError
from . import _hashing

# A list of elements; a list of keys and one of values; a fragment of the next batch; the end of a partition.
ROWS, COLUMNS, _FRAGMENT, _END = b"r", b"c", b"+", b"."

# The size at which batches aim, and the most elements in one.
BATCH_BYTES = 256 << 10
_MAX_ELEMENTS = 1 << 16

# A record has at most 64 MiB, so a batch with a larger element takes several.
_MAX_VALUE = 8 << 20

# The most bytes that the three lengths of a record take.
_MAX_LENGTHS = 12

Dumps = Callable[[Any], bytes]


def dumps(value: Any) -> bytes:
    """Pickles data in a worker. Classes of the main module go by value, because a worker cannot import them."""
    try:
        return pickle.dumps(value, pickle.HIGHEST_PROTOCOL)
    except (pickle.PicklingError, AttributeError, TypeError):
        pass
    import cloudpickle

    return bytes(cloudpickle.dumps(value, pickle.HIGHEST_PROTOCOL))


def in_batches(
    convert: Callable[[list[Any]], bytes], elements: Iterable[Any], target: int = BATCH_BYTES
) -> Iterator[bytes]:
    """Converts lists of consecutive elements. The size of each result steers the next one's toward target."""
    elements, length = iter(elements), 1
    while batch := list(itertools.islice(elements, length)):
        data = convert(batch)
        length = max(1, min(length * target // max(1, len(data)), 16 * length, _MAX_ELEMENTS))
        yield data


def encode(elements: Iterable[Any], dumps: Dumps = dumps) -> Iterator[bytes]:
    """Yields the records of a stored partition."""
    for data in in_batches(dumps, elements):
        yield record(ROWS, data)
    yield record(_END, b"")


def record(kind: bytes, data: bytes, partition: int | None = None) -> bytes:
    """Returns the records of one batch."""
    key = b"" if partition is None else partition.to_bytes(2, "big")
    parts: list[bytes] = []
    for start in range(0, len(data) or 1, _MAX_VALUE):
        value, last = data[start : start + _MAX_VALUE], start + _MAX_VALUE >= len(data)
        parts += (bytes((len(key), 0)), _varint(1 + len(value)), key, kind if last else _FRAGMENT, value)
    return b"".join(parts)


def elements(chunks: Iterable[bytes]) -> Iterator[Any]:
    """Returns the elements of all batches in a stream."""
    return itertools.chain.from_iterable(_load(kind, data) for kind, data in _batches(chunks) if kind != _END)


def partitions(chunks: Iterable[bytes], loads: Callable[[bytes], Any]) -> Iterator[list[Any]]:
    """Yields the elements of each stored partition in a stream."""
    partition: list[Any] = []
    for kind, data in _batches(chunks):
        if kind == _END:
            yield partition
            partition = []
        else:
            partition += loads(data)


def _load(kind: bytes, data: bytes) -> Iterable[Any]:
    if kind == ROWS:
        rows: list[Any] = pickle.loads(data)
        return rows
    keys, values, hashes = pickle.loads(data)
    if hashes is not None:
        _hashing.verify(keys, hashes)
    return zip(keys, values)


def _batches(chunks: Iterable[bytes]) -> Iterator[tuple[bytes, bytes]]:
    buffer, fragments = bytearray(), []
    for chunk in chunks:
        buffer += chunk
        while span := _value_span(buffer):
            start, end = span
            kind = bytes(buffer[start : start + 1])
            if kind not in (ROWS, COLUMNS, _FRAGMENT, _END):
                raise _malformed()
            fragments.append(buffer[start + 1 : end])
            del buffer[:end]
            if kind != _FRAGMENT:
                data, fragments = b"".join(fragments), []
                yield kind, data
    if buffer or fragments:
        raise _malformed()


def _value_span(buffer: bytearray) -> tuple[int, int] | None:
    """Returns the offsets of the first record's value, or None if the record is incomplete."""
    length = 0
    for position in range(2, min(len(buffer), _MAX_LENGTHS)):
        length |= (buffer[position] & 0x7F) << 7 * (position - 2)
        if buffer[position] < 0x80:
            if buffer[0] > 2 or buffer[1] or not 0 < length <= 1 + _MAX_VALUE:
                raise _malformed()
            start = position + 1 + buffer[0]
            return (start, start + length) if start + length <= len(buffer) else None
    return None


def _varint(number: int) -> bytes:
    out = bytearray()
    while number >= 0x80:
        out.append(number & 0x7F | 0x80)
        number >>= 7
    return bytes((*out, number))


def _malformed() -> MeshError:
    return MeshError("the data is truncated, or was not written by meshnode.spark")
