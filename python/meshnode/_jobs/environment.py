"""A program's packages and files as content of the mesh, for tasks that outlive the program.

The submitting program calls plan and capture, names Environment.content and Environment.file_set in its job's
specification, and ships the Environment with the job. A task passes it to a Provider.
"""

from __future__ import annotations

import os
from collections.abc import Iterable, Mapping
from typing import TYPE_CHECKING, Any, Callable, NamedTuple, NoReturn

from .._files import project_files
from .._files.contents import Archive, FileSet, is_inside
from .._files.lookups import ENVIRONMENT
from .._files.package_cache import Cache, Label, explained
from .._packages import distributions, interpreters, package_choice, package_source
from .._packages.package_source import Catalog
from .._worker import package_finder

if TYPE_CHECKING:
    from .._caller.builds import Build
    from .archives import Archiver

# The directory of a task that has the files argument. A node saves what changes in it with a checkpoint.
WORK = "work"

# The metadata that is sent for an editable installation, which has no archive.
_METADATA = ("METADATA", "PKG-INFO", "entry_points.txt", "top_level.txt")


class Files(NamedTuple):
    """The files argument of a job. Its node places file_set, and a task places the archives itself."""

    directories: Mapping[str, list[str]] = {}  # under each path
    file_set: str = ""
    archives: Mapping[str, Archive] = {}  # by path


class Environment(NamedTuple):
    """The distributions and files that a job's tasks get."""

    catalog: Catalog
    archives: dict[str, Archive]  # by name
    metadata: Mapping[tuple[str, str], str | None] = {}  # of editable distributions, by name and file
    files: Files = Files()
    built: tuple[str, ...] = ()  # the distributions that replace the program's; no other version may be used

    @property
    def content(self) -> list[str]:
        """The CIDs that tasks read through their nodes."""
        return [archive.cid for archive in (*self.archives.values(), *self.files.archives.values())]


def plan(names: list[str], packages: package_source.Source, require: Mapping[str, Any]) -> Build:
    """Returns what the workers need in place of some distributions, their dependencies and this interpreter."""
    from .._caller import builds, listings

    needs = builds.Needs(_needed(names, packages.catalog()), interpreters.offer(), listings.of_environment(), names)
    return builds.for_mesh(needs, require)


def _needed(names: Iterable[str], catalog: Catalog) -> dict[str, distributions.Distribution]:
    return {name: catalog.installed[name] for name in package_choice.closure(names, catalog.installed)}


def capture(
    names: Iterable[str],
    packages: package_source.Source,
    build: Build,
    source: project_files.Source | None = None,
    checkpoint: bool = False,
) -> Environment:
    """Stores distributions with their dependencies, and the paths of a files argument, in the mesh."""
    from .archives import Archiver

    archiver = Archiver()
    catalog = packages.catalog()
    needed = build.apply(_needed(names, catalog))
    sets, metadata = {}, {}
    for name, distribution in needed.items():
        if distribution.kind == distributions.WHEEL:
            sets[name] = package_source.file_set(distribution)
        elif distribution.kind == distributions.EDITABLE:
            metadata.update({(name, file): distributions.read_text(distribution.info, file) for file in _METADATA})
    archives = archiver.store_all(sets)
    files = _store_files(source, archiver, checkpoint) if source and (source.paths or checkpoint) else Files()
    return Environment(catalog._replace(installed=needed), archives, metadata, files, tuple(build.packages))


def _store_files(source: project_files.Source, archiver: Archiver, checkpoint: bool) -> Files:
    """Stores the paths as one set, whose untouched files a slot reuses from task to task, or else one by one."""
    from .._client import api
    from ..errors import MeshError

    sets = {path: source.read(path) for path in source.paths}
    directories = {path: source.directories(path) for path in source.paths}
    home = project_files.home_below(WORK, source.paths)
    placed = [files._replace(prefix=project_files.base(home, path) + "/") for path, files in sets.items()]
    try:
        return Files(directories, archiver.store_together([FileSet.directory(home), *placed]))
    except api.NodeError as e:  # the limit on a set's files applies to each path, but not to their sum
        if checkpoint:  # a node tells inputs from outputs only if it has placed them
            raise MeshError(f"cannot submit a job with checkpoints: {api.with_names(str(e))}") from None
    return Files(directories, "", {path: archiver.store(files) for path, files in sets.items()})


def unavailable(reason: str) -> None:
    """Tells the node that it cannot run this job. The task then runs on another node."""
    os.write(2, f"\nreporter:unavailable:{' '.join(reason.split())}\n".encode(errors="replace"))


def yield_slots() -> None:
    """Lets other work use this task's slots from now on."""
    os.write(2, b"\nreporter:yield\n")


class Provider:
    """Provides an Environment in a task.

    give_up is called if the node cannot get a part of it. It must call unavailable and end the
    task, because the task's own code could catch an exception and continue without the package.
    directory is the task's own.
    """

    def __init__(self, environment: Environment, give_up: Callable[[str], NoReturn], directory: str) -> None:
        self._environment = environment
        self._give_up = give_up
        self._prefix = os.path.join(directory, ENVIRONMENT)
        self._cache = Cache(self._prefix)

    def install(self) -> package_finder.Finder:
        """Makes the distributions importable. Each is unpacked when it is first imported on this node."""
        finder = package_finder.Finder(
            self._environment.catalog, self._cache, self._ask, lambda label, digest: self.site(label.name), self._prefix
        )
        finder.install()
        package_source.unpack_all = finder.provide_all
        return finder

    def site(self, name: str) -> str:
        """Returns the directory with a copy of a distribution that was installed from a wheel."""
        wanted = self._environment.catalog.installed[name]
        label = Label(name, wanted.version)
        return self._fetch(label, self._environment.archives[name], 'install it there and pass env="node"')

    def place_files(self, top: str) -> tuple[str, set[str]]:
        """Completes the files argument below top. Returns the working directory and the directories that were sent."""
        files = self._environment.files
        home = project_files.create_home(top, files.directories)
        for path, archive in files.archives.items():
            self.place(path, archive, home)
        return home, {directory for directories in files.directories.values() for directory in directories}

    def place(self, path: str, archive: Archive, home: str) -> set[str]:
        """Copies the files of a path into home, and returns their names."""
        cached = self._fetch(Label("files", path), archive, project_files.ALTERNATIVE)
        try:
            return project_files.place(cached, path, home)
        except OSError as e:
            self._give_up(f"cannot copy {path}: {e}")

    def _fetch(self, label: Label, archive: Archive, alternative: str) -> str:
        try:
            with explained(f"{label.name} {label.version}", alternative):
                from .._files import transfer  # imported late, since many tasks need no packages

                return transfer.fetch_archive(self._cache, label, archive)
        except Exception as e:
            self._give_up(str(e))

    def _ask(self, request: str, name: str, *args: Any) -> Any:
        """Answers a request that a pool's worker would send to its program."""
        if request == "package_digest":
            return self._environment.archives[name].digest
        if request == "package_metadata":
            return self._metadata(name, *args)
        if request == "package_warning":
            if name in self._environment.built and not self._is_same_release(name, args[0]):
                self._give_up(args[-1])  # the labels os and arch do not tell C libraries apart
            return os.write(2, f"meshnode: warning: {args[-1]}\n".encode(errors="replace"))
        raise LookupError(f"a job cannot answer the request {request}")

    def _is_same_release(self, name: str, version: str) -> bool:
        """Ignores the name of a build, as in 2.1.0+cpu."""
        return self._environment.catalog.installed[name].version.partition("+")[0] == version.partition("+")[0]

    def _metadata(self, name: str, file: str) -> str | None:
        if name not in self._environment.archives or not is_inside(file):
            return self._environment.metadata.get((name, file))
        info = os.path.basename(self._environment.catalog.installed[name].info)
        return distributions.read_text(os.path.join(self.site(name), info), file)
