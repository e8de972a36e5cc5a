"""Builds worker.pyz, which contains this package and cloudpickle, so that nodes need only Python."""

from __future__ import annotations

import functools
import hashlib
import importlib.util
import io
import marshal
import os
import sys
import types
from collections.abc import Iterator
from pathlib import Path
from typing import Any, NamedTuple

from .._system.machine import writable_cache
from .._system.streams import replace_file

_PACKAGE = Path(os.path.abspath(__file__)).parents[1]

# A fixed timestamp makes an archive reproducible with the same Python and zlib, which --memo relies on.
DATE = (1980, 1, 1, 0, 0, 0)

# The bytecode that the archive has is not checked against its source.
_HEADER = importlib.util.MAGIC_NUMBER + b"\x01" + bytes(11)

# From version 3 on, marshal's output depends on which objects the process happens to share or to have interned.
_PLAIN_MARSHAL = 2

# The default level takes twice as long, and saves a tenth of the size.
_LEVEL = 1

# Every worker imports most modules of these packages, so their bytecode is not compressed.
_AT_START = ("cloudpickle/", *(f"meshnode/_{name}/" for name in ("files", "pickling", "system", "wire", "worker")))

# These describe the record that ends a ZIP file without a comment.
_END_SIGNATURE = b"PK\x05\x06"
_END_SIZE = 22


class _Source(NamedTuple):
    name: str  # in the archive
    path: str
    content: bytes


@functools.cache
def worker_file() -> str:
    """Returns the path of worker.pyz, which is built once per package version and interpreter."""
    archive = str(_PACKAGE.parent)
    if os.path.isfile(archive):
        return archive  # this is a worker itself
    sources = _sources()
    digest = hashlib.blake2b(sys.version.encode(), digest_size=12)
    for source in sources:
        digest.update(source.name.encode() + source.content)
    target = os.path.join(writable_cache(), f"worker-{digest.hexdigest()}.pyz")
    if not _is_whole(target):
        replace_file(target, _archive(sources))
    return target


def _is_whole(path: str) -> bool:
    """Reports whether an archive exists and has its last record, which a power failure can have lost."""
    try:
        with open(path, "rb", buffering=0) as file:
            file.seek(-_END_SIZE, os.SEEK_END)
            return file.read().startswith(_END_SIGNATURE)
    except OSError:  # it is missing or too short
        return False


def _read(path: str) -> bytes:
    with open(path, "rb", buffering=0) as file:
        return file.read()


def _sources() -> list[_Source]:
    import cloudpickle  # imported late, since the meshnode command runs parts of this package without it

    found = []
    for package in (_PACKAGE, Path(cloudpickle.__file__).parent):
        start = len(os.path.join(package.parent, ""))
        found += [_Source(path[start:], path, _read(path)) for path in _modules_below(str(package))]
    return found


def _modules_below(directory: str) -> Iterator[str]:
    """Yields the paths of the source files, in the order of their names."""
    for entry in sorted(os.scandir(directory), key=lambda entry: entry.name):
        if entry.is_dir(follow_symlinks=False):
            if entry.name != "__pycache__":
                yield from _modules_below(entry.path)
        elif entry.name.endswith(".py"):
            yield entry.path


def _archive(sources: list[_Source]) -> bytes:
    """Returns the archive. It has bytecode for a fast start, and sources for tracebacks.

    It is compressed, because the node reads and hashes it for every pool and job.
    """
    import zipfile

    out = io.BytesIO()
    with zipfile.ZipFile(out, "w") as archive:
        for source in sources:
            if source.name == "meshnode/_worker/main.py":  # it must run on any Python, even one without zlib
                archive.writestr(zipfile.ZipInfo("__main__.py", DATE), source.content)
                continue
            method = zipfile.ZIP_STORED if source.name.startswith(_AT_START) else zipfile.ZIP_DEFLATED
            archive.writestr(zipfile.ZipInfo(source.name + "c", DATE), _HEADER + _marshaled(source), method, _LEVEL)
            archive.writestr(zipfile.ZipInfo(source.name, DATE), source.content, zipfile.ZIP_DEFLATED, _LEVEL)
    return out.getvalue()


def _marshaled(source: _Source) -> bytes:
    """Returns a module's code. The bytes are the same whether or not it had been compiled, and wherever that was."""
    from .._packages import bytecode

    code = bytecode.load(source.path, source.name, source.content) or _compile(source)
    if sys.version_info < (3, 11):
        code = _without_sets(code)
    try:
        return marshal.dumps(code, _PLAIN_MARSHAL)
    except ValueError:  # since Python 3.14, a constant can be a slice
        return marshal.dumps(_compile(source))


def _compile(source: _Source) -> types.CodeType:
    return compile(source.content, source.name, "exec", dont_inherit=True, optimize=0)


def _without_sets(constant: Any) -> Any:
    """Replaces constant sets with tuples, because older Pythons marshal them in the order of their hashes."""
    if isinstance(constant, types.CodeType):
        return constant.replace(co_consts=tuple(map(_without_sets, constant.co_consts)))
    if isinstance(constant, frozenset):
        return tuple(sorted(constant, key=repr))
    return constant
