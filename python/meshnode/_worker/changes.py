"""Makes a worker's variables and modules those of the program's version that a call names (see versions)."""

from __future__ import annotations

import array
import contextlib
import copy
import enum
import functools
import importlib
import os
import pickle
import sys
import types
from collections.abc import Hashable, Iterator
from typing import Any, NamedTuple

from .._pickling import fingerprints, origins, usage
from .._pickling.unpickling import MAIN, Attribute, Changes, received
from .._system import variables
from .._system.output import report_once

_Key = tuple[str, str]  # a module and an attribute


class _Given(NamedTuple):
    """An attribute as an import or the program left it."""

    value: Any
    mark: bytes | None  # see origins.mark
    whole: bytes | None = None  # covers library objects and large values too; only if the main module imported it


class Follower:
    """Applies changes, and undoes them for a call of an earlier version. What an initializer has set stays."""

    def __init__(self) -> None:
        self.changes = Changes(0, {}, {}, {}, ())
        self._pinned: set[Hashable] = set()
        self._variables: dict[str, str | None] = {}  # the values that changes have replaced
        self._applied: dict[_Key, tuple[Attribute, Any]] = {}  # each with the value that it has replaced
        self._given: dict[_Key, _Given] = {}
        self._updated: dict[_Key, bytes] = {}  # identifies the last state that update received
        self._depth = 0  # of imports
        self._adopts = False  # whether _adopting is active

    def apply(self, changes: Changes) -> None:
        before, self.changes = self.changes, changes
        for name in before.variables.keys() | changes.variables.keys():
            if name not in before.variables:
                variables.withheld.pop(name, None)  # its first value is no longer wanted
            original = self._variables.setdefault(name, os.environ.get(name))
            value = changes.variables.get(name, original)
            if name in self._pinned or (name in before.variables and before.variables[name] == value):
                continue
            origins.first_variables.pop(name, None)  # this worker's own workers need it too
            variables.withheld.pop(name, None)
            if value is None:
                os.environ.pop(name, None)
            elif value.startswith(variables.WITHHELD):
                os.environ.pop(name, None)
                variables.withheld[name] = value.removeprefix(variables.WITHHELD)
            else:
                os.environ[name] = value
                if variables.are_filtered:
                    variables.approved[name] = value
        for f in list(usage.memoized) if changes.clears != before.clears else ():
            if changes.clears.get(usage.label(f)) != before.clears.get(usage.label(f)):
                usage.clear(f)
        with self.importing():
            for name, source in sorted(changes.sources.items(), key=lambda item: item[1].number):
                origin, reloaded = origins.known.get(name), before.sources.get(name, source).number != source.number
                if origin is None or name not in sys.modules:
                    continue
                if reloaded or origin.digest != source.digest:
                    self._applied = {key: found for key, found in self._applied.items() if key[0] != name}
                    self._given = {key: found for key, found in self._given.items() if key[0] != name}
                    self._updated = {key: found for key, found in self._updated.items() if key[0] != name}
                    _reload(sys.modules[name], source.in_place)

    def update(self, key: _Key, mark: bytes | None, data: bytes) -> None:
        """Takes on the state of an attribute that is a global too, unless this worker has changed its own.

        Versions watch only small values of plain types. This state comes with the global, and can be any.
        """
        if self._updated.get(key) != (mark or data) and key not in self._pinned:
            if (mark is None or mark != fingerprints.whole(_get(key))) and not self._has_changed(key, wholly=True):
                self._give(key, pickle.loads(data), True)
            self._updated[key] = mark or data

    @contextlib.contextmanager
    def importing(self, name: str = "") -> Iterator[None]:
        """Sets the changed attributes after the outermost import, since programs change them after their imports."""
        self._depth += 1
        repeated = self._depth == 1 and name in self.changes.sources  # the program has run this import too
        marks = {key: origins.mark(_get(key)) for key in self._applied} if repeated else {}
        try:
            with self._adopting() if name and not self._adopts else contextlib.nullcontext():
                yield
            if self._depth == 1:
                known = origins.known.copy()
                left = {(m, attribute) for m in known if name for attribute, _ in known[m].changed()}
                unmarked = received.imported - self._given.keys()
                left.update(key for key in unmarked if key[0] in known and not self._has_changed(key))
                for key in left - self._given.keys():
                    self._remember(key)
                # The program's value already has what an import adds to a registry.
                self._set_attributes({key for key, mark in marks.items() if origins.mark(_get(key)) != mark})
        finally:
            self._depth -= 1

    @contextlib.contextmanager
    def pinning(self) -> Iterator[None]:
        """Protects what the block sets from later changes of the program."""
        before = _state()
        yield
        after = _state()
        loaded = {(MAIN, name) for name in received.versions} - before.keys()  # on demand, and not by the block
        changed = {key for key in after.keys() | before.keys() if before.get(key) != after.get(key)} - loaded
        self._pinned |= {key for key in changed if key in before or key not in self._applied}
        received.pinned = {key[1] for key in changed if isinstance(key, tuple) and key[0] == MAIN}

    @contextlib.contextmanager
    def _adopting(self) -> Iterator[None]:
        """Keeps what an import changes, such as a registry, from counting as a task's change."""
        before = {key: _current(key) for key, given in self._given.copy().items() if _get(key) is given.value}
        self._adopts = True
        try:
            yield
        finally:
            self._adopts = False
            for key in before.keys() & self._given.keys():
                old, new, given = before[key], _current(key), self._given[key]
                if old.whole is not None and old.whole == given.whole:
                    self._updated.setdefault(key, old.whole)  # receiving this state again must not undo the import
                self._given[key] = _Given(
                    new.value,
                    new.mark if old.mark == given.mark else given.mark,
                    new.whole if old.whole == given.whole else given.whole,
                )

    def _set_attributes(self, again: set[_Key]) -> None:
        wanted = self.changes.attributes
        for key in self._applied.keys() - wanted.keys() - self._pinned:
            attribute, original = self._applied.pop(key)
            self._give(key, original, attribute.in_place)
        while waiting := [k for k in wanted if k[0] in origins.known and (k in again or self._is_outdated(k))]:
            for key in waiting:  # unpickling may import further modules
                self._load(key, wanted[key], key not in again and wanted[key].yields and self._has_changed(key))
                again.discard(key)

    def _has_changed(self, key: _Key, wholly: bool = False) -> bool:
        """Reports whether a task has changed an attribute.

        Using a library's object inside a watched value, such as a random generator, counts only with wholly.
        """
        given, origin = self._given.get(key), origins.known.get(key[0])
        if given is None and origin is not None:
            given = _Given(origin.values.get(key[1], origins.ABSENT), origin.marks.get(key[1]))
        if given is None or _get(key) is not given.value:
            return given is not None
        if given.whole is not None and (wholly or given.mark is None):
            return fingerprints.whole(given.value) != given.whole
        return origins.mark(given.value) != given.mark

    def _give(self, key: _Key, value: Any, in_place: bool) -> None:
        old = _get(key)
        if value is origins.ABSENT:
            with contextlib.suppress(AttributeError):
                delattr(*_owner(key))
        elif not (in_place and _overwrite(old, value)):
            setattr(*_owner(key), value)
            for alias in _aliases(old) if in_place and type(old) is type(value) else ():
                setattr(*_owner(alias), value)
                self._remember(alias)
        self._updated.pop(key, None)
        self._remember(key)

    def _remember(self, key: _Key) -> None:
        self._given[key] = _current(key)

    def _is_outdated(self, key: _Key) -> bool:
        return key not in self._applied or self._applied[key][0] != self.changes.attributes[key]

    def _load(self, key: _Key, attribute: Attribute, kept: bool) -> None:
        current = _get(key)
        original = (
            self._applied[key][1] if key in self._applied else copy.copy(current) if attribute.in_place else current
        )
        self._applied[key] = attribute, original
        try:
            if not kept and key not in self._pinned:
                self._give(key, pickle.loads(attribute.data) if attribute.data else origins.ABSENT, attribute.in_place)
        except Exception as e:
            report_once(key, f"warning: a worker cannot take on the program's change to {'.'.join(key)}: {e!r}")


def _reload(module: types.ModuleType, in_place: bool) -> None:
    """With in_place, the module keeps its functions and classes and gives them the new code, as autoreload does."""
    earlier = dict(vars(module))
    importlib.reload(module)
    for name, old in earlier.items() if in_place else ():
        new = vars(module).get(name)
        if getattr(old, "__module__", None) == module.__name__ and new is not old and _update(old, new):
            setattr(module, name, old)
    if in_place:
        origins.Origin(module, origins.sources[origins.known[module.__name__].digest], True)


def _update(old: Any, new: Any) -> bool:
    """Makes a function or a class like another, and reports whether it could."""
    if type(old) is type(new) is types.FunctionType and old.__code__.co_freevars == new.__code__.co_freevars:
        old.__code__, old.__defaults__, old.__kwdefaults__ = new.__code__, new.__defaults__, new.__kwdefaults__
        for target, source in zip(old.__closure__ or (), new.__closure__ or ()):  # those of a decorator
            with contextlib.suppress(ValueError):  # the cell is empty
                target.cell_contents = source.cell_contents
        vars(old).update(vars(new))
        return True
    if type(old) is not type(new) or not isinstance(old, type) or isinstance(old, enum.EnumMeta):
        return False
    for name, value in vars(new).items():
        for cell in getattr(getattr(value, "__func__", value), "__closure__", None) or ():
            with contextlib.suppress(ValueError):  # the cell is empty
                cell.cell_contents = old if cell.cell_contents is new else cell.cell_contents  # for super
        if not isinstance(value, (types.GetSetDescriptorType, types.MemberDescriptorType)):
            setattr(old, name, value)
    return True


def _owner(key: _Key) -> tuple[Any, str]:
    *path, name = key[1].split(".")
    return functools.reduce(lambda owner, part: getattr(owner, part, None), path, sys.modules.get(key[0])), name


def _get(key: _Key) -> Any:
    owner, name = _owner(key)
    return getattr(owner, "__dict__", {}).get(name, origins.ABSENT)


def _current(key: _Key) -> _Given:
    value = _get(key)
    return _Given(value, origins.mark(value), fingerprints.whole(value) if key in received.imported else None)


def _aliases(value: Any) -> list[_Key]:
    """Returns the attributes of the program's modules and their classes that refer to a value."""
    return [
        (module, prefix + name)
        for module, origin in origins.known.copy().items()
        for prefix, namespace in origin.namespaces.items()
        for name, found in list(namespace.items())
        if found is value
    ]


def _overwrite(target: Any, source: Any) -> bool:
    """Copies the state of source into target if their type allows it."""
    if target is source or type(target) is not type(source):
        return target is source
    kind: Any = type(target)
    plain = kind.__reduce__ is object.__reduce__ and not hasattr(kind, "__slots__") and hasattr(target, "__dict__")
    if kind is getattr(sys.modules.get("numpy"), "ndarray", None):
        return _overwrite_ndarray(target, source)
    if isinstance(target, (array.array, bytearray)):
        try:
            target[:] = source
        except (BufferError, TypeError):  # a view prevents resizing, or the type codes differ
            return False
    elif isinstance(target, list):
        target[:] = source
    elif isinstance(target, (dict, set)):
        target.clear()
        target.update(source)
    elif not plain:
        return type(target) is object
    getattr(target, "__dict__", {}).update(getattr(source, "__dict__", {}))
    return True


def _overwrite_ndarray(target: Any, source: Any) -> bool:
    private = fingerprints.owns_memory(target)
    if fits := private and target.flags.writeable and (target.shape, target.dtype) == (source.shape, source.dtype):
        target[...] = source
    return bool(fits)


def _state() -> dict[Hashable, Any]:
    """Returns a summary of each variable, global and changed attribute."""
    values = {(MAIN, name): value for name, value in vars(sys.modules[MAIN]).items() if name != "__builtins__"}
    values.update(((m, name), value) for m, origin in list(origins.known.items()) for name, value in origin.changed())
    state: dict[Hashable, Any] = {key: (id(v), fingerprints.of(v, libraries=False)) for key, v in values.items()}
    return state | dict[Hashable, Any](os.environ.items())


follower = Follower()
