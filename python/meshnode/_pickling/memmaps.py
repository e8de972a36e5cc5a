"""Pickles objects in memory that a forked process would share, such as a memmap or a view of an Array.

A worker that can open the memory of a NumPy array maps it, so its writes reach the program. In every other case
the worker gets a copy, and a task that changes the copy fails (see shared_copies).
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
from .shared_copies import address_of
from .split_pickles import Call

_OF_ARRAY = "a view of a shared Array"
_TENSOR = "a shared tensor"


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
    """Returns a reduce value for an array, a memoryview or a ctypes object in shared memory, or NotImplemented."""
    is_ctypes_view = _is_ctypes(obj) and _owner(obj) is not obj  # a RawValue has its own reducer
    if not (is_ctypes_view or _is_array_view(obj) or _is_plain_memoryview(obj)):
        return NotImplemented
    owner = _owner(obj)
    memory = _shared_memory(owner)
    if memory is None:
        return NotImplemented
    if is_ctypes_view:
        rebuild, args = obj.__reduce__()[:2]  # which refuses a pointer
        return _load_ctypes, (Call(rebuild, *args), memory.label)
    if type(obj) is memoryview:
        return _load_memoryview, (pickle.PickleBuffer(obj), obj.format, obj.shape, memory.label)
    if packer.blobs is not None and _is_raw_value(owner):
        packer.held.append(owner)  # the block of an Array is reused once it is collected
    return _with_copy(obj, memory, packer.maps_memory)


def reduce_storage(obj: Any) -> Any:
    """Returns a reduce value for an object of torch.storage, or NotImplemented unless it is a shared tensor's."""
    if type(obj).__name__ not in ("TypedStorage", "UntypedStorage"):
        return NotImplemented
    storage = getattr(obj, "_untyped_storage", obj)  # the public methods of a TypedStorage print a warning
    if not _is_shared_storage(storage):
        return NotImplemented
    return _load_storage, (pickle.PickleBuffer(_bytes_of(storage)), None if storage is obj else obj.dtype)


def reduce_to_reference(packer: Any, obj: Any) -> Any:
    """Reduces a writable memmap without its data. The task then runs on this machine."""
    place = _place(obj, _of_memmap(_owner(obj)))
    if place is None:
        raise pickle.PicklingError("cannot share a writable memmap whose file has no name")
    packer.here = "a writable memmap: open it with mode 'r', or let the task return the values"
    return _load, (_form(obj), place, None, "")


def reduce_to_copy(obj: Any) -> Any:
    """Reduces a writable memmap with its data, for a task that may run anywhere."""
    return _with_copy(obj, _of_memmap(_owner(obj)), True)


def is_writable_memmap(obj: Any) -> bool:
    return _is_array_view(obj) and _is_writable_root(_owner(obj))


def watch_recreated(name: str, value: Any) -> None:
    """Watches a global that a worker has created itself, if it is shared memory without a file."""
    kind = type(value)
    if kind.__module__ in ("multiprocessing.sharedctypes", "meshnode.sharedctypes") and hasattr(kind, "get_obj"):
        value = value.get_obj()  # of a Value or an Array
    owner = _owner(value)
    is_anonymous = type(owner) is mmap.mmap and shared_copies.is_shared(owner) and not _has_file(owner)
    if is_anonymous or _is_raw_value(owner) or _is_hosted_value(owner):
        shared_copies.watch_recreated(name, owner)
    elif _is_shared_tensor(owner):
        shared_copies.watch_recreated(name, _bytes_of(owner.untyped_storage()))


def _is_array_view(obj: Any) -> bool:
    """Reports whether an object is an array in the memory of another object. Its class must have no other state."""
    numpy: Any = sys.modules.get("numpy")
    if not hasattr(numpy, "matrix") or type(obj) not in (numpy.ndarray, numpy.memmap, numpy.recarray, numpy.matrix):
        return False
    return obj.base is not None and obj.size > 0


def _is_plain_memoryview(obj: Any) -> bool:
    """Reports whether an object is a writable memoryview that a cast can create from bytes."""
    return type(obj) is memoryview and not obj.readonly and obj.c_contiguous and len(obj.format) == 1 and obj.nbytes > 0


def _is_ctypes(obj: Any) -> bool:
    return hasattr(type(obj), "_b_base_")


def _is_raw_value(obj: Any) -> bool:
    """Reports whether an object is a RawValue or a RawArray of multiprocessing."""
    return _is_ctypes(obj) and hasattr(obj, "_wrapper")


def _is_hosted_value(obj: Any) -> bool:
    """Reports whether an object is a RawValue or a RawArray of meshnode, which has no file."""
    return _is_ctypes(obj) and hasattr(obj, "_mesh_ref")


def _is_memmap(obj: Any) -> bool:
    return issubclass(type(obj), getattr(sys.modules.get("numpy"), "memmap", ()))


def _is_writable_root(owner: Any) -> bool:
    return _is_memmap(owner) and owner.mode in ("r+", "w+")


def _is_shared_tensor(obj: Any) -> bool:
    try:
        return hasattr(type(obj), "untyped_storage") and _is_shared_storage(obj.untyped_storage())
    except (RuntimeError, ValueError):  # it has no storage, as a sparse tensor or an uninitialized parameter
        return False


def _is_shared_storage(storage: Any) -> bool:
    """PyTorch calls all memory of a GPU shared."""
    return bool(storage.device.type == "cpu" and storage.is_shared() and storage.nbytes())


def _bytes_of(storage: Any) -> Any:
    """Returns a buffer with the memory of a tensor's storage, which it keeps alive."""
    import ctypes

    data: Any = (ctypes.c_ubyte * storage.nbytes()).from_address(storage.data_ptr())
    data.storage = storage
    return data


def _has_file(mapping: mmap.mmap) -> bool:
    try:
        mapping.size()
    except (OSError, ValueError):  # since Python 3.15, an anonymous mapping has a size too
        return False
    memory = _of_mapping(mapping)
    return memory is None or not memory.path.startswith(("/dev/zero", "[anon_shmem:"))


def _owner(obj: Any) -> Any:
    """Returns the object whose memory obj views, which may be obj itself."""
    while (base := _base(obj)) is not None:
        if _is_raw_value(obj) or (_is_memmap(obj) and isinstance(base, mmap.mmap)):  # these know their files
            break
        obj = base
    return obj


def _base(obj: Any) -> Any:
    """Returns the object that an array, a memoryview or a ctypes object was made from, or None."""
    kind = type(obj)
    if kind is memoryview:
        try:
            return obj.obj
        except ValueError:  # it has been released
            return None
    if _is_ctypes(obj):
        if obj._b_base_ is not None:  # it is a field or an item
            return obj._b_base_
        kept = obj._objects  # from_buffer keeps a view here, and its key depends on the type
        candidates = kept.values() if isinstance(kept, dict) else [kept]
        return next((view for view in candidates if type(view) is memoryview), None)
    is_array = issubclass(kind, getattr(sys.modules.get("numpy"), "ndarray", ()))
    if is_array or kind.__name__ == "DummyArray":  # as_strided creates the latter
        return getattr(obj, "base", None)
    return None


def _shared_memory(owner: Any) -> _Memory | None:
    if _is_writable_root(owner):
        return _of_memmap(owner)
    if isinstance(owner, mmap.mmap):
        return _of_mapping(owner) if shared_copies.is_shared(owner) else None
    if _is_raw_value(owner):
        (arena, _, _), _ = owner._wrapper._state
        return _Memory(_OF_ARRAY, f"/proc/{os.getpid()}/fd/{arena.fd}", address_of(arena.buffer))
    if _is_hosted_value(owner):
        return _Memory(_OF_ARRAY)
    if _is_shared_tensor(owner):
        return _Memory(_TENSOR)
    return None


def _of_memmap(root: Any) -> _Memory:
    if root.filename is None:
        return _Memory("a memmap")
    path = os.fspath(root.filename)
    return _Memory(f"the memmap of {os.path.basename(path)}", path, root.ctypes.data - root.offset)


def _of_mapping(mapping: mmap.mmap) -> _Memory | None:
    """Asks Linux for the file of a mapping, such as a SharedMemory. It returns None for a private one."""
    label, start = "a view of a SharedMemory or an mmap", address_of(mapping)
    with contextlib.suppress(OSError), open("/proc/self/maps", "rb") as lines:
        for line in lines:
            span, rights, offset, _, _, *path = line.rstrip(b"\n").split(maxsplit=5)
            low, high = (int(bound, 16) for bound in span.split(b"-"))
            if low <= start < high:
                is_shared = rights.endswith(b"s")
                return _Memory(label, os.fsdecode(b"".join(path)), low - int(offset, 16)) if is_shared else None
    return _Memory(label)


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


def _load_ctypes(copy: Any, label: str) -> Any:
    data = bytearray(copy)  # watching the object's own memory would keep it alive
    obj = type(copy).from_buffer(data)
    vars(obj).update(vars(copy))
    shared_copies.watch(label, obj, memoryview(data))
    return obj


def _load_memoryview(data: Any, code: Any, shape: tuple[int, ...], label: str) -> Any:
    import ctypes

    memory = memoryview(data)
    whole = (ctypes.c_ubyte * memory.nbytes).from_buffer(memory)  # every slice of the result keeps it alive
    shared_copies.watch(label, whole, memory)
    return memoryview(whole).cast("B").cast(code, shape)


def _load_storage(data: Any, dtype: Any) -> Any:
    torch: Any = __import__("torch")
    user = memoryview(data)  # the storage keeps it alive
    shared_copies.watch(_TENSOR, user, memoryview(data))
    storage = torch.frombuffer(user, dtype=torch.uint8).untyped_storage()
    return storage if dtype is None else torch.storage.TypedStorage(wrap_storage=storage, dtype=dtype, _internal=True)


def _can_map(place: _Place) -> bool:
    return bool(identity(place.path) == place.identity) and os.access(place.path, os.R_OK | os.W_OK)
