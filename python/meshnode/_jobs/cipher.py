"""Encrypts the code of a job, whose files every member can fetch. The keys travel among the job's sealed variables.

A task has only the standard library, which has no cipher. So the key stream is the output of SHAKE256 for a label, the
key, a nonce and the number of a block. The label separates the two uses, and fixes the lengths of the rest:

- A program is encrypted under a key of its own, and so needs no nonce. The job's signed manifest names the file by its
  hash, so it needs no authentication either.
- The pickles in a job's record and results share one key. The nonce of each is its HMAC, which also authenticates it.
  Two runs of a task thus return the same bytes. That shows only which pickles under one key are equal.

Neither hides a length.
"""

from __future__ import annotations

import functools
import hashlib
import hmac
import os
from typing import BinaryIO

from .._system.streams import read_at

# The variables with the keys, in hexadecimal. The Go package submit knows the second.
PROGRAM_KEY, RECORD_KEY = "_MESHNODE_PROGRAM_SEED", "_MESHNODE_RECORD_SEED"

# The labels. None is the start of another.
_PROGRAM, _PICKLE, _TAG = b"meshnode program\0", b"meshnode pickle\0", b"meshnode tag\0"

# An encrypted pickle starts with these bytes, which no unpickler accepts.
MARK = b"\xff\xff\xff"

_KEY_BYTES = 32
_TAG_BYTES = 32
_BLOCK = 1 << 16


def new_key() -> bytes:
    return os.urandom(_KEY_BYTES)


@functools.cache
def take_key(variable: str) -> bytes | None:
    """Returns a key of this task, if it has that one, and removes it from the program's environment."""
    text = os.environ.pop(variable, "")
    return bytes.fromhex(text) if text else None


def encrypt(file: BinaryIO) -> bytes:
    """Encrypts an open file in place, and returns its new key."""
    key = new_key()
    file.seek(0)
    offset = 0
    while block := file.read(_BLOCK):
        file.seek(offset)
        offset += file.write(_apply(_PROGRAM + key, offset, block))
    return key


def read(descriptor: int, key: bytes | None, start: int, end: int) -> bytes:
    """Returns a range of a file's plain content. Without a key, the file is not encrypted."""
    data = read_at(descriptor, start, end - start)
    return bytes(data) if key is None else _apply(_PROGRAM + key, start, data)


def seal(key: bytes, data: bytes) -> bytes:
    """Returns MARK, the tag of data, and its ciphertext."""
    tag = _tag(key, data)
    return MARK + tag + _apply(_PICKLE + key + tag, 0, data)


def unseal(key: bytes, sealed: bytes) -> bytes:
    """Reverses seal. It raises ValueError if the key is another one, or if a byte has changed."""
    start = len(MARK) + _TAG_BYTES
    tag = sealed[len(MARK) : start]
    data = _apply(_PICKLE + key + tag, 0, sealed[start:])
    if not sealed.startswith(MARK) or not hmac.compare_digest(tag, _tag(key, data)):
        raise ValueError("the pickle was not encrypted with this job's key")
    return data


def _tag(key: bytes, data: bytes) -> bytes:
    return hmac.digest(hashlib.shake_256(_TAG + key).digest(_KEY_BYTES), data, "sha256")


def _apply(seed: bytes, offset: int, data: bytes | bytearray) -> bytes:
    """Encrypts or decrypts data that begins at an offset of the key stream."""
    parts = []
    done = 0
    while done < len(data):
        number, skipped = divmod(offset + done, _BLOCK)
        piece = data[done : done + _BLOCK - skipped]
        stream = hashlib.shake_256(seed + number.to_bytes(8, "big")).digest(skipped + len(piece))[skipped:]
        mixed = int.from_bytes(piece, "little") ^ int.from_bytes(stream, "little")
        parts.append(mixed.to_bytes(len(piece), "little"))
        done += len(piece)
    return b"".join(parts)
