"""Objects that the main module imported from other modules.

A worker imports those modules itself, so it must use their objects and not copies. A copy of
random.random would draw the same numbers in every worker, and a copy of a sentinel would not be
identical to the module's.
"""

from __future__ import annotations

import importlib
import math
import pickle
import sys
import types
from collections.abc import Iterator
from typing import Any

from .._packages.modules import is_own
from . import fingerprints, unpickling

Home = tuple[str, str]  # a module and an attribute

_IMMUTABLE = (type(None), int, float, complex, str, bytes, tuple, frozenset, range)
_CODE = (type, types.FunctionType, types.BuiltinFunctionType, types.MethodType, types.ModuleType)

# In a worker: the fingerprints of objects right after their module was imported.
_baselines: dict[Home, bytes | None] = {}
_adopted: dict[Home, bytes] = {}


def reduce_method(method: Any) -> Any:
    """Reduces a method that a module exports from a hidden object, such as random.seed, or one of a pipe."""
    owner = method.__self__
    if owner is None or isinstance(owner, (type, types.ModuleType)):
        return NotImplemented
    if hasattr(type(owner), "recv_bytes_into"):  # an end of a pipe has another class in the receiver
        return getattr, (owner, method.__name__)
    module = type(owner).__module__
    if module != unpickling.MAIN:
        for name, value in _attributes(sys.modules.get(module)):
            if type(value) is type(method) and value.__self__ is owner and value == method:
                return unpickling.in_module, (module, name)
    return NotImplemented


def singletons(kind: type) -> dict[int, Home]:
    """Returns, by ID, the instances of a class that its module provides, such as os.environ."""
    module = sys.modules.get(kind.__module__)
    if module is None or kind.__module__ in (unpickling.MAIN, "builtins"):
        return {}
    own = is_own(module)
    return {
        id(value): (kind.__module__, name)
        for name, value in _attributes(module)
        if type(value) is kind and (_is_stateless(value) or not (own or name.startswith("_")))
    }


def find(obj: Any) -> Home | None:
    """Searches all modules for an object. It is slow, so callers use it for rare cases only."""
    for module_name, module in _modules():
        for name, value in _attributes(module):
            if value is obj:
                return module_name, name
    return None


def from_own_modules() -> dict[int, Home]:
    """Returns, by ID, the mutable globals of the main module that the program's own modules have too."""
    main = vars(sys.modules[unpickling.MAIN]).copy()
    wanted = {
        id(value)
        for name, value in main.items()
        if name not in unpickling.INTRINSIC and not issubclass(type(value), _IMMUTABLE + _CODE)
    }
    homes: dict[int, Home] = {}
    for module_name, module in _modules() if wanted else ():
        if is_own(module):
            for name, value in _attributes(module):
                if id(value) in wanted and not name.startswith("__") and not hasattr(type(value), "cache_info"):
                    homes.setdefault(id(value), (module_name, name))
    return homes


def names_by_module() -> dict[str, list[str]]:
    """Returns the homes of from_own_modules as the names in each module."""
    names: dict[str, list[str]] = {}
    for module, name in from_own_modules().values():
        names.setdefault(module, []).append(name)
    return names


def is_generator(obj: Any) -> bool:
    """Reports whether an object is a random number generator."""
    return any(
        base.__module__ == "_random" or base.__module__.startswith("numpy.random.") for base in type(obj).__mro__
    )


def fingerprint(obj: Any) -> bytes | None:
    return fingerprints.of(obj, math.inf)


def record_baseline(module: types.ModuleType, names: list[str]) -> None:
    """Records the state of a module's objects before any task can change them."""
    for name in names:
        _baselines[module.__name__, name] = fingerprint(vars(module).get(name))


def adopt(home: Home, theirs: bytes | None, data: bytes) -> Any:
    """Returns a module's object in a worker, with the changes that the program made to it.

    theirs and data are the fingerprint and the pickle of the program's object. They are ignored
    if the worker has already changed its own, for example in an initializer.
    """
    module = importlib.import_module(home[0])
    current = vars(module).get(home[1])
    if _adopted.get(home) == (theirs or data):
        return current
    _adopted[home] = theirs or data
    ours = fingerprint(current)
    if (ours is not None and ours == theirs) or ours != _baselines.get(home, ours):
        return current
    copy = pickle.loads(data)
    if copy is not current and not overwrite(current, copy):
        current = vars(module)[home[1]] = copy
    _baselines[home] = fingerprint(current)
    return current


def overwrite(target: Any, source: Any) -> bool:
    """Copies the state of source into target if their type allows it."""
    if type(target) is not type(source):
        return False
    kind: Any = type(target)
    plain = kind.__reduce__ is object.__reduce__ and not hasattr(kind, "__slots__") and hasattr(target, "__dict__")
    if isinstance(target, list):
        target[:] = source
    elif isinstance(target, (dict, set)):
        target.clear()
        target.update(source)
    elif not plain:
        return type(target) is object
    getattr(target, "__dict__", {}).update(getattr(source, "__dict__", {}))
    return True


def _is_stateless(obj: Any) -> bool:
    return type(obj).__base__ is object and getattr(obj, "__dict__", None) == {}


def _modules() -> Iterator[tuple[str, Any]]:
    main = sys.modules[unpickling.MAIN]
    for name, module in list(sys.modules.items()):
        if module is not main and name not in ("builtins", "__mp_main__") and not name.startswith("meshnode."):
            yield name, module


def _attributes(module: Any) -> list[tuple[str, Any]]:
    if not issubclass(type(module), types.ModuleType):
        return []
    return list(object.__getattribute__(module, "__dict__").items())  # does not trigger a lazy import
