"""Digests that show whether a value has been changed in place."""

from __future__ import annotations

import hashlib
import io
import math
import pickle
import sys
import types
from typing import TYPE_CHECKING, Any, Callable

from .._packages.modules import is_own
from .split_pickles import LARGE

if TYPE_CHECKING:
    from .blobs import Blob

# Values whose pickles have at most this many bytes are quick to compare.
SMALL = 64 << 10

# A value with more bytes or more objects takes a noticeable share of a tiny call's time to compare.
_COSTLY_BYTES, _COSTLY_OBJECTS = 8 << 10, 32

_SAMPLES = 1024

# The most objects in a fingerprint without libraries, which every import takes. No small value has more.
_MAX_OBJECTS = SMALL // 4

# The objects of these modules are handles, whose state is elsewhere.
_SHARED = ("meshnode.", "multiprocessing.", "_thread")

_RECORDS = ("builtins", "collections", "types", "argparse", "__main__")
IMMUTABLE = (type(None), int, float, complex, str, bytes, range, types.FunctionType, types.ModuleType)

_Reducer = Callable[[Any, Any], Any]  # see values.Reducer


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
    """Hashes a pickle. With keep, it turns each large part into a blob, whose key stands for the part."""

    def __init__(self, limit: float, keep: Callable[[memoryview], Blob] | None) -> None:
        super().__init__(limit)
        self.hash = hashlib.sha256()
        self.blobs: list[Blob] = []
        self._keep = keep

    def _take(self, data: Any) -> int:
        if self._keep is not None and len(data) >= LARGE:
            self.blobs.append(self._keep(memoryview(data)))
            self.hash.update(self.blobs[-1].key.encode())
        else:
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
    blobs: list[Blob]
    size: int  # of the pickle
    objects: int  # see _Pickler


class _Pickler(pickle.Pickler):
    def __init__(self, file: _Digest, libraries: bool, sampled: bool, reducer: _Reducer | None) -> None:
        super().__init__(file, pickle.HIGHEST_PROTOCOL, buffer_callback=file.sample if sampled else None)
        self.held: list[Any] = []
        self.objects = 0  # other than those of the basic types
        self._libraries = libraries
        self._reducer = reducer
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
        elif _has_own_state(kind) and (self._libraries or is_plain(obj)):
            return self._reducer(self, obj) if self._reducer else NotImplemented
        return self._by_identity(obj)

    def _by_identity(self, obj: Any) -> Any:
        self.held.append(obj)
        return str, (id(obj),)


def _has_own_state(kind: type) -> bool:
    """Reports whether a class's instances are data, and not modules, descriptors or handles."""
    return kind is not types.ModuleType and not hasattr(kind, "__get__") and not kind.__module__.startswith(_SHARED)


def is_plain(value: Any) -> bool:
    """Reports whether a value's class is a container, a record or one of the program's own."""
    module = type(value).__module__
    return module in _RECORDS or is_own(sys.modules.get(module))


def is_own_class(kind: type) -> bool:
    """Reports whether a class belongs to the main module or to one of the program's own."""
    return kind.__module__ == "__main__" or is_own(sys.modules.get(kind.__module__))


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
    file = _Digest(limit, None)
    return _dump(value, file, _Pickler(file, libraries, sampled, None))


def whole(value: Any) -> bytes | None:
    """Returns the fingerprint of a value of any size."""
    return of(value, math.inf)


def against_blobs(value: Any, keep: Callable[[memoryview], Blob] | None, reducer: _Reducer | None) -> bytes | None:
    """Is like whole, but keep turns the large parts into blobs, which the fingerprint holds.

    A global's snapshot has those blobs already, and comparing bytes is several times as fast as hashing them.
    """
    file = _Digest(math.inf, keep)
    return _dump(value, file, _Pickler(file, True, False, reducer))


def again(mark: bytes, reducer: _Reducer | None, value: Any) -> bytes | None:
    """Returns a fingerprint that equals mark, which is from against_blobs, if the value is unchanged."""
    blobs: list[Blob] = getattr(mark, "blobs", [])
    remaining = iter(blobs)

    def find(part: memoryview) -> Blob:
        blob = next(remaining, None)
        if blob is None or not blob.still_equals(part):
            raise LookupError("the part has changed")
        return blob

    return against_blobs(value, find if blobs else None, reducer)


def is_costly(mark: bytes) -> bool:
    """Reports whether a fingerprint may have taken noticeable work. One that is not from this module may have."""
    return not isinstance(mark, _Mark) or mark.size > _COSTLY_BYTES or mark.objects > _COSTLY_OBJECTS


def is_basic(mark: bytes) -> bool:
    """Reports whether a fingerprint is of a value that has only the basic types."""
    return isinstance(mark, _Mark) and not mark.objects


def _dump(value: Any, file: _Digest, pickler: _Pickler) -> bytes | None:
    try:
        if issubclass(type(value), type):
            value = {name: item for name, item in vars(value).items() if _is_assignable(name, item)}
        pickler.dump(value)
    except Exception:
        return None
    mark = _Mark(file.hash.digest())
    mark.held, mark.blobs = pickler.held, file.blobs
    mark.size, mark.objects = file.size, pickler.objects
    return mark


def _is_assignable(name: str, attribute: Any) -> bool:
    """Leaves out the attributes of a class that the interpreter, abc or enum maintain."""
    return type(attribute) is types.FunctionType or not (name.endswith("_") or name == "_abc_impl")


def is_blank(value: Any) -> bool:
    """Reports whether a value is one with which a program resets its state."""
    return value is None or (type(value) in (bool, int, float, str, list, dict, set) and not value)
