"""multiprocessing.shared_memory, for processes on one machine.

A process or task that has a block or its name among its arguments runs on the machine that created
the block. Opening the block from another machine raises an error that explains this.
"""

from __future__ import annotations

import errno
import multiprocessing.shared_memory as _stdlib
import multiprocessing.util
import os
import re
import sys
import types
from multiprocessing import resource_tracker
from typing import Any

from ._pickling import messages
from ._system import sandbox
from ._system.machine import machine

__all__ = ["ShareableList", "SharedMemory"]

_NAME = re.compile(r"mesh_([0-9a-f]{8})_")

# The blocks that this process created. Its resource tracker removes those that it leaks.
_created: set[str] = set()


class BlockName(str):
    """The name of a block. A task that receives it runs on the block's machine."""


class SharedMemory(_stdlib.SharedMemory):
    """A block of this machine's memory; see multiprocessing.shared_memory.SharedMemory.

        block = SharedMemory(create=True, size=1 << 20)
        pool.apply(fill, (block,))
        block.close()
        block.unlink()

    A task that receives a block or its name runs on the machine that created the block. To give
    read-only data to tasks on all machines, use meshnode.put.
    """

    def __init__(self, name: str | None = None, create: bool = False, size: int = 0, *, track: bool = True) -> None:
        if create and name is None:
            name = f"mesh_{machine()}_{os.urandom(6).hex()}"
        more: dict[str, Any] = {"track": track and create} if sys.version_info >= (3, 13) else {}
        try:
            super().__init__(name, create, size, **more)
        except FileNotFoundError:
            made = _NAME.match(name or "")
            if made is None or made[1] == machine():
                raise
            text = (
                "this block of shared memory is on another machine: pass it, or its name, to the process or "
                "the task as an argument, which then runs there"
            )
            if sandbox.active():
                text = "this task runs in a sandbox, which shares no memory with other tasks or the calling program"
            raise FileNotFoundError(errno.ENOENT, text, name) from None
        if create and track:
            _created.add(self._name)
        elif not more and self._name not in _created:
            # Otherwise the resource tracker would remove the block when this process exits.
            resource_tracker.unregister(self._name, "shared_memory")

    _name: str

    @property
    def name(self) -> str:
        return BlockName(super().name)

    def unlink(self) -> None:
        """Removes the block once all processes have closed it. Exactly one of them must call this."""
        if self._name in _created:
            _created.discard(self._name)
            super().unlink()
        else:
            _stdlib._posixshmem.shm_unlink(self._name)  # type: ignore[attr-defined]


def _forget() -> None:
    """Unregisters the blocks that another process has removed, which the tracker would warn about."""
    for name in list(_created):
        try:
            os.close(_stdlib._posixshmem.shm_open(name, os.O_RDWR, mode=0o600))  # type: ignore[attr-defined]
        except FileNotFoundError:
            resource_tracker.unregister(name, "shared_memory")


multiprocessing.util.Finalize(None, _forget, exitpriority=-10)


class ShareableList(_stdlib.ShareableList):  # type: ignore[type-arg]
    """A list in a block of shared memory; see multiprocessing.shared_memory.ShareableList."""

    # The standard __init__, rebound to use this module's SharedMemory.
    __init__ = types.FunctionType(
        _stdlib.ShareableList.__init__.__code__,
        {**vars(_stdlib), "SharedMemory": SharedMemory},
        "__init__",
        _stdlib.ShareableList.__init__.__defaults__,
    )
    __init__.__kwdefaults__ = _stdlib.ShareableList.__init__.__kwdefaults__


def _reduce_name(packer: Any, name: BlockName) -> Any:
    packer.here = "a block of shared_memory: pass the data itself, or use an Array"
    return BlockName, (str(name),)


messages.resource_reducers[BlockName] = _reduce_name
