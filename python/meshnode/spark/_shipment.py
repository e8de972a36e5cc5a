"""Sends what the workers of one context need: its packages, modules, broadcast values and files."""

from __future__ import annotations

import os
import shutil
import sys
import tempfile
import threading
import time
from collections.abc import Mapping, Sequence

from .._client import api
from .._files import credentials, local_files, project_files
from .._files.contents import Archive, FileSet, is_key, memos, read
from .._jobs import archives, cipher, program as shipping
from .._packages import package_source
from . import _paths

# Content is sent again well before its pin expires.
_FRESH_SECONDS = archives.PIN_SECONDS // 2

_ENTRY, _VARIABLES = f"{__package__}._worker", {"PYTHONHASHSEED": "0"}


class Shipment:
    """Prepares the same program for every job as long as possible, because that lets jobs share warm workers.

    only names distributions, if the tasks need no others and run no code of the user. Such a program is the same
    in all processes, so they share their workers too.
    """

    def __init__(
        self,
        directory: str,
        private: bool,
        packages: list[str],
        environment: Mapping[str, str],
        only: Sequence[str] = (),
        require: Mapping[str, object] = {},
    ) -> None:
        self._require = require
        self._directory = directory
        self._env = package_source.NODE if private else package_source.CALLER  # a private node has our packages
        self._packages, self._only = packages, list(only)
        self.is_plain = bool(only)  # until that proves impossible
        # The name of the directory keeps other contexts from using this one's workers.
        self._value = {"context": os.path.basename(directory), "environment": dict(environment)}
        self.key = cipher.new_key()  # of the functions in the jobs' records, unless is_plain
        self._lock = threading.Lock()
        self._modules: set[str] = set()  # that the pickled code imports
        self._covered: set[str] = set()  # the top-level modules that the program was prepared for
        self._shipped: shipping.Shipped | None = None
        self._changes = 0  # the number of those that it has; see versions
        self._since = 0.0
        self._added: dict[tuple[str, object], tuple[str, float]] = {}  # the CID of each file, and when it was added
        self._stored: dict[str, tuple[Archive, float]] = {}  # likewise for store

    def program(self, modules: set[str]) -> shipping.Shipped:
        """Returns the workers' program. It has the given modules, and those that the driver has imported."""
        if plain := self.plain_program():
            return plain
        from .._pickling import versions  # imported late, since SQL does without it

        with self._lock:
            self._modules |= modules
            changes = versions.current().changes.number
            current = self._wanted() <= self._covered and changes == self._changes and _is_fresh(self._since)
            if self._shipped is None or not current:
                self._shipped = shipping.ship(
                    self._value,
                    _ENTRY,
                    tempfile.mkdtemp(dir=self._directory),
                    env=self._env,
                    packages=self._packages,
                    optional=sorted(self._modules),
                    variables=_VARIABLES,
                    require=self._require,
                )
                self._covered, self._changes, self._since = self._wanted(), changes, time.time()
            return self._shipped

    def plain_program(self) -> shipping.Shipped | None:
        """Returns the program that has only some distributions, or None if the general one is needed."""
        with self._lock:
            if self.is_plain and (self._shipped is None or not _is_fresh(self._since)):
                value, directory = {**self._value, "context": ""}, tempfile.mkdtemp(dir=self._directory)
                self._shipped = shipping.ship_plain(
                    value,
                    _ENTRY,
                    directory,
                    env=self._env,
                    packages=self._only,
                    variables=_VARIABLES,
                    require=self._require,
                )
                self._since, self.is_plain = time.time(), self._shipped is not None
            return self._shipped if self.is_plain else None

    def add(self, path: str, version: object = None) -> str:
        """Returns the CID of a file that changes only with its version."""
        key = path, version
        with self._lock:
            if key not in self._added or not _is_fresh(self._added[key][1]):
                self._added[key] = local_files.add(path, archives.PIN_SECONDS * 10**9), time.time()
            return self._added[key][0]

    def store(self, path: str) -> Archive:
        """Returns the set of a file or a directory that does not change."""
        with self._lock:
            if path not in self._stored or not _is_fresh(self._stored[path][1]):
                root, name = os.path.split(path)
                entries = project_files.list_entries(root, name)
                found = read(root, [e + "/" * os.path.isdir(f"{root}/{e}") for e in entries], memos(), name)
                self._stored[path] = archives.Archiver().store(FileSet(name, root, found)), time.time()
            return self._stored[path][0]

    def forget(self) -> None:
        """Makes the next job send everything again."""
        with self._lock:
            self._shipped = None
            self._added.clear()
            self._stored.clear()

    def _wanted(self) -> set[str]:
        loaded = {name.partition(".")[0] for name in list(sys.modules)}
        return (self._modules | loaded).difference(getattr(sys, "stdlib_module_names", ()))  # new in Python 3.10


def snapshot(source: _paths.Entry, directory: str) -> str:
    """Copies a file or a directory into a local directory, and returns the copy's path."""
    root, name = os.path.split(source.location.path)
    if not name:
        raise ValueError(f"addFile cannot send {source.location}, which has no name: add its entries")
    target = os.path.join(directory, name)
    if source.location.shared:
        api.finish("/v1/fs/get", {"path": source.location.path, "to": local_files.destination(target)})
    for path in () if source.location.shared else _sendable(root, name):
        if os.path.isdir(full := os.path.join(root, path)):
            os.mkdir(os.path.join(directory, path))
        elif os.path.isfile(full):
            shutil.copy(full, os.path.join(directory, path))
    if not source.is_directory:
        os.chmod(target, 0o700)  # it may be a command for pipe
    return target


def _sendable(root: str, name: str) -> list[str]:
    """Returns a local path and everything under it, except for the credentials that it does not name."""
    entries = project_files.list_entries(root, name)
    for path in entries:
        if is_key(full := os.path.join(root, path)):
            raise ValueError(f"addFile must not send {full}, because its readers can impersonate a node")
    return credentials.leave_out(root, name, entries, (), _paths.ADD_BY_NAME)


def _is_fresh(since: float) -> bool:
    return time.time() < since + _FRESH_SECONDS
