"""Finds the files that a task names, so that the program knows which ones it may serve."""

from __future__ import annotations

import functools
import gc
import os
import pathlib
import types
from collections.abc import Iterator
from typing import Any, NamedTuple

from dask._task_spec import Task
from fsspec.core import OpenFile
from fsspec.mapping import FSMap

from ..fsspec import MeshFileSystem
from . import local_files

_CONTAINERS = (list, tuple, set, frozenset, dict, functools.partial, types.MethodType, types.CellType)

# The search enters only the objects of these packages. Others could lead to anything in the program.
_PACKAGES = ("dask", "toolz", "cytoolz")


class Named(NamedTuple):
    """A path in a task."""

    place: str  # "file", "mesh", or the protocol of another filesystem
    path: str
    mode: str  # of fsspec.open, or "" for a path that is passed next to its filesystem

    def __str__(self) -> str:
        return self.path if self.place == "file" else f"{self.place}://{self.path.lstrip('/')}"


def is_relevant(obj: Any) -> bool:
    """Reports whether a task that contains obj is worth searching."""
    return isinstance(obj, (OpenFile, FSMap)) or _is_zarr_store(obj) or bool(_place(obj))


def find(task: Any) -> set[Named]:
    """Returns a task's results of fsspec.open, and the absolute paths that it passes next to a filesystem.

    Each of the calls that Dask has fused is searched on its own, so that a string in a filter, for
    example, is not taken for a path of the reader.
    """
    named, calls = set(), [task]
    while calls:
        places, paths = set(), set()
        for obj in _contents(calls.pop()):
            if type(obj) is Task:
                calls.append(obj)
            elif isinstance(obj, OpenFile):
                protocol = obj.fs.protocol if isinstance(obj.fs.protocol, str) else obj.fs.protocol[0]
                named.add(Named(_place(obj.fs) or protocol, obj.path, obj.mode))
            elif _is_zarr_store(obj):
                read_only = getattr(obj, "read_only", False) or getattr(obj, "mode", "") == "r"
                named.add(Named(_place(obj.fs), obj.path, "r" if read_only else "r+"))
            elif isinstance(obj, FSMap):
                named.add(Named(_place(obj.fs), obj.root, "r+"))
            elif isinstance(obj, (str, pathlib.PurePath)):
                paths.add(os.fspath(obj).removeprefix("file://"))
            elif type(obj).__name__.endswith("FileFragment"):
                places.add(_place(obj.filesystem))
                paths.add(obj.path)
            else:
                places.add(_place(obj))
        absolute = [path for path in paths if path.startswith("/") and path.strip("/.") and "\0" not in path]
        named.update(Named(place, path, "") for place in places if place for path in absolute)
    return named


def _is_zarr_store(obj: Any) -> bool:
    return type(obj).__name__ in ("FsspecStore", "FSStore") and type(obj).__module__.startswith("zarr.")


def _place(obj: Any) -> str:
    if type(obj).__name__ == "AsyncFileSystemWrapper":
        return _place(obj.sync_fs)
    if local_files.is_local(obj):
        return "file"
    return "mesh" if isinstance(obj, MeshFileSystem) else ""


def _contents(call: Any) -> Iterator[Any]:
    """Yields the objects that a call consists of, without entering the calls nested in it."""
    seen, stack = {id(call)}, list(_parts(call))
    while stack:
        obj = stack.pop()
        if id(obj) not in seen:
            seen.add(id(obj))
            yield obj
            if type(obj) is not Task:
                stack += _parts(obj)


def _parts(obj: Any) -> Any:
    if isinstance(obj, types.FunctionType):
        return obj.__closure__ or ()
    if type(obj).__name__ == "frozendict":
        return obj.values()
    if isinstance(obj, _CONTAINERS) or str(type(obj).__module__).partition(".")[0] in _PACKAGES:
        return gc.get_referents(obj)
    return ()
