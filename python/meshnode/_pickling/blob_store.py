"""The program's copies of the large parts of its calls, which workers fetch (see blob_cache).

Equal contents share one blob. A blob lives as long as a pending call or a handle refers to it, and
a little longer in case the next call has the same contents. Then the workers drop their copies too.
"""

from __future__ import annotations

import contextlib
import functools
import os
import threading
import time
import weakref
from collections.abc import Iterable
from typing import Any, Callable

from .._wire.link import Link, Respond
from .blobs import Address, Blob, new_key

# Limits on the blobs that are kept after their calls. The latest call's may exceed the first two.
MAX_IDLE_BYTES = 512 << 20
MAX_IDLE_BLOBS = 32
IDLE_SECONDS = 10.0

# A sample of the contents selects the one blob that is worth comparing with.
_SAMPLES = 256
_SAMPLE_BYTES = 32

# The most copies on its own machine that a worker tries to open.
_MAX_ADDRESSES = 4


class Store:
    """The blobs of this process. All methods are thread-safe."""

    def __init__(self) -> None:
        self._blobs: weakref.WeakValueDictionary[str, Blob] = weakref.WeakValueDictionary()
        self._by_sample: weakref.WeakValueDictionary[tuple[int, int], Blob] = weakref.WeakValueDictionary()
        self._copies: weakref.WeakKeyDictionary[Blob, dict[Link, Address]] = weakref.WeakKeyDictionary()
        self._reset()
        os.register_at_fork(after_in_child=self._reset)

    def _reset(self) -> None:
        # The garbage collector may end a session, and wait for that, in a thread that holds this
        # lock. The end of a session must therefore not need it.
        self._lock = threading.Lock()
        self._idle: dict[Blob, float] = {}  # when each expires, earliest first
        self._timer: threading.Timer | None = None
        # By key and machine: the worker that is receiving a blob, and the others that wait for it.
        self._transfers: dict[tuple[str, str], tuple[Link, list[Respond]]] = {}
        self._watched: weakref.WeakSet[Link] = weakref.WeakSet()

    def add(self, data: memoryview) -> Blob:
        """Returns a blob with the present contents of data."""
        offsets = range(0, len(data), max(1, len(data) // _SAMPLES))
        sample = len(data), hash(b"".join([data[offset : offset + _SAMPLE_BYTES] for offset in offsets]))
        blob = self._by_sample.get(sample)
        if blob is None or not blob.equals(data):
            blob = Blob.create(new_key(), len(data), [data])
            copies = self._copies[blob] = {}
            weakref.finalize(blob, _drop_copies, blob.key, copies).atexit = False
            self._blobs[blob.key] = self._by_sample[sample] = blob
        return blob

    def linger(self, blobs: Iterable[Blob]) -> None:
        """Keeps the blobs of an answered call for a while."""
        latest = dict.fromkeys(blobs, time.monotonic() + IDLE_SECONDS)
        with self._lock:
            idle = {**{blob: end for blob, end in self._idle.items() if blob not in latest}, **latest}
            size = sum(blob.size for blob in idle)
            for blob in list(idle):
                if blob in latest or (size <= MAX_IDLE_BYTES and len(idle) <= MAX_IDLE_BLOBS):
                    break
                size -= blob.size
                del idle[blob]
            self._idle = idle
            self._schedule()

    def drop_idle(self) -> None:
        """Frees the blobs that no call or handle refers to."""
        self._idle = {}

    def requests(self) -> dict[str, Callable[..., Any]]:
        return {"blob_piece": lambda link, key, offset: self._blobs[key].piece(offset)}

    def inline(self) -> dict[str, Callable[..., None]]:
        return {"blob_locate": self._locate, "blob_fetched": self._fetched}

    def _schedule(self) -> None:
        if (idle := self._idle) and self._timer is None:
            timer = threading.Timer(min(idle.values()) - time.monotonic(), self._expire)
            timer.name, timer.daemon = "meshnode-blobs", True
            with contextlib.suppress(RuntimeError):  # the program is exiting
                timer.start()
                self._timer = timer

    def _expire(self) -> None:
        with self._lock:
            now = time.monotonic()
            self._idle = {blob: end for blob, end in self._idle.items() if end > now}
            self._timer = None
            self._schedule()

    def _locate(self, link: Link, respond: Respond, key: str, machine: str) -> None:
        """Answers with the copies on a machine. If one is on its way there, the answer waits for it."""
        with self._lock:
            copies = self._copies_of(key).items()
            found = [copy for other, copy in copies if copy.machine == machine and other is not link]
            if not found:
                receiver, waiting = self._transfers.setdefault((key, machine), (link, []))
                if receiver is not link:
                    waiting.append(respond)
                    return
            if link not in self._watched:
                self._watched.add(link)
                link.on_close(lambda: link.later(lambda: self._left(link)))
        respond(True, found[-_MAX_ADDRESSES:])

    def _fetched(self, link: Link, key: str, machine: str, copy: Address | None) -> None:
        """Records a worker's copy, or with None its failure, and answers the workers that wait."""
        with self._lock:
            if copy is not None:
                self._copies_of(key)[link] = copy
            _, waiting = self._transfers.pop((key, machine), (link, []))
        for respond in waiting:
            respond(True, [copy] if copy else [])

    def _left(self, link: Link) -> None:
        with self._lock:
            for reference in self._copies.keyrefs():
                if (blob := reference()) is not None:
                    self._copies[blob].pop(link, None)
            unfinished = [transfer for transfer, (receiver, _) in self._transfers.items() if receiver is link]
        for key, machine in unfinished:
            self._fetched(link, key, machine, None)

    def _copies_of(self, key: str) -> dict[Link, Address]:
        blob = self._blobs.get(key)
        return {} if blob is None else self._copies[blob]


def _drop_copies(key: str, copies: dict[Link, Address]) -> None:
    for link in list(copies):
        link.later(functools.partial(link.post, "blob_drop", key))


store = Store()
