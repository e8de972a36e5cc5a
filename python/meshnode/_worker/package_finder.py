"""Imports the calling program's installed packages in a worker.

When the worker first imports a module of one of the caller's distributions, the finder chooses a
source for that distribution and its dependencies (see package_choice). It adds the copies to the
worker's environment, which precedes the node's packages, and the standard loaders do the rest. A choice lasts for
the life of the worker, so the worker never has two versions of a distribution.

The interpreter's import lock guards all state. A second lock could deadlock with it.
"""

from __future__ import annotations

import _imp
import contextlib
import functools
import importlib
import os
import sys
from collections.abc import Iterable, Iterator, Sequence
from importlib.machinery import ModuleSpec, PathFinder, all_suffixes
from types import ModuleType
from typing import Any, Callable

from .._files.package_cache import Cache, Label, explained
from .._packages import distributions, package_choice, wheel_tags
from .._packages.distributions import Distribution
from .._packages.environments import Environment, node_sites
from .._packages.package_choice import COPY, MISSING, NODE, SOURCE, Choice
from .._packages.package_source import Catalog
from .._system.machine import node_name
from . import bytecode_cache, children

_ALTERNATIVE = 'install the package there and pass env="node"'


class Finder:
    """Finds the modules and metadata of the distributions in a catalog.

    fetch adds the distribution with a digest to the cache, and returns its directory. prefix is the
    directory for the environment.
    """

    def __init__(
        self, catalog: Catalog, cache: Cache, ask: Callable[..., Any], fetch: Callable[[Label, str], str], prefix: str
    ) -> None:
        self._environment = Environment(prefix, os.path.realpath(sys.executable), node_sites())
        self._installed = dict(catalog.installed)
        self._offers_builds = catalog.builds
        self._builds: dict[str, str] = {}  # what requests call the distributions that were built for this node
        self._no_build: dict[str, str] = {}  # why the program has none of the others
        self._platforms = wheel_tags.current(), catalog.platform
        self._cache = cache
        self._ask = ask
        self._fetch = fetch
        self._node = node_name()
        self._node_path = list(sys.path)
        self.editable = [m for d in self._installed.values() if d.kind == distributions.EDITABLE for m in d.modules]
        # This finder does not create these modules, so a namespace package among them lacks the copies.
        self._foreign = {*sys.modules, *self.editable}
        self._owners: dict[str, list[str]] = {}  # the distributions that provide each top-level module
        for distribution in self._installed.values():
            for module in distribution.modules if distribution.kind != distributions.EDITABLE else ():
                self._owners.setdefault(module, []).append(distribution.name)
        self._choices: dict[str, Choice] = {}
        self._copies: set[str] = set()
        self._roots: dict[str, list[str]] = {}  # where each imported top-level module is, if it was copied
        self._replaced: dict[str, Distribution] = {}  # the files of the node's copies that must not be imported

    def install(self) -> None:
        finders: list[Any] = sys.meta_path
        finders.insert(finders.index(PathFinder) if PathFinder in finders else 0, self)
        sites = node_sites()
        sys.path.insert(sys.path.index(sites[0]) if sites else len(sys.path), self._environment.site)
        bytecode_cache.install()
        children.serve(self._environment)

    def find_spec(self, name: str, path: Sequence[str] | None, target: ModuleType | None = None) -> ModuleSpec | None:
        top = name.partition(".")[0]
        if top in self._owners and top not in self._roots:
            self._prepare(top)
        roots = self._roots.get(top, [])
        if not roots and not self._replaced:
            return None
        if path is not None and top in self._foreign:
            path = [*_directories(roots, name.rpartition(".")[0]), *path]
        spec = PathFinder.find_spec(name, path)
        if spec is None or spec.origin is None:
            return spec if roots else None
        wanted, locations = self._replaced.get(spec.origin), spec.submodule_search_locations
        # Several distributions can install files into one package.
        is_package = locations is not None
        may_be_shared = path is None or len(roots) > 1 or wanted is not None
        if is_package and may_be_shared and (directories := _directories(roots, name)):
            if wanted is not None:  # only the node's version has an __init__.py
                spec = ModuleSpec(name, None, is_package=True)
            spec.submodule_search_locations = list(dict.fromkeys([*directories, *(locations or ())]))
        elif wanted is not None:
            raise ModuleNotFoundError(f"No module named {name!r} in {wanted}, which the calling program uses")
        return spec if roots else None

    def find_distributions(self, context: Any = None) -> Iterator[Any]:
        """Gives importlib.metadata the distributions that an import would copy, without copying them."""
        from .package_metadata import Remote

        if context is not None and context.path is not sys.path:
            return
        name = getattr(context, "name", None)
        with _import_lock():
            if name:
                names = [n for n in [distributions.normalize(name)] if n in self._installed]
                self._choose(names)
                choices = {n: self._choices[n] for n in names}
            else:  # comparing the files of every distribution would be slow, and the versions suffice
                choices = {n: self._choices.get(n) or self._choice(n, lambda: True) for n in self._installed}
        for found, choice in choices.items():
            if choice.source in (COPY, SOURCE) and found not in self._copies:
                read = functools.partial(self._ask, "package_metadata", self._builds.get(found, found))
                yield Remote(read, functools.partial(self._root, found))

    def explain(self, module: str) -> str:
        """Returns why the caller's copy of a missing module was not sent, or ""."""
        for name in self._owners.get(module.partition(".")[0], ()):
            choice = self._choices.get(name)
            if choice is not None and choice.source == MISSING:
                return f"{self._installed[name]} cannot be copied, because {choice.reason}"
        return ""

    def provide_all(self) -> None:
        """Copies every distribution that an import would copy."""
        with _import_lock():
            self._provide(list(self._installed))

    def _prepare(self, top: str) -> None:
        """Makes the distributions that provide a top-level module importable."""
        owners = self._owners[top]
        self._provide(owners)
        roots = [] if self._copies.isdisjoint(owners) else [self._environment.site]
        for name in owners:
            choice, local = self._choices[name], self._local(name)
            if choice.source != NODE or local is None:
                continue
            if roots or top in self.editable:
                roots.append(local.root)
            if choice.reason:
                text = f"{self._node} uses its own {local} instead of this program's {self._installed[name].version}"
                self._ask("package_warning", name, local.version, f"{text}, because {choice.reason}")
        self._roots[top] = roots

    def _provide(self, names: list[str]) -> None:
        for name in self._choose(names):
            if self._choices[name].source == COPY and name not in self._copies:
                self._copy(name)

    def _copy(self, name: str) -> None:
        wanted = self._installed[name]
        with explained(wanted, _ALTERNATIVE):
            digest = self._ask("package_digest", self._builds.get(name, name))
            _import_transfer()
            site = self._fetch(Label(name, wanted.version), digest)
        if name not in self._copies:  # another thread may have run during the import
            self._environment.add(site)
            self._copies.add(name)
            for directory, finder in list(sys.path_importer_cache.items()):
                if directory.startswith(self._environment.site):
                    getattr(finder, "invalidate_caches", bool)()

    def _choose(self, names: list[str]) -> list[str]:
        """Chooses the sources of distributions and their dependencies, and returns all their names."""
        needed = package_choice.closure(names, self._installed)
        while wanted := next(filter(self._needs_build, needed), None):
            self._request_build(wanted)
            needed = package_choice.closure(names, self._installed)
        new = {n: self._choice(n, functools.partial(self._identical, n)) for n in needed if n not in self._choices}
        package_choice.reconcile(new, self._choices, self._installed, self._local)
        self._choices.update(new)
        for name, choice in new.items():
            if choice.source == COPY and (local := self._local(name)) is not None:
                self._replaced.update(dict.fromkeys(_paths(local), self._installed[name]))
        return needed

    def _needs_build(self, name: str) -> bool:
        """Reports whether only a build for this platform can give the worker the program's version."""
        wanted = self._installed[name]
        decided = name in self._choices or name in self._builds or name in self._no_build
        if decided or not self._offers_builds:
            return False
        if wanted.kind != distributions.WHEEL or not package_choice.obstacle(wanted, *self._platforms):
            return False
        local = self._local(name)
        return local is None or not (_public(local.version) == _public(wanted.version) or _is_loaded(local))

    def _request_build(self, name: str) -> None:
        answer = self._ask("package_build", name, self._platforms[0])
        if isinstance(answer, str):
            self._no_build[name] = answer
            return
        for build in answer:
            if build.name == name or build.name not in self._installed:
                self._installed[build.name], self._builds[build.name] = build, build.info
                for module in build.modules:
                    if build.name not in self._owners.setdefault(module, []):
                        self._owners[module].append(build.name)

    def _choice(self, name: str, identical: Callable[[], bool]) -> Choice:
        wanted, local = self._installed[name], self._local(name)
        obstacle = package_choice.obstacle(wanted, *self._platforms)
        if name in self._no_build:
            obstacle += f"; {self._no_build[name]}"
        return package_choice.choose(wanted, local, obstacle, local is not None and _is_loaded(local), identical)

    @functools.cached_property
    def _on_node(self) -> dict[str, str]:
        return distributions.find(self._node_path)

    def _local(self, name: str) -> Distribution | None:
        return distributions.read(self._on_node[name]) if name in self._on_node else None

    def _identical(self, name: str) -> bool:
        try:
            own = distributions.read_contents(distributions.read(self._on_node[name]), self._cache.memos)
        except OSError:
            return False
        with explained(self._installed[name], _ALTERNATIVE):
            return bool(own.digest == self._ask("package_digest", self._builds.get(name, name)))

    def _root(self, name: str) -> str:
        with _import_lock():
            self._provide([name])
        local = self._local(name) if self._choices[name].source == NODE else None
        return self._environment.site if name in self._copies else (local or self._installed[name]).root


def _public(version: str) -> str:
    """Returns a version without its local part, such as +cpu."""
    return version.partition("+")[0]


def _directories(roots: Iterable[str], package: str) -> list[str]:
    paths = (os.path.join(root, *package.split(".")) for root in roots)
    return [path for path in paths if os.path.isdir(path)]


def _paths(local: Distribution) -> list[str]:
    """Returns a distribution's files, or its top-level ones if it has no RECORD."""
    top_level = [module + ending for module in local.modules for ending in ("/__init__.py", *all_suffixes())]
    return [os.path.join(local.root, path) for path in distributions.recorded(local.info) or top_level]


def _is_loaded(local: Distribution) -> bool:
    """Reports whether this process has imported a file of one of the node's distributions."""
    if not any(name in sys.modules for name in local.modules):
        return False
    loaded = [module for name, module in list(sys.modules.items()) if name.partition(".")[0] in local.modules]
    files = {getattr(module, "__dict__", {}).get("__file__") for module in loaded}
    return not files.isdisjoint(_paths(local))


def _import_transfer() -> None:
    """Imports the modules that a request to the node needs, which would slow the start of every worker.

    It releases the import lock meanwhile. Another thread may be importing one of them, and need the lock to finish.
    """
    depth = 0
    with contextlib.suppress(RuntimeError):  # this thread no longer holds it
        while True:
            _imp.release_lock()
            depth += 1
    try:
        importlib.import_module(".._files.transfer", __package__)
    finally:
        for _ in range(depth):
            _imp.acquire_lock()


@contextlib.contextmanager
def _import_lock() -> Iterator[None]:
    _imp.acquire_lock()
    try:
        yield
    finally:
        _imp.release_lock()
