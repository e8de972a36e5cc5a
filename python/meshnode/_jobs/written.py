"""Stores the files that a task writes as lines of its result; see docs/reference/python-jobs.md.

A result can be collected any number of times, so it holds whole files, and no appends. The lines of
links and removals also say "lost", which is what collectors of earlier releases then report. The node
compares two runs without the times in these lines; see internal/core/task/item_fingerprint.go.
"""

from __future__ import annotations

import base64
import errno
import functools
import os
import stat
import time
from collections.abc import Iterator, Mapping

from .._files.contents import MODIFIED
from .._files.file_receiver import Receiver, Writer
from .._files.file_return import LINK, REMOVE, SKIP, WRITE, Sender, Update
from .._files.file_watch import Stamp
from .._files.outside_writes import Left
from . import records

# These errors concern a file's name. Asking again would not help, so they must not withhold the results.
_BAD_NAME = (None, errno.EEXIST, errno.EISDIR, errno.ENOTDIR, errno.ENAMETOOLONG, errno.EILSEQ, errno.ELOOP)


def lines(sender: Sender) -> Iterator[bytes]:
    """Yields the lines that carry the files that were created, changed or removed."""
    unreadable: dict[str, str] = {}
    offsets: dict[str, int] = {}
    for update in sender.updates(unreadable):
        if update.action == SKIP:
            yield records.line({"lost": update.path})
        elif update.action == LINK:
            yield records.line({"lost": update.path, "link": os.fsdecode(update.data)})
        elif update.action == REMOVE:
            yield records.line({"lost": update.path, "removed": True})
        elif update.action == WRITE:
            offset = offsets.get(update.path, 0)
            offsets[update.path] = offset + len(update.data)
            record = {"file": update.path, "offset": offset, "data": base64.b64encode(update.data).decode()}
            if update.last:
                seconds, rest = divmod(update.modified, 10**9)
                is_copy = seconds in MODIFIED and not rest  # of an input, whose time is not the real one
                modified = time.time_ns() if is_copy else update.modified
                record.update(modified_ns=modified, executable=bool(update.mode & stat.S_IXUSR))
            yield records.line(record)
    yield from (records.line({"lost": path}) for path in unreadable)


class Reader:
    """Passes the lines of one attempt to a receiver. The lines of a file are consecutive."""

    def __init__(self, receiver: Receiver, attempt: int, sent: Mapping[str, Stamp | None] = {}) -> None:
        self._receiver = receiver
        self._new_writer = functools.partial(Writer, attempt, sent.get)
        self._writer = self._new_writer()

    def read(self, record: records.Record) -> None:
        """Handles a line with the field file or lost."""
        if "left" in record:
            self._receiver.report.update(None, "", [Left(record["lost"], *record["left"])], [])
            return
        if record.get("offset", 0) == 0:  # it may be from another task, which has not seen the files of this one
            self.close()
            self._writer = self._new_writer()
        update = _update(record)
        try:
            self._receiver.apply(self._writer, update)
        except OSError as e:
            from ..errors import MeshError

            if e.errno not in _BAD_NAME:
                text = f"cannot save {update.path}, which the job wrote: {e.strerror}: correct that and ask again"
                raise MeshError(text) from e
            self._receiver.report.update(None, "", [f"{update.path} ({e.strerror or e})"], [])

    def close(self) -> None:
        """Removes an incomplete file."""
        self._receiver.leave(self._writer)


def _update(record: records.Record) -> Update:
    if "link" in record:
        return Update(LINK, record["lost"], data=os.fsencode(record["link"]))
    if "lost" in record:
        return Update(REMOVE if "removed" in record else SKIP, record["lost"])
    mode, last = 0o666 | 0o111 * record.get("executable", 0), "modified_ns" in record
    return Update(WRITE, record["file"], mode, base64.b64decode(record["data"]), last, record.get("modified_ns", 0))
