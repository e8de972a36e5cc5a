"""Compares memory with memcmp, which Python offers only for its own bytes."""

from __future__ import annotations

import functools
import operator
import sys
from typing import Any

# From this length on, comparing the memory of two tuples is worth a call of C.
_LONG = 256


def hold_same_objects(a: tuple[Any, ...], b: tuple[Any, ...]) -> bool:
    """Reports whether two tuples hold the very same objects. Equality would take 1 for True, and 0.0 for -0.0."""
    if len(a) != len(b):
        return False
    if len(a) < _LONG or not is_available():
        return all(map(operator.is_, a, b))
    # A tuple ends with the array of its pointers, which can neither change nor move.
    return _same(id(a) + tuple.__basicsize__, id(b) + tuple.__basicsize__, len(a) * tuple.__itemsize__)


def hold_same_bytes(a: memoryview, b: memoryview) -> bool:
    """Compares two writable views of bytes that are not empty. It needs is_available."""
    import ctypes

    first, second = ctypes.c_char.from_buffer(a), ctypes.c_char.from_buffer(b)
    return len(a) == len(b) and _same(ctypes.addressof(first), ctypes.addressof(second), len(a))


def is_available() -> bool:
    """Reports whether this interpreter can call memcmp."""
    return _memcmp() is not None


def _same(first: int, second: int, size: int) -> bool:
    return bool(_memcmp()(first, second, size) == 0)


@functools.cache
def _memcmp() -> Any:
    if sys.implementation.name != "cpython":  # an ID is no address elsewhere
        return None
    try:
        import ctypes  # imported late, since most programs have no large global

        function = ctypes.CDLL(None).memcmp
    except (AttributeError, ImportError, OSError):  # some builds lack ctypes, or are linked statically
        return None
    function.argtypes = ctypes.c_void_p, ctypes.c_void_p, ctypes.c_size_t
    return function
