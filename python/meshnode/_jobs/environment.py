"""A program's packages and files as content of the mesh, for tasks that outlive the program.

The submitting program calls capture, names Environment.content in its job's specification, and
ships the Environment with the job. A task passes it to a Provider, which answers the requests that
a pool worker sends to its caller.
"""

from __future__ import annotations

import functools
import os
from collections.abc import Iterable, Iterator
from typing import Any, Callable, NamedTuple, NoReturn

from .._files import project_files, transfer
from .._files.contents import File, is_inside
from .._files.package_cache import Cache, Download, Label
from .._packages import distributions, package_choice, package_source
from .._packages.package_source import Catalog
from .._wire.link import Link
from .._worker import package_finder

# The prefixes of a worker's requests.
_PACKAGE, _PROJECT = "package", "project"

# The metadata that is sent for an editable installation, which has no archive.
_METADATA = ("METADATA", "PKG-INFO", "entry_points.txt", "top_level.txt")


class Archive(NamedTuple):
    digest: str  # names its entry in a node's cache
    cid: str


class Environment(NamedTuple):
    """The distributions and files that a job's tasks get."""

    catalog: Catalog
    archives: dict[tuple[str, str], Archive]  # by request prefix, and name or path
    metadata: dict[tuple[str, str], str | None]  # of editable distributions, by name and file
    directories: dict[str, list[str]]  # under each path of the files argument

    @property
    def content(self) -> list[str]:
        """The CIDs that the job must retain."""
        return [archive.cid for archive in self.archives.values()]


def installed() -> Catalog:
    """Returns all of this program's distributions."""
    return package_source.Source(transfer.Sender()).catalog()


def capture(names: Iterable[str], files: tuple[str, ...] = ()) -> Environment:
    """Stores distributions with their dependencies, and paths from project_files.check, in the mesh."""
    catalog, sender = installed(), transfer.Sender()
    needed = {name: catalog.installed[name] for name in package_choice.closure(names, catalog.installed)}
    environment = Environment(catalog._replace(installed=needed), {}, {}, {})
    ask = _asker(sender, files)
    for name, distribution in needed.items():
        if distribution.kind == distributions.WHEEL:
            environment.archives[_PACKAGE, name] = _store(sender, files, ask, _PACKAGE, name)
        elif distribution.kind == distributions.EDITABLE:
            environment.metadata.update({(name, file): ask("package_metadata", name, file) for file in _METADATA})
    for path in files:
        environment.archives[_PROJECT, path] = _store(sender, files, ask, _PROJECT, path)
        environment.directories[path] = ask("project_directories", path)
    return environment


def _asker(sender: transfer.Sender, files: tuple[str, ...]) -> Callable[..., Any]:
    """Returns a function that answers requests as the caller of a new pool would."""
    handlers = {**package_source.Source(sender).requests(), **project_files.Source(files, sender).requests()}
    link = Link(lambda part: None, {})
    return lambda kind, *args: handlers[kind](link, *args)


def _store(sender: transfer.Sender, files: tuple[str, ...], ask: Callable[..., Any], kind: str, name: str) -> Archive:
    from ..errors import MeshError
    from . import archives

    digest = ask(f"{kind}_digest", name)

    def check() -> None:
        if _asker(sender, files)(f"{kind}_digest", name) != digest:
            raise MeshError(f"{name} changed while it was being sent: submit the job again")

    def piece(offset: int) -> bytes:
        return bytes(ask(f"{kind}_piece", name, offset, "the mesh"))

    return Archive(digest, archives.store(digest, lambda: ask(f"{kind}_files", name), piece, check))


def unavailable(reason: str) -> None:
    """Tells the node that it cannot run this job. The task then runs on another node."""
    os.write(2, f"\nreporter:unavailable:{' '.join(reason.split())}\n".encode(errors="replace"))


class Provider:
    """Provides an Environment in a task.

    give_up is called if the node cannot get a part of it. It must call unavailable and end the
    task, because the task's own code could catch an exception and continue without the package.
    """

    def __init__(self, environment: Environment, give_up: Callable[[str], NoReturn]) -> None:
        self._environment = environment
        self._give_up = give_up
        self._cache = _Cache(Cache.of_node().root, give_up)
        self._pieces: Iterator[bytes] = iter(())

    def install(self) -> package_finder.Finder:
        """Makes the distributions importable. Each is unpacked when it is first imported on this node."""
        finder = package_finder.Finder(self._environment.catalog, self._cache, self.ask)
        finder.install()
        package_source.unpack_all = finder.provide_all
        return finder

    def site(self, name: str) -> str:
        """Returns the directory with a copy of a distribution that was installed from a wheel."""
        wanted = self._environment.catalog.installed[name]
        label = Label(name, wanted.version, os.path.basename(wanted.info))
        download = functools.partial(transfer.download, self.ask, _PACKAGE, name)
        return self._cache.provide(label, self._environment.archives[_PACKAGE, name].digest, download)

    def place_files(self, top: str) -> tuple[str, set[str]]:
        """Copies the paths of the files argument below top, and returns the working directory and the entries."""
        try:
            home = project_files.create_home(top, paths := self._environment.directories)
            return home, {entry for path in paths for entry in project_files.place(path, home, self.ask)}
        except Exception as e:
            self._give_up(str(e))

    def ask(self, request: str, *args: Any) -> Any:
        """Answers a request of package_finder or project_files."""
        kind, _, what = request.partition("_")
        if what == "digest":
            return self._environment.archives[kind, args[0]].digest
        if what == "files":
            return self._open(self._environment.archives[kind, args[0]].cid)
        if what == "piece":  # they are requested in order
            return next(self._pieces)
        if what == "directories":
            return self._environment.directories[args[0]]
        if what == "metadata":
            return self._metadata(*args)
        if what == "warning":
            return os.write(2, f"meshnode: warning: {args[-1]}\n".encode(errors="replace"))
        raise LookupError(f"a job cannot answer the request {request}")

    def _open(self, cid: str) -> list[File]:
        from . import archives  # imported late, since most tasks find everything in the cache

        files, self._pieces = archives.read(cid)
        return files

    def _metadata(self, name: str, file: str) -> str | None:
        if (_PACKAGE, name) not in self._environment.archives or not is_inside(file):
            return self._environment.metadata.get((name, file))
        info = os.path.basename(self._environment.catalog.installed[name].info)
        return distributions.read_text(os.path.join(self.site(name), info), file)


class _Cache(Cache):
    def __init__(self, root: str, give_up: Callable[[str], NoReturn]) -> None:
        super().__init__(root)
        self._give_up = give_up

    def provide(self, label: Label, digest: str, download: Download) -> str:
        try:
            with transfer.explained(f"{label.name} {label.version}", 'install it there and pass env="node"'):
                return super().provide(label, digest, download)
        except Exception as e:
            self._give_up(str(e))
