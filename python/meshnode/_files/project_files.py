"""The files argument: files and directories that workers get at the same relative paths.

A worker that runs in the program's directory uses them in place. Any other worker fetches them
into its node's cache, and copies them from there, so that a task cannot alter the cache. What
the task changes comes back through file_return.
"""

from __future__ import annotations

import contextlib
import functools
import itertools
import os
import shutil
import tempfile
import threading
import time
from collections.abc import Iterable, Iterator
from typing import Any, Callable, Union

from .._system.machine import working_directory
from .._system.output import report
from .._wire.link import Link
from . import contents, transfer
from .contents import Contents
from .file_return import APPEND, REMOVE, WRITE
from .file_watch import Stamp, stamp
from .package_cache import Cache, Label

Paths = Iterable[Union[str, "os.PathLike[str]"]]

# The most files and directories under one of the paths.
MAX_ENTRIES = 100_000

# A worker's directory already has these names.
_RESERVED = ("worker.pyz", ".modules")

# Looking for changed files takes at most this share of a process's time.
_CHECK_SHARE = 0.05


def check(files: Paths) -> tuple[str, ...]:
    """Returns the paths relative to the working directory, without those that others contain."""
    if isinstance(files, (str, bytes, os.PathLike)):
        raise TypeError(f"files must be a list of paths, such as [{files!r}]")
    paths = set()
    for given in files:
        path = os.path.relpath(os.fsdecode(given))
        if not contents.is_inside(path):
            raise ValueError(f"files must name paths below the working directory, not {given!r}")
        if path.partition("/")[0] in _RESERVED:
            raise ValueError(f"files must not include {given!r}, because workers reserve that name")
        os.stat(given)
        if not os.path.isfile(path) and not os.path.isdir(path):
            raise ValueError(f"files must name regular files or directories, not {given!r}")
        paths.add(path)
    directories = tuple(path + "/" for path in paths if os.path.isdir(path))
    return tuple(sorted(path for path in paths if not path.startswith(directories)))


class Changes:
    """Notices when files are modified or removed, or when the entries of directories change."""

    def __init__(self, paths: Iterable[str]) -> None:
        self.stamps = {path: stamp(path, follow=True) for path in paths}
        self._due = 0.0

    def poll(self) -> list[str]:
        """Returns the changed paths. If it is called too often, it looks only in some of the calls."""
        start = time.monotonic()
        if start < self._due:
            return []
        changed = [path for path, known in self.stamps.items() if stamp(path, follow=True) != known]
        self._due = start + (time.monotonic() - start) / _CHECK_SHARE
        return changed


class Source:
    """Answers the requests of one pool's workers. It reads each path once, when a worker needs it."""

    def __init__(self, paths: tuple[str, ...], sender: transfer.Sender) -> None:
        self.paths = paths
        self.root = working_directory()
        self._sender = sender
        self.lock = threading.RLock()  # a pool can have two sessions
        self._snapshots: dict[str, tuple[Contents, list[str]]] = {}
        self._changes: dict[str, Changes] = {}
        self._sent: dict[str, Stamp | None] = {}  # the version of each entry that workers get
        self._originals: dict[str, str] = {}  # where those versions are, if tasks have replaced them
        self._scratch: tempfile.TemporaryDirectory[str] | None = None

    def requests(self) -> dict[str, Callable[..., Any]]:
        """Returns the handlers of the workers' requests."""
        return {
            "project_digest": lambda link, path: self._read(path)[0].digest,
            "project_files": lambda link, path: self._read(path)[0].files,
            "project_directories": lambda link, path: self._read(path)[1],
            "project_piece": self._piece,
            "project_hint": self._hint,
        }

    def warn_if_changed(self) -> None:
        """Warns once for each path of which some workers have an outdated copy."""
        if not self._changes or not self.lock.acquire(blocking=False):
            return
        try:
            changed = [path for path, changes in self._changes.items() if changes.poll()]
            for path in changed:
                del self._changes[path]
        finally:
            self.lock.release()
        for path in changed:
            report(f"warning: {path} has changed, but workers on other machines keep their copy: use a new pool")

    def sent(self, path: str) -> Stamp | None:
        """Returns the version of a file that workers get, or None if they get none."""
        return self._sent.get(path)

    @contextlib.contextmanager
    def updating(self, path: str, action: str) -> Iterator[None]:
        """Surrounds a change that a worker has sent. The caller holds the lock.

        Workers that start later still get the original file, and a new or longer file causes no warning.
        """
        full, version = os.path.join(self.root, path), self._sent.get(path)
        if action in (WRITE, REMOVE) and version and path not in self._originals and os.path.isfile(full):
            self._scratch = self._scratch or tempfile.TemporaryDirectory(prefix=".meshnode-", dir=self.root)
            original = os.path.join(self._scratch.name, str(len(self._originals)))
            try:
                os.link(os.path.realpath(full), original)
            except OSError:  # it is on another file system
                shutil.copy(full, original)
            self._originals[path] = original
        expected = [os.path.dirname(full), *[full] * (action == APPEND)]
        current = [(c, p) for c in self._changes.values() for p in expected if p in c.stamps]
        current = [(c, p) for c, p in current if c.stamps[p] == stamp(p, follow=True)]
        try:
            yield
        finally:
            for changes, entry in current:
                changes.stamps[entry] = stamp(entry, follow=True)

    def close(self) -> None:
        """Removes the originals that were kept for workers."""
        with self.lock:
            if self._scratch is not None:
                self._scratch.cleanup()
            self._scratch, self._originals = None, {}

    def _read(self, path: str) -> tuple[Contents, list[str]]:
        with self.lock:
            if path not in self._snapshots:
                entries = list_entries(self.root, path)
                if key := next((e for e in entries if contents.is_key(os.path.join(self.root, e))), None):
                    raise ValueError(f"files must not include {key}, because its readers can impersonate a node")
                changes = Changes(os.path.join(self.root, entry) for entry in entries)
                directories = [entry for entry in entries if os.path.isdir(os.path.join(self.root, entry))]
                self._snapshots[path] = contents.read(self.root, entries, transfer.memos(), "/" + path), directories
                self._changes[path] = changes
                self._sent.update((entry, changes.stamps[os.path.join(self.root, entry)]) for entry in entries)
            return self._snapshots[path]

    def _piece(self, link: Link, path: str, offset: int, node: str) -> bytes:
        with self.lock:
            return self._sender.piece(link, path, self.root, self._read(path)[0], offset, node, self._originals)

    def _hint(self, link: Link, missing: str) -> str:
        """Returns how to send a file that a worker lacks, or "" if this machine lacks it too."""
        if not self.root or not os.path.exists(os.path.join(self.root, missing)):
            return ""
        path = os.path.relpath(os.path.join(self.root, missing), self.root)
        if not contents.is_inside(path):
            return "move it below the working directory, and name it in the files argument"
        if not (path + "/").startswith(tuple(sent + "/" for sent in self.paths)):
            return f"pass files=[{path!r}]" + " and use that relative path" * os.path.isabs(missing)
        return f"use the relative path {path!r}" if os.path.isabs(missing) else "use a new pool to send it"


def place(paths: Iterable[str], home: str, ask: Callable[..., Any]) -> None:
    """Copies the program's paths into a worker's directory."""
    for path in paths:
        cache = Cache.of_node()
        with transfer.explained(path, "leave it out of the files argument"):
            try:
                download = functools.partial(transfer.download, ask, "project", path)
                cached = cache.provide(Label("files", path), ask("project_digest", path), download)
                for directory in filter(contents.is_inside, ask("project_directories", path)):
                    os.makedirs(os.path.join(home, directory), exist_ok=True)
                for directory, _, names in os.walk(cached):
                    target = os.path.normpath(os.path.join(home, os.path.relpath(directory, cached)))
                    os.makedirs(target, exist_ok=True)
                    for name in names:
                        shutil.copy(os.path.join(directory, name), target)
            finally:
                cache.close()


def list_entries(root: str, path: str) -> list[str]:
    """Returns a path and everything under it, relative to root."""
    os.stat(os.path.join(root, path))  # raises if it is missing
    entries = list(itertools.islice(_walk(root, path, ()), MAX_ENTRIES + 1))
    if len(entries) > MAX_ENTRIES:
        raise ValueError(f"{path} contains more than {MAX_ENTRIES:,} files")
    return entries


def _walk(root: str, path: str, above: tuple[str, ...]) -> Iterator[str]:
    """Yields a path and everything under it. It follows links, except those that form a cycle."""
    full = os.path.join(root, path)
    if not os.path.isdir(full):
        yield path
    elif (real := os.path.realpath(full)) not in above:
        yield path
        for name in sorted(os.listdir(full)):
            if name != "__pycache__":
                yield from _walk(root, f"{path}/{name}", (*above, real))
