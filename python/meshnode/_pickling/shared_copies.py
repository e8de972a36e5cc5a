"""Finds a task's writes to copies of shared memory, which would never reach the program.

The copies stay writable, because compiled code often asks for a writable buffer that it only reads.
"""

from __future__ import annotations

import mmap
import os
import sys
import weakref
from typing import Any, Callable

from .._system.machine import node_name
from .._system.output import report

# An entry of Linux's pagemap has its flags in the most significant byte. A page of a private mapping belongs to its
# file until it is written.
_ENTRY_SIZE = 8
_FLAGS_INDEX = _ENTRY_SIZE - 1 if sys.byteorder == "little" else 0
_PRESENT_OR_SWAPPED, _OF_FILE = 0xC0, 0x20
_UNWRITTEN = bytes(flags for flags in range(256) if flags & _OF_FILE or not flags & _PRESENT_OR_SWAPPED)


class _Copy:
    def __init__(self, label: str, user: Any, undo: Callable[[], bool]) -> None:
        self.label = label
        self.user = weakref.ref(user)  # returns None once no task can reach the copy
        self.undo = undo  # restores the contents, and reports whether they had been written


_copies: list[_Copy] = []
_recreated: dict[str, tuple[Any, bytearray]] = {}  # by name, each with its first contents


def is_shared(mapping: mmap.mmap) -> bool:
    """Reports whether other processes may see the writes to a mapping. Only its repr shows the access mode."""
    return "ACCESS_DEFAULT" in repr(mapping) or "ACCESS_WRITE" in repr(mapping)


def address_of(writable: Any) -> int:
    import ctypes

    return ctypes.addressof(ctypes.c_char.from_buffer(writable))


def watch(label: str, user: Any, memory: memoryview) -> None:
    """Watches writable memory for as long as user exists, which is the object through which tasks reach it.

    A large value is a private mapping (see blobs), whose page table is hundreds of times as quick to read.
    """
    mapping = memory.obj
    if isinstance(mapping, mmap.mmap) and not is_shared(mapping) and _has_written_page(mapping) is False:
        _copies.append(_Copy(label, user, lambda: _undo_pages(mapping)))
    else:
        original = bytearray(memory)
        _copies.append(_Copy(label, user, lambda: _undo_bytes(memory, original)))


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
        is_closed = isinstance(memory, mmap.mmap) and memory.closed
        if not is_closed and original != memory:
            _recreated.pop(name, None)
            text = f"warning: a task has changed {name}, which its worker has created itself and does not share"
            report(f"{text}: if the program needs the values, let the task return them")


def _undo_bytes(memory: memoryview, original: bytearray) -> bool:
    if original == memory:  # a bytearray compares with memcmp
        return False
    memory[:] = original
    return True


def _undo_pages(mapping: mmap.mmap) -> bool:
    is_written = _has_written_page(mapping)
    if is_written is None:
        raise OSError("cannot read /proc/self/pagemap, which shows whether the task has changed shared memory")
    if is_written:
        mapping.madvise(mmap.MADV_DONTNEED)
    return is_written


def _has_written_page(mapping: mmap.mmap) -> bool | None:
    """Examines a private mapping of a file. It returns None if the system does not tell."""
    first, pages = address_of(mapping) // mmap.PAGESIZE, -(-len(mapping) // mmap.PAGESIZE)
    try:
        with open("/proc/self/pagemap", "rb", buffering=0) as file:
            table = os.pread(file.fileno(), pages * _ENTRY_SIZE, first * _ENTRY_SIZE)
    except OSError:
        return None
    if len(table) != pages * _ENTRY_SIZE:
        return None
    return bool(table[_FLAGS_INDEX::_ENTRY_SIZE].translate(None, _UNWRITTEN))
