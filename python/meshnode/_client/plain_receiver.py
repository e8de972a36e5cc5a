"""Writes returned files where no meshnode program can, as in a task on a node of an earlier release.

It answers the requests of receiver_process with the simplest rule that drops nothing: a version that the
writer has neither got nor written goes to the backups. It refuses links, which are then reported as lost.
"""

from __future__ import annotations

import base64
import contextlib
import filecmp
import os
import shutil
import time
from typing import Any

BACKUPS = ".meshnode-backup"

Request = dict[str, Any]


class PlainReceiver:
    """Takes the place of the process. It is not safe for concurrent use."""

    def __init__(self) -> None:
        self._partial: dict[int, str] = {}  # the incomplete file of each writer
        self._written: dict[str, tuple[int, tuple[int, ...]]] = {}  # the last writer of each file, and its version
        self._backups = time.strftime("%Y%m%d-%H%M%S")
        self._messages: list[str] = []

    def ask(self, request: Request, data: bytes) -> dict[str, Any]:
        self._messages = []
        try:
            if request["action"] == "leave":
                self._discard(request["writer"])
            elif request["action"] != "report":
                self._apply(request, data)
        except OSError as e:
            self._discard(request["writer"])
            return {"error": str(e), "errno": e.errno}
        return {"messages": self._messages}

    def close(self) -> None:
        """Does nothing, because the parent of a fork may still be writing the incomplete files."""

    def _discard(self, writer: int) -> None:
        with contextlib.suppress(KeyError, OSError):
            os.unlink(self._partial.pop(writer))

    def _apply(self, request: Request, data: bytes) -> None:
        action = request["action"]
        target = _resolve(request, _decode(request["path"]), follow=action not in ("remove", "rmdir"))
        if action == "mkdir":
            os.makedirs(target, exist_ok=True)
        elif action == "rmdir":
            with contextlib.suppress(OSError):  # it has files that the writer never had
                os.rmdir(target)
        elif action == "remove":
            if os.path.isfile(target):
                self._back_up(request, target, always=not self._has_written(request, target))
                os.unlink(target)
        elif action in ("write", "append"):
            self._receive(request, target, data)
        else:
            raise OSError("only a newer meshnode program can write it")

    def _receive(self, request: Request, target: str, data: bytes) -> None:
        writer, flags = request["writer"], os.O_WRONLY | os.O_APPEND
        if request["first"]:
            self._discard(writer)
            os.makedirs(os.path.dirname(target), exist_ok=True)
            self._partial[writer] = os.path.join(os.path.dirname(target), f".meshnode-{os.urandom(8).hex()}.tmp")
            flags |= os.O_CREAT | os.O_EXCL
        elif writer not in self._partial:
            raise OSError("its transfer was interrupted")
        with open(os.open(self._partial[writer], flags, request["mode"] | 0o600), "wb") as file:
            file.write(data)
        if request["last"]:
            self._commit(request, self._partial[writer], target)
            self._discard(writer)

    def _commit(self, request: Request, partial: str, target: str) -> None:
        exists, is_stored = os.path.isfile(target), request["attempt"] is not None
        if exists and request["action"] == "append":
            with open(partial, "rb") as source, open(target, "ab") as file:
                shutil.copyfileobj(source, file)
            return
        mode = os.stat(target if exists else partial).st_mode & 0o777
        os.chmod(partial, mode | request["mode"] & (mode & 0o444) >> 2)  # the last piece says whether it is executable
        if is_stored:
            os.utime(partial, ns=(request["modified"], request["modified"]))
        if exists and not filecmp.cmp(partial, target, shallow=False):
            if is_stored and os.stat(target).st_mtime_ns > request["modified"]:  # a job's files arrive in any order
                self._back_up(request, partial, always=True)
                return
            self._back_up(request, target, always=False)
        os.replace(partial, target)
        self._written[target] = request["writer"], _version(target)

    def _has_written(self, request: Request, file: str) -> bool:
        return not request["has_lost"] and self._written.get(file) == (request["writer"], _version(file))

    def _back_up(self, request: Request, file: str, always: bool) -> None:
        """Keeps a version of the request's path, unless the writer has seen it."""
        sent = request["sent"] or {}
        is_input = _version(file) == tuple(sent.get(field) for field in ("inode", "size", "modified", "changed"))
        if not always and (is_input or self._has_written(request, file)):
            return
        path = _decode(request["path"])
        name = os.path.join(BACKUPS, os.path.basename(request["job"]) or self._backups, path)
        while os.path.lexists(backup := _resolve(request, name, follow=False)):
            if filecmp.cmp(file, backup, shallow=False):
                return
            name += "~"
        os.makedirs(os.path.dirname(backup), exist_ok=True)
        shutil.copy2(file, backup)
        self._messages.append(f"warning: a task changed {path}, and another version is now in {name}")


def _resolve(request: Request, path: str, follow: bool) -> str:
    """Returns the file that a path refers to, which must be below the request's directory."""
    root = os.path.realpath(_decode(request["root"]))
    directory, name = os.path.split(os.path.normpath(os.path.join(root, path)))
    target = os.path.join(os.path.realpath(directory), name)
    if follow:
        target = os.path.realpath(target)
    if not target.startswith(os.path.join(root, "")):
        raise OSError("it is not below the working directory")
    return target


def _version(file: str) -> tuple[int, ...]:
    status = os.stat(file)
    return status.st_ino, status.st_size, status.st_mtime_ns, status.st_ctime_ns


def _decode(name: str) -> str:
    return os.fsdecode(base64.b64decode(name))
