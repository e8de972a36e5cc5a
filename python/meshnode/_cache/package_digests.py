"""Identifies the installed code that a function depends on, for its digest (see digests).

A distribution counts with its files, because a package that is reinstalled from a changed source
usually keeps its version. A worker's copy has the same digest as its program's original.
"""

from __future__ import annotations

import functools
import hashlib
import importlib.machinery
import importlib.util
import os
import re
import sys
from collections.abc import Iterable

from .._files import contents
from .._packages import distributions, modules, package_choice
from .._packages.distributions import EDITABLE, Distribution


def is_installed(module: str) -> bool:
    """Reports whether a module belongs to Python or to an installed package, and not to the program."""
    top = module.partition(".")[0]
    if top in modules.BUNDLED or top in sys.builtin_module_names:
        return True
    places = _places(top) if top != "__main__" else None
    return places is not None and all(map(modules.installed, places))


def of(names: Iterable[str]) -> bytes:
    """Returns the digest of the interpreter, and of the distributions that some installed modules need."""
    found = {f"{sys.implementation.name} {sys.version_info[:2]}"}
    for top in {name.partition(".")[0] for name in names}.difference(modules.BUNDLED):
        found.update(_identify(top))
    return hashlib.sha256(repr(sorted(found)).encode()).digest()


def binary(module: str) -> str:
    """Returns the digest of a module's file if it is compiled, and otherwise ""."""
    path = getattr(sys.modules.get(module), "__dict__", {}).get("__file__")
    return _file(path) if isinstance(path, str) and path.endswith(tuple(importlib.machinery.EXTENSION_SUFFIXES)) else ""


def memos() -> str:
    """Returns the directory in which this process remembers digests. A worker's HOME is temporary."""
    if "MESHNODE_NODE" in os.environ and "MESHNODE_DIR" in os.environ:
        return os.path.join(os.environ["MESHNODE_DIR"], "envs", "digests")
    return contents.memos()


def _places(top: str) -> list[str] | None:
    """Returns the files or directories of a top-level module without importing it, or None if it is unknown."""
    try:
        spec = importlib.util.find_spec(top) if top else None  # a worker fetches its program's package here
    except (ImportError, ValueError):
        return None
    if spec is None:
        return None
    if spec.origin and spec.has_location:
        return [spec.origin]
    return [] if spec.origin == "frozen" else [f"{path}/" for path in spec.submodule_search_locations or ()] or None


@functools.cache
def _identify(top: str) -> list[str]:
    """Describes the distributions of a top-level module, and their dependencies."""
    places = _places(top) or []
    library = os.path.dirname(os.__file__)
    if all(place.startswith(library) and "-packages" not in place.removeprefix(library) for place in places):
        return []  # the standard library
    installed = distributions.read_all(modules.sites())
    owners = [name for name, found in installed.items() if top in found.modules]
    if not owners:
        return [f"{top} {_loose(top, places)}"]
    needed = [installed[name] for name in package_choice.closure(owners, installed) if name not in modules.BUNDLED]
    return [_describe(found) + _loaded_version(found) for found in needed]


def _loaded_version(found: Distribution) -> str:
    """Returns the version that this process has imported, if the files now belong to another.

    That happens if a package is upgraded under a running notebook, whose results are still the old version's.
    """
    release = re.compile(r"[\d.]*\d")
    for module in found.modules:
        version = getattr(sys.modules.get(module), "__dict__", {}).get("__version__")
        if isinstance(version, str) and release.findall(version)[:1] != release.findall(found.version)[:1]:
            return f" loaded as {version}"
    return ""


def _describe(found: Distribution) -> str:
    if found.kind == EDITABLE:
        return f"{found} {[_loose(top, _places(top) or []) for top in found.modules]}"
    entry = os.path.dirname(found.root)
    if len(os.path.basename(entry)) == 64 and os.path.exists(os.path.join(entry, "package.json")):
        return f"{found} {os.path.basename(entry)}"  # a copy, which the node's cache names by its digest
    if not distributions.recorded(found.info):
        return str(found)  # a system package
    return f"{found} {distributions.read_contents(found, memos()).digest}"


def _loose(top: str, places: list[str]) -> str:
    """Returns a digest of the code of a top-level module that no RECORD lists."""
    digests = []
    for place in places:
        root, name = os.path.split(os.path.dirname(place) if place.endswith(("/", "/__init__.py")) else place)
        below = [f"{path}/{file}" for path, _, files in os.walk(os.path.join(root, name)) for file in files]
        code = [os.path.relpath(path, root) for path in below if path.endswith((".py", ".so"))]
        digests.append(contents.read(root, sorted(code) or [name], memos(), top).digest)
    return " ".join(digests)


@functools.cache
def _file(path: str) -> str:
    with open(path, "rb") as file:
        return hashlib.sha256(file.read()).hexdigest()
