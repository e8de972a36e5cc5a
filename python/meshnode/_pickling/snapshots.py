"""Pickles of globals that preserve the identity of the objects that they share.

Each global is a separate pickle, a snapshot, so that a worker loads only what it needs and one
unpicklable global does not affect the others. When a snapshot reaches an object that an earlier
one contains, it refers to that object by the earlier snapshot's number and memo index.
"""

from __future__ import annotations

import functools
import itertools
import math
import pickle
import queue
import threading
import types
import weakref
from typing import Any, Callable, NamedTuple

from . import deferred, fingerprints, imported, unpickling
from .messages import resource_reducer_for
from .split_pickles import SplitPickle, Writer
from .values import CODE_TYPES, Call, Packer, Reducer, name_in_main

_numbers = itertools.count(1)

# State that belongs to one process. Each worker gets a new instance, as it would under spawn.
_FRESH: dict[type, Callable[[], Any]] = {
    type(threading.Lock()): threading.Lock,
    type(threading.RLock()): threading.RLock,
}
_WEAK_MAPPINGS = (weakref.WeakKeyDictionary, weakref.WeakValueDictionary)
_BY_NAME = (*CODE_TYPES, types.BuiltinFunctionType)


class Snapshot(NamedTuple):
    data: bytes | SplitPickle
    uses: tuple[str, ...]  # the globals that its code uses
    dynamic: bool  # whether its code may use any global
    refers: frozenset[int]  # the earlier snapshots that it refers to
    here: str  # see PicklerState


class NotNeededError(Exception):
    """A global that the worker may not need is too costly to send."""


class ClassFirstError(Exception):
    """A class must be defined first, so that its name is bound when its instances are loaded."""

    def __init__(self, name: str) -> None:
        self.name = name


class Snapshots:
    """The snapshots taken for one set of workers. See split_pickles.Writer for keep."""

    def __init__(self, single_use: bool, reducer: Reducer, keep: Callable[[memoryview], Any] | None) -> None:
        self.keep = keep
        self.taken: dict[int, Snapshot] = {}
        self.held: list[Any] = []
        self.single_use = single_use
        self.reducer = reducer
        # By ID: the snapshot that contains an object, its memo index, and the object itself.
        self.objects: dict[int, tuple[int, int | None, Any]] = {}
        self.homes: dict[int, imported.Home] = {}
        self.recreated: set[str] = set()  # globals that workers create from their recipes

    def take(self, value: Any, limit: int | None, undefined: Callable[[str], bool]) -> int:
        """Pickles a value and returns the snapshot's number.

        limit bounds the size of a value that the worker may not need. undefined reports whether
        a class of the main module has yet to be defined.
        """
        file = Writer(self.keep) if limit is None else fingerprints.Limited(limit)
        packer = _SnapshotPacker(file, self, limit is not None, undefined)
        packer.dump(value)
        number = next(_numbers)
        for key, (index, obj) in packer.memo.copy().items():
            kind = type(obj)
            if kind not in unpickling.UNSHARED and (key in packer.defined or not issubclass(kind, _BY_NAME)):
                self.objects[key] = number, index, obj
        if type(value) in (str, bytes, tuple, frozenset) and len(value) > 1:
            self.objects.setdefault(id(value), (number, None, value))
        self.held += packer.held
        data = file.finish() if isinstance(file, Writer) else file.getvalue()
        self.taken[number] = Snapshot(data, tuple(packer.uses), packer.dynamic, frozenset(packer.refers), packer.here)
        return number

    def reachable(self, number: int) -> set[int]:
        """Returns a snapshot's number, and those of the snapshots that loading it needs."""
        found, waiting = set(), [number] if number else []
        while waiting:
            if (number := waiting.pop()) not in found:
                found.add(number)
                waiting += self.taken[number].refers
        return found

    def disown(self, numbers: set[int], classes: set[int]) -> None:
        """Makes later snapshots copy the objects of some again. They still share their code, except classes, by ID."""
        for key, (number, _, obj) in list(self.objects.items()):
            if number in numbers and (key in classes or not issubclass(type(obj), _BY_NAME)):
                del self.objects[key]

    def retain(self, numbers: set[int]) -> None:
        """Drops all other snapshots."""
        self.taken = {number: snapshot for number, snapshot in self.taken.items() if number in numbers}
        for key in [key for key, found in self.objects.items() if found[0] not in numbers]:
            del self.objects[key]


class _SnapshotPacker(Packer):
    def __init__(self, file: Any, snapshots: Snapshots, optional: bool, undefined: Callable[[str], bool]) -> None:
        self._snapshots = snapshots
        self._objects = snapshots.objects
        self._homes = snapshots.homes
        self._optional = optional
        self._undefined = undefined
        self._singletons: Callable[[type], dict[int, imported.Home]] = functools.cache(imported.singletons)
        self._references: dict[int, Call] = {}
        self._holders: dict[int, list[Any]] = {}  # the value of each type alias, by its ID
        self.defined: set[int] = set()  # the functions and classes that this snapshot contains
        self.refers: set[int] = set()
        buffer_callback = file.buffer if isinstance(file, Writer) else None
        super().__init__(file, resource_reducer_for, snapshots.single_use, None, snapshots.reducer, buffer_callback)
        self.is_inherited = True
        self.maps_memory = snapshots.keep is not None

    def persistent_id(self, obj: Any) -> Any:
        """Returns a list for an object of an earlier snapshot, and a tuple for one of a module.

        Unlike reducer_override, the pickler calls this for lists and dictionaries too.
        """
        key = id(obj)
        if key in self._objects:
            number, index, _ = self._objects[key]
            self.refers.add(number)
            return [number, index]
        if key in self._homes:
            if key not in self._references:
                self._references[key] = self._reference(obj, self._homes[key])
            return (self._references[key],)
        return None

    def reducer_override(self, obj: Any) -> Any:
        kind = type(obj)
        if kind in _FRESH:
            return _FRESH[kind], ()
        if kind is threading.local and not vars(obj):
            return kind, ()
        if kind in _WEAK_MAPPINGS:
            return kind, (), None, None, iter(list(obj.items()))
        if kind is queue.SimpleQueue and obj.empty():
            return kind, ()
        if not issubclass(kind, _BY_NAME):
            searched = kind is object or (kind is types.MethodType and imported.is_generator(obj.__self__))
            home = imported.find(obj) if searched else self._singletons(kind).get(id(obj))
            if home is not None:
                return unpickling.in_module, home
        reduced = super().reducer_override(obj)
        if reduced is NotImplemented and not issubclass(kind, _BY_NAME) and kind not in self.dispatch_table:
            return self._avoid_name(obj)
        return reduced

    def dump(self, obj: Any) -> None:
        self._root = obj
        super().dump(obj)

    def _avoid_name(self, obj: Any) -> Any:
        """Copies an object that would pickle as its name in the main module, such as a NewType.

        Otherwise its definition would refer to itself.
        """
        kind: Any = type(obj)
        customized = kind.__reduce__ is not object.__reduce__ or kind.__reduce_ex__ is not object.__reduce_ex__
        if not customized or getattr(obj, "__module__", None) != unpickling.MAIN:
            return NotImplemented
        reduced = obj.__reduce_ex__(pickle.HIGHEST_PROTOCOL)
        if not isinstance(reduced, str):
            return reduced
        if deferred.is_alias(obj):
            return self._reduce_alias(obj)
        try:
            object.__new__(kind)
            return object.__new__, (kind,), vars(obj)
        except TypeError:  # its state is in C
            if obj is self._root:
                raise pickle.PicklingError(f"a {kind.__name__} can be pickled only by name") from None
            return reduced

    def _reduce_alias(self, alias: Any) -> Any:
        kind: Any = type(alias)
        name, value = alias.__name__, deferred.value_of(alias)
        is_statement = kind.__module__ == "typing" and name.isidentifier()  # and not of typing_extensions
        if alias.__type_params__ or not is_statement:
            return deferred.constructed_alias, (kind, name, value, alias.__type_params__)
        return deferred.alias, (name, self._holders.setdefault(id(alias), [value]))  # one list ends the recursion

    def by_name(self, name: str) -> bool:
        root = name.partition(".")[0]
        if self._undefined(root):
            raise ClassFirstError(root)
        return root in self._snapshots.recreated

    def by_value(self, obj: Any) -> Any:
        reduced = super().by_value(obj)
        if isinstance(reduced, tuple) and len(reduced) > 2:
            self.defined.add(id(obj))
        if name := name_in_main(obj):
            self.uses[name.partition(".")[0]] = None  # so that results can refer to it by name
        return reduced

    def reduce_resource(self, reduce: Callable[[Any, Any], Any], obj: Any) -> Any:
        if self._optional and hasattr(obj, "recv_bytes_into"):
            raise NotNeededError("it contains a pipe end")
        return reduce(self, obj)

    def open_file(self, file: Any) -> Any:
        return NotImplemented  # cloudpickle sends the contents of a file that is open for reading

    def _reference(self, obj: Any, home: imported.Home) -> Call:
        """Refers to an object of one of the program's modules, and includes its current state."""
        if type(obj) is object or imported.is_generator(obj):
            return Call(unpickling.in_module, *home)
        file = fingerprints.Limited(1 << 20 if self._optional else math.inf)
        packer = Packer(file, resource_reducer_for, self.single_use, reducer=self._snapshots.reducer)
        try:
            packer.dump(obj)
        except (NotNeededError, fingerprints.TooLargeError):
            raise
        except Exception:
            return Call(unpickling.in_module, *home)
        self.uses.update(packer.uses)
        self.held += packer.held
        self.here = self.here or packer.here
        return Call(unpickling.module_object, home, fingerprints.whole(obj), file.getvalue())
