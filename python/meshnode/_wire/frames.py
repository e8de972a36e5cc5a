"""The frames that nodes, programs and workers exchange: a length, a type byte and a payload."""

from __future__ import annotations

import io
import struct
from typing import BinaryIO

HEADER = struct.Struct(">IB")
NUMBER = struct.Struct(">Q")

# Frame types; see docs/reference/pool.md.
OPEN, CALL, END, MESSAGE = b"O", b"C", b"E", b"M"
PROGRESS, FIRST = b"P", b"F"
STARTED = b"H"  # a worker's first frame
WORKERS, REPLY, GIVEN_UP, LOG, FAILED, GONE = b"W", b"R", b"D", b"L", b"Z", b"G"

# The first byte of a call. INLINE: a pickled task follows. GROUP: the number of a group follows.
INLINE, GROUP = b"=", b"*"

# Precedes the pickle in a task's reply: how long the task took.
SECONDS = struct.Struct(">f")

# This and a number precede a task once the paths of the files argument have changed (see project_files).
VERSIONED = b"\xff"

# A call that only makes the node start a worker, which then runs the pool's initializer.
WARM_UP = b"~"

# The exit status of a worker whose node lacks something that the calls need.
UNAVAILABLE = 69

# The value of MESHNODE_WORKER after a worker has restarted on another interpreter, and the file with
# the call that the worker had received by then.
RESTARTED, FIRST_CALL = "restarted", "first-call"


class Unbuffered:
    """Reads a descriptor without a lock, which a blocked reader would hold at exit or in a fork."""

    def __init__(self, descriptor: int) -> None:
        self._file = io.FileIO(descriptor, "rb", closefd=False)

    def read(self, count: int) -> bytes:
        first = self._file.read(count)
        if len(first) in (0, count):
            return first
        data = bytearray(count)
        view, have = memoryview(data), len(first)
        view[:have] = first
        while have < count:
            got = self._file.readinto(view[have:])
            if not got:
                return bytes(data[:have])
            have += got
        return bytes(data)


def frame(kind: bytes, *parts: bytes) -> bytes:
    """Returns an encoded frame."""
    return b"".join((HEADER.pack(1 + sum(map(len, parts)), kind[0]), *parts))


def read(stream: BinaryIO | Unbuffered) -> tuple[bytes, bytes] | None:
    """Returns the next frame's kind and bytes, or None if the stream ends first."""
    header = stream.read(HEADER.size)
    if len(header) < HEADER.size:
        return None
    length, kind = HEADER.unpack(header)
    body = stream.read(length - 1)
    if len(body) < length - 1:
        return None
    return bytes((kind,)), body
