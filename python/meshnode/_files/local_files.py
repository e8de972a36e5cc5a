"""Names local files to the node, in whose process a path may mean something else.

A request gets a path only once the node has shown that it finds the very same files there. Otherwise it gets the
path of a copy. The Go client follows the same rules; see internal/base/localfile.
"""

from __future__ import annotations

import base64
import contextlib
import mmap
import os
import shutil
import stat
import tempfile
from collections.abc import Iterable, Iterator
from typing import Any

from .._client import api
from ..errors import MeshError
from .contents import is_key

# The paths in one request, which stays below the node's limit.
_BATCH = 4096

# The number of symbolic links that Linux follows in one path.
_MAX_LINKS = 40

_BLOCK, _CHUNK = 512, 1 << 20


def absolute(path: str) -> str:
    """Is like os.path.abspath, but names the same file. After a link, .. is the parent of the link's target."""
    head, found, tail = os.path.join(path, "").rpartition("/../")
    if not found or os.path.realpath(head + found) == os.path.realpath(os.path.abspath(head + found)):
        return os.path.abspath(path)
    return os.path.normpath(os.path.realpath(head + found) + "/" + tail)


def size_of(path: str, status: os.stat_result) -> int:
    """Returns the length of a file's content. The files that the kernel generates claim 0 bytes or one page."""
    if stat.S_ISREG(status.st_mode) and status.st_size in (0, mmap.PAGESIZE):
        with contextlib.suppress(OSError), open(os.open(path, os.O_RDONLY | os.O_NONBLOCK), "rb") as file:
            size = len(file.read(_CHUNK) or b"")
            if os.fstat(file.fileno()).st_size == status.st_size:  # or an ordinary file is being written
                return size
    return status.st_size


def add(path: str, keep_ns: int) -> str:
    """Stores a file in the mesh for a time, and returns its CID."""
    with readable([path]) as paths:
        return str(api.finish("/v1/add", {"path": paths[path], "keep": keep_ns})["cid"])


def submit(route: str, spec: dict[str, Any]) -> Any:
    """Sends a job specification to a route, and returns the result. Its local paths must be absolute."""
    names = [*spec.get("files", ()), *spec.get("content", ()), *spec.get("data", ()), spec.get("record", "")]
    for stage in spec["stages"]:
        names += stage.get("inputs", ())
    with readable(filter(os.path.isabs, names)) as paths:

        def replaced(fields: dict[str, Any], *keys: str) -> dict[str, Any]:
            lists = {key: [paths.get(name, name) for name in fields[key]] for key in keys if key in fields}
            return {**fields, **lists}

        sent = replaced(spec, "files", "content", "data")
        sent["stages"] = [replaced(stage, "inputs") for stage in spec["stages"]]
        if spec.get("record") in paths:
            sent["record"] = paths[spec["record"]]
        return api.finish(route, sent)


def destination(path: str) -> str:
    """Returns the path at which the node must write, so that this process finds the result at path."""
    parent, name = os.path.split(absolute(path))
    parent = os.path.realpath(parent)
    if not _finds_same([parent]):
        raise MeshError(f"the node cannot write to {parent}, because it does not see that directory")
    return os.path.join(parent, name)


@contextlib.contextmanager
def readable(names: Iterable[str]) -> Iterator[dict[str, str]]:
    """Yields, for each name, a path at which the node reads the same content until the block ends."""
    paths = {name: absolute(name) for name in names}
    unseen = [name for name, path in paths.items() if not _is_shared(path)]
    if not unseen:
        yield paths
        return
    copies = {f"{index}{paths[name]}": paths[name] for index, name in enumerate(unseen)}
    with _copied(copies) as directory:
        yield {**paths, **{name: f"{directory}/{copy}" for name, copy in zip(unseen, copies)}}


def _is_shared(path: str) -> bool:
    """Reports whether the node can read path by itself."""
    if _is_private(path):
        return False
    entries = list(_entries(path))
    for entry in entries:
        with contextlib.suppress(OSError):  # the node reports it
            status = os.stat(entry)
            if size_of(entry, status) != status.st_size:
                return False
    return _finds_same(entries)


def _is_private(path: str) -> bool:
    """Follows an absolute path as the kernel does, and reports whether it enters /proc or /dev/fd."""
    at, rest, links = "/", path.split("/"), 0
    while rest and links <= _MAX_LINKS:
        at = os.path.normpath(os.path.join(at, rest.pop(0)))
        if at in ("/proc", "/dev/fd"):
            return True
        if os.path.islink(at):
            target = os.readlink(at)
            at = "/" if os.path.isabs(target) else os.path.dirname(at)
            rest[:0] = target.split("/")
            links += 1
    return False


def _entries(path: str) -> Iterator[str]:
    """Yields path and what is below it, parents first. Like a job, it skips the symbolic links there."""
    yield path
    for parent, directories, files in os.walk(path):
        below = (os.path.join(parent, name) for name in directories + files)
        yield from (entry for entry in below if not os.path.islink(entry))


def _identity(path: str) -> str:
    try:
        status = os.stat(path)
    except OSError:
        return ""
    return f"{status.st_dev}:{status.st_ino}" if os.access(path, os.R_OK) else ""


def _finds_same(paths: list[str]) -> bool:
    """Reports whether the node finds the same files as this process. The paths after the first are below it."""
    for start in range(0, len(paths), _BATCH):
        batch = paths[start : start + _BATCH]
        encoded = [base64.b64encode(os.fsencode(path)).decode() for path in batch]
        try:
            found = api.call("/v1/local/identify", {"paths": encoded})
        except api.NodeError as e:
            if e.code == "sandboxed":  # the node will refuse every path
                return True
            raise
        for path, identity in zip(batch, found):
            just_removed = path != paths[0] and not os.path.lexists(path)
            if identity != _identity(path) and not just_removed:
                return False
    return True


@contextlib.contextmanager
def _copied(sources: dict[str, str]) -> Iterator[str]:
    """Yields a directory that the node can read. Each key is the name in it of the copy of a path."""
    files = {}
    for name, path in sources.items():
        for entry in _entries(path):
            if is_key(os.path.realpath(entry)):  # the node might not recognize a copy
                raise MeshError(f"{entry} must not be sent, because its readers can impersonate a node")
            if entry != path and not os.path.isdir(entry) and not os.path.isfile(entry):
                raise MeshError(f"{entry} is neither a file nor a directory: remove it, or copy its data to a file")
            files[name + entry[len(path) :]] = entry
    with contextlib.closing(api.Upload(api.connect(), "/v1/local/copies")) as upload:
        for piece in _tar(files):
            upload.send(piece)
        yield upload.hold()["path"]


def _tar(files: dict[str, str]) -> Iterator[bytes]:
    """Yields the pieces of a tar file that has each path under a name."""
    import tarfile  # slow to import, and rarely needed

    for name, path in files.items():
        status = os.stat(path)
        header = tarfile.TarInfo(name)
        header.mode, header.mtime = stat.S_IMODE(status.st_mode), int(status.st_mtime)
        if stat.S_ISDIR(status.st_mode):
            header.type = tarfile.DIRTYPE
            yield header.tobuf(tarfile.PAX_FORMAT)
            continue
        with open(path, "rb") as file, tempfile.TemporaryFile() as spool:  # the header needs the true size
            shutil.copyfileobj(file, spool)
            header.size = spool.tell()
            spool.seek(0)
            yield header.tobuf(tarfile.PAX_FORMAT)
            while piece := spool.read(_CHUNK):
                yield piece
        yield bytes(-header.size % _BLOCK)
    yield bytes(2 * _BLOCK)
