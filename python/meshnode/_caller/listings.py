"""Asks a project's own tool which packages it would install on a worker.

A listing is a lock or a requirements file. An installation records neither its index nor what other platforms need,
and a public index may have unrelated packages of the same names.
"""

from __future__ import annotations

import functools
import os
import re
import shutil
import sys
import tempfile
import threading
from collections.abc import Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

from .._packages import distributions, modules, wheel_tags
from .._packages.distributions import Distribution
from .._packages.wheel_tags import Platform
from .._system.output import report_once
from . import downloads, pylock, uv_command
from .downloads import UnavailableError
from .pylock import Access, Entry

# The exports that run at once. Poetry and PDM take about a second to start.
_PARALLEL = 4


class Resolution(NamedTuple):
    """What a listing installs on this machine and on a worker, by name. Resolution() is that of no listing."""

    title: str = ""
    here: Mapping[str, Entry] = {}
    there: Mapping[str, Entry] = {}
    locked: frozenset[str] = frozenset()  # the names in a lock, in whichever extra or group
    access: Access = Access()

    def covers(self, own: Distribution) -> bool:
        """Reports whether the listing accounts for an installed distribution, and so decides what workers get."""
        entry = self.here.get(own.name)
        if entry is None or own.kind == distributions.EDITABLE or entry.has("directory"):
            return False
        if own.name not in self.locked:  # the listing may have been resolved to newer versions since
            return True
        return entry.version == own.version and not (entry.is_from_index() and distributions.is_direct(own))

    def additions(self) -> dict[str, Entry]:
        """Returns the packages that only the worker's platform needs."""
        return {name: entry for name, entry in self.there.items() if name not in self.here}


class Listing:
    """The file that an environment was installed from. It is safe for concurrent use.

    flags are those of uv for the extras and groups that the user has named.
    """

    def __init__(self, path: str, flags: Sequence[str] = ()) -> None:
        self.path = os.path.abspath(path)
        self.directory, self.title = os.path.split(self.path)
        self.flags = list(flags)
        self._lock = threading.Lock()
        self._resolutions: dict[Platform, Resolution] = {}

    def resolve(self, worker: Platform) -> Resolution:
        """Raises UnavailableError, whose message names the listing, if its tool cannot answer."""
        with self._lock:
            if worker not in self._resolutions:
                try:
                    self._resolutions[worker] = self._resolve(worker)
                except UnavailableError as e:
                    raise UnavailableError(f"{self.title} cannot be followed for that platform: {e}") from None
            return self._resolutions[worker]

    def _resolve(self, worker: Platform) -> Resolution:
        raise NotImplementedError


class Requirements(Listing):
    """A requirements file, a script with a PEP 723 block, or a pyproject.toml without a lock."""

    def _resolve(self, worker: Platform) -> Resolution:
        arguments = [self.path, *self.flags]
        directory = self.directory if self.title == "pyproject.toml" else None  # as when it was installed
        here, there = (pylock.resolve(arguments, platform, directory) for platform in (wheel_tags.current(), worker))
        return Resolution(self.title, here, there, access=pylock.logins(arguments, worker, directory))


class Lock(Listing):
    """A lock. No tool records which extras and groups it has installed, so those are inferred.

    One counts if it adds packages on this machine, and the environment has all of them.
    """

    @functools.cached_property
    def text(self) -> str:
        return distributions.read_text(self.directory, self.title) or ""

    def _options(self) -> list[str]:
        """Returns the tool's flag for each extra and group."""
        raise NotImplementedError

    def _export(self, options: Sequence[str], platform: Platform) -> dict[str, Entry]:
        raise NotImplementedError

    def _access(self, options: Sequence[str], platform: Platform) -> Access:
        return Access(self.directory)

    def _resolve(self, worker: Platform) -> Resolution:
        options = self._installed_options(self._options())
        try:
            here, there = (self._export(options, platform) for platform in (wheel_tags.current(), worker))
        except UnavailableError as e:
            if len(options) < 2:
                raise
            choice = "if those conflict, name one in your command, as in uv run --extra NAME"
            raise UnavailableError(f"{e} (your environment fits {' '.join(options)}; {choice})") from None
        if options:
            note = f"for {worker}, {self.title} is installed with {' '.join(options)}, as your environment is"
            report_once(note, note)
        names = frozenset(map(distributions.normalize, re.findall(r'(?m)^name = "(.+)"', self.text)))
        return Resolution(self.title, here, there, names, self._access(options, worker))

    @functools.cached_property
    def versions(self) -> dict[str, str]:
        """The version of each installed distribution."""
        return {name: d.version for name, d in distributions.read_all(modules.sites()).items()}

    def _installed_options(self, options: list[str]) -> list[str]:
        here = wheel_tags.current()
        base = self._export([], here)

        def additions(option: str) -> list[Entry]:
            try:
                return [entry for name, entry in self._export([option], here).items() if base.get(name) != entry]
            except UnavailableError:  # it conflicts with one of the user's flags, or is not for this machine
                return []

        with ThreadPoolExecutor(_PARALLEL) as threads:
            added = dict(zip(options, threads.map(additions, options)))
        present = {o: own for o, own in added.items() if own and all(entry.name in self.versions for entry in own)}

        # Another version does not count against an option, unless a further one has the installed version.
        def differs(entry: Entry) -> bool:
            return entry.version not in ("", self.versions[entry.name])

        explained = {entry.name for own in present.values() for entry in own if not differs(entry)}
        return [o for o, own in present.items() if not any(differs(e) and e.name in explained for e in own)]


class UvLock(Lock):
    """A uv.lock, or the lock of a script."""

    def _members(self) -> list[str]:
        """Returns the flags for the installed members of a workspace. Its root counts if that cannot be installed."""
        listed = re.search(r"(?m)^\[manifest\]\nmembers = \[([^]]*)\]", self.text)
        members = re.findall(r'"(.+?)"', listed[1]) if listed else []
        root = re.findall(r'(?m)^name = "(.+)"\n(?:version = .*\n)?source = \{ virtual = "\." \}', self.text)
        installed = [name for name in members if name in self.versions or name in root]
        if members and len(installed) in (0, len(members)):
            return ["--all-packages"]
        return [f"--package={name}" for name in installed]

    def _options(self) -> list[str]:
        packages = self.text.split("\n[[package]]\n")
        own = [package for package in packages if re.search(r"(?m)^source = \{ (editable|virtual) ", package)]
        extras = {key for package in own for key in _keys(package, "package.optional-dependencies")}
        groups = {key for package in own for key in _keys(package, "package.dev-dependencies")}
        groups.update(_keys(self.text, "manifest.dependency-groups"))
        return [*(f"--extra={name}" for name in sorted(extras)), *(f"--group={name}" for name in sorted(groups))]

    def _export(self, options: Sequence[str], platform: Platform) -> dict[str, Entry]:
        scope = ["--no-default-groups", *self._members(), *self.flags, *options]
        if self.title != "uv.lock":
            scope = ["--script", self.path.removesuffix(".lock")]
        command = ["export", "--quiet", "--frozen", "--offline", "--format", "pylock.toml", "--python", sys.executable]
        return pylock.select(uv_command.run([*command, *scope], self.directory).stdout, self.directory, platform)


class ExportedLock(Lock):
    """A lock whose tool exports a requirements file. Its hashes tell which index a package must come from."""

    program = ""

    def __init__(self, path: str, flags: Sequence[str] = ()) -> None:
        super().__init__(path)
        self._scratch = tempfile.TemporaryDirectory()
        self._files: dict[tuple[str, ...], str] = {}

    def _command(self, options: Sequence[str], output: str) -> None:
        raise NotImplementedError

    def _arguments(self, options: Sequence[str]) -> list[str]:
        """Returns the arguments of uv pip compile, which start with the exported file."""
        if not shutil.which(self.program):
            raise UnavailableError(f"{self.program} is not in PATH")
        if tuple(options) not in self._files:
            output = os.path.join(tempfile.mkdtemp(dir=self._scratch.name), "requirements.txt")
            self._command(options, output)
            self._files[tuple(options)] = output
        return [self._files[tuple(options)], "--no-deps", "--index-strategy", "unsafe-first-match"]

    def _export(self, options: Sequence[str], platform: Platform) -> dict[str, Entry]:
        arguments = self._arguments(options)
        entries = pylock.resolve(arguments, platform, self.directory)
        exported = distributions.read_text(*os.path.split(arguments[0])) or ""
        for entry in entries.values():
            if entry.is_from_index() and not any(digest in exported for digest in entry.hashes()):
                raise UnavailableError(f"the first index that has {entry} has none of the locked files")
        return entries

    def _access(self, options: Sequence[str], platform: Platform) -> Access:
        return pylock.logins(self._arguments(options), platform, self.directory)


class PoetryLock(ExportedLock):
    program = "poetry"

    def _options(self) -> list[str]:
        project = distributions.read_text(self.directory, "pyproject.toml") or ""
        groups = {*_groups(self.text), *re.findall(r"(?m)^\[tool\.poetry\.group\.([\w-]+)", project)} - {"main"}
        return [
            *(f"--extras={name}" for name in _keys(self.text, "extras")),
            *(f"--with={name}" for name in sorted(groups)),
        ]

    def _command(self, options: Sequence[str], output: str) -> None:
        command = [self.program, "--no-interaction", "export", "--with-credentials", "--output", output, *options]
        try:
            downloads.run(command, {}, self.directory)
        except UnavailableError as e:
            raise UnavailableError(f"{e} (Poetry 2 exports only after poetry self add poetry-plugin-export)") from None


class PdmLock(ExportedLock):
    program = "pdm"

    def _options(self) -> list[str]:
        return [f"--group={name}" for name in sorted(_groups(self.text) - {"default"})]

    def _command(self, options: Sequence[str], output: str) -> None:
        others = [option.replace("--group", "--without", 1) for option in self._options() if option not in options]
        command = [self.program, "export", "--expandvars", "--output", output, *options, *others]
        downloads.run(command, {"PDM_PYTHON": sys.executable, "PDM_CHECK_UPDATE": "false"}, self.directory)


# The locks of a project in their order of precedence, and the first word of the file INSTALLER that each tool writes.
_LOCKS: Sequence[tuple[str, type[Lock], str]] = (
    ("uv.lock", UvLock, "uv"),
    ("poetry.lock", PoetryLock, "Poetry"),
    ("pdm.lock", PdmLock, "pdm"),
)


def named(path: str, flags: Sequence[str] = ()) -> Listing:
    """Returns the listing in a file."""
    for name, kind, _ in _LOCKS:
        if os.path.basename(path) == name:
            return kind(path, flags)
    return UvLock(f"{path}.lock") if os.path.exists(f"{path}.lock") else Requirements(path, flags)


def of_environment(flags: Sequence[str] = ()) -> Listing | None:
    """Returns the lock of this program's environment, if it has one.

    That is beside the environment. Poetry and PDM also keep environments elsewhere, which are used within the project.
    """
    if sys.prefix == sys.base_prefix:
        return None
    installers = {distributions.installer(info) for info in distributions.find(modules.sites()).values()}
    beside = Path(sys.prefix).parent
    candidates = [(beside, name) for name, _, tool in _LOCKS if tool in installers]
    candidates += [(beside, name) for name, _, _ in _LOCKS[:1]]  # uv follows its lock in any environment
    for directory in (Path.cwd(), *Path.cwd().parents):
        candidates += [(directory, name) for name, _, tool in _LOCKS[1:] if tool in installers]
    paths = (str(directory / name) for directory, name in candidates)
    return next((named(path, flags) for path in paths if os.path.exists(path)), None)


def _keys(text: str, table: str) -> list[str]:
    """Returns the keys of a table in a lock, whose tool writes each at the start of a line."""
    body = text.partition(f"\n[{table}]\n")[2].partition("\n[")[0]
    return re.findall(r'(?m)^"?([\w.-]+)"? = ', body)


def _groups(text: str) -> set[str]:
    return {name for line in re.findall(r"(?m)^groups = \[([^]]*)\]", text) for name in re.findall(r'"(.+?)"', line)}
