"""Whole reads and writes on descriptors, and the files that are built on them."""

from __future__ import annotations

import io
import os
import weakref
from collections.abc import Iterable, Iterator
from typing import Any, Callable

# The most bytes in one system call. macOS refuses a read of 2 GiB.
_MAX_READ = 64 << 20

Extent = tuple[int, int]  # an offset and a length


def write_all(descriptor: int, data: Any) -> None:
    """Writes all bytes of data, which one system call need not do."""
    rest = memoryview(data)
    while rest:
        rest = rest[os.write(descriptor, rest) :]


def read_at(descriptor: int, offset: int, length: int) -> bytearray:
    """Returns a range of a file, or raises EOFError. It does not use the file's position, which forks share."""
    data, have = bytearray(length), 0
    while have < length:
        count = _read_into(descriptor, memoryview(data)[have:], offset + have)
        if not count:
            raise EOFError(f"a file was truncated at byte {offset + have:,} of {offset + length:,}")
        have += count
    return data


def _read_into(descriptor: int, target: memoryview, offset: int) -> int:
    if hasattr(os, "preadv"):
        return os.preadv(descriptor, [target[:_MAX_READ]], offset)
    piece = os.pread(descriptor, min(len(target), _MAX_READ), offset)  # some builds for macOS lack preadv
    target[: len(piece)] = piece
    return len(piece)


def read_pieces(path: str, size: int) -> Iterator[bytes]:
    """Yields the content of a file in pieces of a size."""
    with open(path, "rb") as file:
        while piece := file.read(size):
            yield piece


def replace_file(path: str, data: bytes) -> None:
    """Writes a private file, and its directory if necessary. Other processes never see a part of it."""
    os.makedirs(os.path.dirname(path), mode=0o700, exist_ok=True)
    partial = f"{path}.{os.urandom(8).hex()}"
    with open(os.open(partial, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600), "wb") as file:
        file.write(data)
    os.replace(partial, path)


class Joined(io.RawIOBase):
    """Reads a sequence of buffers as one file."""

    def __init__(self, parts: Iterable[bytes | memoryview]) -> None:
        self._parts = filter(len, parts)
        self._rest = memoryview(b"")

    def readable(self) -> bool:
        return True

    def readinto(self, target: Any) -> int:
        self._rest = self._rest or memoryview(next(self._parts, b""))
        count = min(len(target), len(self._rest))
        target[:count], self._rest = self._rest[:count], self._rest[count:]
        return count


class ScratchFile:
    """A file without a name, which disappears with its last reference or with the process."""

    def __init__(self, directory: str) -> None:
        import tempfile  # imported late, since most workers spill nothing

        self._descriptor, path = tempfile.mkstemp(dir=directory)
        weakref.finalize(self, os.close, self._descriptor).atexit = False
        os.remove(path)
        self.size = 0

    def append(self, data: Any) -> Extent:
        start, rest = self.size, memoryview(data)
        while rest:
            count = os.pwrite(self._descriptor, rest, self.size)
            self.size, rest = self.size + count, rest[count:]
        return start, self.size - start

    def read(self, extent: Extent) -> memoryview:
        return memoryview(read_at(self._descriptor, *extent))


def remove_with(owner: object, path: str) -> weakref.finalize[Any, Any]:
    """Removes a file or a directory when an object is collected, or when the result is called."""
    import shutil  # imported late, since most workers do not need it

    process = os.getpid()

    def remove() -> None:
        if os.getpid() != process:  # a fork that exits must leave it
            return
        if os.path.isfile(path):
            os.remove(path)
        else:
            shutil.rmtree(path, ignore_errors=True)

    return weakref.finalize(owner, remove)


def text_stream(descriptor: int, write: Callable[[bytes], object]) -> io.TextIOWrapper:
    """Returns a replacement for the standard stream with a descriptor, which passes each line to write."""
    buffered = io.BufferedWriter(_Sink(descriptor, write))
    return io.TextIOWrapper(buffered, "utf-8", "backslashreplace", line_buffering=True)


class _Sink(io.RawIOBase):
    def __init__(self, descriptor: int, write: Callable[[bytes], object]) -> None:
        self._descriptor = descriptor
        self._write = write

    def writable(self) -> bool:
        return True

    def fileno(self) -> int:
        return self._descriptor

    def write(self, data: Any) -> int:
        self._write(data := bytes(data))
        return len(data)


def take_standard_streams() -> tuple[int, int]:
    """Returns duplicates of standard input and output. User code then reads nothing, and writes to standard error."""
    taken = os.dup(0), os.dup(1)
    os.dup2(2, 1)
    with open(os.devnull) as nothing:
        os.dup2(nothing.fileno(), 0)
    return taken
