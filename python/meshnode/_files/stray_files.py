"""Warns about files that tasks leave where they are lost, and about those that they lack."""

from __future__ import annotations

import functools
import os
import time
from collections.abc import Collection, Container, Iterable
from typing import Callable

from .._system import sandbox
from .._system.machine import cache_directory
from .._system.output import report
from .lookups import CODE, ENVIRONMENT

# The subdirectory of a worker for the temporary files of this package.
SCRATCH = ".scratch"

# A worker stops looking once it has found this many, since each look lists the changed directories.
MAX_FILES = 500
_MAX_NAMED = 20

# The most warnings of one pool or job about paths that tasks lacked.
_MAX_UNSENT = 5

# A directory can change again without getting a newer timestamp for this long.
_TIMESTAMP_NS = 50_000_000


class Watcher:
    """Finds the files that tasks create in this process's directory root, except in its present subdirectories.

    In a sandbox, that includes their home directory. Hidden entries at the top of either are the state of
    tools, and do not count. Files are named relative to working, and those under mirror by their paths on the
    program's machine.
    """

    def __init__(self, root: str, working: str, mirror: str, ignored: Container[str]) -> None:
        self._roots = [root, os.environ["HOME"]] if sandbox.active() else [root]
        self.working = working
        self._mirror = mirror
        self._ignored = ignored
        self._listings: dict[str, tuple[int, list[str], list[str]]] = {}
        self._found: set[str] = set()
        self._skipped = {
            os.path.join(root, name) for name in (*os.listdir(root), ENVIRONMENT, SCRATCH, cache_directory())
        }

    def changes(self) -> tuple[list[str], list[str]] | None:
        """Returns the paths that were added and removed since the last call, or None if there are none."""
        if len(self._found) >= MAX_FILES:
            return None
        found: set[str] = set()
        waiting = list(self._roots)
        while waiting and len(found) < MAX_FILES:
            files, directories = self._list(waiting.pop())
            found.update(files)
            waiting += directories
        before, self._found = self._found, found
        if found == before:
            return None
        return sorted(map(self._name, found - before)), sorted(map(self._name, before - found))

    def _name(self, path: str) -> str:
        if path.startswith(self._mirror + os.sep):
            return path.removeprefix(self._mirror)
        if path.startswith(self._roots[0] + os.sep):
            return os.path.relpath(path, self.working)
        return "~" + path.removeprefix(self._roots[-1])

    def _list(self, directory: str) -> tuple[list[str], list[str]]:
        files: list[str] = []
        directories: list[str] = []
        try:
            modified = os.stat(directory).st_mtime_ns
            known = self._listings.get(directory)
            if known is not None and known[0] == modified:
                return known[1], known[2]
            settled = time.time_ns() - modified > _TIMESTAMP_NS
            with os.scandir(directory) as entries:
                for entry in entries:
                    is_cache = entry.name.startswith(".") and directory in self._roots
                    if is_cache or entry.path in self._skipped:
                        continue
                    if entry.is_dir(follow_symlinks=False):
                        if entry.name != "__pycache__":
                            directories.append(entry.path)
                    elif entry.path not in self._ignored:
                        files.append(entry.path)
        except OSError:
            return [], []  # it was removed
        self._listings[directory] = modified if settled else 0, files, directories
        return files, directories


class Report:
    """Collects the lost files of a pool or a job."""

    def __init__(self, remedy: str = "Only regular files below the working directory come back.") -> None:
        self._remedy = remedy
        self._files: dict[object, tuple[str, set[str]]] = {}

    def update(self, worker: object, node: str, added: list[str], removed: list[str]) -> None:
        paths = self._files.setdefault(worker, (node, set()))[1]
        paths.difference_update(removed)
        paths.update(added)

    def warn(self) -> None:
        """Prints one warning for each node, whose name may be unknown, and starts over."""
        workers, self._files = list(self._files.values()), {}
        for node in sorted({node for node, paths in workers if paths}):
            found = [paths for name, paths in workers if name == node]
            paths = sorted(set().union(*found))
            bound = "at least " if any(len(own) >= MAX_FILES for own in found) else ""
            more = f" and {bound}{len(paths) - _MAX_NAMED} more" if len(paths) > _MAX_NAMED else ""
            where = f" on {node}" if node else ""
            names = ", ".join(paths[:_MAX_NAMED])
            report(f"warning: files that tasks wrote{where} are lost: {names}{more}. {self._remedy}")


class Unsent:
    """Warns about the paths from lookups that exist on this machine. remedy says how to send one."""

    def __init__(self, root: str, remedy: Callable[[str], str]) -> None:
        self._root, self._remedy = root, remedy
        self._named: set[str] = set()

    def check(self, missed: Iterable[str], known: Collection[str]) -> str:
        """Returns one of those paths, or "". known has the files that the tasks got or wrote."""
        first, parents = "", functools.cache(lambda: _parents(known))  # too slow to build after each task
        for path in sorted(missed):
            entries = (entry for entry in self._entries(path) if entry not in known)
            if unsent := next((e for e in entries if not os.path.isdir(self._locate(e)) or e not in parents()), ""):
                first = first or unsent
                if unsent not in self._named and len(self._named) < _MAX_UNSENT:
                    self._named.add(unsent)
                    report(f"warning: a task did not find {unsent}, which was not sent: {self._remedy(unsent)}")
        return first

    def _entries(self, path: str) -> list[str]:
        """Returns what the same lookup finds on this machine."""
        try:
            names = sorted(os.listdir(self._locate(path))) if path.endswith("/") else [""]
        except OSError:
            return []
        names = names if os.access(self._locate(path), os.R_OK) else []
        return [os.path.normpath(path + n) for n in names if not n.startswith((".", "__")) and not n.endswith(CODE)]

    def _locate(self, path: str) -> str:
        return os.path.join(self._root, os.path.expanduser(path))


def _parents(paths: Iterable[str]) -> set[str]:
    return {"/".join(names[:count]) for names in (path.split("/") for path in paths) for count in range(1, len(names))}
