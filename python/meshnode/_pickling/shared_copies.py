"""Finds a task's writes to copies of shared memory, which would never reach the program.

The copies stay writable, because compiled code often asks for a writable buffer that it only reads.
"""

from __future__ import annotations

import mmap
import os
import weakref
from typing import Any, Callable, NamedTuple

from .._system.machine import node_name
from .._system.output import report

# The bits of an entry in Linux's pagemap. A page of a private mapping belongs to its file until it is written.
_PRESENT_OR_SWAPPED, _OF_FILE = 3 << 62, 1 << 61
_ENTRY_SIZE = 8


class _Copy(NamedTuple):
    label: str
    user: Callable[[], Any]  # returns None once no task can reach the copy
    undo: Callable[[], bool]  # restores the contents, and reports whether they had been written


_copies: list[_Copy] = []
_recreated: dict[str, tuple[Any, bytearray]] = {}  # by name, each with its first contents


def is_shared(mapping: mmap.mmap) -> bool:
    """Reports whether other processes may see the writes to a mapping. Only its repr shows the access mode."""
    return "ACCESS_DEFAULT" in repr(mapping) or "ACCESS_WRITE" in repr(mapping)


def watch(label: str, user: Any, memory: memoryview) -> None:
    """Watches the memory of a NumPy array, for as long as that array exists.

    A large value is a private mapping (see blobs), whose page table is hundreds of times as quick to read.
    """
    mapping, address = memory.obj, user.ctypes.data
    if isinstance(mapping, mmap.mmap) and not is_shared(mapping) and _has_written_page(address, len(memory)) is False:
        _copies.append(_Copy(label, weakref.ref(user), lambda: _undo_pages(mapping, address)))
    else:
        original = bytearray(memory)
        _copies.append(_Copy(label, weakref.ref(user), lambda: _undo_bytes(memory, original)))


def watch_recreated(name: str, memory: Any) -> None:
    """Watches shared memory that this worker has created itself, where a fork would have the program's.

    A write only causes a warning, because the memory may be meant for the task's own processes.
    """
    _recreated[name] = memory, bytearray(memory)


def check() -> None:
    """Raises MeshError if a copy has been written since the last check. Later tasks find it unchanged."""
    if _recreated:
        _check_recreated()
    if not _copies:
        return
    written = []
    for copy in list(_copies):
        if copy.undo():
            written.append(copy.label)
    _copies[:] = [copy for copy in _copies if copy.user() is not None]
    if written:
        from ..errors import MeshError

        text = f"a task has changed {written[0]}, but its worker on {node_name()} has only a copy of that shared memory"
        raise MeshError(f"{text}: let the task return the values, and assign them in the program")


def _check_recreated() -> None:
    for name, (memory, original) in _recreated.copy().items():
        if not getattr(memory, "closed", False) and original != memory:
            _recreated.pop(name, None)
            text = f"warning: a task has changed {name}, which its worker has created itself and does not share"
            report(f"{text}: if the program needs the values, let the task return them")


def _undo_bytes(memory: memoryview, original: bytearray) -> bool:
    if original == memory:  # a bytearray compares with memcmp
        return False
    memory[:] = original
    return True


def _undo_pages(mapping: mmap.mmap, address: int) -> bool:
    is_written = _has_written_page(address, len(mapping))
    if is_written is None:
        raise OSError("cannot read /proc/self/pagemap, which shows whether the task has changed shared memory")
    if is_written:
        mapping.madvise(mmap.MADV_DONTNEED)
    return is_written


def _has_written_page(address: int, size: int) -> bool | None:
    """Examines a private mapping of a file. It returns None if the system does not tell."""
    pages = -(-size // mmap.PAGESIZE)
    try:
        with open("/proc/self/pagemap", "rb", buffering=0) as file:
            table = os.pread(file.fileno(), pages * _ENTRY_SIZE, address // mmap.PAGESIZE * _ENTRY_SIZE)
    except OSError:
        return None
    if len(table) != pages * _ENTRY_SIZE:
        return None
    numpy: Any = __import__("numpy")
    entries = numpy.frombuffer(table, "u8")
    is_resident = entries & numpy.uint64(_PRESENT_OR_SWAPPED) != 0
    is_private = entries & numpy.uint64(_OF_FILE) == 0
    return bool((is_resident & is_private).any())
