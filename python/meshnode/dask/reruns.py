"""Refuses to run a task again when its files show that the result would be wrong."""

from __future__ import annotations

import os
import stat
from collections.abc import Iterable
from typing import Any

from ..errors import MeshError
from ..fsspec import tree
from .named_files import Named


class Reruns:
    """What the tasks of one graph have done with files. Tasks are identified by their numbers."""

    def __init__(self) -> None:
        self._versions: dict[Named, Any] = {}  # of the sources of persisted results
        self._appenders: dict[tuple[str, str], set[int]] = {}  # since the file was last truncated

    def remember_sources(self, files: Iterable[Named]) -> None:
        for file in files:
            if file not in self._versions and (not file.mode or "r" in file.mode):
                self._versions[file] = _version(file)

    def check_sources(self, files: Iterable[Named]) -> None:
        for file in files:
            if (version := self._versions.get(file)) is not None and version != _version(file):
                raise MeshError(
                    f"a persisted partition was lost with its worker, and cannot be recomputed because {file} "
                    "has changed or is gone: read and persist the data again"
                )

    def sending(self, task: int, files: Iterable[Named]) -> None:
        """Records that a task may run, or raises an error if it would repeat an append."""
        for file in sorted(files, key=lambda file: "w" not in file.mode):
            if "w" in file.mode:
                self._appenders.pop(file[:2], None)
            elif "a" in file.mode:
                appenders = self._appenders.setdefault(file[:2], set())
                if task in appenders:
                    raise MeshError(
                        f"{file} may be incomplete: a worker was lost after it got a task that appends to it, and "
                        "another attempt could duplicate rows. Write it again, or write one file per partition"
                    )
                appenders.add(task)

    def returned(self, task: int, files: Iterable[Named]) -> None:
        """Records that a worker has given a task back without starting it."""
        for file in files:
            self._appenders.get(file[:2], set()).discard(task)


def _version(file: Named) -> Any:
    """Returns a value that changes with a file's content, or None if there is no such file or value."""
    if file.place == "mesh":
        try:
            entry = tree.stat(file.path, follow=True)
        except (FileNotFoundError, NotADirectoryError):
            return None
        return entry["cid"] if entry["kind"] == "file" else None
    if file.place != "file":
        return None
    try:
        status = os.stat(file.path)
    except OSError:
        return None
    return (status.st_size, status.st_mtime_ns) if stat.S_ISREG(status.st_mode) else None
