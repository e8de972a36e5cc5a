"""Converts between the bytes of files and elements, in a worker."""

from __future__ import annotations

import codecs
import importlib
import itertools
import zlib
from collections.abc import Iterable, Iterator
from typing import TYPE_CHECKING, Any

from . import _batches

if TYPE_CHECKING:
    from ._channel import Input

_GZIP_WINDOW = 16 + zlib.MAX_WBITS


def read_lines(unicode: bool, source: Input) -> Iterator[Any]:
    """Returns the lines of a split. As in Hadoop, a carriage return also ends a line."""

    def split(block: bytes) -> list[Any]:
        if b"\r" in block:
            block = block.replace(b"\r\n", b"\n").replace(b"\r", b"\n")
        lines = block.decode(errors="replace").split("\n") if unicode else block.split(b"\n")
        if not lines[-1]:
            lines.pop()
        return lines

    return itertools.chain.from_iterable(split(block) for block in _whole_lines(source.chunks))


def read_whole(unicode: bool, name: str, data: bytes) -> str | bytes:
    """Decodes a file as the node does for read_lines. As in Spark, the byte order mark of UTF-8 stays."""
    if data and name.endswith((".gz", ".bz2")):
        data = importlib.import_module("gzip" if name.endswith(".gz") else "bz2").decompress(data)
    if data.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)):
        data = data.decode("utf-32" if data.startswith(codecs.BOM_UTF32_LE) else "utf-16", "replace").encode()
    return data.decode(errors="replace") if unicode else data


def _whole_lines(chunks: Iterable[bytes]) -> Iterator[bytes]:
    rest: list[bytes] = []
    for chunk in chunks:
        if end := chunk.rfind(b"\n") + 1:
            yield b"".join((*rest, chunk[:end]))
            rest = []
        rest.append(chunk[end:])
    yield b"".join(rest)


def read_records(length: int, source: Input) -> Iterator[bytes]:
    rest = b""
    for chunk in source.chunks:
        rest += chunk
        end = len(rest) - len(rest) % length
        yield from (rest[start : start + length] for start in range(0, end, length))
        rest = rest[end:]


def write_lines(elements: Iterable[Any]) -> Iterator[bytes]:
    def join(batch: list[Any]) -> bytes:
        lines = [x.decode(errors="replace") if isinstance(x, bytes) else str(x) for x in batch]
        return "\n".join((*lines, "")).encode()

    return _batches.in_batches(join, elements)


def write_gzip(elements: Iterable[Any]) -> Iterator[bytes]:
    compressor = zlib.compressobj(wbits=_GZIP_WINDOW)
    yield from (compressor.compress(data) for data in write_lines(elements))
    yield compressor.flush()
