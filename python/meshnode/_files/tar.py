"""The part of the POSIX tar format that file sets use: regular files and directories, with extended headers.

The module tarfile takes longer to parse a header than the kernel takes to create the file.
"""

from __future__ import annotations

import os
import struct
from collections.abc import Iterator
from typing import IO

from .contents import Entry, File

_BLOCK = 512

# Ends an archive.
END = bytes(2 * _BLOCK)

# The name, mode, size, time, checksum, type, magic number and prefix of the name. The owners are left out.
_HEADER = struct.Struct("100s 8s 16x 12s 12s 8s c 100x 8s 80x 155s 12x")
_CHECKSUM = slice(148, 156)
_BLANK_CHECKSUM = b" " * 8
_MAGIC = b"ustar\x0000"
_REGULAR, _DIRECTORY, _EXTENDED = b"0", b"5", b"x"

# A longer name and a larger size need an extended header.
_MAX_NAME, _MAX_SIZE = 100, 8**11 - 1

# The most bytes of an extended header, which holds little more than a path.
_MAX_EXTENDED = 64 << 10

# The most bytes of one piece of a file.
_MAX_READ = 1 << 20


def header(file: File, modified: int) -> bytes:
    """Returns what precedes the content of a file. One with a CID has no content in the archive."""
    name, size, records = os.fsencode(file.path), file.size, b""
    if len(name) > _MAX_NAME or not name.isascii():
        records += _record(b"path", name)
    if file.cid:
        records += _record(b"MESHNODE.cid", file.cid.encode()) + _record(b"MESHNODE.size", b"%d" % size)
        size = 0
    if size > _MAX_SIZE:
        records += _record(b"size", b"%d" % size)
        size = 0
    mode = 0o755 if file.executable or file.is_directory else 0o644
    block = _block(name, mode, size, modified, _DIRECTORY if file.is_directory else _REGULAR)
    if not records:
        return block
    return _block(b"PaxHeader", 0, len(records), 0, _EXTENDED) + records + padding(len(records)) + block


def padding(size: int) -> bytes:
    """Returns what follows content of a size."""
    return bytes(-size % _BLOCK)


def entries(stream: IO[bytes]) -> Iterator[Entry]:
    """Yields the entries of an archive, or raises ValueError. The next entry skips what is unread of the last."""
    records: dict[bytes, bytes] = {}
    while any(block := _read(stream, _BLOCK)):
        name, mode, size, kind = _parse(block)
        if kind == _EXTENDED:
            if size > _MAX_EXTENDED:
                raise _malformed("an extended header is too long")
            records = _parse_records(b"".join(_content(stream, size)))
            continue
        path, size = os.fsdecode(records.get(b"path", name)), int(records.get(b"size", size))
        records = {}
        if kind == _DIRECTORY:
            yield File(path.rstrip("/") + "/", 0, False), iter(())
        elif kind == _REGULAR and size >= 0:
            content = _content(stream, size)
            yield File(path, size, bool(mode & 0o100)), content
            for _ in content:
                pass
        else:
            raise ValueError(f"{path} is neither a file nor a directory")


def _block(name: bytes, mode: int, size: int, modified: int, kind: bytes) -> bytes:
    block = _HEADER.pack(name, b"%07o" % mode, b"%011o" % size, b"%011o" % modified, _BLANK_CHECKSUM, kind, _MAGIC, b"")
    return block[: _CHECKSUM.start] + b"%06o\0 " % sum(block) + block[_CHECKSUM.stop :]


def _parse(block: bytes) -> tuple[bytes, int, int, bytes]:
    """Returns the name, mode, size and type in a header."""
    name, mode, size, _, checksum, kind, magic, prefix = _HEADER.unpack(block)
    if magic != _MAGIC or _number(checksum) != sum(block) - sum(checksum) + sum(_BLANK_CHECKSUM):
        raise _malformed("a header is damaged")
    name, prefix = name.partition(b"\0")[0], prefix.partition(b"\0")[0]
    return prefix + b"/" + name if prefix else name, _number(mode), _number(size), kind


def _number(field: bytes) -> int:
    if not (digits := field.strip(b"\0 ")).isdigit():
        raise _malformed("a header is damaged")
    return int(digits, 8)


def _record(key: bytes, value: bytes) -> bytes:
    """Returns a line of an extended header. It starts with its own length, which counts those digits too."""
    rest = b" %s=%s\n" % (key, value)
    digits = len(str(len(rest) + len(str(len(rest)))))
    return b"%d%s" % (len(rest) + digits, rest)


def _parse_records(data: bytes) -> dict[bytes, bytes]:
    records = {}
    while data:
        digits = data.partition(b" ")[0]
        length = int(digits) if digits.isdigit() else 0
        key, equals, value = data[len(digits) + 1 : length].partition(b"=")
        if not equals or not value.endswith(b"\n") or length > len(data):
            raise _malformed("an extended header is damaged")
        records[key], data = value[:-1], data[length:]
    return records


def _content(stream: IO[bytes], size: int) -> Iterator[bytes]:
    for offset in range(0, size, _MAX_READ):
        yield _read(stream, min(_MAX_READ, size - offset))
    _read(stream, -size % _BLOCK)


def _read(stream: IO[bytes], size: int) -> bytes:
    if len(data := stream.read(size)) < size:
        raise _malformed("it ends early")
    return data


def _malformed(why: str) -> ValueError:
    return ValueError(f"the file set is malformed ({why})")
