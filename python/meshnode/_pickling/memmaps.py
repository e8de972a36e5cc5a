"""Pickles NumPy arrays in memory that a forked process would share: a memmap, or a view of an Array.

A worker that can open that memory maps it, so its writes reach the program. Any other worker gets a copy,
and a task that changes the copy fails (see shared_copies).
"""

from __future__ import annotations

import contextlib
import mmap
import os
import pickle
import sys
from typing import Any, NamedTuple

from .._system.machine import identity
from . import shared_copies


class _Place(NamedTuple):
    """Where a process of this machine finds an array's first element."""

    path: str
    identity: Any  # of the file
    offset: int
    strides: tuple[int, ...]


class _Memory(NamedTuple):
    """Shared memory that can be written."""

    label: str  # for messages
    path: str = ""  # of its file; empty if other processes cannot open it
    origin: int = 0  # the address that the start of the file would have


def reduce(packer: Any, obj: Any) -> Any:
    """Returns a reduce value for an array in shared memory, or NotImplemented for any other object."""
    owner = _owner(obj)
    memory = None if owner is None else _shared_memory(owner)
    if memory is None:
        return NotImplemented
    if packer.blobs is not None and _is_raw_value(owner):
        packer.held.append(owner)  # the block of an Array is reused once it is collected
    return _with_copy(obj, memory, packer.maps_memory)


def reduce_to_reference(packer: Any, obj: Any) -> Any:
    """Reduces a writable memmap without its data. The task then runs on this machine."""
    place = _place(obj, _of_memmap(_owner(obj)))
    if place is None:
        raise pickle.PicklingError("cannot share a writable memmap whose file has no name")
    packer.here = True
    return _load, (_form(obj), place, None, "")


def reduce_to_copy(obj: Any) -> Any:
    """Reduces a writable memmap with its data, for a task that may run anywhere."""
    return _with_copy(obj, _of_memmap(_owner(obj)), True)


def is_writable_memmap(obj: Any) -> bool:
    owner = _owner(obj)
    return owner is not None and isinstance(owner, sys.modules["numpy"].memmap) and owner.mode in ("r+", "w+")


def watch_recreated(name: str, value: Any) -> None:
    """Watches a global that a worker has created itself, if it is shared memory without a file."""
    owner = _owner(value)
    owner = value if owner is None else owner
    kind = type(owner)
    if kind.__module__ == "multiprocessing.sharedctypes" and hasattr(kind, "get_obj"):  # a Value or an Array
        owner = owner.get_obj()
    if _is_raw_value(owner):
        shared_copies.watch_recreated(name, owner._wrapper.create_memoryview())
    elif kind is mmap.mmap and shared_copies.is_shared(owner) and not _has_file(owner):
        shared_copies.watch_recreated(name, owner)


def _is_raw_value(obj: Any) -> bool:
    """Reports whether an object is a RawValue or a RawArray of multiprocessing."""
    return hasattr(type(obj), "_b_base_") and hasattr(obj, "_wrapper")


def _has_file(mapping: mmap.mmap) -> bool:
    try:
        mapping.size()
    except (OSError, ValueError):
        return False
    return True


def _owner(obj: Any) -> Any:
    """Returns the object whose memory an array views, or None. The class of the array must have no other state."""
    numpy: Any = sys.modules.get("numpy")
    if not hasattr(numpy, "matrix") or type(obj) not in (numpy.ndarray, numpy.memmap, numpy.recarray, numpy.matrix):
        return None
    if obj.base is None or not obj.size:
        return None
    while True:
        base = obj.obj if isinstance(obj, memoryview) else getattr(obj, "base", None)
        if base is None or (isinstance(obj, numpy.memmap) and isinstance(base, mmap.mmap)):
            return obj
        obj = base


def _shared_memory(owner: Any) -> _Memory | None:
    if isinstance(owner, sys.modules["numpy"].memmap):
        return _of_memmap(owner) if owner.mode in ("r+", "w+") else None
    if isinstance(owner, mmap.mmap):
        return _of_mapping(owner) if shared_copies.is_shared(owner) else None
    if _is_raw_value(owner):
        (arena, _, _), _ = owner._wrapper._state
        return _Memory("a view of a shared Array", f"/proc/{os.getpid()}/fd/{arena.fd}", _address(arena.buffer))
    return None


def _of_memmap(root: Any) -> _Memory:
    if root.filename is None:
        return _Memory("a memmap")
    path = os.fspath(root.filename)
    return _Memory(f"the memmap of {os.path.basename(path)}", path, root.ctypes.data - root.offset)


def _of_mapping(mapping: mmap.mmap) -> _Memory | None:
    """Asks Linux for the file of a mapping, such as a SharedMemory. It returns None for a private one."""
    label, start = "an array in shared memory", _address(mapping)
    with contextlib.suppress(OSError), open("/proc/self/maps", "rb") as lines:
        for line in lines:
            span, rights, offset, _, _, *path = line.rstrip(b"\n").split(maxsplit=5)
            low, high = (int(bound, 16) for bound in span.split(b"-"))
            if low <= start < high:
                is_shared = rights.endswith(b"s")
                return _Memory(label, os.fsdecode(b"".join(path)), low - int(offset, 16)) if is_shared else None
    return _Memory(label)


def _address(buffer: Any) -> int:
    return int(sys.modules["numpy"].frombuffer(buffer, "u1").ctypes.data)


def _place(array: Any, memory: _Memory) -> _Place | None:
    found = identity(memory.path)
    return None if found is None else _Place(memory.path, found, array.ctypes.data - memory.origin, array.strides)


def _form(array: Any) -> tuple[Any, ...]:
    order = "F" if array.flags.f_contiguous and not array.flags.c_contiguous else "C"
    return type(array), array.shape, array.dtype, order, array.flags.writeable


def _with_copy(array: Any, memory: _Memory, may_map: bool) -> Any:
    form = _form(array)
    data = sys.modules["numpy"].asarray(array).ravel(form[3]).view("u1")
    return _load, (form, _place(array, memory) if may_map else None, pickle.PickleBuffer(data), memory.label)


def _load(form: tuple[Any, ...], place: _Place | None, data: Any, label: str) -> Any:
    numpy: Any = __import__("numpy")
    kind, shape, dtype, order, writable = form
    if place is not None and (data is None or _can_map(place)):
        whole = numpy.memmap(place.path, "u1", "r+")
        array = numpy.ndarray.__new__(kind, shape, dtype, whole, place.offset, place.strides)
        if kind is numpy.memmap:
            array._mmap, array.filename, array.mode = whole._mmap, whole.filename, whole.mode
            array.offset = place.offset
    else:
        whole = numpy.frombuffer(data, "u1")  # every view of the array keeps it alive
        array = numpy.ndarray(shape, dtype, whole, order=order).view(kind)
        if writable:
            shared_copies.watch(label, whole, memoryview(data))
    array.flags.writeable = writable
    return array


def _can_map(place: _Place) -> bool:
    return bool(identity(place.path) == place.identity) and os.access(place.path, os.R_OK | os.W_OK)
