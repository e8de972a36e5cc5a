"""Serves the program's disk to workers, but only the paths that the running computation names."""

from __future__ import annotations

import os
import pathlib
from collections.abc import Iterable
from typing import Any, Callable

from fsspec.implementations.local import LocalFileSystem

from .._wire.link import Link
from ..errors import MeshError
from .local_files import FORWARDED
from .named_files import Named


class FileServer:
    """The thread of the computation calls allow and reset, and any thread may handle a request."""

    def __init__(self) -> None:
        self._readable: set[str] = set()  # real paths, each with all that is below it
        self._writable: set[str] = set()
        self.requests: dict[str, Callable[..., Any]] = {
            "dask_filesystem": self._call,
            "dask_open": self._open,
            "dask_read": self._read,
            "dask_write": self._write,
        }

    def allow(self, files: Iterable[Named]) -> None:
        """Serves files until reset is called. A path without a mode is writable unless it is an existing file."""
        for file in files:
            if file.place == "file":
                path = os.path.realpath(file.path)
                self._readable.add(path)
                if _writes(file.mode) if file.mode else not os.path.isfile(path):
                    self._writable.add(path)

    def reset(self) -> None:
        self._readable, self._writable = set(), set()

    def _check(self, path: Any, write: bool) -> str:
        """Returns the absolute form of an allowed path."""
        absolute: str = LocalFileSystem._strip_protocol(path)
        real = pathlib.PurePath(os.path.realpath(absolute))
        if (self._writable if write else self._readable).isdisjoint(map(str, (real, *real.parents))):
            # It is no OSError, because fsspec would take that for a missing file in a listing.
            raise MeshError(
                f"a worker may not {'write' if write else 'read'} {absolute} on the program's disk, because the "
                f"computation does not name it{' as an output' * write}: pass the result of fsspec.open to the task, "
                "or use a mesh:// URL"
            )
        return absolute

    def _call(self, link: Link, method: str, args: Any, options: Any) -> Any:
        changes = FORWARDED[method]
        if len(args) < len(changes):
            raise TypeError(f"pass the paths to {method} as positional arguments")
        paths = [
            [self._check(one, write) for one in path] if isinstance(path, list) else self._check(path, write)
            for path, write in zip(args, changes)
        ]
        return getattr(LocalFileSystem(), method)(*paths, *args[len(changes) :], **options)

    def _open(self, link: Link, path: str, mode: str, make_parents: bool) -> int:
        path = self._check(path, _writes(mode))
        if make_parents and "r" not in mode:
            os.makedirs(os.path.dirname(path), exist_ok=True)
        with open(path, mode) as file:
            return os.fstat(file.fileno()).st_size

    def _read(self, link: Link, path: str, offset: int, count: int) -> bytes:
        with open(self._check(path, False), "rb") as file:
            file.seek(offset)
            data = file.read(count)
        if len(data) < count:
            raise OSError(f"{path} was truncated while a task was reading it")
        return data

    def _write(self, link: Link, path: str, offset: int, data: bytes) -> int:
        with open(self._check(path, True), "r+b") as file:
            file.seek(offset)
            return file.write(data)


def _writes(mode: str) -> bool:
    return "r" not in mode or "+" in mode
