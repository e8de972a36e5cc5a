"""Warns about files that tasks leave where they are lost, and about those that they lack."""

from __future__ import annotations

import contextlib
import functools
import os
import posix
import time
from collections.abc import Collection, Container, Iterable
from typing import Callable

from .._system import sandbox
from .._system.machine import cache_directory
from .._system.output import report
from .lookups import CODE, ENVIRONMENT
from .outside_writes import MAX_FILES, Left, is_state, private_directories

# The subdirectory of a worker for the temporary files of this package.
SCRATCH = ".scratch"

# The most files that a warning names.
_MAX_NAMED = 20

# The most warnings of one pool or job about paths that tasks lacked.
_MAX_UNSENT = 5

# A directory can change again without getting a newer timestamp for this long.
_TIMESTAMP_NS = 50_000_000


class Watcher:
    """Finds the files that tasks create in this process's directory root, except in its present subdirectories.

    In a sandbox, that includes all else that they can write: their home and temporary directories, and the parent
    of root. The state of tools does not count. Files are named relative to working, and those under mirror by
    their paths on the program's machine.
    """

    def __init__(self, root: str, working: str, mirror: str, ignored: Container[str]) -> None:
        self._root, self.working = root, working
        self._mirror = mirror
        self._ignored = ignored
        self._listings: dict[str, tuple[int, list[str], list[str]]] = {}
        self._found: set[str] = set()
        self._skipped = {
            os.path.join(root, name) for name in (*os.listdir(root), ENVIRONMENT, SCRATCH, cache_directory())
        }
        self._temporary = private_directories(root)
        self._shown = dict(self._temporary)  # the names of the directories beside root
        self._roots = [root]
        if sandbox.active():
            self._add_sandbox(os.path.dirname(root))

    def _add_sandbox(self, parent: str) -> None:
        self._shown[os.environ["HOME"]] = "~"
        self._roots += self._shown
        self._skipped.update(self._search(list(self._temporary)))  # mount points
        self._listings.clear()
        with contextlib.suppress(OSError):  # Landlock closes it
            self._skipped.update(os.path.join(parent, name) for name in os.listdir(parent))
            self._roots.append(parent)

    def changes(self) -> tuple[list[str], list[str]] | None:
        """Returns the paths that were added and removed since the last call, or None if there are none."""
        if len(self._found) >= MAX_FILES:  # each look lists the changed directories
            return None
        found = self._search(list(self._roots))
        before, self._found = self._found, found
        if found == before:
            return None
        return sorted(map(self._name, found - before)), sorted(map(self._name, before - found))

    def _search(self, waiting: list[str]) -> set[str]:
        found: set[str] = set()
        while waiting and len(found) < MAX_FILES:
            files, directories = self._list(waiting.pop())
            found.update(files)
            waiting += directories
        return found

    def _name(self, path: str) -> str:
        if path.startswith(self._mirror + os.sep):
            return path.removeprefix(self._mirror)
        for directory, shown in self._shown.items():
            if path.startswith(directory + os.sep):
                return shown + path.removeprefix(directory)
        return os.path.relpath(path, self.working)

    def _is_state(self, directory: str, entry: os.DirEntry[str]) -> bool:
        if shown := self._temporary.get(directory):
            return is_state(entry.name, entry.is_dir(follow_symlinks=False), shown != "/tmp")
        return entry.name.startswith(".") and directory in self._roots and entry.path != self._mirror

    def _list(self, directory: str) -> tuple[list[str], list[str]]:
        files: list[str] = []
        directories: list[str] = []
        try:
            modified = posix.stat(directory).st_mtime_ns  # a worker wraps os.stat
            known = self._listings.get(directory)
            if known is not None and known[0] == modified:
                return known[1], known[2]
            settled = time.time_ns() - modified > _TIMESTAMP_NS
            with os.scandir(directory) as entries:
                for entry in entries:
                    if entry.path in self._skipped or self._is_state(directory, entry):
                        continue
                    if entry.is_dir(follow_symlinks=False):
                        if entry.name != "__pycache__":
                            directories.append(entry.path)
                    elif entry.path not in self._ignored and not _is_socket(entry):
                        files.append(entry.path)
        except OSError:
            return [], []  # it was removed
        self._listings[directory] = modified if settled else 0, files, directories
        return files, directories


def _is_socket(entry: os.DirEntry[str]) -> bool:
    """Reports whether an entry is a socket or a named pipe, neither of which holds data."""
    return not entry.is_file(follow_symlinks=False) and not entry.is_symlink()


class Report:
    """Collects the lost files of a pool or a job."""

    def __init__(self, remedy: str = "Only files and links within the working directory come back.") -> None:
        self._remedy = remedy
        self._files: dict[object, tuple[str, set[str]]] = {}

    def update(self, worker: object, node: str, added: Iterable[str | Left], removed: Iterable[str]) -> None:
        """Must be called before the program gets the task's result, after which it may remove a shared file."""
        paths = self._files.setdefault(worker, (node, set()))[1]
        paths.difference_update(removed)
        for file in added:
            if isinstance(file, str):
                paths.add(file)
                continue
            name = f"{file.name} (left there)" if file.path else file.name
            if not file.inode or file.is_here():
                paths.discard(name)
            elif len(paths) < MAX_FILES:
                paths.add(name)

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
