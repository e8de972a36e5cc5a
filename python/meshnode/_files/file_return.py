"""Turns what tasks have written in a directory of their own into updates for the program (see file_receiver).

A worker sends the updates of a call before its reply, so they are in place when its result is. A
job's task stores them in its result.
"""

from __future__ import annotations

import contextlib
import gc
import io
import os
import stat
import zlib
from collections.abc import Container, Iterable, Iterator
from typing import Any, Callable, NamedTuple

from .._system.machine import node_name
from .file_watch import Change, Stamp, Tree

# What an update does to its path. The data of LINK is its target. SKIP reports what cannot come back.
WRITE, APPEND, REMOVE, MKDIR, RMDIR, LINK, SKIP = "write", "append", "remove", "mkdir", "rmdir", "link", "skip"

# The most bytes and updates in one request.
_MAX_BYTES = 3 << 20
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
    modified: int = 0  # the file's time, in nanoseconds
    read: bool = False  # whether tasks have also opened the file for reading


class Sender:
    """Tracks the directory home, in which tasks run. What it contains at first is the program's own.

    If the files argument has paths such as ../data, home is below top, and changes beside it are lost.
    """

    def __init__(self, home: str, top: str = "") -> None:
        self._home, self._top = home, top or home
        self._tree = Tree(home)
        self._above = Tree(top, os.path.relpath(home, top)) if self._top != home else None
        self._ends: dict[str, tuple[int, int]] = {}  # each file's size and tail when it was placed or sent
        self._appending: set[str] = set()  # the files that were last opened for appending
        self._rewritten: set[str] = set()  # those that were opened for other writes since they were sent
        self._read: set[str] = set()  # those that were opened for reading
        self._links: set[str] = set()  # the symbolic links that were sent
        self._deferred: list[Change] = []  # what accept has left for the next updates

    def accept(self, paths: Container[str], foreign: Container[str] = ()) -> None:
        """Takes the changes to directories and to the given files as the program's own.

        The program has no copy of the foreign ones, to which it could append.
        """
        self._changes_above()
        for change in self._changes():
            path, before, after = change
            if path not in paths and any(version and not version.is_directory for version in (before, after)):
                self._deferred.append(change)  # a thread or a subprocess has made it
                continue
            self._ends.pop(path, None)
            if after is not None and after.is_file and path not in foreign:
                with open(os.path.join(self._home, path), "rb", buffering=0) as file:
                    self._ends[path] = _end(file.fileno(), after.size)

    def resend(self, paths: Iterable[str]) -> None:
        """Takes files that were there from the start as changed. No updates may have been sent yet."""
        for path in paths:
            (self._above if self._above and path.startswith("../") else self._tree).invalidate(f"{self._home}/{path}")

    def pending(self, changed: Callable[[str], object] = str) -> list[str]:
        """Returns the files that were written since the last updates. It passes on and forgets all changes."""
        for change in (changes := self._changes()):
            changed(change.path)
        return [change.path for change in changes if change.after and not change.after.is_directory]

    def updates(self, failures: dict[str, str]) -> Iterator[Update]:
        """Yields the changes since the last call, and adds the reason for each unreadable path to failures.

        Removals come last, so that the program knows by then whether a file that was moved has arrived.
        """
        rewritten, self._rewritten = self._rewritten, set()
        changes, removals = _hold_removals(self._changes())
        for change in changes:
            try:
                yield from self._updates(change, change.path in rewritten)
            except FileNotFoundError:
                pass  # another thread has just removed it
            except OSError as e:
                failures[change.path] = str(e.strerror)
        while self._tree.unreadable:
            failures.update([self._tree.unreadable.popitem()])
        for path in self._changes_above() if self._above else ():
            yield Update(SKIP, path)
        for change in removals if not failures else ():
            yield from self._updates(change, False)

    def send(self, ask: Callable[..., Any]) -> list[str]:
        """Sends the updates to a pool's program, and returns a message for each one that failed."""
        unreadable: dict[str, str] = {}
        failures, batch, size = [], [], 0
        try:
            for update in self.updates(unreadable):
                batch.append(update)
                size += len(update.data)
                if size >= _MAX_BYTES or len(batch) >= _MAX_UPDATES:
                    failures += ask("files_update", node_name(), batch)
                    batch, size = [], 0
        except OSError as e:
            failures.append(str(e))
        failures += ask("files_update", node_name(), batch) if batch else []
        return failures + [f"{path}: {reason}" for path, reason in unreadable.items()] if unreadable else failures

    def opened(self, path: str, flags: int, ask: Callable[..., Any]) -> None:
        """Notes how a task opens a file below home. Without that, every change counts as a replacement."""
        if not flags & os.O_WRONLY:
            self._read.add(path)
        if not flags & (os.O_WRONLY | os.O_RDWR):
            return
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
        if flags & os.O_CREAT and not os.path.lexists(directory) and ask("files_directory", parent):
            os.makedirs(directory, exist_ok=True)

    def _changes(self) -> list[Change]:
        changes, self._deferred = self._deferred + self._tree.changes(), []
        return changes

    def _changes_above(self) -> list[str]:
        files = (c.path for c in self._above.changes() if c.after and not c.after.is_directory) if self._above else ()
        return [os.path.relpath(os.path.join(self._top, path), self._home) for path in files]

    def _updates(self, change: Change, rewritten: bool) -> Iterator[Update]:
        path, before, after = change
        if after is None:
            assert before is not None
            self._ends.pop(path, None)
            self._appending.discard(path)
            self._read.discard(path)
            if before.is_directory:
                yield Update(RMDIR, path)
            elif before.is_file or path in self._links:
                yield Update(REMOVE, path)
            self._links.discard(path)
        elif after.is_file:
            yield from self._pieces(path, before, after, rewritten)
        elif stat.S_ISLNK(after.mode) and (target := self._target(path)):
            self._links.add(path)
            yield Update(LINK, path, data=os.fsencode(target))
        elif after.is_directory:
            yield Update(MKDIR, path, stat.S_IMODE(after.mode))
        else:
            yield Update(SKIP, path)

    def _target(self, link: str) -> str:
        """Returns the target of a link if it means the same in the program's directory, and otherwise nothing."""
        target = os.path.normpath(os.readlink(os.path.join(self._home, link)))
        first = os.path.normpath(os.path.join(os.path.dirname(link), target)).partition("/")[0]
        return "" if first in ("", "..") else target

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
                action, mode = APPEND if appended else WRITE, after.mode & 0o777
                yield Update(action, path, mode, data, not left, after.modified, path in self._read)
                if not left:
                    return


def _hold_removals(changes: list[Change]) -> tuple[list[Change], list[Change]]:
    """Splits off the removals, except those that make way for a new entry, on any kind of file system."""
    if all(change.after for change in changes):
        return changes, []
    created = {change.path.casefold() for change in changes if change.after and not change.before}
    first: list[Change] = []
    last: list[Change] = []
    for change in changes:
        names = change.path.casefold().split("/")
        is_in_the_way = any("/".join(names[: count + 1]) in created for count in range(len(names)))
        (first if change.after or is_in_the_way else last).append(change)
    return first, last


def flush_open_files() -> None:
    """Writes what tasks have left in the buffers of open files. Python does that only after the last exit handler."""
    for file in gc.get_objects():
        if type(file) in (io.TextIOWrapper, io.BufferedWriter, io.BufferedRandom):
            with contextlib.suppress(Exception):  # it is closed, or wraps any kind of object
                if stat.S_ISREG(os.fstat(file.fileno()).st_mode):  # a pipe could block
                    file.flush()


def _end(descriptor: int, size: int) -> tuple[int, int]:
    """Returns a size, and the checksum of the bytes that precede that offset."""
    return size, zlib.crc32(os.pread(descriptor, min(size, _TAIL), max(0, size - _TAIL)))
