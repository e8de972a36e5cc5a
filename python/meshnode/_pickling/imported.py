"""Objects that the main module imported from other modules.

A worker imports those modules itself, so it must use their objects and not copies. A copy of
random.random would draw the same numbers in every worker, and a copy of a sentinel would not be
identical to the module's.
"""

from __future__ import annotations

import sys
import types
from collections.abc import Iterator
from typing import Any

from .._packages.modules import is_own
from . import unpickling

Home = tuple[str, str]  # a module and an attribute

_IMMUTABLE = (type(None), int, float, complex, str, bytes, tuple, frozenset, range)
_CODE = (type, types.FunctionType, types.BuiltinFunctionType, types.MethodType, types.ModuleType)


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

    def is_public_in_library(name: str) -> bool:
        return not own and not name.startswith("_")

    return {
        id(value): (kind.__module__, name)
        for name, value in _attributes(module)
        if type(value) is kind and (_is_stateless(value) or is_public_in_library(name))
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


def is_generator(obj: Any) -> bool:
    """Reports whether an object is a random number generator."""
    return any(
        base.__module__ == "_random" or base.__module__.startswith("numpy.random.") for base in type(obj).__mro__
    )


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
