"""Makes a local path mean the program's disk on every worker.

Dask resolves a path in the program, and puts a local filesystem object into its tasks. A worker on
another machine would read and write its own disk with it. Such a worker therefore gets a filesystem
that forwards each operation to the program (see file_server). Zarr's stores use no such object, and
are refused.
"""

from __future__ import annotations

import functools
import io
import pickle
import sys
from typing import Any

from fsspec import AbstractFileSystem
from fsspec.implementations.local import LocalFileSystem

from .._pickling.blobs import PIECE, pipelined
from .._pickling.split_pickles import Call
from .._system.machine import node_name
from .._wire.link import Link
from ..errors import MeshError

# For each forwarded method, whether it changes each of its leading arguments, which are paths.
FORWARDED = {
    **dict.fromkeys(("info", "ls", "exists", "isdir", "isfile", "modified", "created"), (False,)),
    **dict.fromkeys(("mkdir", "makedirs", "rmdir", "rm", "rm_file"), (True,)),
    "cp_file": (False, True),
    "mv": (True, True),
}

# Zarr takes a missing chunk for one that holds the fill value, so another disk would yield zeros.
_ZARR_STORES = ("LocalStore", "DirectoryStore", "NestedDirectoryStore")

# The link to the program, in a worker that does not share its disk.
_program: Link | None = None


def is_local(obj: Any) -> bool:
    """Reports whether obj is a filesystem, or a Parquet fragment, that reduce gives access to the program's disk."""
    kind = type(obj)
    if kind.__name__ == "FragmentWrapper" and kind.__module__.startswith("dask."):
        return any(
            type(field) is bytes and field == pickle.dumps(_arrow_filesystem()) for field in obj.__reduce__()[1][-1]
        )
    if kind in (LocalFileSystem, _SharedFileSystem):
        return True
    return kind.__name__ == "LocalFileSystem" and kind.__module__.startswith("pyarrow.")


def reduce(packer: Any, obj: Any) -> Any:
    """Pickles the local filesystems of fsspec and pyarrow for a worker."""
    kind = type(obj)
    if kind is LocalFileSystem:
        return _filesystem, (obj.auto_mkdir,)
    if kind.__name__ == "LocalFileSystem" and kind.__module__.startswith("pyarrow."):
        return _arrow_filesystem, ()
    if kind.__name__ == "FragmentWrapper" and kind.__module__.startswith("dask."):  # it pickles its filesystem itself
        rebuild, (*arguments, fields) = obj.__reduce__()
        local, portable = pickle.dumps(_arrow_filesystem()), pickle.dumps(Call(_arrow_filesystem))
        return rebuild, (*arguments, tuple(portable if type(f) is bytes and f == local else f for f in fields))
    if kind.__name__ in _ZARR_STORES and kind.__module__.startswith("zarr."):
        return _zarr_store, (pickle.dumps(obj),)
    return NotImplemented


def prepare_worker(program: Link | None) -> None:
    """Sets the link on which to forward operations, or None if this worker shares the program's disk."""
    global _program
    _program = program


def check_shared(action: str, remedy: str) -> None:
    """Raises an error unless this worker shares the program's disk."""
    if _program is not None:
        raise MeshError(f"cannot {action} on {node_name()}, which does not share the program's disk: {remedy}")


def add_hint(error: FileNotFoundError) -> None:
    """Explains the failure of a task that opens a path itself."""
    if _program is not None and sys.version_info >= (3, 11):
        error.add_note(
            f"{node_name()} does not share the program's disk. Unless Dask opens the file, "
            "use a mesh:// URL, or list the file under meshnode.files in Dask's configuration."
        )


def _filesystem(auto_mkdir: bool) -> Any:
    return (_SharedFileSystem if _program is None else _ForwardingFileSystem)(auto_mkdir)


def _zarr_store(pickled: bytes) -> Any:
    check_shared("use a Zarr array with a local path", "use a mesh:// URL")
    return pickle.loads(pickled)


def _arrow_filesystem() -> Any:
    from pyarrow import fs

    return fs.LocalFileSystem() if _program is None else fs.PyFileSystem(fs.FSSpecHandler(_filesystem(False)))


class _SharedFileSystem(LocalFileSystem):  # type: ignore[misc]
    """The program's disk, for a process that shares it. A result may carry it to one that does not."""

    def __reduce__(self) -> Any:
        return _filesystem, (self.auto_mkdir,)


class _ForwardingFileSystem(AbstractFileSystem):  # type: ignore[misc]
    """The program's disk, for a worker that does not share it."""

    protocol = "meshnode-program"  # libraries bypass a filesystem whose protocol is "file"
    root_marker = "/"

    def __init__(self, auto_mkdir: bool) -> None:
        super().__init__()
        assert _program is not None
        self.auto_mkdir = auto_mkdir
        self._link = _program
        for method in FORWARDED:
            setattr(self, method, functools.partial(self._forward, method))

    @classmethod
    def _strip_protocol(cls, path: Any) -> Any:
        return LocalFileSystem._strip_protocol(path)

    def _forward(self, method: str, *args: Any, **options: Any) -> Any:
        return self._link.ask("dask_filesystem", method, args, options)

    def _open(self, path: str, mode: str = "rb", **options: Any) -> Any:
        file = _File(self._link, path, mode, self.auto_mkdir)
        buffered = io.BufferedRandom if "+" in mode else io.BufferedReader if "r" in mode else io.BufferedWriter
        return buffered(file, PIECE)

    def __reduce__(self) -> Any:
        return _filesystem, (self.auto_mkdir,)


class _File(io.RawIOBase):
    """A file of the program. Each request names the path, so a worker's death leaves nothing open."""

    def __init__(self, link: Link, path: str, mode: str, make_parents: bool) -> None:
        self.name, self.mode = path, mode
        self._link = link
        self._size: int = link.ask("dask_open", path, mode, make_parents)
        self._position = self._size if "a" in mode else 0

    def readable(self) -> bool:
        return "r" in self.mode or "+" in self.mode

    def writable(self) -> bool:
        return "r" not in self.mode or "+" in self.mode

    def seekable(self) -> bool:
        return True

    def seek(self, offset: int, whence: int = io.SEEK_SET) -> int:
        self._position = max(0, offset + (0, self._position, self._size)[whence])
        return self._position

    def readinto(self, target: Any) -> int:
        view, start = memoryview(target).cast("B"), self._position
        end = min(self._size, start + len(view))
        requests = (("dask_read", self.name, at, min(PIECE, end - at)) for at in range(start, end, PIECE))
        for data in pipelined(self._link, requests):
            view[self._position - start : self._position - start + len(data)] = data
            self._position += len(data)
        return self._position - start

    def readall(self) -> bytes:
        return self.read(max(0, self._size - self._position)) or b""

    def write(self, data: Any) -> int:
        view, start = memoryview(data).cast("B"), self._position
        offsets = range(0, len(view), PIECE)
        requests = (("dask_write", self.name, start + at, bytes(view[at : at + PIECE])) for at in offsets)
        self._position += sum(pipelined(self._link, requests))
        self._size = max(self._size, self._position)
        return len(view)
