"""multiprocessing's Value and Array, across machines.

The data is a ctypes object in the process that created it. Other processes get a proxy that reads
and writes it by request.
"""

from __future__ import annotations

import ctypes
import functools
import sys
import weakref
from collections.abc import Iterator
from multiprocessing.sharedctypes import typecode_to_type  # type: ignore[attr-defined]
from typing import Any, NamedTuple

from ._pickling import messages
from ._sync.hosted import Hosted, Request
from ._sync.shares import Ref
from .synchronize import RLock

# A path leads from the object to one of its parts. A string is an attribute; others are indexes.
Path = tuple[Any, ...]

_COMPOSITE = (ctypes.Array, ctypes.Structure, ctypes.Union)

# Python cuts the name of a type in a message after 100 characters, and this is also the name of the proxies.
_NO_BUFFER = "a shared Array or Value has no buffer in this process: read and assign a[i:j] or v.value instead"


class _Part(NamedTuple):
    """Stands for a structure or array, which must stay where it is."""

    length: int | None


class _Bytes(NamedTuple):
    """The contents of a ctypes object that is being assigned."""

    data: bytes


class _Memory(Hosted):
    def __init__(self, obj: Any) -> None:
        super().__init__()
        self.obj = weakref.ref(obj)  # the object refers to its host

    def do_get(self, request: Request, path: Path) -> Any:
        value = self._follow(path)
        return [_describe(item) for item in value] if isinstance(value, list) else _describe(value)

    def do_bytes(self, request: Request, path: Path) -> bytes:
        return bytes(self._follow(path))

    def do_set(self, request: Request, path: Path, value: Any) -> None:
        if isinstance(value, list) and isinstance(path[-1], slice):
            value = [self._decode((*path[:-1], 0), item) for item in value]
        else:
            value = self._decode(path, value)
        if isinstance(path[-1], str):
            setattr(self._follow(path[:-1]), path[-1], value)
        else:
            self._follow(path[:-1])[path[-1]] = value

    def _decode(self, path: Path, value: Any) -> Any:
        return type(self._follow(path)).from_buffer_copy(value.data) if isinstance(value, _Bytes) else value

    def _follow(self, path: Path) -> Any:
        value: Any = self.obj()
        for step in path:
            value = getattr(value, step) if isinstance(step, str) else value[step]
        return value


class _Proxy:
    """A ctypes object of another process, or a part of one."""

    _ref: Ref
    _path: Path

    def __init__(self, ref: Ref, path: Path) -> None:
        vars(self).update(_ref=ref, _path=path)

    def __getattr__(self, name: str) -> Any:
        if name.startswith("__"):
            raise AttributeError(name)
        return self._get(name)

    def __setattr__(self, name: str, value: Any) -> None:
        self._ref.call("set", (*self._path, name), _encode(value))

    def __bytes__(self) -> bytes:
        data: bytes = self._ref.call("bytes", self._path)
        return data

    def __buffer__(self, flags: int) -> memoryview:
        raise TypeError(_NO_BUFFER)

    def __reduce__(self) -> Any:
        return _rebuild, (self._ref, self._path, None)

    def _get(self, step: Any) -> Any:
        return self._wrap(step, self._ref.call("get", (*self._path, step)))

    def _wrap(self, step: Any, value: Any) -> Any:
        return _rebuild(self._ref, (*self._path, step), value.length) if isinstance(value, _Part) else value


class _ArrayProxy(_Proxy):
    _length: int

    def __len__(self) -> int:
        return self._length

    def __getitem__(self, index: Any) -> Any:
        if not isinstance(index, slice):
            return self._get(index.__index__())
        items = self._get(index)
        if not isinstance(items, list):
            return items  # a slice of characters is a string
        return [self._wrap(i, item) for i, item in zip(range(self._length)[index], items)]

    def __setitem__(self, index: Any, value: Any) -> None:
        if not isinstance(index, slice):
            index, value = index.__index__(), _encode(value)
        elif not isinstance(value, (bytes, str)):
            value = [_encode(item) for item in value]
        self._ref.call("set", (*self._path, index), value)

    def __iter__(self) -> Iterator[Any]:
        items = self[:]
        return iter([bytes([item]) for item in items] if isinstance(items, bytes) else items)

    def __array__(self, *args: Any, **options: Any) -> Any:
        raise TypeError(_NO_BUFFER)  # NumPy would make a copy, and writes to it would be lost

    def __reduce__(self) -> Any:
        return _rebuild, (self._ref, self._path, self._length)


# Before 3.12, Python does not call __buffer__. Its own error, as from numpy.frombuffer, names only the type.
if sys.version_info < (3, 12):
    _Proxy.__name__ = _ArrayProxy.__name__ = _NO_BUFFER


class Synchronized:
    """A ctypes object whose attributes are read and written under a lock."""

    _obj: Any
    _lock: Any

    def __init__(self, obj: Any, lock: Any) -> None:
        vars(self).update(_obj=obj, _lock=lock, acquire=lock.acquire, release=lock.release)

    def get_obj(self) -> Any:
        return self._obj

    def get_lock(self) -> Any:
        return self._lock

    def __enter__(self) -> Any:
        return self._lock.__enter__()

    def __exit__(self, *exception: object) -> Any:
        return self._lock.__exit__(*exception)

    def __getattr__(self, name: str) -> Any:
        if name.startswith("__"):
            raise AttributeError(name)
        with self._lock:
            return getattr(self._obj, name)

    def __setattr__(self, name: str, value: Any) -> None:
        with self._lock:
            setattr(self._obj, name, value)

    def __reduce__(self) -> Any:
        return type(self), (self._obj, self._lock)


class SynchronizedArray(Synchronized):
    """A ctypes array whose items are read and written under a lock."""

    def __len__(self) -> int:
        return len(self._obj)

    def __getitem__(self, index: Any) -> Any:
        with self._lock:
            return self._obj[index]

    def __setitem__(self, index: Any, value: Any) -> None:
        with self._lock:
            self._obj[index] = value

    def __iter__(self) -> Iterator[Any]:
        with self._lock:
            return iter(list(self._obj))


def RawValue(typecode_or_type: Any, *args: Any) -> Any:
    """Returns a ctypes object that stays shared when it is sent to another process.

    It is a Value without the lock.
    """
    return _share(typecode_to_type.get(typecode_or_type, typecode_or_type), *args)


def RawArray(typecode_or_type: Any, size_or_initializer: Any) -> Any:
    """Returns a ctypes array that stays shared when it is sent to another process.

    It is an Array without the lock.
    """
    item = typecode_to_type.get(typecode_or_type, typecode_or_type)
    if isinstance(size_or_initializer, int):
        return _share(item * size_or_initializer)
    return _share(item * len(size_or_initializer), *size_or_initializer)


def Value(typecode_or_type: Any, *args: Any, lock: Any = True) -> Any:
    """Returns a value that processes on any machines can read and write.

        count = Value("i", 0)
        with count.get_lock():  # += reads and then writes, so it needs the lock
            count.value += 1

    typecode_or_type is a ctypes type or a code of the array module, and args initialize it. lock is
    True for a new RLock, False for none, or the lock to use. Each read or write is a request to the
    process that created the value.
    """
    return _synchronize(RawValue(typecode_or_type, *args), lock)


def Array(typecode_or_type: Any, size_or_initializer: Any, *, lock: Any = True) -> Any:
    """Returns an array that processes on any machines can read and write.

        totals = Array("d", 10)
        totals[:3] = [1.0, 2.0, 3.0]

    size_or_initializer is a number of zeros or a sequence of items. The other arguments are as for
    Value. Each access is a request to the process that created the array, so prefer slices to loops.
    In other processes it cannot back a NumPy array, but numpy.array(totals[:]) makes a copy.
    """
    return _synchronize(RawArray(typecode_or_type, size_or_initializer), lock)


def _synchronize(obj: Any, lock: Any) -> Any:
    if lock is False:
        return obj
    if lock is True or lock is None:
        lock = RLock()
    if not hasattr(lock, "acquire"):
        raise AttributeError(f"{lock!r} has no method 'acquire'")
    return (SynchronizedArray if isinstance(obj, ctypes.Array) else Synchronized)(obj, lock)


def _share(kind: Any, *args: Any) -> Any:
    obj = _shared_type(kind)(*args)
    obj._mesh_ref = Ref.host(_Memory(obj))
    return obj


@functools.cache
def _shared_type(kind: Any) -> Any:
    """Returns a subclass of a ctypes type whose instances are pickled as references."""
    shared = type(kind)(kind.__name__, (kind,), {"__module__": __name__})
    messages.resource_reducers[shared] = _reduce
    return shared


def _reduce(packer: Any, obj: Any) -> Any:
    ref = Ref(*obj._mesh_ref.address)
    ref.keeps = obj  # whatever holds the reference must keep the data alive
    return _rebuild, (ref, (), len(obj) if isinstance(obj, ctypes.Array) else None)


def _rebuild(ref: Ref, path: Path, length: int | None) -> Any:
    if isinstance(ref.local, _Memory):
        return ref.local._follow(path)
    proxy = _Proxy(ref, path) if length is None else _ArrayProxy(ref, path)
    vars(proxy)["_length"] = length
    return proxy


def _describe(value: Any) -> Any:
    if not isinstance(value, _COMPOSITE):
        return value
    return _Part(len(value) if isinstance(value, ctypes.Array) else None)


def _encode(value: Any) -> Any:
    """Converts a value to builtin types, which the host can load without importing anything."""
    if isinstance(value, (*_COMPOSITE, _Proxy)):
        return _Bytes(bytes(value))
    if isinstance(value, tuple):
        return tuple(map(_encode, value))
    if isinstance(value, (bytes, str)) or value is None:
        return value
    if isinstance(value, ctypes._SimpleCData):
        return value.value
    return value.__index__() if hasattr(value, "__index__") else float(value)
