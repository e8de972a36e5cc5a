"""Keeps the content of open files from being collected after their paths are overwritten or removed.

A thread sends the node the CIDs of the files that have stayed open for a whole tick. Most files are
closed sooner and cost nothing, which is safe because routine collection takes minutes.
"""

from __future__ import annotations

import contextlib
import os
import threading
import time
import weakref

from . import tree

_TICK_SECONDS = 3.0

# The node forgets a set after five minutes.
_RENEW_SECONDS = 60.0

# The most CIDs under one holder's name, which is well below the limit of the route.
_BATCH = 1024


class Claim:
    """Retains a CID for as long as something refers to this object."""

    def __init__(self, cid: str) -> None:
        self.cid = cid
        _retainer.add(self)


class _Retainer:
    def __init__(self) -> None:
        self._claims: weakref.WeakSet[Claim] = weakref.WeakSet()
        self._lock = threading.Lock()
        self._running = False
        self._holder = os.urandom(12).hex()
        self._epoch = 0

    def add(self, claim: Claim) -> None:
        with self._lock:
            self._claims.add(claim)
            if not self._running:
                threading.Thread(target=self._run, name="meshnode-retention", daemon=True).start()
                self._running = True

    def _run(self) -> None:
        before: set[str] = set()
        sent: list[str] = []
        renew_at = 0.0
        while True:
            with self._lock:
                now = {claim.cid for claim in self._claims}
                if not now and not sent:
                    self._running = False
                    return
            wanted, before = sorted(now & before), now
            if wanted != sent or time.monotonic() > renew_at:
                with contextlib.suppress(OSError):  # the next tick tries again, and reads report their own errors
                    self._send(wanted, len(sent))
                    sent, renew_at = wanted, time.monotonic() + _RENEW_SECONDS
            time.sleep(_TICK_SECONDS)

    def _send(self, cids: list[str], replaced: int) -> None:
        self._epoch += 1
        for start in range(0, max(len(cids), replaced), _BATCH):
            tree.retain(f"{self._holder}-{start}", self._epoch, cids[start : start + _BATCH])


def _restart() -> None:
    """Gives a fork its own retainer, because the thread stays in the parent."""
    global _retainer
    _retainer = _Retainer()


_retainer = _Retainer()
os.register_at_fork(after_in_child=_restart)
