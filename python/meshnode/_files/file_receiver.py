"""Passes the changes that tasks made in their own directories (see file_return) to the meshnode program.

That program applies them with the rights of this process, and with the rules that commands have too:
see internal/frontend/receive, which also defines the requests. It starts when the first file arrives.
"""

from __future__ import annotations

import base64
import contextlib
import itertools
import os
import weakref
from typing import Any, Callable

from .._client import receiver_process
from .._system.output import report
from . import stray_files
from .file_return import LINK, MKDIR, REMOVE, RMDIR, SKIP, Update
from .file_watch import Stamp

BACKUPS = ".meshnode-backup"

_numbers = itertools.count()


class Writer:
    """The directory of a worker, or of a task of a job's attempt. sent returns the version of an input."""

    def __init__(self, attempt: int | None = None, sent: Callable[[str], Stamp | None] = lambda path: None) -> None:
        self.number = next(_numbers)
        self.attempt = attempt  # None for a worker
        self.sent = sent
        self.node = ""
        self.changed: dict[str, None] = {}  # the paths of its changes
        self.receiving = ""  # the path of a change whose last piece has not arrived
        self.has_failed = False  # whether that change has
        self.has_lost = False  # whether one of its files has not arrived


class Receiver:
    """Writes below the directory root. A job names its backups, so that collecting it again adds none."""

    def __init__(self, root: str, job: str = "") -> None:
        self._root = root
        self._session = {"session": next(_numbers), "root": _encode(root), "job": job}
        self._is_open = False  # whether the program has that session
        self.changed: set[str] = set()  # the paths of all changes
        self.report = stray_files.Report()

    def warn(self) -> None:
        """Names the lost files, and completes the messages about backups."""
        self.report.warn()
        if self._is_open:
            with contextlib.suppress(OSError):  # the first message of each kind has been printed
                self._ask({"action": "report"})

    def apply(self, writer: Writer, update: Update) -> None:
        """Applies a change or a piece of one. If it raises OSError, it ignores the remaining pieces."""
        first = writer.receiving != update.path
        writer.receiving = "" if update.last else update.path
        if writer.has_failed and not first:
            return
        writer.has_failed = False
        if update.action == SKIP or BACKUPS in update.path.split("/"):  # a task may have had a pool of its own
            self._lose(writer, update)
            return
        try:
            self._send(writer, update, first)
        except OSError:
            writer.has_failed = writer.has_lost = True
            if update.action != LINK:
                raise
            self._lose(writer, update)

    def leave(self, writer: Writer) -> None:
        """Ends a writer, and removes its incomplete file."""
        if writer.changed:
            with contextlib.suppress(OSError):  # a program that has exited has removed it
                self._ask({"action": "leave", "writer": writer.number})

    def _lose(self, writer: Writer, update: Update) -> None:
        if update.action not in (MKDIR, RMDIR, REMOVE):
            writer.has_lost = True
            self.report.update(writer, writer.node, [update.path], [])

    def _send(self, writer: Writer, update: Update, first: bool) -> None:
        if not self._root:
            raise OSError("the program's working directory has been removed")
        writer.changed[update.path] = None
        self.changed.add(update.path)
        sent = writer.sent(update.path)
        request = {
            "writer": writer.number,
            "node": writer.node,
            "attempt": writer.attempt,
            "has_lost": writer.has_lost,
            "action": update.action,
            "path": _encode(update.path),
            "sent": sent and sent._asdict(),
            "first": first,
            "last": update.last,
            "mode": update.mode,
            "modified": update.modified,
            "read": update.read,
        }
        self._ask(request, update.data)

    def _ask(self, request: dict[str, Any], data: bytes = b"") -> None:
        response = receiver_process.ask({**self._session, **request}, data)
        if not self._is_open:
            self._is_open = True
            weakref.finalize(self, receiver_process.closed.append, self._session["session"])
        for message in response.get("messages", ()):
            report(message)
        if number := response.get("errno"):
            raise OSError(number, os.strerror(number))
        if "error" in response:
            raise OSError(response["error"])


def _encode(name: str) -> str:
    return base64.b64encode(os.fsencode(name)).decode()
