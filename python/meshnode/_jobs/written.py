"""Returns the files that a task writes to the program that collects its results."""

from __future__ import annotations

import base64
import contextlib
import errno
import filecmp
import os
import stat
import time
from collections.abc import Iterator
from typing import BinaryIO, Callable

from .._files.contents import is_inside
from .._files.file_receiver import BACKUPS
from .._files.file_watch import Stamp, settle, stamp
from .._system.output import first_few, report
from . import records

# The bytes of a file in one line.
_CHUNK = 3 << 20

# The most paths in one warning.
_MAX_NAMED = 10

# These errors concern a file's name. Asking again would not help, so they must not withhold the results.
_BAD_NAME = (errno.EEXIST, errno.EISDIR, errno.ENOTDIR, errno.ENAMETOOLONG, errno.EILSEQ, errno.ELOOP)

Stamps = dict[str, Stamp]


def stamps(home: str, look: Callable[[str], Stamp | None] = settle) -> Stamps:
    """Returns the state of all but the directories in a task's working directory, by relative path."""
    found = {}
    for directory, directories, names in os.walk(home):
        directories[:] = [name for name in directories if name != "__pycache__"]
        for name in (*directories, *names):
            path = os.path.join(directory, name)
            if (current := look(path)) is not None and not current.is_directory:
                found[os.path.relpath(path, home)] = current
    return found


def lines(home: str, before: Stamps) -> Iterator[bytes]:
    """Yields the lines that carry the files that were created or changed."""
    for path, current in sorted(stamps(home, stamp).items()):
        if before.get(path) == current:
            continue
        file = None
        if current.is_file:
            with contextlib.suppress(OSError):
                file = open(os.path.join(home, path), "rb")  # noqa: SIM115
        if file is None:
            yield records.line({"lost": path})
            continue
        with file:
            offset, executable = 0, bool(os.fstat(file.fileno()).st_mode & stat.S_IXUSR)
            while True:
                data = file.read(_CHUNK)
                record = {"file": path, "offset": offset, "data": base64.b64encode(data).decode()}
                if len(data) < _CHUNK:
                    yield records.line({**record, "modified_ns": current.modified, "executable": executable})
                    break
                yield records.line(record)
                offset += len(data)


class Receiver:
    """Writes returned files below a directory. It keeps a file that was modified later, and backs up any other."""

    def __init__(self, root: str) -> None:
        self._root = os.path.realpath(root)
        self._partial: BinaryIO | None = None
        self._saved: dict[str, tuple[int, int]] = {}  # the attempt that each file is from, and its time
        self._problems: dict[str, str] = {}
        self._backups = os.path.join(BACKUPS, time.strftime("%Y%m%d-%H%M%S"))

    def receive(self, record: records.Record, attempt: int) -> None:
        """Handles one line. The lines of a file are consecutive, and the last has its attributes."""
        path = record["file"]
        target = os.path.realpath(os.path.join(self._root, path)) if is_inside(path) else ""
        if not target.startswith(os.path.join(self._root, "")):
            self._problems[path] = f"were not saved, because they lead out of {self._root}"
            return
        if record["offset"] and self._partial is None:  # an earlier piece has failed
            return
        try:
            if record["offset"] == 0:
                self.discard()
                os.makedirs(os.path.dirname(target), exist_ok=True)
                self._partial = open(os.path.join(os.path.dirname(target), f".meshnode-{os.urandom(8).hex()}"), "xb")  # noqa: SIM115
            assert self._partial is not None
            self._partial.write(base64.b64decode(record["data"]))
            if "modified_ns" in record:
                self._partial.close()
                self._finish(self._partial.name, target, record, attempt)
                self.discard()
        except OSError as e:
            from ..errors import MeshError

            if e.errno in _BAD_NAME:
                self.discard()
                self._problems[path] = f"were not saved, because their names cannot be used here ({e.strerror})"
                return
            raise MeshError(
                f"cannot save {target}, which the job wrote: {e.strerror}: correct that and ask again"
            ) from e

    def lost(self, path: str) -> None:
        """Notes something that a task wrote and could not return."""
        self._problems[path] = "are lost, because only readable, regular files below the working directory come back"

    def discard(self) -> None:
        """Removes an incomplete file."""
        if self._partial is not None:
            with contextlib.suppress(OSError):
                self._partial.close()
            with contextlib.suppress(FileNotFoundError):
                os.remove(self._partial.name)
            self._partial = None

    def warn(self) -> None:
        """Prints the problems since the last call."""
        problems, self._problems = self._problems, {}
        for problem in sorted(set(problems.values())):
            paths = sorted(path for path in problems if problems[path] == problem)
            report(f"warning: files that the job wrote {problem}: {first_few(paths, _MAX_NAMED)}")

    def _finish(self, partial: str, target: str, record: records.Record, attempt: int) -> None:
        path, modified = record["file"], record["modified_ns"]
        present = os.stat(target).st_mtime_ns if os.path.isfile(target) else None
        source, saved = self._saved.get(path, (None, None))
        if saved != present:  # it has been edited or removed since
            source = None
        if present is not None and filecmp.cmp(partial, target, shallow=False):
            if source != attempt:
                self._problems.pop(path, None)  # an earlier attempt had another version
            self._saved[path] = attempt, present
            return
        newer = present is not None and present > modified
        if source == attempt:
            self._problems[path] = "differ between its tasks, and only the newest version is saved"
        elif source is None and newer:
            self._problems[path] = "were not saved, because newer files have their names"
        else:
            self._problems.pop(path, None)
        if newer and (source is None or source >= attempt):
            return
        if record["executable"]:
            mode = os.stat(partial).st_mode
            os.chmod(partial, mode | (mode & 0o444) >> 2)
        os.utime(partial, ns=(modified, modified))
        if present is not None and source is None:
            self._back_up(path, target)
        os.replace(partial, target)
        self._saved[path] = attempt, os.stat(target).st_mtime_ns

    def _back_up(self, path: str, target: str) -> None:
        """Keeps a file that is not from this job. The task may have appended to an empty one in its place."""
        import shutil

        backup = os.path.join(self._root, self._backups, path)
        while os.path.lexists(backup):
            backup += "~"
        os.makedirs(os.path.dirname(backup), exist_ok=True)
        shutil.move(target, backup)
        self._problems[path] = f"replaced older ones, which are now in {self._backups}"
