"""Shows that a large structure of plain containers and records is unchanged, without pickling it.

Such a structure is unchanged if each of its mutable parts still holds the very same objects.
"""

from __future__ import annotations

import collections
import enum
import itertools
import types
from collections.abc import Iterable, Iterator
from typing import Any

from .._system import memory
from . import fingerprints

# Objects that are immutable, or that a fingerprint counts by identity.
_LEAVES = frozenset({*fingerprints.IMMUTABLE, bool, type, types.BuiltinFunctionType})
_LIBRARY_LEAVES = {
    "datetime": ("date", "datetime", "time", "timedelta"),
    "decimal": ("Decimal",),
    "numpy": ("bool", "bool_", "float32", "float64", "int32", "int64", "str_"),
}

# Up to this many containers are copied one by one, which is several times as fast for a long one.
_FEW = 16

_MAPPINGS = (dict, collections.Counter, collections.defaultdict, collections.OrderedDict)
_COLLECTIONS = (list, set, collections.deque)

# A class with one of these may have state that its instances' dictionaries do not show.
_PICKLING = frozenset({"__reduce__", "__reduce_ex__", "__getstate__", "__getnewargs__", "__getnewargs_ex__"})


class _OpaqueError(Exception):
    """A value contains an object whose state only its pickle shows."""


class Outline:
    """The mutable parts of a value, and what they held when it was created."""

    def __init__(self, value: Any) -> None:
        self._containers: list[Any] = []  # including the mappings
        self._mappings: list[Any] = []
        self._records: list[Any] = []
        self._walk(value)
        self._lengths = list(map(len, self._containers))
        self._contents = list(self._read())  # keeps the objects alive, so that no other gets one's address

    def is_intact(self) -> bool:
        """Reports whether the value is certain to be unchanged. An equal object in place of another is a change."""
        try:
            is_as_long = self._lengths == list(map(len, self._containers))
            return is_as_long and all(map(memory.hold_same_objects, self._read(), self._contents))
        except RuntimeError:  # another thread is changing it
            return False

    def _read(self) -> Iterator[tuple[Any, ...]]:
        """Yields what the parts hold now, in a fixed number of tuples."""
        groups = itertools.chain(self._containers, map(dict.values, self._mappings))
        if len(self._containers) <= _FEW:
            yield from map(tuple, groups)
        else:
            yield tuple(_items(groups))
        if self._records:
            yield (*map(type, self._records), *map(vars, self._records))

    def _walk(self, value: Any) -> None:
        """Finds the mutable parts a level at a time, so that no Python code runs for each leaf."""
        seen: set[int] = set()
        level = [value]
        while level:
            branches = {kind for kind in set(map(type, level)) if not _is_leaf(kind)}
            by_kind: dict[type, list[Any]] = {kind: [] for kind in branches}
            for part in itertools.compress(level, map(branches.__contains__, map(type, level))):
                if id(part) not in seen:
                    seen.add(id(part))
                    by_kind[type(part)].append(part)
            level = [*itertools.chain.from_iterable(self._add(kind, parts) for kind, parts in by_kind.items())]

    def _add(self, kind: type, parts: list[Any]) -> Iterable[Any]:
        """Records some parts of one type, and returns what they hold."""
        if kind in _MAPPINGS:
            self._containers += parts
            self._mappings += parts
            return itertools.chain(_items(parts), _items(map(dict.values, parts)))
        if kind in _COLLECTIONS:
            self._containers += parts
            return _items(parts)
        if kind in (tuple, frozenset) or _is_named_tuple(kind):
            return _items(parts)
        if _is_record(kind):
            self._records += parts
            return map(vars, parts)
        raise _OpaqueError


def of(value: Any) -> Outline | None:
    """Returns the outline of a value, or None if it has parts other than plain containers and records."""
    if _is_leaf(type(value)):  # such as a class, whose attributes count only at the top
        return None
    try:
        return Outline(value)
    except (_OpaqueError, RuntimeError, TypeError):  # or another thread is changing it, or a class is unhashable
        return None


def _items(containers: Iterable[Any]) -> Iterator[Any]:
    return itertools.chain.from_iterable(containers)


def _is_leaf(kind: type) -> bool:
    if kind in _LEAVES or issubclass(kind, (type, enum.Enum)):
        return True
    return kind.__name__ in _LIBRARY_LEAVES.get(kind.__module__, ())


def _is_named_tuple(kind: type) -> bool:
    return kind.__base__ is tuple and hasattr(kind, "_fields") and not kind.__dictoffset__


def _is_record(kind: type) -> bool:
    """Reports whether a class is the program's own, and its instances keep all their state in their dictionaries."""
    if kind is types.SimpleNamespace:
        return True
    own = [base for base in kind.__mro__ if base is not object and base.__module__ not in ("abc", "typing")]
    for base in own:
        if not fingerprints.is_own_class(base) or vars(base).get("__slots__") or not _PICKLING.isdisjoint(vars(base)):
            return False
    return bool(kind.__dictoffset__)
