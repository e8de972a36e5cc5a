"""Pickling of the objects of the multiprocessing module, which work on one machine only."""

from __future__ import annotations

import os
import sys
from typing import Any

from .._system import sandbox
from .._system.machine import node_name

_REFUSED = {"multiprocessing." + name for name in ("queues", "sharedctypes", "synchronize")}

_MANAGER_REMEDY = "use meshnode.Manager(), whose objects work on every node"


class RefusedError(RuntimeError):
    """A copy of an object would not be shared with the original."""


def reduce(packer: Any, obj: Any) -> Any:
    """Returns a reduce value for an object of multiprocessing, or NotImplemented for any other."""
    kind = type(obj)
    if kind.__module__ in _REFUSED and not hasattr(kind, "_b_base_"):
        raise RefusedError(
            f"a {kind.__name__} of multiprocessing works only in the processes that multiprocessing starts: "
            "use Queue, Lock, Value and the others from meshnode"
        )
    if kind.__module__ == "multiprocessing.process" and isinstance(obj, bytes):
        return _authentication_key, ()  # the key must not leave this machine
    if kind.__module__ == "multiprocessing.heap" and kind.__name__ == "Arena":
        packer.here = "a RawValue or RawArray of multiprocessing: use those of meshnode, which work on every node"
        return _open_arena, (obj.size, os.getpid(), obj.fd)
    if kind.__module__ == "multiprocessing.heap":
        packer.held.append(obj)  # the block is reused once it is collected
    if hasattr(kind, "_b_base_") and hasattr(obj, "_wrapper"):  # a RawValue or RawArray
        rebuild = sys.modules["multiprocessing.sharedctypes"].rebuild_ctype
        if hasattr(kind, "_length_"):
            return rebuild, (obj._type_, obj._wrapper, obj._length_)
        return rebuild, (kind, obj._wrapper, None)
    if kind.__module__ == "multiprocessing.shared_memory" and kind.__name__ == "SharedMemory":
        return _attach_block, obj.__reduce__()
    managers = sys.modules.get("multiprocessing.managers")
    if managers is not None and issubclass(kind, managers.BaseProxy):
        return _reduce_proxy(packer, obj)
    return NotImplemented


def _reduce_proxy(packer: Any, proxy: Any) -> Any:
    rebuild, (kind, token, serializer, options) = proxy.__reduce__()
    if isinstance(token.address, str):  # a Unix socket
        packer.here = f"a manager of multiprocessing: {_MANAGER_REMEDY}"
        options = {**options, "authkey": bytes(proxy._authkey)}
    return _connect_proxy, (rebuild, kind, token, serializer, options)


def _connect_proxy(rebuild: Any, *args: Any) -> Any:
    try:
        return rebuild(*args)
    except OSError as e:
        text = f"cannot reach a manager of multiprocessing from {_this_worker()} ({e.strerror or e})"
        raise RefusedError(f"{text}: {_MANAGER_REMEDY}") from e


def _attach_block(kind: Any, args: tuple[Any, ...]) -> Any:
    try:
        return kind(*args)
    except FileNotFoundError as e:
        text = f"cannot open a SharedMemory of multiprocessing from {_this_worker()}"
        remedy = "unless it has been unlinked, use meshnode.shared_memory, or pass the data itself"
        raise FileNotFoundError(e.errno, f"{text}: {remedy}") from None


def _this_worker() -> str:
    return f"a worker in the sandbox on {node_name()}" if sandbox.active() else f"a worker on {node_name()}"


def _authentication_key() -> bytes:
    import multiprocessing

    return multiprocessing.current_process().authkey


def _open_arena(size: int, pid: int, descriptor: int) -> Any:
    from multiprocessing import heap

    try:
        own = os.open(f"/proc/{pid}/fd/{descriptor}", os.O_RDWR)
    except OSError as e:
        raise RefusedError(f"cannot map memory that multiprocessing allocated: use meshnode.shared_memory ({e})") from e
    return heap.Arena(size, own)
