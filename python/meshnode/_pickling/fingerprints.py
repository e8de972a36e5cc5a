"""Digests that show whether a value has been changed in place."""

from __future__ import annotations

import contextlib
import hashlib
import io
import marshal
import math
import pickle
import sys
import types
from typing import Any

from .._packages.modules import is_own
from .._system import pace

# Values whose pickles have at most this many bytes are quick to compare.
SMALL = 64 << 10

_SAMPLES = 1024

# The most objects in a fingerprint without libraries, which every import takes. No small value has more.
_MAX_OBJECTS = SMALL // 4

# The objects of these modules are handles, whose state is elsewhere.
_SHARED = ("meshnode.", "multiprocessing.", "_thread")

_RECORDS = ("builtins", "collections", "types", "argparse", "__main__")
IMMUTABLE = (type(None), int, float, complex, str, bytes, range, types.FunctionType, types.ModuleType)


class TooLargeError(Exception):
    """A pickle exceeds its limit."""


class Limited(io.BytesIO):
    """A pickler's file with a limit."""

    def __init__(self, limit: float) -> None:
        super().__init__()
        self._limit, self.size = limit, 0

    def write(self, data: Any) -> int:
        self.size += memoryview(data).nbytes
        if self.size > self._limit:
            raise TooLargeError(f"it is larger than {int(self._limit) >> 20} MiB")
        return self._take(data.raw() if type(data) is pickle.PickleBuffer else data)

    def _take(self, data: Any) -> int:
        return super().write(data)


class _Digest(Limited):
    def __init__(self, limit: float) -> None:
        super().__init__(limit)
        self.hash = hashlib.sha256()

    def _take(self, data: Any) -> int:
        self.hash.update(data)
        return len(data)

    def sample(self, buffer: pickle.PickleBuffer) -> bool:
        """Takes some bytes of an array in place of all. The step is odd, so that they are not all high or low ones."""
        view = buffer.raw()
        self.write(bytes(view[:: len(view) // _SAMPLES | 1]))
        return False


class _Mark(bytes):
    """A fingerprint. It keeps the objects that it counts by identity, so that no other gets their IDs."""

    held: list[Any]
    work: int  # see pace
    plain: bytes | None = None  # the whole of a small value of built-in types, which is far quicker to compare


class _Pickler(pickle.Pickler):
    def __init__(self, file: _Digest, libraries: bool, sampled: bool) -> None:
        super().__init__(file, pickle.HIGHEST_PROTOCOL, buffer_callback=file.sample if sampled else None)
        self.held: list[Any] = []
        self.objects = 0  # other than those of the basic types
        self._libraries = libraries
        self._max_objects = math.inf if libraries else _MAX_OBJECTS

    def reducer_override(self, obj: Any) -> Any:
        kind = type(obj)
        self.objects += 1
        if self.objects > self._max_objects:
            raise TooLargeError("it has too many objects")
        if obj is str:
            return NotImplemented
        if kind is types.FunctionType or issubclass(kind, type):
            if obj.__module__ != "__main__" and "<" not in obj.__qualname__:
                return str, (f"{obj.__module__} {obj.__qualname__}",)
        elif kind is not types.ModuleType and not hasattr(kind, "__get__") and not kind.__module__.startswith(_SHARED):
            return NotImplemented if self._libraries or is_plain(obj) else self._by_identity(obj)
        return self._by_identity(obj)

    def _by_identity(self, obj: Any) -> Any:
        self.held.append(obj)
        return str, (id(obj),)


def is_plain(value: Any) -> bool:
    """Reports whether a value's class is a container, a record or one of the program's own."""
    module = type(value).__module__
    return module in _RECORDS or is_own(sys.modules.get(module))


def is_container(value: Any) -> bool:
    """Reports whether a value is plain and can change in place."""
    kind = type(value)
    return not (issubclass(kind, (type, *IMMUTABLE)) or hasattr(kind, "__get__")) and is_plain(value)


def owns_memory(array: Any) -> bool:
    """Reports whether a NumPy array is in private memory, and not in a file or in shared memory."""
    owner = array
    while isinstance(owner, type(array)) and owner.base is not None:
        owner = owner.base
    return isinstance(owner, (type(array), bytes, bytearray))


def of(value: Any, limit: float = SMALL, libraries: bool = True, sampled: bool = False) -> bytes | None:
    """Returns the fingerprint of a value, or None if it is too large or cannot be pickled.

    Without libraries, their objects count by identity, so that none of their code runs. With sampled,
    an array of any size is quick, but only a change to much of it is certain to show.
    """
    file = _Digest(limit)
    pickler = _Pickler(file, libraries, sampled)
    kind = type(value)
    try:
        if issubclass(kind, type):
            value = {name: item for name, item in vars(value).items() if _is_assignable(name, item)}
        pickler.dump(value)
    except Exception:
        return None
    mark = _Mark(file.hash.digest())
    mark.held, mark.work = pickler.held, file.size + pace.ITEM * (1 + pickler.objects)
    if kind in (dict, list, set) and limit == SMALL and not sampled and not mark.held:
        with contextlib.suppress(ValueError):
            mark.plain = marshal.dumps(value, 2)
    return mark


def whole(value: Any) -> bytes | None:
    """Returns the fingerprint of a value of any size."""
    return of(value, math.inf)


def work(mark: bytes | None) -> int:
    """Returns how much work it is to compare a value with its fingerprint."""
    return getattr(mark, "work", pace.SMALL_WORK)


def is_same(value: Any, mark: bytes | None) -> bool:
    """Reports whether a value is quickly seen to have a fingerprint still. False proves nothing."""
    try:
        return (plain := getattr(mark, "plain", None)) is not None and marshal.dumps(value, 2) == plain
    except ValueError:
        return False


def _is_assignable(name: str, attribute: Any) -> bool:
    """Leaves out the attributes of a class that the interpreter, abc or enum maintain."""
    return type(attribute) is types.FunctionType or not (name.endswith("_") or name == "_abc_impl")


def is_blank(value: Any) -> bool:
    """Reports whether a value is one with which a program resets its state."""
    return value is None or (type(value) in (bool, int, float, str, list, dict, set) and not value)
