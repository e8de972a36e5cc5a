"""This program's interpreter as files, if it is one that works at any path: conda's or uv's."""

from __future__ import annotations

import functools
import glob
import hashlib
import json
import os
import re
import sys
import sysconfig
from collections.abc import Iterable
from typing import Any, NamedTuple

from .._files import contents
from .._files.contents import Archive, FileSet
from .._system.machine import writable_cache
from .._system.streams import replace_file
from . import environments, wheel_tags

VERSION = "%d.%d" % sys.version_info[:2]
EXECUTABLE = f"bin/python{VERSION}"

# Lists the path to replace in an installation, and its links; see the Go package
# internal/feature/environments/relocate.
MANIFEST = ".meshnode-links"

# The variable in which a worker's command has an Offer.
VARIABLE = "MESHNODE_PYTHON"

# No program needs these files, nor those of the conda packages that manage environments or serve notebooks.
_UNNEEDED = re.compile(r"share/(man|doc|info|gtk-doc|jupyter)/|(.*/)?__pycache__/|lib/python[\d.]+t?/(test|idlelib)/")
_TOOLS = re.compile(r"(conda|mamba|libmamba|anaconda|jupyterlab|notebook|spyder).*")
# Only a compiler needs these. Python's own headers always travel, because Triton compiles against them at run time.
_FOR_COMPILERS = re.compile(r"include/(?!python\d)|.*\.a$")
_COMPILERS = re.compile(r"(gcc|gxx|gfortran|clang|cuda-nvcc|cython|triton).*")

# What uv's builds need of glibc, and conda's at least.
_GLIBC = 2, 17


class Offer(NamedTuple):
    """Tells a worker that it can get the program's interpreter."""

    prefix: str  # of a conda environment that workers must use; "" if any Python of this version will do
    system: str
    arch: str
    release: list[int]  # the oldest that will do
    sets: list[Any] = []  # the fields of an Archive for each set, or none if the program must be asked  # noqa: RUF012

    def encode(self) -> str:
        return json.dumps(self)

    def fits(self, platform: wheel_tags.Platform | None = None) -> bool:
        """Reports whether a platform, by default this machine's, can run the interpreter."""
        there = platform or wheel_tags.current()
        return (there.system, there.arch) == (self.system, self.arch) and list(there.release) >= self.release

    def archives(self) -> list[Archive]:
        return [Archive(*fields) for fields in self.sets]


class Installation(NamedTuple):
    """The files of an interpreter or of a conda environment."""

    title: str
    root: str
    files: list[str]
    manifest: str  # the path of its MANIFEST

    def locations(self) -> dict[str, str]:
        """Returns the local path of each file."""
        return {**{name: f"{self.root}/{name}" for name in self.files}, MANIFEST: self.manifest}

    def read(self) -> FileSet:
        moved = {MANIFEST: self.manifest}
        found = contents.read(self.root, [*self.files, MANIFEST], contents.memos(), self.title, moved)
        return FileSet(self.title, self.root, found, moved)


def received() -> Offer | None:
    """Returns the offer in this worker's command."""
    return Offer(*json.loads(os.environ[VARIABLE])) if os.environ.get(VARIABLE) else None


@functools.cache
def offer() -> Offer | None:
    """Describes this program's interpreter, or returns None if it cannot travel."""
    root, here = sys.base_prefix, wheel_tags.current()
    movable = sysconfig.get_config_var("PYTHON_BUILD_STANDALONE") or os.path.isfile(f"{root}/BUILD")
    movable = movable or re.search(rf"/uv/python/cpython-{VERSION}[^/]*$", os.path.realpath(root))
    records = conda_records(root)
    if not (movable or "python" in records) or not os.path.exists(os.path.join(root, EXECUTABLE)):
        return None
    whole = bool(records) and sys.prefix == root
    needs = [line for record in _packages(records, whole).values() for line in record["depends"]]
    oldest = [tuple(map(int, m.groups())) for line in needs if (m := re.match(r"__glibc >=(\d+)\.(\d+)", line))]
    release = max([_GLIBC, *oldest]) if here.system == "glibc" else here.release[:1]
    return Offer(root * whole, here.system, here.arch, list(release))


def file_sets() -> list[FileSet]:
    """Returns the interpreter alone, and then its whole conda environment if workers must use that."""
    found = offer()
    return [alone(), *([installation(True).read()] if found and found.prefix else [])]


@functools.cache
def alone() -> FileSet:
    """Returns the interpreter without packages."""
    return installation(False).read()


def installation(whole: bool, root: str = "") -> Installation:
    """Lists an interpreter without packages, or its whole conda environment. The default is this program's."""
    root = root or sys.base_prefix
    return _conda(root, whole) if whole or conda_records(root) else _standalone(root)


def _standalone(root: str) -> Installation:
    """Returns the files of one of uv's interpreters."""
    walk = [*os.walk(os.path.join(root, "lib")), *os.walk(os.path.join(root, "include"))]
    paths = [
        os.path.relpath(f"{parent}/{name}", root) for parent, directories, files in walk for name in directories + files
    ]
    paths += [EXECUTABLE, f"bin/{environments.PYTHON}"]  # in a free-threaded build, the first is a link to the second
    needed = (path for path in paths if "/site-packages/" not in path and not _FOR_COMPILERS.match(path))
    return _list(f"Python {VERSION}", root, needed, "")


def conda_records(root: str) -> dict[str, str]:
    """Returns the path of each conda package's record, by name."""
    paths = glob.glob(os.path.join(glob.escape(root), "conda-meta", "*-*-*.json"))
    return {os.path.basename(path).rsplit("-", 2)[0]: path for path in sorted(paths)}


@functools.cache
def conda_record(path: str) -> dict[str, Any]:
    """Reads a record. Its path has the package's version and build, so it does not change."""
    with open(path, "rb") as file:
        record = json.load(file)
    defaults = {"depends": [], "files": [], "version": "", "build": "", "url": ""}
    return {field: record.get(field) or default for field, default in defaults.items()}


def _packages(installed: dict[str, str], whole: bool) -> dict[str, dict[str, Any]]:
    """Returns the records of the conda packages that the program may need, or of those that the interpreter does."""
    found = [name for name in installed if (not _TOOLS.fullmatch(name) if whole else name == "python")]
    for name in () if whole else found:
        needed = (line.split()[0] for line in conda_record(installed[name])["depends"])
        found += [other for other in needed if other in installed and other not in (*found, "pip")]
    return {name: conda_record(installed[name]) for name in found}


def _conda(root: str, whole: bool) -> Installation:
    records = _packages(conda_records(root), whole)
    compiles = whole and any(map(_COMPILERS.fullmatch, records))
    paths = (path for record in records.values() for path in record["files"])
    needed = (path for path in paths if compiles or not _FOR_COMPILERS.match(path))
    title = f"the conda environment {os.path.basename(sys.base_prefix)}" if whole else f"Python {VERSION}"
    return _list(title, root, needed, root)


def _list(title: str, root: str, paths: Iterable[str], replaced: str) -> Installation:
    files, lines, real = [], [replaced], os.path.realpath(root)
    for path in sorted({path for path in paths if not _UNNEEDED.match(path) and "\n" not in path}):
        if os.path.islink(full := f"{real}/{path}") and (target := os.path.realpath(full)).startswith(real + os.sep):
            lines += [os.path.relpath(target, os.path.dirname(full)), path]
        else:
            files.append(path)
    return Installation(title, root, files, _saved(os.fsencode("".join(line + "\n" for line in lines))))


def _saved(manifest: bytes) -> str:
    """Returns the path of a file with a manifest. It is written once, so that the set's digest is remembered."""
    path = os.path.join(writable_cache(), f"links-{hashlib.sha256(manifest).hexdigest()[:32]}")
    if not os.path.exists(path):
        replace_file(path, manifest)
    return path
