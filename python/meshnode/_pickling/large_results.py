"""Sends the large parts of a result to the program, ahead of the reply that refers to them.

The program has each part before the worker replies, so a result never depends on its worker.
"""

from __future__ import annotations

import functools
import operator
import pickle
from typing import Any, Callable

from .._sync import shares
from .._wire.link import Link
from . import messages
from .blobs import PIECE, Address, Blob, new_key, pipelined
from .split_pickles import LARGE, Call, SplitPickle

# In a program: the parts that await their replies, by worker and key.
_arrived: dict[Link, dict[str, memoryview]] = {}


def dumps(value: Any, local: bool) -> bytes:
    """Returns a small pickle of a value for the program. local says that it is on this machine."""
    data = messages.dumps_apart(value)
    return data if isinstance(data, bytes) else _send_split(data, local)


def shrink(data: bytes, local: bool) -> bytes:
    """Returns a small pickle of the same value as data."""
    if len(data) < LARGE:
        return data
    return _send_split(SplitPickle(memoryview(data), [], []), local)


def _send_split(split: SplitPickle, local: bool) -> bytes:
    return pickle.dumps(Call(_load, split.map(functools.partial(_send, local))), pickle.HIGHEST_PROTOCOL)


def _send(local: bool, data: memoryview) -> str:
    link, key, size = shares.parent, new_key(), len(data)
    assert link is not None
    if local:
        blob = Blob.create(key, size, [data])
        if link.ask("result_open", blob.address):
            return key
        del blob
    requests = (("result_piece", key, size, at, bytes(data[at : at + PIECE])) for at in range(0, size, PIECE))
    for _ in pipelined(link, requests):
        pass
    return key


def _parts(link: Link) -> dict[str, memoryview]:
    parts = _arrived.get(link)
    if parts is None:
        parts = _arrived[link] = {}
        link.on_close(functools.partial(operator.delitem, _arrived, link))
    return parts


def _open(link: Link, address: Address) -> bool:
    blob = Blob.open(address)
    if blob is not None:
        _parts(link)[address.key] = blob.copy()
    return blob is not None


def _piece(link: Link, key: str, size: int, offset: int, data: bytes) -> None:
    parts = _parts(link)
    if offset == 0:
        parts[key] = memoryview(bytearray(size))
    parts[key][offset : offset + len(data)] = data


def _take(key: str) -> memoryview:
    return next(parts for parts in list(_arrived.values()) if key in parts).pop(key)


def _load(split: SplitPickle) -> Any:
    return split.map(_take).load()


requests: dict[str, Callable[..., Any]] = {"result_open": _open, "result_piece": _piece}
