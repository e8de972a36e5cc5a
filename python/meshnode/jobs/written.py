"""Returns the files that a task writes to the program that collects its results."""

from __future__ import annotations

import base64
import contextlib
import os
import stat
from collections.abc import Iterator
from typing import BinaryIO

from ..contents import is_inside
from ..output import report
from . import records
from .program import RESERVED

# The bytes of a file in one line.
_CHUNK = 3 << 20

# The most paths in one warning.
_MAX_NAMED = 10

Stamps = dict[str, tuple[int, int, int]]


def stamps(home: str) -> Stamps:
    """Returns the state of the regular files in a task's directory, by relative path."""
    found = {}
    for directory, directories, names in os.walk(home):
        top = directory == home
        directories[:] = [name for name in directories if name != "__pycache__" and not (top and name in RESERVED)]
        for name in names:
            path = os.path.join(directory, name)
            with contextlib.suppress(FileNotFoundError):  # a background process has removed it
                status = os.lstat(path)
                if stat.S_ISREG(status.st_mode) and not (top and name in RESERVED):
                    found[os.path.relpath(path, home)] = status.st_ino, status.st_size, status.st_mtime_ns
    return found


def lines(home: str, before: Stamps) -> Iterator[bytes]:
    """Yields the lines that carry the files that were created or changed."""
    for path, stamp in sorted(stamps(home).items()):
        if before.get(path) == stamp:
            continue
        try:
            file = open(os.path.join(home, path), "rb")  # noqa: SIM115
        except OSError as e:
            report(f"warning: {path} cannot be returned: {e.strerror}")
            continue
        with file:
            offset, executable = 0, bool(os.fstat(file.fileno()).st_mode & stat.S_IXUSR)
            while True:
                data = file.read(_CHUNK)
                record = {"file": path, "offset": offset, "data": base64.b64encode(data).decode()}
                if len(data) < _CHUNK:
                    yield records.line({**record, "modified_ns": stamp[2], "executable": executable})
                    break
                yield records.line(record)
                offset += len(data)


class Receiver:
    """Writes returned files below a directory. It never replaces a file that was modified later."""

    def __init__(self, root: str) -> None:
        self._root = os.path.realpath(root)
        self._partial: BinaryIO | None = None
        self._saved: dict[str, tuple[int, int]] = {}  # the attempt that each file is from, and its time
        self._problems: dict[str, str] = {}

    def receive(self, record: records.Record, attempt: int) -> None:
        """Handles one line. The lines of a file are consecutive, and the last has its attributes."""
        path = record["file"]
        target = os.path.realpath(os.path.join(self._root, path)) if is_inside(path) else ""
        if not target.startswith(os.path.join(self._root, "")):
            self._problems[path] = f"were not saved, because they lead out of {self._root}"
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

            raise MeshError(
                f"cannot save {target}, which the job wrote: {e.strerror}: correct that and ask again"
            ) from e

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
            more = f" and {len(paths) - _MAX_NAMED} more" if len(paths) > _MAX_NAMED else ""
            report(f"warning: files that the job wrote {problem}: {', '.join(paths[:_MAX_NAMED])}{more}")

    def _finish(self, partial: str, target: str, record: records.Record, attempt: int) -> None:
        import filecmp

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
        os.replace(partial, target)
        self._saved[path] = attempt, os.stat(target).st_mtime_ns
