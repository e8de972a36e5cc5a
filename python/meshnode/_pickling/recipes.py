"""Source statements that recreate a global of the main module in a worker.

This is the fallback for a global that cannot be pickled, such as a database connection. It applies
only to a script with a `__main__` guard. The statements are a subset of those outside the guard,
all of which multiprocessing's spawn method would run.
"""

from __future__ import annotations
import __future__

import ast
import functools
import linecache
import sys
import types
from collections.abc import Iterator

from .unpickling import MAIN

_DEFINITIONS = (ast.FunctionDef, ast.AsyncFunctionDef, ast.ClassDef)
_SCOPES = (*_DEFINITIONS, ast.Lambda, ast.ListComp, ast.SetComp, ast.DictComp, ast.GeneratorExp)
_SEEDING = {"seed", "setstate", "set_state", "bit_generator"}


def recipe(name: str) -> types.CodeType | None:
    """Returns the statements that create a global and then act on it, or None if there are none."""
    path, tree = _script()
    related = {name}
    chosen: list[ast.stmt] = []
    for statement in _unguarded(tree):
        bound = set(_bound(statement))
        acts_on_it = chosen and not isinstance(statement, _DEFINITIONS) and related & _mentioned(statement)
        if name in bound or acts_on_it:
            chosen.append(statement)
            related |= bound
    if not chosen:
        return None
    postponed = vars(sys.modules[MAIN]).get("annotations") is __future__.annotations
    flags = __future__.annotations.compiler_flag if postponed else 0
    code: types.CodeType = compile(ast.Module(chosen, []), path, "exec", flags, dont_inherit=True)
    return code


def is_unseeded(name: str) -> bool:
    """Reports whether a global is assigned once, from a call without arguments, and never seeded."""
    tree = _script()[1]
    stores = 0
    for node in ast.walk(tree):
        if isinstance(node, ast.Attribute) and node.attr in _SEEDING and name in _mentioned(node.value):
            return False
        stores += isinstance(node, ast.Name) and node.id == name and isinstance(node.ctx, ast.Store)
    return stores == 1 and any(
        isinstance(statement, (ast.Assign, ast.AnnAssign))
        and name in _bound(statement)
        and isinstance(statement.value, ast.Call)
        and not (statement.value.args or statement.value.keywords)
        for statement in _unguarded(tree)
    )


def _script() -> tuple[str, ast.Module]:
    main = vars(sys.modules[MAIN])
    path = main.get("__file__") or ""
    return path, _parse("".join(linecache.getlines(path, main)) if path else "")


@functools.lru_cache(maxsize=1)
def _parse(source: str) -> ast.Module:
    try:
        return ast.parse(source)
    except (SyntaxError, ValueError):  # the file is compiled, or was edited since the program started
        return ast.Module([], [])


def _unguarded(tree: ast.Module) -> list[ast.stmt]:
    """Returns the top-level statements outside the guard, or none if the script has no guard."""
    outside = [statement for statement in tree.body if not _is_guard(statement)]
    return outside if len(outside) < len(tree.body) else []


def _is_guard(statement: ast.stmt) -> bool:
    return isinstance(statement, ast.If) and "__name__" in _mentioned(statement.test)


def _mentioned(node: ast.AST) -> set[str]:
    return {child.id for child in ast.walk(node) if isinstance(child, ast.Name)}


def _bound(node: ast.AST) -> Iterator[str]:
    """Yields the globals that a statement assigns."""
    if isinstance(node, _DEFINITIONS):
        yield node.name
    elif isinstance(node, ast.Name) and isinstance(node.ctx, ast.Store):
        yield node.id
    elif isinstance(node, ast.alias):
        yield (node.asname or node.name).partition(".")[0]
    elif not isinstance(node, _SCOPES):
        for child in ast.iter_child_nodes(node):
            yield from _bound(child)
