"""The globals that a program has promised not to change in place."""

from __future__ import annotations

import sys
from collections.abc import Mapping
from typing import Any

# Each declared name with its namespace. A name, unlike a value, keeps nothing alive.
_declared: dict[tuple[int, str], Mapping[str, Any]] = {}


def constant(*names: str) -> None:
    """Declares that the values of some globals no longer change in place, so that calls need not compare them.

        TABLE = load_table()
        meshnode.constant("TABLE")

    A name is a global of the calling module, or a path such as "model.WEIGHTS". Assigning another
    value to it still reaches the workers. A later change inside its value may not, and gets no warning.

    Raises:
        NameError: A name is not defined.
    """
    caller = sys._getframe(1).f_globals
    for name in names:
        if not isinstance(name, str):
            raise TypeError(f'constant takes names, as in constant("TABLE"), not a {type(name).__name__}')
        namespace, attribute = _locate(name, caller)
        _declared[id(namespace), attribute] = namespace


def includes(value: Any) -> bool:
    """Reports whether a declared name refers to a value."""
    return bool(_declared) and any(namespace.get(name) is value for (_, name), namespace in _declared.copy().items())


def _locate(name: str, caller: Mapping[str, Any]) -> tuple[Mapping[str, Any], str]:
    """Returns the namespace that has the last part of a name, and that part."""
    *path, attribute = name.split(".")
    namespace = caller
    if path and path[0] not in caller:  # the caller may have imported only some names of the module
        namespace = sys.modules
    for part in path:
        namespace = getattr(namespace.get(part), "__dict__", {})
    if attribute not in namespace:
        raise NameError(f"cannot declare {name!r} constant, because it is not defined: assign it first")
    return namespace, attribute
