"""The program's installed packages, as it describes and sends them to workers (see package_finder)."""

from __future__ import annotations

import functools
import importlib.machinery
import os
import threading
from collections.abc import Container, Iterator
from typing import Any, Callable, NamedTuple

from .._files.contents import FileSet, is_inside, memos
from .._system.output import report_once
from .._wire.link import Link
from . import bytecode, distributions, modules, wheel_tags
from .distributions import Distribution

# The values of the env argument.
CALLER, NODE = "caller", "node"


class Catalog(NamedTuple):
    """The distributions that a program offers to its workers."""

    platform: wheel_tags.Platform
    installed: dict[str, Distribution]
    builds: bool = False  # whether the program answers requests for builds for other platforms


# In a worker: its program's catalog and the link to it. The worker's own workers use the same.
inherited: tuple[Catalog, Link] | None = None

# In a job's task: puts all of the job's distributions on sys.path, so that the task can offer them.
unpack_all: Callable[[], None] | None = None


def uses_copies() -> bool:
    """Reports whether this process uses another program's packages, which its interpreter alone lacks."""
    return inherited is not None or unpack_all is not None


def check_env(env: str) -> str:
    """Returns env if it is valid."""
    if env not in (CALLER, NODE):
        raise ValueError(f'env must be "{CALLER}" or "{NODE}", not {env!r}')
    return env


class Source:
    """Answers the package requests of one pool's workers.

    It reads the list of distributions and the state of each one's files once, so that all those
    workers get the same versions.
    """

    def __init__(self, only: Container[str] | None = None) -> None:
        """With only, it may leave out the distributions with other names."""
        self._only = only
        self._lock = threading.Lock()  # a pool can have two sessions
        self._catalog: Catalog | None = None
        self._sets: dict[str, FileSet] = {}
        self.builds: dict[str, Distribution] = {}  # for other platforms; requests name them by their info

    def catalog(self) -> Catalog:
        if inherited is not None:
            return inherited[0]
        if unpack_all is not None:
            unpack_all()
        with self._lock:
            if self._catalog is None:
                self._catalog = Catalog(wheel_tags.current(), _scan(self._only))
            return self._catalog

    def requests(self, offer: Callable[[FileSet], str]) -> dict[str, Callable[..., Any]]:
        """Returns the handlers of the workers' requests. offer makes a set available, and returns its digest."""
        handlers: dict[str, Callable[..., Any]] = {
            "package_digest": lambda link, name: offer(self.read(name)),
            "package_metadata": self._metadata,
            "package_warning": _warn,
        }
        if inherited is not None:
            return {kind: functools.partial(_forward, inherited[1], kind) for kind in handlers}
        return handlers

    def _distribution(self, name: str) -> Distribution:
        return self.builds.get(name) or self.catalog().installed[name]

    def read(self, name: str) -> FileSet:
        """Returns the files of a distribution."""
        distribution = self._distribution(name)
        with self._lock:
            if name not in self._sets:
                self._sets[name] = file_set(distribution)
            return self._sets[name]

    def _metadata(self, link: Link, name: str, file: str) -> str | None:
        info = self._distribution(name).info
        return distributions.read_text(info, file) if is_inside(file) else None


def file_set(distribution: Distribution) -> FileSet:
    """Returns the current files of a distribution."""
    found = distributions.read_contents(distribution, memos())

    def generated() -> Iterator[tuple[str, bytes]]:
        record = distributions.record_of(file.path for file in found.files)
        yield f"{os.path.basename(distribution.info)}/RECORD", record.encode(errors="surrogateescape")
        yield from bytecode.compiled(distribution)

    return FileSet(str(distribution), distribution.root, found, generated=generated)


def _scan(only: Container[str] | None = None) -> dict[str, Distribution]:
    """Returns the installed distributions."""
    library = os.path.dirname(os.__file__)
    standard = [library, os.path.join(library, "lib-dynload")]
    installed = {}
    for name, info in distributions.find(modules.sites()).items():
        if name not in modules.BUNDLED and (only is None or name in only):
            found = distributions.read(info)
            # The standard library hides a backport of one of its modules.
            names = (m for m in found.modules if not importlib.machinery.PathFinder.find_spec(m, standard))
            installed[name] = found._replace(modules=tuple(m for m in names if m not in modules.BUNDLED))
    return installed


def _forward(parent: Link, kind: str, link: Link, *args: Any) -> Any:
    return parent.ask(kind, *args)


def _warn(link: Link, name: str, version: str, text: str) -> None:
    report_once(("package", name, version), f"warning: {text}")
