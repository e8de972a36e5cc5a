"""Applies the changes that tasks made in their own directories to the program's (see file_return).

Pools and jobs share one policy: no byte is dropped without a backup or a warning. The last writer
gets a path, as on a shared disk. A writer may not have seen the version that it replaces or removes,
though, and that version is then kept in a backup directory.
"""

from __future__ import annotations

import contextlib
import errno
import filecmp
import os
import shutil
import time
from collections.abc import Iterator
from typing import Callable

from .._system.output import report
from .._system.streams import read_pieces
from . import stray_files
from .contents import is_inside
from .file_return import APPEND, MKDIR, REMOVE, RMDIR, SKIP, WRITE, Update
from .file_watch import Stamp, settle, stamp

BACKUPS = ".meshnode-backup"


class Writer:
    """What the program knows about the directory of a worker, or of a job's task.

    A worker's changes arrive as they happen. Those of a job are stored, and arrive in any order and
    more than once. They are ordered by the job's attempt, and then by their modification times.
    """

    def __init__(self, attempt: int | None = None, sent: Callable[[str], Stamp | None] = lambda path: None) -> None:
        self.attempt = attempt  # None for a worker
        self.node = ""
        self._sent = sent
        self.seen: dict[str, Stamp | None] = {}  # the program's versions that the writer's files equal
        self.backups: dict[str, str] = {}  # where its latest replaced version of each path is
        self.receiving = ""  # the path of a change whose last piece has not arrived
        self.partial = ""  # the file with its pieces; empty if the change has failed
        self.has_lost = False  # whether one of its files has not arrived

    def has_seen(self, path: str, version: Stamp | None) -> bool:
        """Reports whether the writer has had a version, which is an exact stamp."""
        return (version and version.inexact) == self.seen.get(path) or version == self._sent(path)

    def got(self, path: str) -> bool:
        return self._sent(path) is not None

    def discard(self) -> None:
        if self.partial:
            with contextlib.suppress(OSError):
                os.unlink(self.partial)
        self.partial = ""


class Receiver:
    """Writes below the directory root. A job names its backups, so that collecting it again adds none."""

    def __init__(self, root: str, name: str = "") -> None:
        self._root = root
        self.authors: dict[str, Writer] = {}  # the last writer of each path
        self._backups = os.path.join(BACKUPS, name or time.strftime("%Y%m%d-%H%M%S"))
        self._kept = 0
        self._diverged: set[str] = set()
        self._behind_links: set[str] = set()  # the inputs that have been backed up for that reason
        self.report = stray_files.Report()

    def warn(self) -> None:
        """Names the lost files, and completes the warning about backups."""
        self.report.warn()
        count, self._kept = self._kept, 0
        if count > 1:
            report(f"warning: {self._backups} has {count} versions of files that tasks replaced or removed")

    def apply(self, writer: Writer, update: Update) -> None:
        """Applies a change or a piece of one. If it raises OSError, it ignores the remaining pieces."""
        try:
            if update.action == SKIP:
                writer.has_lost = True
                self.report.update(writer, writer.node, [update.path], [])
            elif writer.receiving != update.path or writer.partial:
                self._apply(writer, update)
        except OSError:
            writer.discard()
            writer.seen[update.path], writer.has_lost = None, True
            raise
        finally:
            writer.receiving = "" if update.last else update.path

    def _apply(self, writer: Writer, update: Update) -> None:
        action, path = update.action, update.path
        target = self._resolve(path, follow=action not in (REMOVE, RMDIR))
        is_whole = update.last and writer.receiving != path
        if action == MKDIR:
            os.makedirs(target, exist_ok=True)
            writer.seen[path] = None
        elif action == RMDIR:
            with contextlib.suppress(OSError):  # it has files that the writer never had
                os.rmdir(target)
        elif action == REMOVE:
            if os.path.isfile(target):
                self._back_up(writer, path, target, "")
                os.unlink(target)
            writer.seen[path] = None
        elif action == APPEND and is_whole and os.path.isfile(target):
            self._append(writer, update, target, iter([update.data]))
        else:
            self._receive(writer, update, target)
            if update.last:
                self._commit(writer, update, target)
                writer.discard()

    def _resolve(self, path: str, follow: bool) -> str:
        """Returns the file that a path refers to, which must be below the program's directory."""
        if not self._root:
            raise OSError("the program's working directory has been removed")
        if not is_inside(path):
            raise OSError("it is not below the working directory")
        directory, name = os.path.split(os.path.join(self._root, path))
        target = os.path.join(os.path.realpath(directory), name)
        target = os.path.realpath(target) if follow else target
        if not (target + os.sep).startswith(os.path.join(self._root, "")):
            raise OSError(f"a symbolic link leads to {target}, which is not below the working directory")
        return target

    def _receive(self, writer: Writer, update: Update, target: str) -> None:
        flags = os.O_WRONLY | os.O_APPEND
        if writer.receiving != update.path:
            writer.discard()
            os.makedirs(os.path.dirname(target), exist_ok=True)
            writer.partial = os.path.join(os.path.dirname(target), f".meshnode-{os.urandom(6).hex()}.partial")
            flags |= os.O_CREAT | os.O_EXCL
        with open(os.open(writer.partial, flags, update.mode | 0o600), "wb") as file:
            file.write(update.data)

    def _commit(self, writer: Writer, update: Update, target: str) -> None:
        path, current, stored = update.path, stamp(target, exact=True), writer.attempt is not None
        mode = os.stat(writer.partial).st_mode if current is None else current.mode
        if stored:
            os.utime(writer.partial, ns=(update.modified, update.modified))
        if current is not None:
            if not current.is_file:
                raise OSError("it is not a regular file on the program's machine")
            if update.action == APPEND:
                self._append(writer, update, target, read_pieces(writer.partial, 1 << 20))
                return
            if stored and self._is_superseded(writer, path, target, current):
                return
            if not stored and not os.access(target, os.W_OK):  # the task's own write would have failed
                raise OSError(errno.EACCES, os.strerror(errno.EACCES))
            self._back_up(writer, path, target, writer.partial)
        if current is not None or stored:  # only the last piece of a stored file says whether it is executable
            os.chmod(writer.partial, mode & 0o777 | update.mode & (mode & 0o444) >> 2)
        written = (stamp if stored else settle)(writer.partial)
        os.replace(writer.partial, target)
        writer.partial = ""
        writer.seen[path] = written
        if update.action == WRITE:
            self.authors[path] = writer

    def _is_superseded(self, writer: Writer, path: str, target: str, current: Stamp) -> bool:
        """Reports whether the current version stays in place of a stored one, which is then backed up if it differs."""
        author = self.authors.get(path)
        author = author if author and author.has_seen(path, current) else writer
        if filecmp.cmp(target, writer.partial, shallow=False):
            writer.seen[path], self.authors[path] = current.inexact, writer
            return True
        if (author.attempt, current.modified) <= (writer.attempt, os.stat(writer.partial).st_mtime_ns):
            return False
        if name := self._keep(path, writer.partial):
            self._count(f"{path} is newer than the version that a task wrote, which is now in {name}")
        return True

    def _append(self, writer: Writer, update: Update, target: str, pieces: Iterator[bytes]) -> None:
        path, before = update.path, stamp(target, exact=True)
        with open(target, "ab", buffering=0) as file:
            start, size = file.tell(), 0
            try:
                for piece in pieces:
                    while piece:
                        count = file.write(piece)
                        piece, size = piece[count:], size + count
            except OSError:
                if os.fstat(file.fileno()).st_size == start + size:  # no other process has appended meanwhile
                    file.truncate(start)
                raise
        after = settle(target)
        complete = writer.has_seen(path, before) and after is not None and after.size == start + size
        writer.seen[path] = after if complete else None
        self.authors.pop(path, None)
        read_stale_copy = update.read and start > 0 and not complete
        if read_stale_copy and path not in self._diverged:
            self._diverged.add(path)
            report(
                f"warning: a task on {writer.node} read and appended to its own copy of {path}, which lacked what "
                "others wrote, and file locks do not reach other workers: share state through a Manager or mesh://"
            )

    def _back_up(self, writer: Writer, path: str, target: str, successor: str) -> None:
        """Keeps the current version of a file, unless the writer has meant to drop it or its successor is equal."""
        current = stamp(target, follow=True, exact=True)
        if not writer.has_seen(path, current):
            why = "without having seen its contents, which are"
        elif target != os.path.join(self._root, path) and writer.got(path) and path not in self._behind_links:
            self._behind_links.add(path)  # the task had a copy, and may have meant only the link
            why = "through a symbolic link; the file is"
        elif writer.has_lost and not successor:
            why = "and may have moved it to where it is lost; it is"
        else:
            return
        if successor and filecmp.cmp(target, successor, shallow=False):
            self._behind_links.discard(path)
            return
        if not (name := self._keep(path, os.path.realpath(target))):
            return
        author, backup = self.authors.get(path), os.path.join(self._root, name)
        is_authors = (
            author is not None and author is not writer and author.seen.get(path) == (current and current.inexact)
        )
        if author and is_authors and author.backups.setdefault(path, backup) != backup:
            os.replace(backup, author.backups[path])  # the author had seen that version when it wrote this one
            return
        task, verb = f"a task on {writer.node}" if writer.node else "a task", "replaced" if successor else "removed"
        self._count(f"{task} {verb} {path} {why} now in {name}")

    def _keep(self, path: str, file: str) -> str:
        """Adds a version of a path to the backups. Returns its name, or "" if they already have it."""
        name, modified = os.path.join(self._backups, path), os.stat(file).st_mtime_ns
        while (other := stamp(backup := self._resolve(name, follow=False))) is not None:
            if other.modified == modified and filecmp.cmp(file, backup, shallow=False):
                return ""
            name += f".{modified}" if name.endswith(path) else "~"
        os.makedirs(os.path.dirname(backup), exist_ok=True)
        try:
            os.link(file, backup)
        except OSError:  # the file system has no hard links
            shutil.copy2(file, backup)
        return name

    def _count(self, warning: str) -> None:
        self._kept += 1
        if self._kept == 1:
            report(f"warning: {warning}")
