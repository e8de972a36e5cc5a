"""Immutable buffers that the processes of one machine share without copying them.

A blob is an anonymous memory file, which the kernel frees with its last user, however that one
exits. Another process opens it through /proc. Where that is impossible, or descriptors are scarce,
a blob is ordinary memory, and other processes must receive it in pieces.

Named files in /dev/shm would survive a crash, and are limited to 64 MiB in many containers. The
node's block store would hash each byte and write it to disk.
"""

from __future__ import annotations

import collections
import contextlib
import mmap
import os
import resource
import weakref
from collections.abc import Iterable, Iterator
from typing import Any, NamedTuple

from .._system import memory
from .._system.machine import machine
from .._system.streams import read_at
from .._wire.link import MAX_PART, Answer, Link

# The bytes in one piece of a transfer, which fits in one message, and the most pieces in flight.
PIECE = MAX_PART - 4096
_WINDOW = 8

_MFD_CLOEXEC = 1

# The bytes that are compared at a time. They should fit in the processor's cache.
_BLOCK = 256 << 10

# The smallest blob that is worth a descriptor for a mapping, if it is compared again and again.
_MIN_MAPPED = 8 << 20

# Blobs and mappings use only descriptors below this number, which leaves room for users of select.
_MAX_DESCRIPTOR = 512


class Address(NamedTuple):
    """Identifies a blob, and says where a process of the same machine can open it."""

    key: str
    size: int
    machine: str
    path: str  # empty if the blob is ordinary memory


class Blob:
    """Bytes that never change once they are written. A blob pickles as its Address."""

    def __init__(self, key: str, size: int, descriptor: int = -1) -> None:
        self.key = key
        self.size = size
        self._descriptor = descriptor
        self._memory = bytearray()  # the contents, if there is no descriptor
        self._mapping: memoryview | None = None  # see still_equals
        if descriptor >= 0:
            self._close = weakref.finalize(self, os.close, descriptor)
            self._close.atexit = False  # calls may still run while the program exits

    @classmethod
    def create(cls, key: str, size: int, pieces: Iterable[bytes | memoryview]) -> Blob:
        """Returns a blob with a copy of the pieces, which have size bytes in all."""
        blob, written = cls(key, size, _create_file(key)), 0
        for piece in pieces:
            blob._append(memoryview(piece), written)
            written += len(piece)
        if written != size:
            raise ValueError(f"received {written} bytes of a value that has {size}")
        return blob

    @classmethod
    def open(cls, address: Address) -> Blob | None:
        """Returns another process's blob, or None if this process cannot open it."""
        if not address.path or address.machine != machine():
            return None
        # The process may have closed the descriptor, and its ID means another process in a container.
        name = f"/memfd:{_name(address.key)} (deleted)"
        with contextlib.suppress(OSError):
            if os.readlink(address.path) == name:
                descriptor = os.open(address.path, os.O_RDONLY | os.O_NONBLOCK | os.O_NOCTTY)
                blob = cls(address.key, address.size, descriptor)
                if os.readlink(f"/proc/self/fd/{descriptor}") == name:
                    return blob
        return None

    @property
    def address(self) -> Address:
        path = f"/proc/{os.getpid()}/fd/{self._descriptor}" if self._descriptor >= 0 else ""
        return Address(self.key, self.size, machine(), path)

    def __reduce__(self) -> Any:
        return Address, tuple(self.address)

    def piece(self, offset: int) -> bytes:
        """Returns the piece that starts at an offset."""
        if self._descriptor < 0:
            return bytes(memoryview(self._memory)[offset : offset + PIECE])
        return os.pread(self._descriptor, PIECE, offset)

    def equals(self, data: memoryview) -> bool:
        """Compares every byte, which is several times faster than a cryptographic hash."""
        if self._descriptor < 0 or len(data) != self.size:
            return self._descriptor < 0 and self._memory == data
        block = bytearray(_BLOCK)  # unlike a memoryview, it compares with memcmp
        for offset in range(0, self.size, _BLOCK):
            del block[os.preadv(self._descriptor, [block], offset) :]
            if block != data[offset : offset + _BLOCK]:
                return False
        return True

    def still_equals(self, data: memoryview) -> bool:
        """Is like equals, but keeps a mapping of a large blob, which makes later calls about three times as fast."""
        if self.size < _MIN_MAPPED or data.readonly or not memory.is_available():
            return self.equals(data)
        if self._mapping is None:
            self._mapping = self._map()
        return self.equals(data) if self._mapping is None else memory.hold_same_bytes(self._mapping, data)

    def copy(self) -> memoryview:
        """Returns a writable copy. If possible, it shares each page with the blob until it is written."""
        if self._descriptor < 0:
            return memoryview(self._memory.copy())
        mapping = self._map()
        return memoryview(read_at(self._descriptor, 0, self.size)) if mapping is None else mapping

    def _map(self) -> memoryview | None:
        """Returns a private mapping, or None if the blob has no descriptor or none can be spared."""
        with contextlib.suppress(OSError):
            probe = os.dup(self._descriptor)  # a mapping keeps such a duplicate
            os.close(probe)
            if _can_keep(probe):
                return memoryview(mmap.mmap(self._descriptor, self.size, access=mmap.ACCESS_COPY))
        return None

    def _append(self, data: memoryview, written: int) -> None:
        while data and self._descriptor >= 0:
            try:
                count = os.write(self._descriptor, data)
            except OSError:  # for example, the size of files is limited
                self._memory, self._descriptor = read_at(self._descriptor, 0, written), -1
                self._close()
            else:
                data, written = data[count:], written + count
        self._memory += data


def new_key() -> str:
    return os.urandom(16).hex()


def pipelined(link: Link, requests: Iterable[tuple[Any, ...]]) -> Iterator[Any]:
    """Yields the answers to requests in order, with a bounded number of them in flight."""
    pending: collections.deque[Answer] = collections.deque()
    for request in requests:
        pending.append(Answer())
        link.request(pending[-1].set, *request)
        if len(pending) == _WINDOW:
            yield pending.popleft().result()
    while pending:
        yield pending.popleft().result()


def _name(key: str) -> str:
    return f"meshnode-{key}"


def _create_file(key: str) -> int:
    """Returns the descriptor of a new memory file, or -1."""
    descriptor = _memfd_create(_name(key))
    if descriptor < 0 or _can_keep(descriptor):
        return descriptor
    os.close(descriptor)
    return -1


def _memfd_create(name: str) -> int:
    """Is like os.memfd_create, but returns -1 if that fails. Only Linux has memory files."""
    try:
        if hasattr(os, "memfd_create"):
            return os.memfd_create(name)
        import ctypes  # conda's Python lacks the function, because it is built for an old C library

        return int(ctypes.CDLL(None).memfd_create(name.encode(), _MFD_CLOEXEC))
    except (AttributeError, ImportError, OSError):
        return -1


def _can_keep(descriptor: int) -> bool:
    """Reports whether enough descriptors remain for the program. A new one has the lowest free number."""
    limit = resource.getrlimit(resource.RLIMIT_NOFILE)[0]
    return descriptor < _MAX_DESCRIPTOR and (limit == resource.RLIM_INFINITY or descriptor < limit // 2)
