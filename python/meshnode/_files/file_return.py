"""Sends what tasks have written in a worker's own directory to the program (see file_receiver).

The worker sends the changes of a call before its reply, so they are in place when its result is.
"""

from __future__ import annotations

import contextlib
import os
import sys
import zlib
from collections.abc import Iterator
from typing import Any, Callable, NamedTuple

from .._system.machine import node_name
from .file_watch import Change, Stamp, Tree

# What an update does to its path. SKIP reports a link or a special file.
WRITE, APPEND, REMOVE, MKDIR, RMDIR, SKIP = "write", "append", "remove", "mkdir", "rmdir", "skip"

# The most bytes and updates in one request.
_MAX_BYTES = 4 << 20
_MAX_UPDATES = 1000

# The bytes before the former end of a file that must be unchanged if a task has only appended.
_TAIL = 4096


class Update(NamedTuple):
    """A change to one path, or a piece of a large one."""

    action: str
    path: str
    mode: int = 0
    data: bytes = b""
    last: bool = True  # whether this piece completes the change


class Sender:
    """Tracks the directory home, in which a worker runs its tasks."""

    def __init__(self, home: str, ask: Callable[..., Any]) -> None:
        self._home = home
        self._ask = ask
        self._tree = Tree(home)
        self._ends: dict[str, tuple[int, int]] = {}  # each file's size and tail when it was placed or sent
        self._appending: set[str] = set()  # the files that were last opened for appending
        self._rewritten: set[str] = set()  # those that were opened for other writes since they were sent

    def start(self) -> None:
        """Accepts what the directory contains as the program's own, and begins to observe how files are opened."""
        for change in self._tree.changes():
            if change.after is not None and change.after.is_file:
                with open(os.path.join(self._home, change.path), "rb", buffering=0) as file:
                    self._ends[change.path] = _end(file.fileno(), change.after.size)
        home, opened = self._home + os.sep, self._opened

        def audit(event: str, args: Any) -> None:  # it runs for many events, so it must return quickly
            if event == "open" and args[2] & (os.O_WRONLY | os.O_RDWR) and not isinstance(args[0], int):
                with contextlib.suppress(OSError, ValueError, EOFError):  # the task's own call reports those
                    if (path := os.path.abspath(os.fsdecode(args[0]))).startswith(home):
                        opened(path[len(home) :], args[2])

        sys.addaudithook(audit)

    def pending(self) -> list[str]:
        """Returns the files that have changed since the last call of send, and forgets the changes."""
        return [change.path for change in self._tree.changes() if change.after and not change.after.is_directory]

    def send(self) -> list[str]:
        """Sends the changes since the last call, and returns a message for each one that failed."""
        rewritten, self._rewritten = self._rewritten, set()
        try:
            changes = self._tree.changes()
        except OSError as e:
            return [str(e)]
        if not changes:
            return []
        failures: list[str] = []
        batch, size = [], 0
        for change in changes:
            try:
                for update in self._updates(change, change.path in rewritten):
                    batch.append(update)
                    size += len(update.data)
                    if size >= _MAX_BYTES or len(batch) >= _MAX_UPDATES:
                        failures += self._ask("files_update", node_name(), batch)
                        batch, size = [], 0
            except FileNotFoundError:
                pass  # another thread has just removed it
            except OSError as e:
                failures.append(f"{change.path}: {e.strerror}")
        return failures + (self._ask("files_update", node_name(), batch) if batch else [])

    def _opened(self, path: str, flags: int) -> None:
        if flags & os.O_APPEND and not flags & os.O_TRUNC:
            if path not in self._appending and path not in self._ends and os.path.exists(f"{self._home}/{path}"):
                self._rewritten.add(path)  # a subprocess or a compiled library has created it
            self._appending.add(path)
        else:
            self._appending.discard(path)
            self._rewritten.add(path)
        # Programs often create a directory, and let their tasks fill it.
        parent = os.path.dirname(path)
        directory = os.path.join(self._home, parent)
        if flags & os.O_CREAT and not os.path.lexists(directory) and self._ask("files_directory", parent):
            os.makedirs(directory, exist_ok=True)

    def _updates(self, change: Change, rewritten: bool) -> Iterator[Update]:
        path, before, after = change
        if after is None:
            assert before is not None
            self._ends.pop(path, None)
            self._appending.discard(path)
            if before.is_file or before.is_directory:
                yield Update(REMOVE if before.is_file else RMDIR, path)
        elif after.is_file:
            yield from self._pieces(path, before, after, rewritten)
        else:
            yield Update(MKDIR if after.is_directory else SKIP, path)

    def _pieces(self, path: str, before: Stamp | None, after: Stamp, rewritten: bool) -> Iterator[Update]:
        with open(os.path.join(self._home, path), "rb") as file:
            known = self._ends.get(path, (0, 0))
            appended = (
                path in self._appending
                and not rewritten
                and (before is None or before.inode == after.inode)
                and known[0] <= after.size
                and _end(file.fileno(), known[0]) == known
            )
            self._ends[path] = _end(file.fileno(), after.size)
            left = after.size - file.seek(known[0] if appended else 0)
            while True:
                data = file.read(min(left, _MAX_BYTES))
                left = left - len(data) if data else 0
                yield Update(APPEND if appended else WRITE, path, after.mode & 0o777, data, not left)
                if not left:
                    return


def _end(descriptor: int, size: int) -> tuple[int, int]:
    """Returns a size, and the checksum of the bytes that precede that offset."""
    return size, zlib.crc32(os.pread(descriptor, min(size, _TAIL), max(0, size - _TAIL)))
