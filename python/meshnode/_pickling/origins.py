"""Remembers each of the program's own modules as it was when its import ended.

Workers must run the source that the program has imported, even if the file is edited later. And only a
comparison with this state tells an attribute that the program has changed from one that differs between
machines anyway, such as a path next to the module.
"""

from __future__ import annotations

import contextlib
import functools
import gc
import hashlib
import importlib.machinery
import itertools
import os
import sys
import types
from collections.abc import Iterable, Iterator, Mapping, Sequence
from importlib.machinery import ModuleSpec
from typing import Any

from .._packages import modules
from .._system import variables
from .._system.output import report_once
from . import edits, fingerprints, usage

# The value of an attribute that does not exist.
ABSENT: Any = object()

# By module name.
known: dict[str, Origin] = {}

# Every source that this process has imported, by digest.
sources: dict[bytes, bytes] = {}

_numbers = itertools.count()

# The names of code that has no def statement.
_IMPLICIT = ("<lambda>", "__annotate__")

first_variables = variables.initial()


class Origin:
    """A module after its import. The attributes of its classes have names such as "Config.rate".

    Unless exact is set, the import ended some time before this record was made.
    """

    def __init__(self, module: types.ModuleType, source: bytes, exact: bool) -> None:
        self.module, self.exact = module, exact
        self.digest = hashlib.sha256(source).digest()
        self.number = next(_numbers)  # which orders the reloads
        sources[self.digest] = source
        self.namespaces: dict[str, Mapping[str, Any]] = {"": vars(module)}  # by the prefix of their names
        for name, value in list(vars(module).items()):
            if issubclass(type(value), type) and (value.__module__, value.__qualname__) == (module.__name__, name):
                self.namespaces[name + "."] = vars(value)
        self.values = dict(self._attributes())
        self.marks = {name: found for name, value in self.values.items() if (found := mark(value)) is not None}
        self._parts = self._parts_of(vars(module).values())
        self._code = [part for part in self._parts.values() if type(part) is types.CodeType]
        known[module.__name__] = self
        edits.forget(module.__name__)
        for name, value in self.values.items():
            edits.watch(module.__name__, name, value, self.marks.get(name))

    def changed(self) -> Iterator[tuple[str, Any]]:
        """Yields the attributes that were assigned, deleted or changed in place."""
        now = dict(self._attributes())
        for name, value in now.items():
            if self.values.get(name, ABSENT) is value:
                if name in self.marks and mark(value) != self.marks[name]:
                    yield name, value
            elif name in self.values or not issubclass(type(value), types.ModuleType):  # a submodule adds itself
                yield name, value
        yield from ((name, ABSENT) for name in self.values.keys() - now.keys())

    @functools.cached_property
    def self_assigned(self) -> set[str]:
        """The attributes that the module's own functions assign, often on their first call."""
        return {name for code in self._code for name in usage.assigned(code)}

    @functools.cached_property
    def settings(self) -> set[str]:
        """Those of self_assigned that get a function's argument, and so are no record of a setup."""
        return {name for code in self._code for name in usage.assigned_arguments(code)}

    def is_patched(self) -> bool:
        """Reports whether the module has got new code or classes since the last time, as from IPython's autoreload."""
        before, self._parts = self._parts, self._parts_of(vars(self.module).values())
        return not self._parts.keys() <= before.keys()

    def follow_patches(self) -> None:
        """Takes an edited file as the new origin. What the program has changed still counts as changed."""
        if (source := _read(self.module)) is not None and source != sources[self.digest]:
            new = Origin(self.module, source, False)
            for name in [name for name, value in self.changed() if not self._parts_of([value])]:
                if name in self.marks and self.values[name] is new.values.get(name):
                    new.marks[name] = self.marks[name]
                else:
                    new.values[name] = self.values.get(name, ABSENT)
                    new.marks.pop(name, None)

    def estimate(self) -> None:
        """Makes up for what happened between the import and this record, as far as the source tells."""
        import ast

        self.exact, path = True, str(self.module.__file__)
        try:
            tree = ast.parse(sources[self.digest])
        except (SyntaxError, ValueError):
            tree = ast.Module([], [])
        stores = [n.id for n in ast.walk(tree) if isinstance(n, ast.Name) and isinstance(n.ctx, ast.Store)]
        assigned = [(s.targets[0], s.value) for s in tree.body if isinstance(s, ast.Assign)]
        assigned += [(s.target, s.value) for s in tree.body if isinstance(s, ast.AnnAssign) and s.value is not None]
        for target, value in assigned:
            if isinstance(target, ast.Tuple) and isinstance(value, ast.Tuple):
                assigned += zip(target.elts, value.elts)
            elif isinstance(target, ast.Name) and stores.count(target.id) == 1:
                with contextlib.suppress(ValueError, TypeError):  # the value is no literal
                    self._began_as(target.id, ast.literal_eval(value))
        functions = (n for n in ast.walk(tree) if isinstance(n, (ast.FunctionDef, ast.AsyncFunctionDef)))
        lines = {(n.name, (n.decorator_list[0] if n.decorator_list else n).lineno) for n in functions}
        own = (code for code in self._code if code.co_filename == path and code.co_name not in _IMPLICIT)
        if not autoreloads() and any((code.co_name, code.co_firstlineno) not in lines for code in own):
            text = (
                f"warning: {path} was edited after its import, and workers run the new version: import meshnode first"
            )
            report_once(("edited", path), text)

    def _began_as(self, name: str, literal: Any) -> None:
        value = self.values.get(name, literal)
        if type(value) is type(literal) and name in self.marks:
            self.marks[name] = mark(literal) or b""
        elif type(value) is not type(literal) or value != literal:
            self.values[name] = literal

    def _attributes(self) -> Iterator[tuple[str, Any]]:
        for prefix, namespace in self.namespaces.items():
            for name, value in list(namespace.items()):
                if not (name.startswith("_") and name.endswith("_")):  # the interpreter's own, or those of an enum
                    yield prefix + name, value

    def _parts_of(self, values: Iterable[Any]) -> dict[int, Any]:
        """Returns, by ID, the module's own code and classes in some values, also in classes and behind decorators."""
        home, waiting, seen, found = self.module.__name__, list(values), set(), {}
        for value in waiting:
            if id(value) in seen:
                continue
            seen.add(id(value))
            if (kind := type(value)) is types.FunctionType:
                waiting += value.__closure__ or ()
                if value.__globals__.get("__name__") == home:
                    found[id(value.__code__)] = value.__code__
            elif kind in (types.CellType, staticmethod, classmethod, property):
                waiting += gc.get_referents(value)
            elif kind is usage.CACHED and value.__module__ == home:
                waiting.append(usage.watch_clears(value).__wrapped__)
            elif issubclass(kind, type) and vars(value).get("__module__") == home:
                waiting += vars(value).values()
                found[id(value)] = value
        return found


def mark(value: Any) -> bytes | None:
    """Returns the fingerprint of an attribute, or None if changes inside it are not watched."""
    return fingerprints.of(value, libraries=False) if fingerprints.is_container(value) else None


class Loader(importlib.machinery.SourceFileLoader):
    """Loads one of the program's modules, and records its origin."""

    def source(self) -> bytes:
        return self.get_data(self.path)

    def exec_module(self, module: types.ModuleType) -> None:
        source = self.source()
        super().exec_module(module)
        if sys.modules.get(self.name) is module:
            Origin(module, source, True)


class _Finder:
    def find_spec(self, name: str, path: Sequence[str] | None, target: Any = None) -> ModuleSpec | None:
        if name.partition(".")[0] in modules.BUNDLED or (path and all(modules.installed(f"{p}/x") for p in path)):
            return None
        spec = importlib.machinery.PathFinder.find_spec(name, path, target)
        if spec is None or type(spec.loader) is not importlib.machinery.SourceFileLoader:
            return None
        spec.loader = Loader(name, spec.loader.path)
        return None if modules.installed(spec.loader.path) else spec


def watch() -> None:
    """Records the modules that the program has imported, and from now on those that it imports."""
    modules.installed(os.devnull)  # it imports a module, which the finder must not do
    finders: list[Any] = sys.meta_path
    if importlib.machinery.PathFinder in finders:
        finders.insert(finders.index(importlib.machinery.PathFinder), _Finder())
    discover()


def discover() -> None:
    """Records the modules that another finder has loaded, and forgets those that are gone."""
    for name in [name for name, origin in list(known.items()) if sys.modules.get(name) is not origin.module]:
        known.pop(name, None)
        edits.forget(name)
    for name, module in list(sys.modules.items()):
        if name in known or name == "__main__":
            continue
        if type(module) is types.ModuleType and modules.is_own(module):
            spec = module.__spec__
            ready = spec and spec.name == name == module.__name__ and not getattr(spec, "_initializing", False)
            if ready and (source := _read(module)) is not None:
                Origin(module, source, False)


def follow_patches() -> bool:
    """Renews the origins of the modules that have been patched, and reports whether there were any."""
    patched = [origin for origin in list(known.values()) if origin.is_patched()]
    for origin in patched:
        origin.follow_patches()
    return bool(patched)


def autoreloads() -> bool:
    """Reports whether IPython may update the functions and classes of a module in place when its file changes."""
    return "IPython.extensions.autoreload" in sys.modules


def _read(module: types.ModuleType) -> bytes | None:
    if str(module.__file__).endswith(".py"):
        with contextlib.suppress(OSError), open(str(module.__file__), "rb") as file:  # it may be in a zip file
            return file.read()
    return None
