"""The bytecode that accompanies a distribution, which spares a new node most of the time of its first import.

Only what this machine has already compiled travels, and it is no part of the distribution's digest. Each file
is converted to the checked, hash-based form of PEP 552, so a worker uses it only for the same source.

load applies the same checks to the modules of worker.pyz.
"""

from __future__ import annotations

import _imp
import base64
import contextlib
import functools
import hashlib
import importlib.util
import marshal
import os
import struct
import sys
import types
from collections.abc import Iterator
from typing import Callable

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


def load(path: str, name: str, source: bytes) -> types.CodeType | None:
    """Returns the code that this machine has compiled from a source file, as if the file had the given name.

    It is None if that may differ from the result of compiling the source now, without optimization. name is the end
    of the path, from the file's top-level package on.
    """
    try:
        code = marshal.loads(_current(path, source, lambda: _is_as_installed(path, name, source)))
    except (OSError, EOFError, ValueError, TypeError, SystemError):  # it is missing, stale or damaged
        return None
    if not isinstance(code, types.CodeType):
        return None
    if sys.version_info >= (3, 11) and all(column is None for _, _, column, _ in code.co_positions()):
        return None  # it was compiled with -X no_debug_ranges
    _imp._fix_co_filename(code, name)  # type: ignore[attr-defined]  # as an import does
    return code


def _portable(path: str, checksum: str) -> bytes:
    """Returns the bytecode of a source file that is as it was installed, or nothing."""
    source, _ = _read(path)
    code = _current(path, source, lambda: True) if checksum == _checksum(source) else b""
    return code and _CHECKED + importlib.util.source_hash(source) + code


def _current(path: str, source: bytes, is_as_installed: Callable[[], bool]) -> bytes:
    """Returns the marshaled code of a source file, or nothing if it may be that of another version.

    Python's own check misses an edit that keeps the size and the second of modification. So the source must not be
    newer than its bytecode. An edit may also restore the time, which changes the file's status. So does copying an
    installation, as into a container, and the source must then be as it was installed.
    """
    data, compiled_at = _read(importlib.util.cache_from_source(path, optimization=""))
    header, code = data[:_HEADER_SIZE], data[_HEADER_SIZE:]
    status = os.stat(path)
    if status.st_mtime > compiled_at:
        return b""

    by_time = importlib.util.MAGIC_NUMBER + struct.pack("<III", 0, int(status.st_mtime) % 2**32, len(source) % 2**32)
    if header == by_time:
        return code if status.st_ctime < compiled_at or is_as_installed() else b""
    source_hash = importlib.util.source_hash(source)
    return code if header in (_CHECKED + source_hash, _UNCHECKED + source_hash) else b""


def _is_as_installed(path: str, name: str, source: bytes) -> bool:
    return _installed(path.removesuffix(name), name.partition("/")[0]).get(name) == _checksum(source)


@functools.cache
def _installed(root: str, package: str) -> dict[str, str]:
    """Returns the checksums of the distribution that has the name of a package, if there is exactly one."""
    found = [name for name in os.listdir(root) if name.startswith(f"{package}-") and name.endswith(".dist-info")]
    return distributions.checksums(os.path.join(root, found[0])) if len(found) == 1 else {}


def _checksum(source: bytes) -> str:
    return "sha256=" + base64.urlsafe_b64encode(hashlib.sha256(source).digest()).decode().rstrip("=")


def _read(path: str) -> tuple[bytes, float]:
    """Returns a file's content and its time of modification."""
    with open(path, "rb", buffering=0) as file:
        return file.readall(), os.fstat(file.fileno()).st_mtime
