"""Finds the files that have changed under a directory since the last look.

A worker checks after every call, so a check must miss nothing and cost almost nothing. In a small tree
it compares the stamp of every entry. In a larger one on Linux, inotify says which stamps to compare.
"""

from __future__ import annotations

import contextlib
import os
import posix
import stat
import struct
import sys
import time
from typing import NamedTuple

# Above this many entries, inotify is cheaper than comparing them all.
_SMALL = 16

# The coarsest timestamps of any file system. A file that is older gets a new one when it changes.
_RECENT_NS = 2_000_000_000

_EVENT = struct.Struct("iIII")  # watch, mask, cookie, length of the name
_ATTRIB, _OVERFLOW, _IS_DIR = 0x4, 0x4000, 0x40000000
_WATCHED = 0x2 | _ATTRIB | 0x8 | 0x40 | 0x80 | 0x100 | 0x200  # also modify, close, move, create and delete


class Stamp(NamedTuple):
    """The attributes that reveal a change."""

    mode: int
    inode: int
    size: int
    modified: int
    changed: int = 0  # the inode's change time, in an exact stamp

    @property
    def inexact(self) -> Stamp:
        return self._replace(changed=0)

    @property
    def is_directory(self) -> bool:
        return stat.S_ISDIR(self.mode)

    @property
    def is_file(self) -> bool:
        return stat.S_ISREG(self.mode)


def stamp(path: str, follow: bool = False, exact: bool = False) -> Stamp | None:
    """Returns the stamp of a path, or None if it does not exist or cannot be reached.

    An exact stamp also reveals an edit that restores the size and the modification time. It changes
    with every new name of the file, too.
    """
    try:
        status = posix.stat(path, follow_symlinks=follow)  # a worker wraps os.stat
    except OSError:
        return None
    return Stamp(status.st_mode, status.st_ino, status.st_size, status.st_mtime_ns, status.st_ctime_ns if exact else 0)


def settle(path: str, exact: bool = False) -> Stamp | None:
    """Returns a stamp that any later write to the path changes.

    Two writes within one tick of the clock get the same timestamp, so a recent timestamp is moved
    back by a nanosecond, to a value that the clock does not produce.
    """
    found = stamp(path, exact=exact)
    if found is None or not (found.is_file or found.is_directory):
        return found
    if abs(time.time_ns() - found.modified) > _RECENT_NS:
        return found
    with contextlib.suppress(OSError):  # another user owns it
        os.utime(path, ns=(found.modified, found.modified - 1))
    return stamp(path, exact=exact)


class Change(NamedTuple):
    """An entry that was created (before is None), removed (after is None) or modified."""

    path: str  # relative to the tree
    before: Stamp | None
    after: Stamp | None


class Tree:
    """The last known state of a directory. It ignores __pycache__ and skipped, and does not follow links."""

    def __init__(self, root: str, skipped: str | None = None) -> None:
        self._root, self._skipped = root, skipped
        self._stamps: dict[str, Stamp] = {}
        self._names: dict[str, set[str]] = {}  # of each directory's entries
        self.unreadable: dict[str, str] = {}  # why directories could not be listed; the owner clears it
        self._events: _Inotify | None = None
        self._may_watch = sys.platform == "linux"
        self._check("", [])

    def changes(self) -> list[Change]:
        """Returns the changes since the last call. A directory is created before its entries, and removed last."""
        suspects = self._events.read() if self._events is not None else None
        if self._may_watch and len(self._stamps) > _SMALL:
            self._may_watch = False
            with contextlib.suppress(ImportError, OSError):  # for example, the user has too many instances
                self._events = _Inotify()
            for directory in self._names:
                self._watch(directory)
        found: list[Change] = []
        paths = sorted(self._stamps if suspects is None else suspects)
        if not paths and not self._stamps:
            paths = [""]  # the first check starts at the root
        for path in paths:
            if not path or path.rpartition("/")[0] in self._names:
                self._check(path, found)
        return found

    def invalidate(self, full: str) -> None:
        """Makes the first call of changes include a file."""
        if known := self._stamps.get(path := os.path.relpath(full, self._root)):
            self._stamps[path] = known._replace(size=-1)

    def _check(self, path: str, found: list[Change]) -> None:
        full = f"{self._root}/{path}"
        before, after = self._stamps.get(path), stamp(full, exact=True)
        if before == after or path == self._skipped or path.rpartition("/")[2] == "__pycache__":
            return
        after = settle(full, exact=True)
        if before is not None and (after is None or stat.S_IFMT(before.mode) != stat.S_IFMT(after.mode)):
            self._forget(path, found)
            before = None
        if after is None:
            return
        self._stamps[path] = after
        if path:
            parent, _, name = path.rpartition("/")
            self._names[parent].add(name)
            if before is None or not after.is_directory:
                found.append(Change(path, before, after))
        if after.is_directory:
            self._watch(path)
            names = set(self._names.setdefault(path, set()))
            try:
                names.update(os.listdir(full))
            except (FileNotFoundError, NotADirectoryError):
                pass  # the next look finds it removed
            except OSError as e:
                self.unreadable[path or os.curdir] = str(e.strerror)
            for name in sorted(names):
                self._check(os.path.join(path, name), found)

    def _forget(self, path: str, found: list[Change]) -> None:
        for name in sorted(self._names.get(path, ())):
            self._forget(os.path.join(path, name), found)
        self._names.pop(path, None)
        before = self._stamps.pop(path)
        if path:
            parent, _, name = path.rpartition("/")
            self._names[parent].discard(name)
            found.append(Change(path, before, None))

    def _watch(self, directory: str) -> None:
        if self._events is not None and not self._events.watch(f"{self._root}/{directory}", directory):
            self._events.close()
            self._events = None


class _Inotify:
    """Collects the paths in the watched directories that the kernel has reported."""

    def __init__(self) -> None:
        import ctypes  # imported late, since most workers write no files

        self._libc = ctypes.CDLL(None)
        self._descriptor = self._libc.inotify_init1(os.O_NONBLOCK | os.O_CLOEXEC)
        if self._descriptor < 0:
            raise OSError("inotify is unavailable")
        self._directories: dict[int, str] = {}

    def watch(self, full: str, directory: str) -> bool:
        number: int = self._libc.inotify_add_watch(self._descriptor, os.fsencode(full), _WATCHED)
        self._directories[number] = directory
        return number >= 0

    def read(self) -> set[str] | None:
        """Returns the paths that may have changed since the last call, or None if events were dropped."""
        paths, complete = set(), True
        with contextlib.suppress(BlockingIOError):
            while True:
                data, offset = os.read(self._descriptor, 1 << 16), 0
                while offset < len(data):
                    number, mask, _, length = _EVENT.unpack_from(data, offset)
                    offset += _EVENT.size + length
                    name = os.fsdecode(data[offset - length : offset].rstrip(b"\0"))
                    complete = complete and not mask & _OVERFLOW
                    if name and mask != _ATTRIB | _IS_DIR:  # settle causes those
                        paths.add(os.path.join(self._directories[number], name))
        return paths if complete else None

    def close(self) -> None:
        os.close(self._descriptor)
