"""Finds the values that a function refers to, for its digest (see digests)."""

from __future__ import annotations

import contextlib
import sys
import types
from collections.abc import Container, Iterator
from typing import Any

from .._pickling import lazy_imports, usage
from . import package_digests

# With these, code can reach globals and modules that it does not name.
_DYNAMIC_BUILTINS = frozenset({"eval", "exec", "globals", "__import__"})
_DYNAMIC_NAMES = frozenset({"import_module", "__globals__", "f_globals", "__subclasses__", "run_path", "run_module"})

# Methods such as DataFrame.query look up the globals that a string names.
_EVALUATING = frozenset({"query", "eval", "evaluate", "from_formula", "dmatrices", "get_type_hints"})

# With these, code reads the annotations of functions.
_INSPECTING = frozenset({"get_type_hints", "get_annotations", "signature"})

# These attributes do too, even if the code names them in a string, as with getattr.
_TYPE_ATTRIBUTES = frozenset({"__annotations__", "__type_params__"})


def essence(code: types.CodeType) -> tuple[Any, ...]:
    """Returns what determines the behavior of code, without its file and line numbers."""
    counts = code.co_argcount, code.co_posonlyargcount, code.co_kwonlyargcount, code.co_flags
    names = code.co_names, code.co_varnames, code.co_freevars, code.co_cellvars
    return "code", code.co_code, getattr(code, "co_exceptiontable", b""), code.co_consts, counts, names


def defaults(f: types.FunctionType) -> list[tuple[str, Any]]:
    """Returns the parameters of a function that have default values, with those values."""
    positional = f.__code__.co_varnames[: f.__code__.co_argcount]
    return [*zip(reversed(positional), reversed(f.__defaults__ or ())), *(f.__kwdefaults__ or {}).items()]


def closure(f: types.FunctionType) -> Iterator[tuple[str, Any]]:
    """Yields the variables of enclosing functions that a function uses."""
    for name, cell in zip(f.__code__.co_freevars, f.__closure__ or ()):
        with contextlib.suppress(ValueError):  # it has no value yet
            yield name, cell.cell_contents


def globals_of(f: types.FunctionType, ignore: Container[str]) -> Iterator[tuple[str, Any]]:
    """Yields the globals that a function uses. Of the program's modules, it yields only the attributes used."""
    used = usage.of(f.__code__)
    words = sorted(used.words) if used.names & _EVALUATING else ()
    lazy_imports.perform(f.__globals__, used.paths)
    for path in (*used.paths, *((word,) for word in words)):
        if path[0] not in f.__globals__:
            continue  # a builtin
        value, length = imported(f.__globals__[path[0]]), 1
        while length < len(path) and _is_own_module(value) and path[length] in vars(value):
            value, length = imported(vars(value)[path[length]]), length + 1
        if not any(name in ignore for name in path[:length]):
            yield ".".join(path[:length]), value


def reads_annotations(f: types.FunctionType) -> bool:
    used = usage.of(f.__code__)
    return bool(_INSPECTING & used.names or _TYPE_ATTRIBUTES & (used.names | used.words))


def imported(value: Any) -> Any:
    """Returns a value, or what it imports if it is a lazy import."""
    try:
        return lazy_imports.resolved(value)
    except Exception:  # the function may never get that far
        return "missing"


def dynamic_lookups(f: types.FunctionType) -> frozenset[str]:
    """Returns the names through which a function can reach code and values that it does not name."""
    used = usage.of(f.__code__)
    found = _DYNAMIC_BUILTINS.intersection(used.globals).difference(f.__globals__) | (_DYNAMIC_NAMES & used.names)
    # A test such as "torch" in sys.modules is harmless, unlike sys.modules[__name__].
    if {"sys", "modules"} <= used.names and ("__name__" in used.globals or "__main__" in used.words):
        found |= {"sys.modules"}
    return found


def is_exported(value: Any) -> bool:
    """Reports whether a function or class is what its module has under its name."""
    found: Any = sys.modules.get(value.__module__)
    for name in value.__qualname__.split("."):
        found = getattr(found, name, None)
    return found is value


def _is_own_module(value: Any) -> bool:
    return isinstance(value, types.ModuleType) and not package_digests.is_installed(value.__name__)
