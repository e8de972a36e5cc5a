"""Keeps file sets in the mesh for a job."""

from __future__ import annotations

import contextlib
import hashlib
import os
import threading
from collections.abc import Iterator, Mapping, Sequence

from .._caller.builds import Build
from .._client import api
from .._files import filesets, transfer
from .._files.contents import Archive, FileSet, MismatchError
from .._packages import interpreters
from .._system.machine import cache_directory
from .._system.streams import replace_file
from .._system.threads import concurrently
from ..errors import MeshError

# A set is pinned for this long, which covers the time until its job retains it.
PIN_SECONDS = 3600
_PIN_NS = PIN_SECONDS * 10**9

# Tells the memos apart from those of releases whose distributions have no RECORD.
_FORMAT = 2


class Archiver:
    """Stores the sets of one submission."""

    def __init__(self) -> None:
        self._progress = transfer.Progress()
        self._uploading = threading.Lock()

    def store_all(self, sets: Mapping[str, FileSet]) -> dict[str, Archive]:
        """Is like store for each set. The node stores one at a time, while it copies the earlier ones to other nodes.

        The largest go in the middle, so that the copying starts early, and little of it is left at the end.
        """
        stored = dict(zip(sets, concurrently(self._find, list(sets.values()))))
        missing = [name for name in sets if stored[name] is None]
        if missing:  # which thread starts first must not decide what the announcement names
            self._progress.show(_summary([sets[name].title for name in missing]), "the mesh", 0, 0)
        by_size = sorted(missing, key=lambda name: sets[name].size, reverse=True)
        names = [*reversed(by_size[1::2]), *by_size[::2]]
        added = dict(zip(names, concurrently(self.store, [sets[name] for name in names])))
        return {name: stored[name] or added[name] for name in sets}

    def _find(self, files: FileSet) -> Archive | None:
        """Is like store if the mesh still has the set, and otherwise returns None."""
        cid = _recall(_memo([files]))
        return Archive(files.contents.digest, cid, files.size, False) if cid else None

    def store(self, files: FileSet) -> Archive:
        """Stores one set."""
        return Archive(files.contents.digest, self.store_together([files]), files.size, False)

    def store_together(self, sets: Sequence[FileSet]) -> str:
        """Stores several sets as one, and returns its CID. It raises NodeError if the node refuses that."""
        memo = _memo(sets)
        if cid := _recall(memo):
            return cid
        pieces = filesets.encode(sets)
        if size := sum(files.size for files in sets):
            title = max(sets, key=lambda files: files.size).title
            pieces = transfer.counted(pieces, lambda done: self._progress.show(title, "the mesh", done, size))
        try:
            cid = self._add(pieces)
        except MismatchError as e:
            raise MeshError(f"{e}: submit the job again") from None
        with contextlib.suppress(OSError):  # a memo only saves time
            replace_file(memo, cid.encode())
        return cid

    def _add(self, pieces: Iterator[bytes]) -> str:
        with contextlib.ExitStack() as held:
            with self._turn():
                cid = held.enter_context(filesets.stored(pieces))
            return _pin(cid)

    @contextlib.contextmanager
    def _turn(self) -> Iterator[None]:
        """Lets one set use the node and the line of progress."""
        with self._uploading:
            try:
                yield
            finally:
                self._progress.erase()


def store_interpreter(build: Build) -> interpreters.Offer | None:
    """Stores the interpreter of a build, or else this program's if it can travel, and describes it."""
    if built := build.offer():
        return built._replace(sets=[Archiver().store(build.installation().read())])
    if (offer := interpreters.offer()) is None:
        return None
    return offer._replace(sets=[Archiver().store(files) for files in interpreters.file_sets()])


def _summary(titles: Sequence[str]) -> str:
    first, *others = titles
    return f"{first} and {len(others)} more" if others else first


def _memo(sets: Sequence[FileSet]) -> str:
    """Returns the path of the file that remembers the CID of some sets."""
    key = ascii([_FORMAT, *((files.prefix, files.contents.digest) for files in sets)])
    return os.path.join(cache_directory(), "sets", hashlib.sha256(key.encode()).hexdigest())


def _recall(memo: str) -> str:
    """Pins the CID in a memo and returns it, or returns "" if there is none that the mesh has."""
    with contextlib.suppress(OSError, api.NodeError), open(memo) as file:
        return _pin(file.read())
    return ""


def _pin(cid: str) -> str:
    api.finish("/v1/pin", {"cid": cid, "keep": _PIN_NS})  # fails unless the mesh has every block
    return cid
