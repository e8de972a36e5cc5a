"""A durable actor's instance, and the pickle of its state from which another process resumes it.

The state is the instance's own, and the class attributes that differ from those of the shipped class.
An attribute whose original value no state could hold is opaque: only an assignment counts as a change.
"""

from __future__ import annotations

import contextlib
import copyreg
import io
import pickle
import sys
import types
from collections.abc import Iterator
from typing import Any, Callable, NamedTuple, NoReturn

from .._packages.modules import is_own
from .._pickling import fingerprints
from ..errors import MeshError
from . import record

# The largest state as a pickle.
MAX_STATE = 1 << 20

# The types that only the process which pickles them can load. The module that has such a type adds it.
transient: set[type] = set()

# The instance to which a pickle of the state refers, as a bound method in it does.
_instance: Any = None

# Their objects, such as locks, have no state that should outlive a process.
_STATELESS_MODULES = ("_thread", "threading")

_Key = tuple[str, str]  # the names of a class and an attribute


class _WithClass(NamedTuple):
    """A state that includes class attributes. Any other is stored without this wrapper."""

    state: Any
    assigned: dict[_Key, Any]
    deleted: list[_Key]


class _Original(NamedTuple):
    """A class attribute before any call."""

    value: Any
    mark: bytes | None = None  # None if it is opaque
    data: bytes = b""  # its pickle, unless it is opaque


class _FinalizerSearch(pickle.Pickler):
    """Visits the objects of which a pickle would have copies."""

    found = False

    def reducer_override(self, obj: Any) -> Any:
        if obj is str:
            return NotImplemented
        if obj is _instance or isinstance(obj, (type, types.FunctionType, types.ModuleType)):
            return str, ()
        if isinstance(getattr(type(obj), "__del__", None), types.FunctionType):
            self.found = True
        return NotImplemented


def current() -> Any:
    return _instance


def method_of(instance: Any, name: str) -> Callable[..., Any]:
    """Returns a method of an actor's class, even if the instance has an attribute of that name."""
    for cls in type(instance).__mro__:
        if name in vars(cls):
            method: Callable[..., Any] = vars(cls)[name]
            if (bind := getattr(type(method), "__get__", None)) is not None:  # a built-in function has none
                method = bind(method, instance, type(instance))
            return method
    raise AttributeError(f"the actor {type(instance).__name__} has no method {name!r}")


def opaque_attributes(actor_class: type) -> list[str]:
    """Returns the attributes of the program's own classes that can change in place without being saved."""
    own = [
        cls for cls in actor_class.__mro__ if cls.__module__ == "__main__" or is_own(sys.modules.get(cls.__module__))
    ]
    return [
        f"{cls.__name__}.{name}"
        for cls in own
        for name, value in vars(cls).items()
        if _is_data(name, value) and _has_state(value) and _original(value).mark is None
    ]


class Instance:
    """The one instance of the class target.__wrapped__ in this process."""

    def __init__(self, target: Any) -> None:
        self._cls = target.__wrapped__
        self._classes = {f"{cls.__module__}.{cls.__qualname__}": cls for cls in reversed(self._cls.__mro__[:-1])}
        if isinstance(target, type):  # methods reach it by the class's name
            self._classes[""] = target
        self._originals = {key: _original(value) for key, value in self._class_attributes().items()}
        self._scratch: Any = None  # the instance of all trials, so that its finalizer never runs
        self._shapes: set[Any] = set()  # of the states that __setstate__ has taken in a trial
        self._loadable = b""  # the latest state that has passed a trial

    def construct(self, args: tuple[Any, ...], kwargs: dict[str, Any]) -> None:
        global _instance
        self._reset_class()
        _instance = self._cls(*args, **kwargs)

    def method(self, name: str) -> Callable[..., Any]:
        return method_of(_instance, name)

    def save(self) -> bytes:
        """Returns the state. It raises MeshError unless restore can be expected to succeed with that."""
        assigned, deleted = self._class_changes()
        class_remedy = ""
        if assigned:
            names = ", ".join(name for _, name in assigned)
            class_remedy = f", and keep a cache in a global instead of a class attribute ({names})"
        remedy = f"leave that part out in __getstate__{class_remedy}"
        try:
            state = _instance.__getstate__() if hasattr(_instance, "__getstate__") else vars(_instance)
            with self._reducers():
                data = record.pack_state(_WithClass(state, assigned, deleted) if assigned or deleted else state)
        except Exception as e:
            raise MeshError(f"the actor's state cannot be pickled ({e}): {remedy}") from e
        if (size := len(data) * 3 // 4) > MAX_STATE:  # a pickle is in Base64
            problem = f"the actor's state has {size:,} bytes, but the limit is {MAX_STATE:,}"
            raise MeshError(f"{problem}: keep data in files{class_remedy}")
        try:
            if data != self._loadable and not _has_finalizer((state, assigned)):
                self._try_loading(data)
        except Exception as e:
            raise MeshError(f"the actor's state cannot be restored from its pickle ({e!r}): {remedy}") from e
        self._loadable = data
        return data

    def restore(self, data: bytes) -> None:
        global _instance
        _instance = self._blank()
        self._reset_class()
        state = record.unpack(data)
        if type(state) is _WithClass:
            state = self._restore_class(state)
        _set_state(_instance, state)

    def _blank(self) -> Any:
        try:
            return self._cls.__new__(self._cls)
        except TypeError:  # it takes the constructor's arguments
            return object.__new__(self._cls)

    @contextlib.contextmanager
    def _reducers(self) -> Iterator[None]:
        """A state that refers to its instance must not restore a second one."""
        reducers: dict[type, Any] = dict.fromkeys(transient, _refuse)
        reducers[self._cls] = lambda obj: (current, ()) if obj is _instance else obj.__reduce_ex__(4)
        copyreg.dispatch_table.update(reducers)
        try:
            yield
        finally:
            for kind in reducers:
                del copyreg.dispatch_table[kind]

    def _try_loading(self, data: bytes) -> None:
        """Restores a state into a second instance. __setstate__ may load a model, so it runs once for each shape."""
        global _instance
        if self._scratch is None:
            self._scratch = self._blank()
        live, _instance = _instance, self._scratch
        try:
            state = record.unpack(data)
        finally:
            _instance = live
        if type(state) is _WithClass:
            state = state.state
        if (shape := _shape(state)) not in self._shapes:
            with contextlib.suppress(OSError):  # the live instance may hold a port or a lock
                _set_state(self._scratch, state)
            self._shapes.add(shape)

    def _class_attributes(self) -> dict[_Key, Any]:
        return {
            (owner, name): value
            for owner, cls in self._classes.items()
            for name, value in vars(cls).items()
            if _is_data(name, value)
        }

    def _class_changes(self) -> tuple[dict[_Key, Any], list[_Key]]:
        """Returns the class attributes that have been assigned or changed in place, and the deleted ones."""
        present = self._class_attributes()
        assigned = {key: value for key, value in present.items() if not _is_same(value, self._originals.get(key))}
        return assigned, [key for key in self._originals if key not in present]

    def _reset_class(self) -> None:
        assigned, deleted = self._class_changes()
        for key in (*assigned, *deleted):
            if (original := self._originals.get(key)) is None:
                delattr(self._classes[key[0]], key[1])
                continue
            value = original.value
            if original.data and not _is_same(value, original):
                value = record.unpack(original.data)
            setattr(self._classes[key[0]], key[1], value)

    def _restore_class(self, saved: _WithClass) -> Any:
        """Returns the instance's own state. New code may lack a base class, or a deleted attribute."""
        for (owner, name), value in saved.assigned.items():
            setattr(self._classes.get(owner, self._cls), name, value)
        for owner, name in saved.deleted:
            with contextlib.suppress(AttributeError):
                delattr(self._classes.get(owner, self._cls), name)
        return saved.state


def _set_state(instance: Any, state: Any) -> None:
    if hasattr(instance, "__setstate__"):
        instance.__setstate__(state)
        return
    for attributes in state if isinstance(state, tuple) else (state,):  # the second part has the slots
        for name, value in (attributes or {}).items():
            object.__setattr__(instance, name, value)


def _has_finalizer(state: Any) -> bool:
    """Reports whether a discarded copy would run __del__, which may free what the original still uses."""
    search = _FinalizerSearch(io.BytesIO(), pickle.HIGHEST_PROTOCOL)
    with contextlib.suppress(Exception):  # only cloudpickle can pickle some part
        search.dump(state)
    return search.found


def _shape(state: Any) -> Any:
    """Returns the types of a state's parts. Its keys are left out, because they may be countless."""
    if isinstance(state, dict):
        return frozenset(map(type, state)), frozenset(map(type, state.values()))
    return tuple(map(type, state)) if isinstance(state, tuple) else type(state)


def _refuse(obj: Any) -> NoReturn:
    raise pickle.PicklingError(f"its {type(obj).__name__} would not be valid after a restart")


def _is_data(name: str, value: Any) -> bool:
    is_special = name == "_abc_impl" or (name.startswith("__") and name.endswith("__"))
    return not (is_special or isinstance(value, type) or hasattr(type(value), "__get__"))


def _has_state(value: Any) -> bool:
    return not isinstance(value, fingerprints.IMMUTABLE) and type(value).__module__ not in _STATELESS_MODULES


def _original(value: Any) -> _Original:
    if (mark := fingerprints.of(value, MAX_STATE)) is None:
        return _Original(value)
    try:
        return _Original(value, mark, record.pack(value))
    except Exception:  # it has a lock, which a fingerprint counts by identity
        return _Original(value)


def _is_same(value: Any, original: _Original | None) -> bool:
    if original is None:
        return False
    if original.mark is None:
        return value is original.value
    return fingerprints.of(value, MAX_STATE) == original.mark
