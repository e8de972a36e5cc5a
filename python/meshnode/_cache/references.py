"""Finds the values that a function refers to, for its digest (see digests)."""

from __future__ import annotations

import contextlib
import dis
import functools
import sys
import types
from collections.abc import Container, Iterator
from typing import Any, NamedTuple

from .._pickling import usage
from . import package_digests

# With these, code can reach globals and modules that it does not name.
_DYNAMIC_BUILTINS = frozenset({"eval", "exec", "globals", "__import__"})
_DYNAMIC_NAMES = frozenset({"import_module", "__globals__", "f_globals", "__subclasses__", "run_path", "run_module"})

# Methods such as DataFrame.query look up the globals that a string names.
_EVALUATING = frozenset({"query", "eval", "evaluate", "from_formula", "dmatrices", "get_type_hints"})


class References(NamedTuple):
    """What a code object and the code nested in it refer to."""

    paths: tuple[tuple[str, ...], ...]  # each global, followed by the attributes that are read from it
    imports: tuple[tuple[str, tuple[str, ...]], ...]  # each module, and the names that are imported from it


@functools.lru_cache(maxsize=4096)
def of(code: types.CodeType) -> References:
    paths: list[tuple[str, ...]] = []
    imports: list[tuple[str, tuple[str, ...]]] = []
    instructions = [i for i in dis.get_instructions(code) if i.opname != "EXTENDED_ARG"]
    extends = False
    for n, i in enumerate(instructions):
        if i.opname in ("LOAD_GLOBAL", "LOAD_NAME", "LOAD_FROM_DICT_OR_GLOBALS"):
            paths.append((i.argval,))
            extends = True
        elif extends and i.opname in ("LOAD_ATTR", "LOAD_METHOD"):
            paths[-1] += (i.argval,)
        else:
            extends = False
            if i.opname == "IMPORT_NAME":
                imports.append(("." * instructions[n - 2].argval + i.argval, instructions[n - 1].argval or ()))
    for constant in code.co_consts:
        if isinstance(constant, types.CodeType):
            paths += of(constant).paths
            imports += of(constant).imports
    return References(tuple(dict.fromkeys(paths)), tuple(dict.fromkeys(imports)))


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
    for path in (*of(f.__code__).paths, *((word,) for word in words)):
        if path[0] not in f.__globals__:
            continue  # a builtin
        value, length = f.__globals__[path[0]], 1
        while length < len(path) and _is_own_module(value) and path[length] in vars(value):
            value, length = vars(value)[path[length]], length + 1
        if not any(name in ignore for name in path[:length]):
            yield ".".join(path[:length]), value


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
