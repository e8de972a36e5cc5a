"""The node's routes for the shared tree, with the errors of a filesystem.

Only a definite answer of the node becomes FileNotFoundError. Paths are absolute and normalized.
"""

from __future__ import annotations

import contextlib
import errno
import json
import os
import socket
import urllib.parse
from collections.abc import Iterator
from typing import Any

from .._client import api, content, node
from .._files import lookups
from ..errors import MeshError, NotRunningError

# A file, directory or link, as in the response of /v1/fs/stat.
Entry = dict[str, Any]

# The errors that mean that a path does not exist.
MISSING = (FileNotFoundError, NotADirectoryError)

# The size of the pieces of a whole file. It covers several blocks, so that the node fetches them together.
_PIECE = 4 << 20

# The error numbers of the API's codes. OSError chooses the subclass.
_NUMBERS = {
    "not_exist": errno.ENOENT,
    "exist": errno.EEXIST,
    "not_folder": errno.ENOTDIR,
    "is_folder": errno.EISDIR,
    "not_empty": errno.ENOTEMPTY,
    "disk_full": errno.ENOSPC,
    "sandboxed": errno.EACCES,
    "removed": errno.EACCES,
    "bad_input": errno.EINVAL,
}


class UnavailableError(MeshError, OSError):
    """The nodes that hold a name or its content cannot be reached. The path may well exist."""


class ChangedError(MeshError, OSError):
    """Other writers kept changing a path, so the operation did not take effect."""


def error(number: int, path: str, text: str = "") -> OSError:
    """Returns the subclass of OSError for an error number."""
    return OSError(number, text or os.strerror(number), url(path))


def url(path: str) -> str:
    return "mesh:/" + path


def stat(path: str, follow: bool = False) -> Entry:
    """Describes a path. With follow, the entry is that of a link's target, and has the target's path."""
    entry: Entry = _call("stat", path, follow=follow)
    return entry


def lookup(path: str) -> Entry | None:
    """Is like stat, but returns None for a path that does not exist."""
    try:
        return stat(path)
    except MISSING:
        return None


def children(path: str) -> list[Entry]:
    return _call("list", path) or []


def change(route: str, path: str, **fields: Any) -> None:
    """Calls one of the routes that change names, such as mkdir."""
    with _translated(path):
        # The whole response is read first, so that an error's traceback keeps no connection open.
        list(api.messages(list(_request(route, path=path, **fields))))


def make_parents(path: str) -> None:
    change("mkdir", path.rpartition("/")[0] or "/", all=True)


def read(entry: Entry, start: int, end: int) -> bytes:
    """Returns a range of the content that an entry names, whatever its path holds now."""
    end = min(end, entry["size"])
    with _translated(entry["path"]):
        data = content.read(entry["cid"], start, end, _connect)
    if len(data) < end - start:
        raise error(errno.EIO, entry["path"], "the content is shorter than the size in the file's entry")
    return data


def pieces(entry: Entry) -> Iterator[bytes]:
    """Yields all of that content."""
    return (read(entry, start, start + _PIECE) for start in range(0, entry["size"], _PIECE))


def retain(holder: str, epoch: int, cids: list[str]) -> None:
    """Replaces the content that a holder keeps from being collected."""
    with _translated("/"):
        b"".join(_request("retain", holder=holder, epoch=epoch, roots=cids, full=True))


class Upload:
    """A file on its way to the node. Nothing appears at its path before finish."""

    def __init__(self, info: Entry) -> None:
        self._path = info["path"]
        make_parents(self._path)
        query = urllib.parse.urlencode({"info": json.dumps(info, ensure_ascii=False)})
        with _translated(self._path):
            self._upload = api.Upload(_connect(), f"/v1/fs/write?{query}")

    def send(self, data: bytes | bytearray | memoryview) -> None:
        with _translated(self._path):
            self._upload.send(data)

    def finish(self) -> None:
        """Publishes the file, and returns once it is replicated."""
        with _translated(self._path):
            self._upload.finish()

    def close(self) -> None:
        self._upload.close()


def _call(route: str, path: str, **fields: Any) -> Any:
    lookups.shared_read(path, route == "list")
    with _translated(path):
        return json.loads(b"".join(_request(route, path=path, **fields)))


def _request(route: str, **body: Any) -> Iterator[bytes]:
    return api.request(_connect(), f"/v1/fs/{route}", body)


def _connect() -> socket.socket:
    def attempt() -> socket.socket:
        if (connection := node.connect_running(api.directory())) is None:
            raise NotRunningError(
                f"mesh:// needs a node, and none runs in {api.directory()}: start it with meshnode start"
            )
        return connection.socket

    return api.retried(attempt) if "MESHNODE_NODE" in os.environ else attempt()


@contextlib.contextmanager
def _translated(path: str) -> Iterator[None]:
    try:
        yield
    except api.NodeError as e:
        if e.code in _NUMBERS:
            raise error(_NUMBERS[e.code], path, str(e)) from None
        if e.code == "changed":
            raise ChangedError(f"{url(path)}: {e}") from None
        if e.code in ("not_found", "unreachable", "maybe"):  # not_found is about content, not names
            hint = "to find the nodes that are offline, run: meshnode peer ls"
            raise UnavailableError(f"{url(path)} is unavailable: {e}; {hint}") from None
        raise error(errno.EIO, path, str(e)) from None
