"""Lists the files of a table, and stores the local ones in the mesh."""

from __future__ import annotations

import os
import re
import shutil
from collections.abc import Iterable
from typing import NamedTuple

import duckdb

from .._files import local_files
from .._files.contents import is_key
from ..errors import QueryError
from ..fsspec import MeshFileSystem
from ..spark._runner import Runner
from . import references
from .content import LOCAL, SHARED, Content, LocalContent, Readable
from .exchange import literal

# Smaller local files are stored together, because a job has room for few CIDs.
_MIN_ALONE = 16 << 20

_SCHEME = re.compile(r"(mesh):|(file)://|([a-z][a-z0-9+.-]+)://", re.IGNORECASE)


class File(NamedTuple):
    name: str  # the URL of a shared file, or a local path as the query spells it
    size: int
    cid: str = ""  # of a shared file
    local: str = ""  # the absolute path of any other
    modified: int = 0  # of a local file

    @property
    def url(self) -> str:
        """The name under which tasks read it."""
        return LOCAL + self.name if self.local else self.name

    @property
    def pattern(self) -> str:
        """The name under which the driver reads it."""
        return _escaped(self.name) if self.local else self.name

    @property
    def content(self) -> Readable:
        """What the driver reads under its URL."""
        return LocalContent(self.local, self.size) if self.local else Content(self.cid, 0, self.size)

    def head(self, size: int) -> bytes:
        return self.content.read(self.url, 0, size)


def match(connection: duckdb.DuckDBPyConnection, pattern: str, kind: str) -> list[File]:
    """Returns the files of a path, a pattern or a directory, in order. kind is a format, or "" if it is unknown."""
    scheme = _SCHEME.match(pattern)
    if scheme and scheme[3]:
        raise QueryError(f"cannot read {pattern}: copy the data with meshnode put, and use a mesh:// path")
    if scheme and scheme[1]:
        found, directory = _shared("/" + pattern[scheme.end() :].lstrip("/"))
    else:
        found, directory = _local(connection, os.path.expanduser(pattern[scheme.end() :] if scheme else pattern))
    if directory:  # writers leave markers and checksums beside their data
        found = [file for file in found if not re.search(r"(^|/)[._][^/=]*(/|$)", file.name[len(directory) :])]
        found = [file for file in found if kind and references.format_of(file.name) == kind] or found
    if not found:
        raise QueryError(f"no file matches {pattern}")
    return found


def _shared(path: str) -> tuple[list[File], str]:
    """Returns the files, and the name of their directory if the path is one."""
    tree = MeshFileSystem()
    is_directory = tree.isdir(path)
    infos = tree.find(path, detail=True) if is_directory or tree.isfile(path) else tree.glob(path, detail=True)
    files = [(name, info) for name, info in sorted(infos.items()) if info["type"] == "file"]
    directory = SHARED + path[1:] if is_directory else ""
    return [File(SHARED + name[1:], info["size"], info["cid"]) for name, info in files], directory


def _local(connection: duckdb.DuckDBPyConnection, path: str) -> tuple[list[File], str]:
    directory = os.path.join(path, "") if os.path.isdir(path) else ""
    if os.path.exists(path) and not directory:
        names = [path]
    else:
        pattern = _escaped(directory) + "**" if directory else path
        names = [name for (name,) in connection.execute(f"FROM glob({literal(pattern)}) ORDER BY ALL").fetchall()]
    return [local(name) for name in names], directory


def _escaped(path: str) -> str:
    """Returns a pattern that matches only a local path."""
    return re.sub(r"[*?[]", r"[\g<0>]", path)


def local(name: str) -> File:
    if not os.path.isfile(name):
        raise QueryError(f"{name} is not a regular file: copy its data to one")
    if is_key(name):
        raise QueryError(f"a query must not read {name}, because its readers can impersonate a node")
    status = os.stat(name)
    if local_files.size_of(name, status) != status.st_size:
        raise QueryError(f"the size of {name} is not that of its content: copy its data to an ordinary file")
    return File(name, status.st_size, "", local_files.absolute(name), status.st_mtime_ns)


def check_unchanged(file: File) -> None:
    """Raises QueryError if a local file is no longer as it was listed."""
    if file.local and ((status := os.stat(file.local)).st_size, status.st_mtime_ns) != (file.size, file.modified):
        raise QueryError(f"{file.name} has changed since the query was prepared: run it again")


def store(runner: Runner, files: Iterable[File]) -> tuple[dict[str, Content], set[str]]:
    """Returns the content of each URL, and the CIDs of the local files, which the job must retain."""
    unique = {file.url: file for file in files}
    contents = {url: Content(file.cid, 0, file.size) for url, file in unique.items() if not file.local}
    locals_ = [file for file in unique.values() if file.local]
    offsets, pack = {}, runner.scratch()
    try:
        with open(pack, "wb") as target:
            for file in locals_:
                if file.size >= _MIN_ALONE:
                    contents[file.url] = Content(runner.shipment.add(file.local, file), 0, file.size)
                else:
                    offsets[file] = target.tell()
                    with open(file.local, "rb") as source:
                        shutil.copyfileobj(source, target)
                check_unchanged(file)
        cid = runner.shipment.add(pack) if offsets else ""
    finally:
        os.remove(pack)
    contents.update({file.url: Content(cid, offset, file.size) for file, offset in offsets.items()})
    return contents, {contents[file.url].cid for file in locals_}
