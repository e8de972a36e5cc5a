"""Decides which distributions and modules to send with a job.

A task cannot ask its caller for a module, so a job gets all that the caller has imported, and all
that an import statement names in the code that is sent.
"""

from __future__ import annotations

import contextlib
import sys
import types
from collections.abc import Iterable, Iterator
from typing import NamedTuple

from .._packages import distributions, modules, package_choice
from .._packages.distributions import Distribution
from .._pickling import lazy_imports, usage, values

# A notebook's kernel imports these and their dependencies, which say nothing about the job.
_INTERACTIVE = ("ipykernel", "ipython")

Files = list[tuple[str, int, bytes]]


class Selection(NamedTuple):
    distributions: list[str]  # without their dependencies
    modules: dict[str, tuple[modules.Location, Files, list[str]]]  # the program's own, with the omitted files
    left_out: dict[str, str]  # what to add to the packages argument, by top-level module


def select(installed: dict[str, Distribution], required: Iterable[str], optional: Iterable[str]) -> Selection:
    """Selects what the code that this process has pickled may import.

    required and optional name more distributions or top-level modules. The required ones must exist.
    """
    owners: dict[str, list[str]] = {}
    for distribution in installed.values():
        for module in distribution.modules:
            owners.setdefault(module, []).append(distribution.name)
    own = {name for names in modules.own_names() for name in names}
    own.update(m for d in installed.values() if d.kind == distributions.EDITABLE for m in d.modules)
    required = list(required)
    for name in required:
        if distributions.normalize(name) not in installed and name not in owners and name not in own:
            raise ValueError(f"packages names {name!r}, which is neither installed nor a module of this program")
    named = [*required, *optional]
    chosen = {name for name in map(distributions.normalize, named) if name in installed}
    waiting = {
        *named,
        *_loaded(installed),
        *lazy_imports.sent,
        *(name for code in list(values.sent_code) for name in usage.of(code).packages),
    }
    seen: set[str] = set()
    sent = {}
    while waiting:
        seen.add(name := waiting.pop())
        chosen.update(owners.get(name, ()))
        if name in own and (location := modules.locate(name)) is not None:
            sent[name] = (location, *modules.files(name))
            waiting.update(_imported_by_files(sent[name][1]))
        if not waiting:  # an editable dependency is sent as source
            closure = [installed[name] for name in package_choice.closure(chosen, installed)]
            waiting.update(m for d in closure if d.kind == distributions.EDITABLE for m in d.modules)
        waiting -= seen
    if chosen and "fsspec" in installed:  # libraries import it only when they first see a mesh:// path
        chosen.add("fsspec")
    needed = set(package_choice.closure(chosen, installed))
    left_out = {module: names[0] for module, names in owners.items() if needed.isdisjoint(names)}
    left_out.update({name: name for name in own if name not in sent})
    return Selection(sorted(chosen), sent, left_out)


def _loaded(installed: dict[str, Distribution]) -> set[str]:
    """Returns the top-level modules that the program has imported."""
    # Names with an underscore come from .pth files, or from a package that is loaded too.
    loaded = {name.partition(".")[0] for name in list(sys.modules) if not name.startswith("_")}
    if "IPython" in loaded:
        tools = package_choice.closure([name for name in _INTERACTIVE if name in installed], installed)
        loaded -= {module for name in tools for module in installed[name].modules}
    for name, value in list(vars(sys.modules["__main__"]).items()):
        if not name.startswith("_") and name not in ("get_ipython", "exit", "quit", "open"):
            kind = type(value)
            attribute = "__name__" if kind is types.ModuleType else "__module__"
            home = getattr(value if issubclass(kind, (type, types.FunctionType, types.ModuleType)) else kind, attribute)
            loaded.add(str(home).partition(".")[0])
    return loaded


def _imported_by_files(files: Files) -> Iterator[str]:
    import ast

    for path, _, data in files:
        if path.endswith(".py") and b"import" in data:
            with contextlib.suppress(SyntaxError, ValueError):  # the task reports it if it imports the file
                for statement in ast.walk(ast.parse(data, path)):
                    if isinstance(statement, ast.Import):
                        yield from (alias.name.partition(".")[0] for alias in statement.names)
                    elif isinstance(statement, ast.ImportFrom) and statement.module and not statement.level:
                        yield statement.module.partition(".")[0]
