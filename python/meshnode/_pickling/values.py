"""The pickler for values that go to another process.

Functions and classes of the main module are pickled by name, and the pickler records those names
so that their definitions can be sent too (see definitions). Everything importable goes by name.
Lambdas and local functions go by value and share the globals of their module.
"""

from __future__ import annotations

import builtins
import io
import itertools
import marshal
import operator
import pickle
import sys
import types
import weakref
from collections.abc import Container
from typing import Any, Callable, Optional

import cloudpickle

from . import classes, deferred, imported, lazy_imports, standard, type_parameters, unpickling, usage
from .pickler_state import PicklerState, ResourceReducer
from .split_pickles import Call as Call
from .unpickling import INTRINSIC, MAIN, received
from .usage import CACHED, DISPATCHER

# The type of Python 3.15's sentinels, or None. Like a class, a sentinel has a name and must stay one object.
_SENTINEL: Any = getattr(builtins, "sentinel", None)

# A worker receives a new version of a global of these types when the program redefines it.
CODE_TYPES: tuple[type, ...] = (type, types.FunctionType, types.ModuleType, CACHED, *filter(None, [_SENTINEL]))

# Functions that are known to be importable, which saves much of the time that a tiny call takes.
_IN_EVERY_CALL = frozenset({unpickling.in_main, unpickling.mapped, unpickling.star_mapped})

_STORAGES = "torch.storage"

# Receives the pickler and an object, and returns a reduce value or NotImplemented.
Reducer = Optional[Callable[[Any, Any], Any]]

# Returns the reducer for a type, if it has one.
ResourceReducerFor = Callable[[type], Optional[ResourceReducer]]

# The files whose code this process has sent. Workers may request their source for tracebacks.
sent_files: set[str] = set()

# That code itself. A job is sent the modules that it imports.
sent_code: weakref.WeakSet[types.CodeType] = weakref.WeakSet()


class Packer(cloudpickle.Pickler, PicklerState):  # type: ignore[misc]
    """Pickles one value and records the globals of the main module that it uses.

    resource_reducer_for comes from messages, which this module cannot import because messages falls back on it.
    known holds the globals that the receiver can get by name, or is None if it can get them all.
    """

    def __init__(
        self,
        file: Any,
        resource_reducer_for: ResourceReducerFor,
        single_use: bool = False,
        known: Container[str] | None = None,
        reducer: Reducer = None,
        buffer_callback: Callable[[Any], bool] | None = None,
    ) -> None:
        cloudpickle.Pickler.__init__(self, file, pickle.HIGHEST_PROTOCOL, buffer_callback)
        PicklerState.__init__(self, single_use)
        self.uses: dict[str, None] = {}
        self.dynamic = False  # whether the value may use any global
        self._resource_reducer_for = resource_reducer_for
        self._known = known
        self._reducer = reducer
        self._cells: set[int] = set()

    def reducer_override(self, obj: Any) -> Any:
        kind = type(obj)
        if kind is types.FunctionType and obj in _IN_EVERY_CALL:
            return NotImplemented
        if obj is types.CodeType:
            return unpickling.in_module, ("types", "CodeType")
        if (reduced := deferred.reduce(obj)) is not NotImplemented:
            return reduced
        if (reduced := type_parameters.reduce(obj)) is not NotImplemented:
            return reduced
        is_own_sentinel = kind is _SENTINEL and name_in_main(obj)
        is_function = kind is types.FunctionType or kind is CACHED
        if is_function or issubclass(kind, type) or is_own_sentinel:
            name = name_in_main(obj)
            if name and self.by_name(name):
                self.uses[name.partition(".")[0]] = None
                return unpickling.in_main, (name,)
            if not _is_importable(obj):
                return self.by_value(obj)
            # cloudpickle honors register_pickle_by_value for classes.
            return super().reducer_override(obj) if isinstance(obj, type) else NotImplemented
        if kind is types.CodeType:
            sent_files.add(obj.co_filename)
            sent_code.add(obj)
            return unpickling.code, (marshal.dumps(obj),)  # cloudpickle would drop the file name
        if kind is types.CellType and id(obj) in self._cells:
            return unpickling.cell, ()  # the function fills it, which allows for recursion
        if kind is types.MethodType or kind is types.BuiltinMethodType:
            return imported.reduce_method(obj)
        reduce = self._resource_reducer_for(kind)
        if reduce is not None:
            return self.reduce_resource(reduce, obj)
        if kind is io.TextIOWrapper and obj not in (sys.stdout, sys.stderr):
            return self.open_file(obj)
        reduced = self._reducer(self, obj) if self._reducer else NotImplemented
        if reduced is NotImplemented and _may_view_memory(kind):
            reduced = self._reduce_shared_memory(obj)
        return standard.reduce(self, obj) if reduced is NotImplemented else reduced

    def _reduce_shared_memory(self, obj: Any) -> Any:
        from . import memmaps  # most programs do not need this module

        if type(obj).__module__ == _STORAGES:
            is_for_pool = self.is_inherited or self.blobs is not None  # PyTorch also shares the arguments of a task
            return memmaps.reduce_storage(obj) if is_for_pool else NotImplemented
        return memmaps.reduce(self, obj) if self.is_inherited else NotImplemented

    def by_name(self, name: str) -> bool:
        """Reports whether to pickle a function or class of the main module by name."""
        return self._known is None or name.partition(".")[0] in self._known

    def by_value(self, obj: Any) -> Any:
        """Reduces a function, class or sentinel that the receiver cannot import."""
        if type(obj) is _SENTINEL:
            return unpickling.sentinel, (obj.__name__, repr(obj)), None
        if isinstance(obj, type):
            if reduced := classes.reduce_ctypes(obj):
                return reduced
            return classes.correct(obj, deferred.with_annotations(obj, super().reducer_override(obj)))
        if type(obj) is CACHED:
            own = {name: vars(obj)[name] for name in vars(usage.watch_clears(obj)) if name != "cache_parameters"}
            return unpickling.cached, (obj.__wrapped__, obj.cache_parameters()), own
        if obj.__code__ is DISPATCHER:
            own = {k: v for k, v in vars(obj).items() if k not in ("register", "dispatch", "registry", "_clear_cache")}
            state = dict(obj.registry), own
            return unpickling.dispatcher, (obj.__wrapped__,), state, None, None, unpickling.fill_dispatcher
        return self._function(obj)

    def reduce_resource(self, reduce: ResourceReducer, obj: Any) -> Any:
        return reduce(self, obj)

    def open_file(self, file: Any) -> Any:
        # cloudpickle would send a copy of its contents.
        raise TypeError(f"cannot pickle an open file ({file.name!r}): pass its name, and open it in the function")

    def note(self, code: types.CodeType) -> None:
        """Records the globals that code of the main module uses, including those that may be defined later."""
        used = usage.of(code)
        names = list(used.globals)
        if used.dynamic:
            self.dynamic = True
            names += sorted(used.words)
        self.uses.update((name, None) for name in names if name not in INTRINSIC)

    def present_uses(self) -> tuple[str, ...]:
        return tuple(filter(vars(sys.modules[MAIN]).__contains__, self.uses))

    def _function(self, f: types.FunctionType) -> Any:
        home = f.__globals__.get("__name__")
        module = sys.modules.get(home) if isinstance(home, str) else None
        if module is None or module.__dict__ is not f.__globals__:
            return super().reducer_override(f)  # its globals belong to no module
        if home == MAIN:
            self.note(f.__code__)
        cells = f.__closure__ or ()
        self._cells.update(map(id, cells))
        attributes = {
            "__dict__": f.__dict__,
            "__defaults__": f.__defaults__,
            "__kwdefaults__": f.__kwdefaults__,
            "__annotations__": deferred.annotations_of(f),
            "__doc__": f.__doc__,
            "__qualname__": f.__qualname__,
            "__module__": f.__module__,
        }
        if parameters := getattr(f, "__type_params__", ()):
            attributes["__type_params__"] = parameters
        pending = lazy_imports.pending_submodules(f.__globals__, usage.of(f.__code__).globals)
        state = attributes, [_contents(cell) for cell in cells], usage.submodules(f), *pending
        return unpickling.function, (f.__code__, home, f.__name__, cells), state, None, None, unpickling.fill


class _Generation:
    """Counts the changes to the main module's set of names, functions and classes."""

    def __init__(self) -> None:
        self._state: tuple[int, list[str], list[Any]] = 0, [], []
        self._kinds: tuple[list[type], list[bool]] = [], []  # the globals' types, and which are code

    def __call__(self, main: dict[str, Any]) -> int:
        kinds, of_code = self._kinds
        if kinds != (present := list(map(type, main.values()))):  # this runs for every call
            of_code = [issubclass(kind, CODE_TYPES) for kind in present]
            self._kinds = present, of_code
        names, code = list(main), list(itertools.compress(main.values(), of_code))
        number, old_names, old_code = self._state
        if names != old_names or len(code) != len(old_code) or any(map(operator.is_not, code, old_code)):
            number += 1
            self._state = number, names, code
        return number


generation = _Generation()


def pack_message(value: Any, resource_reducer_for: ResourceReducerFor) -> tuple[bytes, list[Any]]:
    """Pickles a value whose receiver requests the globals that it lacks. See messages.dumps."""
    file = io.BytesIO()
    in_worker = received.ask is not None
    packer = Packer(file, resource_reducer_for, single_use=True, known=received.versions if in_worker else None)
    packer.dump(value)
    data = file.getvalue()
    if uses := packer.present_uses():
        number = 0 if in_worker else generation(vars(sys.modules[MAIN]).copy())
        wrapped = Call(unpickling.message, uses, number, data)
        data = pickle.dumps(wrapped, pickle.HIGHEST_PROTOCOL)
    return data, packer.held


def _may_view_memory(kind: type) -> bool:
    """Reports whether a type is a memoryview, is NumPy's, is a storage of PyTorch, or is derived from one of ctypes."""
    return kind is memoryview or kind.__module__ in ("numpy", "numpy.rec", _STORAGES) or hasattr(kind, "_b_base_")


def is_code(value: Any) -> bool:
    return issubclass(type(value), CODE_TYPES)


def name_in_main(obj: Any) -> str:
    """Returns the qualified name under which the main module has a function or class, or ""."""
    if getattr(obj, "__module__", None) != MAIN:
        return ""
    name = obj.__name__ if type(obj) is _SENTINEL else getattr(obj, "__qualname__", "")
    return name if _lookup(sys.modules[MAIN], name) is obj else ""


def _is_importable(obj: Any) -> bool:
    home = getattr(obj, "__module__", None)
    module = sys.modules.get(home) if isinstance(home, str) and home != MAIN else None
    if module is None:
        return False
    name = getattr(obj, "__qualname__", "")
    return _lookup(module, name) is obj or ("." not in name and getattr(module, name, None) is obj)


def _lookup(module: Any, name: str) -> Any:
    root, _, rest = name.partition(".")
    value = getattr(module, "__dict__", {}).get(root)  # getattr on a worker's main would send a request
    for part in rest.split(".") if rest else ():
        value = getattr(value, part, None)
    return value


def _contents(cell: Any) -> tuple[Any, ...]:
    try:
        return (cell.cell_contents,)
    except ValueError:
        return ()
