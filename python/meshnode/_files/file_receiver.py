"""Applies the changes that workers made in their own directories to the program's (see file_return).

The last writer gets a path, as on a shared disk. A worker does not see what others write, though,
so a version that it replaces or removes without having seen it is kept in a backup directory.
"""

from __future__ import annotations

import contextlib
import errno
import filecmp
import itertools
import os
import shutil
import time
from collections.abc import Iterator
from typing import Any, Callable

from .._system.output import report
from .._wire.link import Link
from .contents import is_inside
from .file_return import APPEND, MKDIR, REMOVE, RMDIR, SKIP, WRITE, Update
from .file_watch import Stamp, settle, stamp
from .project_files import Source

BACKUPS = ".meshnode-backup"


class _Worker:
    """What the program knows about one worker's directory."""

    def __init__(self) -> None:
        self.seen: dict[str, Stamp | None] = {}  # the program's versions that the worker's files equal
        self.backups: dict[str, str] = {}  # where its latest replaced version of each path is
        self.receiving = ""  # the path of a change whose last piece has not arrived
        self.partial = ""  # the file with its pieces; empty if the change has failed

    def discard(self) -> None:
        if self.partial:
            with contextlib.suppress(OSError):
                os.unlink(self.partial)
        self.partial = ""


class Receiver:
    """Handles the changes of one pool's workers."""

    def __init__(self, source: Source) -> None:
        self._source = source
        self._root = source.root
        self._workers: dict[Link, _Worker] = {}
        self._authors: dict[str, _Worker] = {}  # the last writer of each path
        self._backups = os.path.join(BACKUPS, time.strftime("%Y%m%d-%H%M%S"))
        self._replaced = 0
        self._skipped = False

    def requests(self) -> dict[str, Callable[..., Any]]:
        """Returns the handlers of the workers' requests."""
        return {
            "files_update": self._update,
            "files_directory": lambda link, path: is_inside(path) and os.path.isdir(os.path.join(self._root, path)),
        }

    def close(self) -> None:
        """Completes the warning about replaced files."""
        with self._source.lock:
            count, self._replaced = self._replaced, 0
        if count > 1:
            report(f"warning: {self._backups} has {count} versions of files that tasks replaced or removed")

    def _update(self, link: Link, node: str, updates: list[Update]) -> list[str]:
        failures = []
        with self._source.lock:
            if link not in self._workers:
                self._workers[link] = _Worker()
                link.on_close(lambda: self._left(link))
            if link.closed:  # the call is run again, or the pool was terminated
                return []
            worker = self._workers[link]
            for update in updates:
                try:
                    with self._source.updating(update.path, update.action):
                        self._apply(worker, node, update)
                except OSError as e:
                    worker.discard()
                    worker.seen[update.path] = None
                    failures.append(f"{update.path}: {e.strerror or e}")
                worker.receiving = "" if update.last else update.path
        return failures

    def _left(self, link: Link) -> None:
        with self._source.lock:
            self._workers.pop(link).discard()

    def _apply(self, worker: _Worker, node: str, update: Update) -> None:
        action, path = update.action, update.path
        if worker.receiving == path and not worker.partial:
            return  # an earlier piece has failed
        if action == SKIP:
            if not self._skipped:
                self._skipped = True
                report(f"warning: links and special files, such as {path} on {node}, do not come back from workers")
            return
        target = self._resolve(path, follow=action not in (REMOVE, RMDIR))
        if action == MKDIR:
            os.makedirs(target, exist_ok=True)
        elif action == RMDIR:
            with contextlib.suppress(OSError):  # it has files that the worker never had
                os.rmdir(target)
        elif action == REMOVE:
            if os.path.isfile(target):
                self._back_up(worker, node, path, target, "")
                os.unlink(target)
            worker.seen[path] = None
        elif action == APPEND and update.last and worker.receiving != path and os.path.isfile(target):
            self._append(worker, path, target, iter([update.data]))
        else:
            self._receive(worker, update, target)
            if update.last:
                self._commit(worker, node, update, target)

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

    def _receive(self, worker: _Worker, update: Update, target: str) -> None:
        flags = os.O_WRONLY | os.O_APPEND
        if worker.receiving != update.path:
            worker.discard()
            os.makedirs(os.path.dirname(target), exist_ok=True)
            worker.partial = os.path.join(os.path.dirname(target), f".meshnode-{os.urandom(6).hex()}.partial")
            flags |= os.O_CREAT | os.O_EXCL
        with open(os.open(worker.partial, flags, update.mode | 0o600), "wb") as file:
            file.write(update.data)

    def _commit(self, worker: _Worker, node: str, update: Update, target: str) -> None:
        current = stamp(target)
        if current is not None:
            if not current.is_file:
                raise OSError("it is not a regular file on the program's machine")
            if update.action == APPEND:
                self._append(worker, update.path, target, _read(worker.partial))
                worker.discard()
                return
            if not os.access(target, os.W_OK):
                raise OSError(errno.EACCES, os.strerror(errno.EACCES))
            os.chmod(worker.partial, current.mode & 0o777 | update.mode & 0o100)
            self._back_up(worker, node, update.path, target, worker.partial)
        written = settle(worker.partial)
        os.replace(worker.partial, target)
        worker.partial = ""
        worker.seen[update.path] = written
        if update.action == WRITE:
            self._authors[update.path] = worker

    def _append(self, worker: _Worker, path: str, target: str, pieces: Iterator[bytes]) -> None:
        before = stamp(target)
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
        complete = self._has_seen(worker, path, before) and after is not None and after.size == start + size
        worker.seen[path] = after if complete else None
        self._authors.pop(path, None)

    def _has_seen(self, worker: _Worker, path: str, version: Stamp | None) -> bool:
        return version == (worker.seen[path] if path in worker.seen else self._source.sent(path))

    def _back_up(self, worker: _Worker, node: str, path: str, target: str, successor: str) -> None:
        """Keeps the current version of a file, unless the worker has seen it or its successor is equal."""
        current = stamp(target, follow=True)
        if self._has_seen(worker, path, current) or (successor and filecmp.cmp(target, successor, shallow=False)):
            return
        names = (os.path.join(self._backups, path + f".{n}" * (n > 1)) for n in itertools.count(1))
        name = next(name for name in names if not os.path.lexists(os.path.join(self._root, name)))
        backup = self._resolve(name, follow=False)
        os.makedirs(os.path.dirname(backup), exist_ok=True)
        try:
            os.link(os.path.realpath(target), backup)
        except OSError:  # the file system has no hard links
            shutil.copy2(target, backup)
        author = self._authors.get(path)
        if author and author.seen.get(path) == current and author.backups.setdefault(path, backup) != backup:
            os.replace(backup, author.backups[path])  # the author had seen that version when it wrote this one
            return
        self._replaced += 1
        if self._replaced == 1:
            verb = "replaced" if successor else "removed"
            report(f"warning: a task on {node} {verb} {path} without having seen its contents, which are now in {name}")


def _read(path: str) -> Iterator[bytes]:
    with open(path, "rb") as file:
        while piece := file.read(1 << 20):
            yield piece
