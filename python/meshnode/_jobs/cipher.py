"""Encrypts a job's program, which every member can fetch. The key travels among the job's sealed variables.

A task has only the standard library, which has no cipher. So the key stream is the output of SHAKE256 for the key and
the number of a block. A key encrypts one file. The job's signed manifest names that file by its hash, so it needs no
authentication of its own.
"""

from __future__ import annotations

import hashlib
import os
from typing import BinaryIO

from .._system.streams import read_at

# The variable with the key, in hexadecimal.
VARIABLE = "_MESHNODE_PROGRAM_SEED"

_KEY_BYTES = 32
_BLOCK = 1 << 16


def new_key() -> bytes:
    return os.urandom(_KEY_BYTES)


def take_key() -> bytes | None:
    """Returns the key of this task's program, if it has one, and hides it from the program."""
    text = os.environ.pop(VARIABLE, "")
    return bytes.fromhex(text) if text else None


def encrypt(file: BinaryIO, key: bytes) -> None:
    """Encrypts an open file in place."""
    file.seek(0)
    offset = 0
    while block := file.read(_BLOCK):
        file.seek(offset)
        offset += file.write(_apply(key, offset, block))


def read(descriptor: int, key: bytes | None, start: int, end: int) -> bytes:
    """Returns a range of a file's plain content. Without a key, the file is not encrypted."""
    if key is None:
        return bytes(read_at(descriptor, start, end - start))
    parts = []
    while start < end:
        size = min(end - start, _BLOCK - start % _BLOCK)
        parts.append(_apply(key, start, bytes(read_at(descriptor, start, size))))
        start += size
    return b"".join(parts)


def _apply(key: bytes, offset: int, data: bytes) -> bytes:
    """Encrypts or decrypts data that is inside one block."""
    number, skipped = divmod(offset, _BLOCK)
    stream = hashlib.shake_256(key + number.to_bytes(8, "big")).digest(skipped + len(data))[skipped:]
    mixed = int.from_bytes(data, "little") ^ int.from_bytes(stream, "little")
    return mixed.to_bytes(len(data), "little")
