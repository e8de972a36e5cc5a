"""Moves file sets from a program to the caches of its workers' nodes.

When a node first lacks a set, the program stores it on its own node. The worker asks its
node for it, which fetches the missing blocks from any node that has them. If one of the two cannot do that,
for example because it has no room or serves no socket, the program relays the same tar file.
"""

from __future__ import annotations

import contextlib
import errno
import functools
import os
import threading
import time
import zlib
from collections.abc import Iterable, Iterator
from typing import Any, Callable

from .._client import api
from .._system.machine import node_name, writable_cache
from .._system.output import is_terminal, report, show
from .._wire.link import Link, in_thread
from ..errors import MeshError
from . import filesets
from .contents import Archive, FileSet, MismatchError
from .package_cache import INTERPRETERS, Cache, Label

# A node keeps a set for five minutes after the program has asked it to. A transfer asks this often.
_RENEW_SECONDS = 60

# The bytes between two reports of progress, and in one relayed piece.
_STEP = 4 << 20


class Progress:
    """Rewrites one line on a terminal. Elsewhere, it prints one line for the first transfer."""

    def __init__(self) -> None:
        self._announced = self._showing = False

    def show(self, title: str, node: str, done: int, size: int) -> None:
        if not is_terminal():
            if not self._announced:
                self._announced = True
                report(f"sending {title} to {node}; nodes cache what they receive, so later runs send only changes")
        elif size > _STEP:
            self._showing = True
            show("stderr", f"\x1b[Kmeshnode: sending {title} to {node}: {min(done, size) >> 20} of {size >> 20} MiB\r")

    def erase(self) -> None:
        if self._showing:
            self._showing = False
            show("stderr", "\x1b[K")


def counted(pieces: Iterable[bytes], report: Callable[[int], object]) -> Iterator[bytes]:
    """Passes pieces on, and reports the bytes so far at the start and at intervals."""
    done = reported = 0
    report(0)
    for piece in pieces:
        if (done := done + len(piece)) >= reported + _STEP:
            report(reported := done)
        yield piece


class _Offer:
    def __init__(self, files: FileSet) -> None:
        self.files = files
        self.lock = threading.Lock()
        self.cid = ""
        self.renew_at = 0.0


class Sender:
    """Serves the sets of one pool. A worker's own pool passes requests for other sets on to parent."""

    def __init__(self, parent: Link | None = None) -> None:
        self.directory: str | None = None  # of the pool's node
        self._parent = parent
        self._offers: dict[str, _Offer] = {}  # by digest
        self._latest: dict[tuple[str, str], str] = {}  # the digest of each title and root
        self._streams: dict[bytes, Iterator[bytes]] = {}  # those being relayed
        self._progress = Progress()
        self._holder = os.urandom(12).hex()

    def offer(self, files: FileSet) -> str:
        """Lets workers fetch a set in place of its earlier versions, and returns its digest."""
        digest, key = files.contents.digest, (files.title, files.root)
        if (earlier := self._latest.get(key, digest)) != digest:
            self._offers.pop(earlier, None)
        self._offers.setdefault(digest, _Offer(files)).files, self._latest[key] = files, digest
        return digest

    def inline(self) -> dict[str, Callable[..., None]]:
        """Returns the handler that reads a whole set, which must not delay other workers."""
        return {"set_store": functools.partial(in_thread, functools.partial(self._handle, "set_store", self._store))}

    def requests(self) -> dict[str, Callable[..., Any]]:
        """Returns the other handlers."""
        handlers: dict[str, Callable[..., Any]] = {"set_piece": self._piece, "set_progress": self._report}
        return {kind: functools.partial(self._handle, kind, handler) for kind, handler in handlers.items()}

    def _handle(self, kind: str, handler: Callable[..., Any], link: Link, digest: str, *args: Any) -> Any:
        if (offer := self._offers.get(digest)) is not None:
            with api.at(self.directory):
                return handler(link, offer, *args)
        if self._parent is None:
            raise MismatchError
        return self._parent.ask(kind, digest, *args)

    def _store(self, link: Link, offer: _Offer, node: str) -> tuple[int, str]:
        """Returns the size of a set, and its CID or "" if it must be relayed."""
        self._report(link, offer, node, 0)
        link.on_close(self._progress.erase)
        with offer.lock, contextlib.suppress(api.NodeError):
            if not offer.cid or not self._renew(offer):
                offer.cid = ""
                with filesets.stored(filesets.encode([offer.files])) as cid:
                    offer.cid, offer.renew_at = cid, 0.0
                    self._renew(offer)
        return offer.files.size, offer.cid

    def _renew(self, offer: _Offer) -> bool:
        """Extends the lease of a stored set, and reports whether the mesh still has it."""
        if time.monotonic() > offer.renew_at:
            try:
                api.call("/v1/fs/retain", {"holder": f"{self._holder}-{offer.cid[-16:]}", "roots": [offer.cid]})
            except api.NodeError:
                return False
            offer.renew_at = time.monotonic() + _RENEW_SECONDS
        return True

    def _report(self, link: Link, offer: _Offer, node: str, done: int | None) -> None:
        if done is None:
            self._progress.erase()
            return
        self._progress.show(offer.files.title, node, done, offer.files.size)
        if done and offer.cid:
            self._renew(offer)

    def _piece(self, link: Link, offer: _Offer, stream: bytes) -> bytes:
        """Returns the next piece of a stream, compressed. It is empty at the end."""
        if stream not in self._streams:
            self._streams[stream] = filesets.encode([offer.files], links=False)
            link.on_close(functools.partial(self._streams.__delitem__, stream))
        pieces = self._streams.get(stream, iter(()))  # the worker may have exited
        return zlib.compress(b"".join(next(pieces, b"") for _ in range(_STEP // filesets.PIECE)), 1)


def fetch(cache: Cache, ask: Callable[..., Any], label: Label, digest: str) -> str:
    """Returns a directory on a worker's node that has one of its program's sets."""
    if site := cache.find(digest):
        return site
    _, cid = ask("set_store", digest, node_name())
    stream = os.urandom(12)

    def report(done: int | None) -> None:
        if done != 0:
            ask("set_progress", digest, node_name(), done)

    try:
        site = _fetch_stored(cache, label, digest, cid, report) if cid else ""
    except (MeshError, PermissionError):  # of this worker's node
        if label.name in INTERPRETERS:
            raise
    site = site or _unpack(cache, label, digest, counted(_relay(lambda: ask("set_piece", digest, stream)), report))
    report(None)
    return site


def fetch_archive(cache: Cache, label: Label, archive: Archive) -> str:
    """Returns a directory that has a set that the mesh keeps for a job."""

    def attempt() -> str:
        if not archive.plain:
            return _fetch_stored(cache, label, archive.digest, archive.cid, bool)
        return cache.find(archive.digest) or _unpack(cache, label, archive.digest, api.read(f"/v1/files/{archive.cid}"))

    return api.retried(attempt)


def _fetch_stored(cache: Cache, label: Label, digest: str, cid: str, report: Callable[[int], object]) -> str:
    try:
        return cache.provide(label, digest, cid, report)
    except api.NodeError as e:
        if e.code == "disk_full":
            raise OSError(errno.ENOSPC, "the disk is too full") from None
        raise


def _unpack(cache: Cache, label: Label, digest: str, pieces: Iterable[bytes]) -> str:
    if label.name in INTERPRETERS:
        raise ValueError("only a node can unpack an interpreter, and only if the mesh has room to store it")
    return cache.unpack(digest, filesets.decode(pieces))


def keep(files: FileSet) -> Archive | None:
    """Stores a set on the local node for some minutes, if the node can. A set that it still has costs one request."""
    memo = os.path.join(writable_cache(), f"set-{files.contents.digest}")

    def retained(cid: str) -> Archive:
        api.call("/v1/fs/retain", {"holder": cid[-32:], "roots": [cid]})
        return Archive(files.contents.digest, cid, files.size, False)

    with contextlib.suppress(OSError, api.NodeError), open(memo) as file:
        return retained(file.read())
    with (
        contextlib.suppress(OSError, MeshError),
        filesets.stored(filesets.encode([files])) as cid,
        open(memo, "w") as file,
    ):
        file.write(cid)
        return retained(cid)
    return None


def _relay(piece: Callable[[], bytes]) -> Iterator[bytes]:
    while data := zlib.decompress(piece()):
        yield data
