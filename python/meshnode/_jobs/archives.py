"""Keeps file sets in the mesh for a job.

Nodes of earlier releases can neither store a set nor return one. While the mesh has such a node, the
set's tar file is stored as a plain file instead.
"""

from __future__ import annotations

import contextlib
import functools
import hashlib
import os
import tempfile
import threading
from collections.abc import Iterator, Mapping, Sequence
from typing import Callable

from .._caller.builds import Build
from .._client import api
from .._files import filesets, local_files, transfer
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
        links = self.stores_sets()
        cid = _recall(_memo([files], links))
        return Archive(files.contents.digest, cid, files.size, not links) if cid else None

    def store(self, files: FileSet) -> Archive:
        """Stores a set in whichever form the mesh accepts."""
        with contextlib.suppress(api.NodeError):
            return Archive(files.contents.digest, self.store_together([files]), files.size, False)
        return Archive(files.contents.digest, self._keep([files], self._add_plain, False), files.size, True)

    def store_together(self, sets: Sequence[FileSet]) -> str:
        """Stores several sets as one, and returns its CID. It raises NodeError if the mesh cannot use it."""
        if self._refusal is not None:
            raise self._refusal
        return self._keep(sets, self._add_set, True)

    def stores_sets(self) -> bool:
        """Reports whether all nodes can store a set."""
        return self._refusal is None

    @functools.cached_property
    def _refusal(self) -> api.NodeError | None:
        """Asks with an empty set, because a remembered one may predate a node of an earlier release."""
        try:
            with filesets.stored(filesets.encode([])):
                return None
        except api.NodeError as e:
            return e

    def _keep(self, sets: Sequence[FileSet], add: Callable[[Iterator[bytes]], str], links: bool) -> str:
        memo = _memo(sets, links)
        if cid := _recall(memo):
            return cid
        pieces = filesets.encode(sets, links)
        if size := sum(files.size for files in sets):
            title = max(sets, key=lambda files: files.size).title
            pieces = transfer.counted(pieces, lambda done: self._progress.show(title, "the mesh", done, size))
        try:
            cid = add(pieces)
        except MismatchError as e:
            raise MeshError(f"{e}: submit the job again") from None
        with contextlib.suppress(OSError):  # a memo only saves time
            replace_file(memo, cid.encode())
        return cid

    def _add_set(self, pieces: Iterator[bytes]) -> str:
        with contextlib.ExitStack() as held:
            with self._turn():
                cid = held.enter_context(filesets.stored(pieces))
            return _pin(cid)

    def _add_plain(self, pieces: Iterator[bytes]) -> str:
        with self._turn(), tempfile.NamedTemporaryFile(prefix="meshnode-") as file:
            file.writelines(pieces)
            file.flush()
            return local_files.add(file.name, _PIN_NS)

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


def _memo(sets: Sequence[FileSet], links: bool) -> str:
    """Returns the path of the file that remembers the CID of some sets."""
    key = ascii([_FORMAT, links, *((files.prefix, files.contents.digest) for files in sets)])
    return os.path.join(cache_directory(), "sets", hashlib.sha256(key.encode()).hexdigest())


def _recall(memo: str) -> str:
    """Pins the CID in a memo and returns it, or returns "" if there is none that the mesh has."""
    with contextlib.suppress(OSError, api.NodeError), open(memo) as file:
        return _pin(file.read())
    return ""


def _pin(cid: str) -> str:
    api.finish("/v1/pin", {"cid": cid, "keep": _PIN_NS})  # fails unless the mesh has every block
    return cid
