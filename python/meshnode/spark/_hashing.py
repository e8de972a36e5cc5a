"""Hashes keys so that equal keys get equal hashes in every worker.

Python's own hash already agrees with equality across types, and workers fix the seed of strings.
What remains are the hashes that depend on an address: those of None, NaN and classes, and the
default one. This module replaces the first three, also inside a user's __hash__, and refuses the last.
"""

from __future__ import annotations

import builtins
import itertools
import numbers
import operator
import reprlib
import sys
import threading
import types
from collections.abc import Sized
from typing import Any

_hash = hash
_TUPLE_HASH: Any = tuple.__hash__

# Equal to hash(None) from Python 3.12 on.
_NONE = 0xFCA86420

_SCALARS = frozenset({str, int, bool, bytes})

_patching = threading.RLock()


def portable_hash(key: Any) -> int:
    """Returns a hash that is the same in all workers. It raises TypeError if the key has none."""
    return _hash(_canonical(key))


def is_plain(keys: list[Any]) -> bool:
    """Reports whether the built-in hash of every key is portable. It is much faster than portable_hash."""
    kinds = set(map(type, keys))
    others = kinds - _SCALARS
    if float in others and any(map(operator.ne, keys, keys)):
        return False
    others.discard(float)
    if not others:
        return True
    if any(kind.__hash__ is not _TUPLE_HASH for kind in others):
        return False
    tuples = keys if others == kinds else [key for key in keys if type(key) in others]
    return is_plain(list(itertools.chain.from_iterable(tuples)))


def verify(keys: list[Any], hashes: list[int]) -> None:
    """Refuses keys whose hashes have changed on their way from another worker."""
    for key, sent in zip(keys, hashes):
        if portable_hash(key) != sent:
            raise TypeError(
                f"the hash of the key {reprlib.repr(key)} differs between processes, so equal keys would not meet: "
                "make __hash__ return hash() of a tuple of fields, or use that tuple as the key"
            )


def check_pair(pair: Any, site: str) -> None:
    """Raises an error that names the operation if an element is not a pair, or its key cannot be hashed."""
    if isinstance(pair, Sized) and len(pair) == 2:
        check_key(next(iter(pair)), site)  # type: ignore[call-overload]
    elif isinstance(pair, Sized) or not hasattr(pair, "__iter__"):
        raise TypeError(f"{site} needs (key, value) pairs, but an element is {reprlib.repr(pair)}") from None


def check_key(key: Any, site: str) -> None:
    try:
        portable_hash(key)
    except TypeError as e:
        raise TypeError(
            f"{site}: the key {reprlib.repr(key)} cannot be hashed ({e}): use a tuple, a frozenset or a string"
        ) from None


def interpreter_fault() -> str:
    """Returns why this interpreter's hashes differ from those of other workers, or ""."""
    info = sys.hash_info
    usual = 64, "siphash13" if sys.version_info >= (3, 11) else "siphash24", 0, "little"
    if sys.flags.hash_randomization:
        return "its Python ignores PYTHONHASHSEED"
    if (info.width, info.algorithm, info.cutoff, sys.byteorder) != usual:  # type: ignore[attr-defined,unused-ignore]
        return "its Python does not hash like a standard 64-bit, little-endian build"
    return ""


class _Hashed:
    """Stands for an object with a known hash."""

    def __init__(self, value: int) -> None:
        self._value = value

    def __hash__(self) -> int:
        return self._value


def _canonical(key: Any) -> Any:
    """Returns an object whose built-in hash is the key's portable hash."""
    kind = type(key)
    if kind in _SCALARS:
        return key
    if key is None:
        return _NONE
    method: Any = kind.__hash__
    if method is _TUPLE_HASH:
        return tuple(map(_canonical, key))
    if method is frozenset.__hash__:
        return frozenset(map(_canonical, key))
    if isinstance(key, type):
        return key.__name__
    if kind is range:  # its hash may include None
        return len(key), key.start if key else 0, key.step if len(key) > 1 else 0
    if method is object.__hash__ or kind in (types.MethodType, types.BuiltinFunctionType):
        raise TypeError(f"{kind.__name__} objects are compared by identity, which a copy on another machine loses")
    if isinstance(method, types.FunctionType):
        with _patching:
            outer, builtins.hash = builtins.hash, portable_hash
            try:
                return _Hashed(_hash(key))
            finally:
                builtins.hash = outer
    return 0 if isinstance(key, numbers.Number) and key != key else key
