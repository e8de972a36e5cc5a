"""The bytecode that accompanies a distribution, which spares a new node most of the time of its first import.

Only what this machine has already compiled travels, and it is no part of the distribution's digest. Each file
is converted to the checked, hash-based form of PEP 552, so a worker uses it only for the same source.
"""

from __future__ import annotations

import base64
import contextlib
import hashlib
import importlib.util
import os
import struct
import sys
from collections.abc import Iterator

from .._files.contents import BYTECODE
from . import distributions
from .distributions import Distribution

_CHECKED = importlib.util.MAGIC_NUMBER + struct.pack("<I", 0b11)
_UNCHECKED = importlib.util.MAGIC_NUMBER + struct.pack("<I", 0b01)
_HEADER_SIZE = 16


def compiled(distribution: Distribution) -> Iterator[tuple[str, bytes]]:
    """Yields the path and content of each file of bytecode. It leaves out tests, which pip compiles too."""
    for path, checksum in sorted(distributions.checksums(distribution.info).items()):
        *directories, name = path.split("/")
        if not name.endswith(".py") or "tests" in directories:
            continue
        data = b""
        with contextlib.suppress(OSError):  # it has not been compiled
            data = _portable(f"{distribution.root}/{path}", checksum)
        if data:
            yield "/".join([*directories, BYTECODE, f"{name[:-3]}.{sys.implementation.cache_tag}.pyc"]), data


def _portable(path: str, checksum: str) -> bytes:
    """Returns the bytecode of a source file, or nothing if it may be that of another version.

    Python's own check misses an edit that keeps the size and the second of modification. So the source must also be
    as it was installed, and must not be newer than its bytecode.
    """
    data, compiled_at = _read(importlib.util.cache_from_source(path, optimization=""))
    source, modified = _read(path)
    digest = base64.urlsafe_b64encode(hashlib.sha256(source).digest()).decode().rstrip("=")
    if checksum != f"sha256={digest}" or modified > compiled_at:
        return b""
    source_hash = importlib.util.source_hash(source)
    by_time = importlib.util.MAGIC_NUMBER + struct.pack("<III", 0, int(modified) % 2**32, len(source) % 2**32)
    if data[:_HEADER_SIZE] not in (by_time, _CHECKED + source_hash, _UNCHECKED + source_hash):
        return b""
    return _CHECKED + source_hash + data[_HEADER_SIZE:]


def _read(path: str) -> tuple[bytes, float]:
    """Returns a file's content and its time of modification."""
    with open(path, "rb", buffering=0) as file:
        return file.readall(), os.fstat(file.fileno()).st_mtime
