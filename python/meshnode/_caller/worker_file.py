"""Builds worker.pyz, which contains this package and cloudpickle, so that nodes need only Python."""

from __future__ import annotations

import functools
import hashlib
import importlib.util
import io
import marshal
import os
import sys
from pathlib import Path

from .._system.machine import writable_cache
from .._system.streams import replace_file

_PACKAGE = Path(os.path.abspath(__file__)).parents[1]

# A fixed timestamp makes an archive reproducible with the same Python and zlib, which --memo relies on.
DATE = (1980, 1, 1, 0, 0, 0)


@functools.cache
def worker_file() -> str:
    """Returns the path of worker.pyz, which is built once per package version and interpreter."""
    archive = str(_PACKAGE.parent)
    if os.path.isfile(archive):
        return archive  # this is a worker itself
    sources = _sources()
    digest = hashlib.blake2b(sys.version.encode(), digest_size=12)
    for name, path in sources:
        digest.update(name.encode() + _read(path))
    target = os.path.join(writable_cache(), f"worker-{digest.hexdigest()}.pyz")
    if not os.path.exists(target):
        replace_file(target, _archive(sources))
    return target


def _bytecode(name: str, source: bytes) -> bytes:
    """Returns a hash-based .pyc file that is not checked against its source."""
    code = marshal.dumps(compile(source, name, "exec", dont_inherit=True))
    return importlib.util.MAGIC_NUMBER + b"\x01" + bytes(11) + code


def _read(path: str) -> bytes:
    with open(path, "rb", buffering=0) as file:
        return file.read()


def _sources() -> list[tuple[str, str]]:
    import cloudpickle  # imported late, since the meshnode command runs parts of this package without it

    found = []
    for package in (_PACKAGE, Path(cloudpickle.__file__).parent):
        paths = (f"{parent}/{name}" for parent, _, names in os.walk(package) for name in names if name.endswith(".py"))
        start = len(os.path.join(package.parent, ""))
        found += [(path[start:], path) for path in sorted(paths, key=lambda path: path.split("/"))]
    return found


def _archive(sources: list[tuple[str, str]]) -> bytes:
    """Returns the archive. It has bytecode for a fast start, and sources for tracebacks.

    It is compressed, because the node reads and hashes it for every pool and job.
    """
    import zipfile

    out = io.BytesIO()
    with zipfile.ZipFile(out, "w") as archive:
        for name, path in sources:
            data = _read(path)
            if name == "meshnode/_worker/main.py":  # it must run on any Python, even one without zlib
                archive.writestr(zipfile.ZipInfo("__main__.py", DATE), data)
                continue
            archive.writestr(zipfile.ZipInfo(name + "c", DATE), _bytecode(name, data), zipfile.ZIP_DEFLATED)
            archive.writestr(zipfile.ZipInfo(name, DATE), data, zipfile.ZIP_DEFLATED)
    return out.getvalue()
