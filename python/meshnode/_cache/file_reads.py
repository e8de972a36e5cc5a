"""Notices that a cached function reads a data file that its key does not cover (see caching).

It sees only what Python code opens in the calling thread, so it is a safety net and not a guarantee.
"""

from __future__ import annotations

import contextlib
import contextvars
import functools
import os
import stat
import sys
import time
from collections.abc import Iterable, Iterator
from typing import Any

from .._files import lookups
from .._packages import modules
from .._system.machine import working_directory

# The most files that are remembered for one call.
_MAX_FILES = 10_000

# A longer argument is not a path.
_MAX_PATH = 4096

_active: contextvars.ContextVar[tuple[Reads, ...]] = contextvars.ContextVar("meshnode.file_reads", default=())


class Reads:
    """The files that one call has opened."""

    def __init__(self) -> None:
        self._start = time.time_ns()
        self._directory = working_directory()
        self._is_input: dict[str, bool] = {}  # whether each file was first opened for reading
        self.missed: set[str] = set()  # see lookups

    def opened(self, path: str, flags: int) -> None:
        if len(self._is_input) < _MAX_FILES:
            self._is_input.setdefault(path, not flags & (os.O_WRONLY | os.O_CREAT | os.O_TRUNC))

    def undeclared(self, declared: Iterable[str], arguments: Iterable[Any]) -> str:
        """Returns a file that was read and is not under a declared path, or "".

        Libraries read their own files in many places. A file therefore counts only if it is under the
        working directory or under a path in arguments, and is neither hidden nor installed there.
        An argument that names a file counts as a read, since a compiled library may have opened it.
        """
        named = [os.fsdecode(a) for a in arguments if isinstance(a, (str, os.PathLike))]
        roots = [os.path.join(self._directory, name) for name in ("", *named) if len(name) < _MAX_PATH]
        roots = [root for root in map(os.path.normpath, roots) if root.strip(os.sep)]
        covered = tuple(os.path.join(form, "") for path in declared for form in (path, os.path.realpath(path)))
        for path, is_input in {**dict.fromkeys(roots, True), **self._is_input}.items():
            below = (path.removeprefix(root) for root in roots if (path + os.sep).startswith(root + os.sep))
            if not is_input or all(os.sep + "." in rest for rest in below) or not self._existed(path):
                continue
            is_declared = any((form + os.sep).startswith(covered) for form in (path, os.path.realpath(path)))
            if not is_declared and not modules.installed(path):
                return path.removeprefix(os.path.join(self._directory, ""))
        return ""

    def _existed(self, path: str) -> bool:
        """Reports whether a path is a regular file that the call, or a subprocess of it, has not written."""
        try:
            status = os.stat(path)
        except (OSError, ValueError):
            return False
        return stat.S_ISREG(status.st_mode) and status.st_ctime_ns <= self._start


@contextlib.contextmanager
def watch() -> Iterator[Reads]:
    """Records the files that are opened within the block."""
    _install()
    reads = Reads()
    token = _active.set((*_active.get(), reads))
    lookups.collectors[reads] = reads.missed
    try:
        yield reads
    finally:
        del lookups.collectors[reads]
        _active.reset(token)


@functools.cache
def _install() -> None:
    sys.addaudithook(_audit)


def _audit(event: str, args: Any) -> None:  # it runs for many events, so it must return quickly
    if event == "open" and (active := _active.get()) and not isinstance(args[0], int):
        with contextlib.suppress(OSError, ValueError, TypeError):  # the function's own call reports those
            if not (path := os.path.abspath(os.fsdecode(args[0]))).endswith(lookups.CODE):  # the key covers it
                for reads in active:
                    reads.opened(path, args[2])
