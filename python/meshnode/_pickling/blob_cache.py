"""A worker's access to the large parts of its calls (see blob_store).

A worker opens the program's blob if it can, and otherwise that of another worker on its machine.
Only the first worker of a machine receives the bytes.
"""

from __future__ import annotations

import threading
from typing import Any, Callable

from .._sync import shares
from .._system.machine import machine
from .._wire.link import Link
from .blobs import PIECE, Address, Blob, pipelined
from .split_pickles import SplitPickle

# Limits on the blobs that a worker keeps for later calls. The latest may exceed them.
MAX_BYTES = 1 << 30
MAX_BLOBS = 64

_lock = threading.Lock()
_blobs: dict[str, Blob] = {}  # least recently used first


def load(split: SplitPickle) -> Any:
    """Returns the value in a split pickle of addresses. Pickles call it."""
    return fetch(split).load()


def fetch(split: SplitPickle) -> SplitPickle:
    """Replaces each address in a split pickle with a writable copy of its blob."""
    return split.map(lambda address: (Blob.open(address) or _cached(address)).copy())


def _cached(address: Address) -> Blob:
    with _lock:
        if (known := _blobs.pop(address.key, None)) is not None:
            _blobs[address.key] = known
            return known
    link, copy = shares.parent, None
    assert link is not None
    try:
        blob = _fetch(link, address)
        _keep(blob)
        copy = blob.address
        return blob
    finally:
        link.post("blob_fetched", address.key, machine(), copy)


def _fetch(link: Link, address: Address) -> Blob:
    for nearby in link.ask("blob_locate", address.key, machine()):
        if (blob := Blob.open(nearby)) is not None:
            return blob
    requests = (("blob_piece", address.key, offset) for offset in range(0, address.size, PIECE))
    return Blob.create(address.key, address.size, pipelined(link, requests))


def _keep(blob: Blob) -> None:
    with _lock:
        size = blob.size + sum(other.size for other in _blobs.values())
        while _blobs and (size > MAX_BYTES or len(_blobs) >= MAX_BLOBS):
            size -= _blobs.pop(next(iter(_blobs))).size
        _blobs[blob.key] = blob


def _drop(link: Link, key: str) -> None:
    with _lock:
        _blobs.pop(key, None)


inline: dict[str, Callable[..., None]] = {"blob_drop": _drop}
