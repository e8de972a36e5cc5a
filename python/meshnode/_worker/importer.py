"""Imports the calling program's own modules in a worker.

A worker that sees the program's files imports them in place. Any other worker first copies the
whole package into a private directory. Either way, code, extension modules and data files are
real files that the standard loaders handle.
"""

from __future__ import annotations

import contextlib
import functools
import hashlib
import importlib.machinery
import importlib.util
import os
import re
import sys
import threading
from collections.abc import Sequence
from importlib.machinery import ModuleSpec
from types import CodeType, ModuleType
from typing import Any, Callable

from .._files.lookups import ENVIRONMENT
from .._packages import modules
from .._packages.modules import Location
from .._pickling import origins
from .._pickling.unpickling import Changes, received
from .._system.machine import identity
from .changes import follower


class Mirror:
    """Copies of the program's files, stored under root by their absolute paths."""

    def __init__(self, root: str, ask: Callable[..., Any]) -> None:
        self.root = root
        self.ask = ask
        self.copied: set[str] = set()
        self.lock = threading.RLock()
        self.outdated: set[str] = set()  # top-level modules whose copies may lack a new file

    def provide(self, name: str, location: Location) -> str:
        """Makes a module's files available, and returns the prefix to add to their paths."""
        if [identity(root) for root in location.roots] == location.identities:
            return ""
        with self.lock:
            if name in self.outdated or not self.copied.issuperset(self.root + root for root in location.roots):
                self.outdated.discard(name)
                for path, mode, data in self.ask("files", name):
                    self.write(self.root + path, mode, data)
                self.copied.update(self.root + root for root in location.roots)
        return self.root

    def original(self, path: str) -> str:
        """Returns the path that a file has on the program's machine."""
        return path.removeprefix(self.root)

    def write(self, path: str, mode: int, data: bytes) -> None:
        # A fork of this worker may have mapped an extension module, so never write in place.
        os.makedirs(os.path.dirname(path), exist_ok=True)
        partial = f"{path}.{os.getpid()}.partial"
        self.copied.update((path, partial))
        with open(partial, "wb") as file:
            file.write(data)
        os.chmod(partial, mode | 0o400)
        os.replace(partial, path)


class Finder:
    """Finds the modules under the given top-level names."""

    def __init__(self, names: Sequence[str], mirror: Mirror) -> None:
        self.names = set(names)
        self._mirror = mirror

    def follow(self, changes: Changes) -> None:
        """Takes on a version of the program, which may have imported new modules."""
        self.add({name.partition(".")[0] for name in changes.sources.keys() - follower.changes.sources.keys()})
        follower.apply(changes)

    def add(self, new: set[str]) -> None:
        """Notes top-level modules that are new, or that have new files."""
        self.names |= new
        self._mirror.outdated |= new
        modules.inherited[0].extend(new.difference(modules.inherited[0]))
        importlib.invalidate_caches()

    def find_spec(self, name: str, path: Sequence[str] | None, target: ModuleType | None = None) -> ModuleSpec | None:
        top = name.partition(".")[0]
        if top not in self.names:
            return None
        spec = self._top_level(name) if path is None else importlib.machinery.PathFinder.find_spec(name, path)
        if spec is None and top in self._mirror.outdated and self._top_level(top):
            importlib.invalidate_caches()
            spec = importlib.machinery.PathFinder.find_spec(name, path)
        if spec is not None and type(spec.loader) is importlib.machinery.SourceFileLoader:
            spec.loader = _Loader(name, spec.loader.path, self._mirror)
        return spec

    def _top_level(self, name: str) -> ModuleSpec | None:
        location: Location | None = self._mirror.ask("locate", name)
        if location is None:
            return None
        prefix = self._mirror.provide(name, location)
        directories = location.directories and [prefix + directory for directory in location.directories]
        if location.origin is None:
            spec = ModuleSpec(name, None, is_package=True)
            spec.submodule_search_locations = directories
            return spec
        if location.archive:
            parent = os.path.dirname(directories[0] if directories else prefix + location.origin)
            return importlib.machinery.PathFinder.find_spec(name, [parent])
        return importlib.util.spec_from_file_location(
            name, prefix + location.origin, submodule_search_locations=directories
        )


class _LateFinder:
    """Asks the program for a module that no other finder has, since its file may be newer than the pool."""

    def __init__(self, finder: Finder, ask: Callable[..., Any]) -> None:
        self._finder, self._ask = finder, ask

    def find_spec(self, name: str, path: Sequence[str] | None, target: ModuleType | None = None) -> ModuleSpec | None:
        frame, top = sys._getframe(), "importlib"
        while frame.f_back is not None and "importlib" in top:
            frame = frame.f_back
            top = str(frame.f_globals.get("__name__")).partition(".")[0]
        # Libraries try many optional modules, and each would cost a round trip.
        if top in self._finder.names or top in ("__main__", "meshnode"):
            with contextlib.suppress(EOFError):  # the program has exited
                if self._ask("locate", name):
                    self._finder.add({name.partition(".")[0]})
                    return self._finder.find_spec(name, path)
        return None


class _Loader(origins.Loader):
    def __init__(self, name: str, path: str, mirror: Mirror) -> None:
        super().__init__(name, path)
        self._mirror = mirror

    def source(self) -> bytes:
        """Returns the source that the program has imported, even if the file has changed since."""
        data, wanted = super().source(), follower.changes.sources.get(self.name)
        if wanted is None or wanted.digest == hashlib.sha256(data).digest():
            return data
        return origins.sources.get(wanted.digest) or bytes(self._mirror.ask("module_source", wanted.digest))

    def get_code(self, fullname: str) -> CodeType | None:
        original, source = self._mirror.original(self.path), self.source()
        # Cached bytecode misses an edit within a second of the last, which a reload would then ignore.
        if original == self.path and fullname not in origins.known and source == super().source():
            return super().get_code(fullname)
        return compile(source, original, "exec", dont_inherit=True)  # tracebacks name the file that the user knows

    def get_data(self, path: str) -> bytes:
        original = self._mirror.original(path)
        if original == path or os.path.exists(path):
            return super().get_data(path)
        return bytes(self._mirror.ask("data", original))  # next to a module that is not a package

    def exec_module(self, module: ModuleType) -> None:
        with follower.importing(self.name):
            super().exec_module(module)
        from .._pickling import memmaps  # a program without modules of its own does not need it

        for name, value in list(vars(module).items()):
            memmaps.watch_recreated(f"{self.name}.{name}", value)


def install(mirror: Mirror, names: list[str], directories: list[str]) -> None:
    """Makes this process import the program's modules, and follow its versions. See modules.own_names."""
    modules.inherited = names, directories
    sys.meta_path.insert(0, finder := Finder(names, mirror))
    sys.meta_path += Finder(directories, mirror), _LateFinder(finder, mirror.ask)
    received.follow, received.update = finder.follow, follower.update

    def offer_script(spawn: Any) -> None:
        spawn.get_preparation_data = functools.partial(_with_script, mirror, spawn.get_preparation_data)

    def offer_filesystem(registry: ModuleType) -> None:  # a worker lacks the entry point that does this elsewhere
        registry.register_implementation("mesh", "meshnode.fsspec.MeshFileSystem", clobber=True)

    AfterImport("multiprocessing.spawn", offer_script).install()
    # Waiting for the package itself would bypass the finder that copies it from the program.
    AfterImport("fsspec.registry", offer_filesystem).install()


def _with_script(mirror: Mirror, prepare: Callable[[str], dict[str, Any]], name: str) -> dict[str, Any]:
    """Gives a copy of the program's script to the start methods spawn and forkserver, which run it again."""
    data = prepare(name)
    if not (path := data.get("init_main_from_path")):
        return data
    with contextlib.suppress(OSError), open(path, "rb"):  # os.access does not see a sandbox's rules
        return data
    source = mirror.ask("source", sys.modules["__main__"].__file__)  # empty if no task uses its code
    if source and not re.search(r"(?m)^if .*\b__name__\b", source):
        from ..errors import MeshError  # it imports multiprocessing, which would slow the start of every worker

        raise MeshError(f'spawn and forkserver would run all of {path} again: use if __name__ == "__main__"')
    copy = os.path.join(os.path.dirname(mirror.root), ENVIRONMENT, "script", os.path.basename(path))
    # The copy is in UTF-8, so blank the comments in the first two lines, which can declare another encoding.
    source = re.sub(r"\A(?:[ \t\f]*(?:#.*)?\n){1,2}", lambda lines: "\n" * lines[0].count("\n"), source)
    with mirror.lock:
        mirror.write(copy, 0o400, source.encode())
    return {**data, "init_main_from_path": copy}


class AfterImport:
    """Calls a function when a module has been imported, without causing the import."""

    def __init__(self, name: str, then: Callable[[ModuleType], None]) -> None:
        self._name = name
        self._then = then

    def install(self) -> None:
        if self._name in sys.modules:
            self._then(sys.modules[self._name])
        else:
            sys.meta_path.insert(0, self)

    def find_spec(self, name: str, path: Sequence[str] | None, target: ModuleType | None = None) -> ModuleSpec | None:
        if name != self._name:
            return None
        finders: list[Any] = sys.meta_path
        later = (finder for finder in finders[finders.index(self) + 1 :] if hasattr(finder, "find_spec"))
        spec: ModuleSpec | None = next(filter(None, (finder.find_spec(name, path, target) for finder in later)), None)
        if spec is not None and spec.loader is not None:
            execute = spec.loader.exec_module

            def exec_module(module: ModuleType) -> None:
                execute(module)
                if module.__name__ == name:  # an archive has one loader for all its modules
                    self._then(module)

            spec.loader.exec_module = exec_module  # type: ignore[method-assign]
        return spec
