"""Finds out which globals and modules a piece of code may use, and when the program clears an lru_cache."""

from __future__ import annotations

import dis
import functools
import re
import sys
import types
import weakref
from typing import Any, NamedTuple, TypeVar

from . import lazy_imports

T = TypeVar("T")

# The type of functions with lru_cache, and the code of those with singledispatch.
CACHED = type(functools.lru_cache(maxsize=None)(lambda: None))
DISPATCHER = functools.singledispatch(lambda value: None).__code__  # type: ignore[attr-defined]

# The functions with lru_cache that a program shares with its workers, and how often each name was cleared.
memoized: weakref.WeakSet[Any] = weakref.WeakSet()
clears: dict[str, int] = {}

_LOADS = ("LOAD_GLOBAL", "LOAD_NAME", "LOAD_FROM_DICT_OR_GLOBALS")

# Code that uses one of these can look up any global by a string.
_DYNAMIC_GLOBALS = {"eval", "exec", "globals", "get_type_hints"}
_DYNAMIC_ATTRIBUTES = {"get_type_hints", "__globals__", "f_globals"}
# The same holds for these attributes if the program uses the library.
_DYNAMIC_IN_LIBRARY = {"pandas": {"query", "eval"}, "numexpr": {"evaluate"}, "patsy": {"from_formula", "dmatrices"}}


class Usage(NamedTuple):
    """The names in a code object and in the code nested in it."""

    globals: tuple[str, ...]
    names: frozenset[str]  # globals and attributes
    words: frozenset[str]  # identifiers in string constants
    paths: tuple[tuple[str, ...], ...]  # each global that is read, followed by the attributes that are read from it
    imports: tuple[tuple[str, tuple[str, ...]], ...]  # each module, and the names that are imported from it

    @property
    def packages(self) -> set[str]:
        """The first name of each module in an import statement."""
        return {module.lstrip(".").partition(".")[0] for module, _ in self.imports} - {""}

    @property
    def dynamic(self) -> bool:
        """Whether the code may look up globals by a string."""
        return (
            not _DYNAMIC_GLOBALS.isdisjoint(self.globals)
            or not _DYNAMIC_ATTRIBUTES.isdisjoint(self.names)
            or any(library in sys.modules and names & self.names for library, names in _DYNAMIC_IN_LIBRARY.items())
        )


@functools.lru_cache(maxsize=1024)
def of(code: types.CodeType) -> Usage:
    instructions = [i for i in dis.get_instructions(code) if i.opname != "EXTENDED_ARG"]
    used = [i.argval for i in instructions if i.opname in (*_LOADS, "DELETE_GLOBAL")]
    paths: list[tuple[str, ...]] = []
    imports: list[tuple[str, tuple[str, ...]]] = []
    extends = False
    for n, i in enumerate(instructions):
        if i.opname in _LOADS:
            paths.append((i.argval,))
            extends = True
        elif extends and i.opname in ("LOAD_ATTR", "LOAD_METHOD"):
            paths[-1] += (i.argval,)
        else:
            extends = False
            if i.opname == "IMPORT_NAME":
                imports.append(("." * instructions[n - 2].argval + i.argval, instructions[n - 1].argval or ()))
    names = set(code.co_names)
    words: set[str] = set()
    for const in code.co_consts:
        if isinstance(const, types.CodeType):
            inner = of(const)
            used += inner.globals
            names |= inner.names
            words |= inner.words
            paths += inner.paths
            imports += inner.imports
        elif isinstance(const, str):
            words.update(re.findall(r"[^\W\d]\w*", const))
    return Usage(_distinct(used), frozenset(names), frozenset(words), _distinct(paths), _distinct(imports))


def assigned(code: types.CodeType) -> set[str]:
    """Returns the globals that a function's own code assigns."""
    return {i.argval for i in dis.get_instructions(code) if i.opname == "STORE_GLOBAL"}


def assigned_arguments(code: types.CodeType) -> set[str]:
    """Returns the globals to which a function's own code assigns one of its arguments."""
    arguments, steps = code.co_varnames[: code.co_argcount + code.co_kwonlyargcount], list(dis.get_instructions(code))
    stores = ((load, store) for load, store in zip(steps, steps[1:]) if store.opname == "STORE_GLOBAL")
    return {store.argval for load, store in stores if load.opname.startswith("LOAD_FAST") and load.argval in arguments}


class _Attributes(dict[str, Any]):
    """Hides cache_clear from functools.wraps, which would give it to another function."""

    def keys(self) -> Any:
        return [name for name in super().keys() if name != "cache_clear"]  # noqa: SIM118

    def __iter__(self) -> Any:
        return iter(self.keys())


def watch_clears(f: Any) -> Any:
    """Makes a function with lru_cache count its calls of cache_clear, which its statistics do not always show."""
    if f not in memoized:
        memoized.add(f)
        f.__dict__ = _Attributes({"cache_clear": functools.partial(clear, f), **vars(f)})
    return f


def clear(f: Any) -> None:
    type(f).cache_clear(f)
    clears[label(f)] = clears.get(label(f), 0) + 1


def label(f: Any) -> str:
    return f"{f.__module__} {getattr(f, '__qualname__', '')}"


def _distinct(items: list[T]) -> tuple[T, ...]:
    return tuple(dict.fromkeys(items))


def submodules(f: types.FunctionType) -> list[str]:
    """Returns the loaded modules that a function reaches through their package, such as os.path."""
    usage, found = of(f.__code__), []
    for name in usage.globals:
        package = lazy_imports.if_loaded(f.__globals__.get(name))
        if isinstance(package, types.ModuleType) and hasattr(package, "__path__"):
            prefix = package.__name__ + "."
            for module in list(sys.modules):
                if module.startswith(prefix) and usage.names.issuperset(module[len(prefix) :].split(".")):
                    found.append(module)
    return found
