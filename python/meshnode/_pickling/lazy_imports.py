"""The lazy imports of Python 3.15.

An import that the program has not performed travels as its statement. A worker performs it on first use, so that an
unused module never runs, and a missing one raises ImportError where the task can catch it.
"""

from __future__ import annotations

import contextlib
import gc
import sys
import types
from collections.abc import Iterable, Mapping
from typing import Any, NamedTuple

# The type of a global that a lazy import has bound, until its first use. It is None before Python 3.15.
TYPE: Any = getattr(types, "LazyImportType", None)

# The top-level modules of the imports that this process has pickled. A job must bring them along.
sent: set[str] = set()


class Statement(NamedTuple):
    """The statement that has bound one name."""

    module: str  # absolute
    attribute: str = ""  # as in: from a.b import attribute
    is_aliased: bool = False  # as in: import a.b as name

    @property
    def package(self) -> str:
        return self.module.partition(".")[0]

    @property
    def target(self) -> str:
        """The dotted name of what the statement binds."""
        if self.attribute:
            return f"{self.module}.{self.attribute}"
        return self.module if self.is_aliased else self.package


def statement_of(lazy: Any) -> Statement:
    """Describes a lazy import, which has no attributes for that.

    The object holds a name. For a from or an as, that is an attribute, and it also holds the import of the owner.
    The import of a module holds the tuple of names after a from, if there is one.
    """
    parts = {type(part): part for part in gc.get_referents(lazy)}
    if TYPE not in parts:
        return Statement(parts[str])
    owner = parts[TYPE]
    module = statement_of(owner).module
    if tuple in map(type, gc.get_referents(owner)):
        return Statement(module, parts[str])
    return Statement(module, is_aliased=True)


def declare(module: str, attribute: str = "", is_aliased: bool = False) -> Any:
    """Runs a Statement, and returns what it binds. Pickles call it."""
    name = "value"
    if attribute:
        text = f"lazy from {module} import {attribute} as {name}"
    elif is_aliased:
        text = f"lazy import {module} as {name}"
    else:
        text = f"lazy import {module}"
        name = module.partition(".")[0]
    namespace: dict[str, Any] = {}
    exec(text, namespace)
    return namespace[name]


def reduce(lazy: Any) -> Any:
    """Reduces a lazy import to its statement."""
    statement = statement_of(lazy)
    sent.add(statement.package)
    return declare, tuple(statement)


def if_loaded(value: Any) -> Any:
    """Returns what a lazy import stands for, if no module must run for that. Otherwise it returns value itself."""
    if type(value) is not TYPE:
        return value
    statement = statement_of(value)
    if not statement.attribute:
        return sys.modules.get(statement.target) or value
    found = getattr(sys.modules.get(statement.module), "__dict__", {}).get(statement.attribute, value)
    return value if type(found) is TYPE else found


def bind_loaded(namespace: dict[str, Any], names: Iterable[str]) -> None:
    """Applies if_loaded to some globals."""
    for name in names:
        if type(namespace.get(name)) is TYPE:
            namespace[name] = if_loaded(namespace[name])


def pending_submodules(namespace: Mapping[str, Any], names: Iterable[str]) -> list[str]:
    """Returns what was imported lazily below some globals, such as xml.dom below xml, and is not loaded yet."""
    if TYPE is None:
        return []
    prefixes = []
    for name in names:
        value = namespace.get(name)
        if type(value) is TYPE:
            prefixes.append(statement_of(value).target + ".")
        elif type(value) is types.ModuleType:
            prefixes.append(f"{vars(value).get('__name__')}.")
    return sorted(module for module in _pending() if module.startswith(tuple(prefixes)))


def resolved(value: Any) -> Any:
    """Returns what a lazy import stands for, and any other value unchanged. The import may raise anything."""
    return value.resolve() if type(value) is TYPE else value


def perform(namespace: Mapping[str, Any], paths: Iterable[tuple[str, ...]]) -> None:
    """Performs the lazy imports along dotted names that begin in a namespace, such as ("xml", "dom", "minidom")."""
    if TYPE is None:
        return
    for root, *attributes in paths:
        with contextlib.suppress(Exception):  # the code may never get that far
            value = resolved(namespace.get(root))
            for attribute in attributes:
                if not isinstance(value, types.ModuleType):
                    break
                value = _attribute(value, attribute)


def _attribute(module: types.ModuleType, name: str) -> Any:
    """Returns an attribute, or None. It does not call the module's own __getattr__, which may import anything."""
    prefix = f"{module.__name__}.{name}."
    is_known = name in vars(module) or any(f"{other}.".startswith(prefix) for other in _pending())
    return getattr(module, name, None) if is_known else None


def _pending() -> tuple[str, ...]:
    return tuple(getattr(sys, "lazy_modules", ()))
