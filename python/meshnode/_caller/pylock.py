"""Has uv resolve packages for a platform, and install them one by one.

Both steps use the format of PEP 751, pylock.toml, in which an entry names the exact files of a package. So no index
is asked between the two, and uv alone reads requirements, indexes and markers. Only text that uv wrote is split here.
"""

from __future__ import annotations

import contextlib
import glob
import json
import os
import re
import sys
import tempfile
import urllib.parse
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from .._packages import distributions, wheel_tags
from .._packages.distributions import Distribution
from .._packages.wheel_tags import Platform
from . import downloads, uv_command
from .downloads import UnavailableError

_HEADER = 'lock-version = "1.0"\ncreated-by = "uv"\n'
_TABLE = "\n[[packages]]\n"

_MARKER = re.compile(r"(?m)^marker = .*\n")
_PATH = re.compile(r'(?<=\bpath = )"(?:[^"\\]|\\.)*"')
_FILE_URL = re.compile(r'\burl = "file://([^"]*)"')
_INDEX_WITH_LOGIN = re.compile(r"(?m)^--(?:index-url|extra-index-url|find-links) (https?://[^/\s]*@\S*)")
_FIRST_LINE = re.compile(rb"#!(/bin/sh\n'''exec'.*\n' '''|.*)")

# An entry that has only a marker. A dry run does not look for its wheel.
_QUESTION = """name = "entry{0}"
version = "0"
wheels = [{{ path = "entry{0}-0-py3-none-any.whl", hashes = {{ sha256 = "{1}" }} }}]
"""


class Entry(NamedTuple):
    """A package of a pylock.toml. Entries with equal texts have the same files."""

    name: str
    version: str  # "" for a directory
    text: str  # its table, with absolute paths and without a marker

    def has(self, key: str) -> bool:
        """Reports whether it has a source of a kind: wheels, sdist, archive, vcs or directory."""
        return f"\n{key} = " in self.text

    def is_from_index(self) -> bool:
        return self.has("wheels") or self.has("sdist")

    def hashes(self) -> list[str]:
        return re.findall(r'sha256 = "(\w+)"', self.text)

    def __str__(self) -> str:
        return f"{self.name} {self.version}".strip()


class Access(NamedTuple):
    """What uv needs to log in to the indexes of some entries, whose URLs have no credentials."""

    directory: str | None = None  # its configuration names them
    indexes: str = ""  # further URLs with logins, separated by spaces


def select(lock: str, directory: str, platform: Platform) -> dict[str, Entry]:
    """Returns the entries of a pylock.toml in a directory that apply on a platform, by name."""
    tables = lock.split(_TABLE)[1:]
    markers = {i: marker[0] for i, table in enumerate(tables) if (marker := _MARKER.search(table))}
    applying = _evaluate(markers, platform) if markers else set()
    entries = (_entry(table, directory) for i, table in enumerate(tables) if i not in markers or i in applying)
    selected: dict[str, Entry] = {}
    for entry in entries:
        if selected.setdefault(entry.name, entry) != entry:
            raise UnavailableError(f"it has two builds of {entry.name}")
    return selected


def _evaluate(markers: dict[int, str], platform: Platform) -> set[int]:
    questions = [marker + _QUESTION.format(i, "0" * 64) for i, marker in markers.items()]
    with _written(questions) as path:
        empty = os.path.join(os.path.dirname(path), "empty")
        answer = uv_command.run_for(platform, ["install", "--dry-run", "--offline", "--target", empty, "-r", path])
    return {int(i) for i in re.findall(r"\bentry(\d+)==0", answer.stderr)}


def _entry(table: str, directory: str) -> Entry:
    def absolute(path: re.Match[str]) -> str:
        return json.dumps(os.path.abspath(os.path.join(directory, json.loads(path[0]))), ensure_ascii=False)

    fields = dict(re.findall(r'(?m)^(name|version) = "(.*)"', table))
    text = _PATH.sub(absolute, _MARKER.sub("", table)).strip()
    return Entry(distributions.normalize(fields["name"]), fields.get("version", ""), text)


def resolve(arguments: Sequence[str], platform: Platform, directory: str | None = None) -> dict[str, Entry]:
    """Returns what uv pip compile selects for a platform. Without a network, it uses uv's cache."""
    lock = _compile(["--format", "pylock.toml", *arguments], platform, directory)
    return select(lock, directory or os.getcwd(), platform)


def logins(arguments: Sequence[str], platform: Platform, directory: str | None = None) -> Access:
    """Returns the access to the indexes that the same arguments name."""
    options = _compile(["--emit-index-url", "--emit-find-links", *arguments], platform, directory)
    return Access(directory, " ".join(_INDEX_WITH_LOGIN.findall(options)))


def _compile(arguments: list[str], platform: Platform, directory: str | None) -> str:
    command = ["compile", "--quiet", "--no-header", *arguments]
    with downloads.clean_builds() as variables:
        try:
            return uv_command.run_for(platform, command, directory, **variables).stdout
        except UnavailableError:
            with contextlib.suppress(UnavailableError):
                return uv_command.run_for(platform, [*command, "--offline"], directory, **variables).stdout
            raise


def install(entry: Entry, worker: Platform, access: Access, is_compiled: bool = False) -> Distribution:
    """Returns a worker's build of an entry, in a download that is arranged like a virtual environment."""
    if entry.has("directory"):
        raise UnavailableError("it is a local directory, which is not installed here")
    command = ["install", "--quiet"]
    if is_compiled or entry.has("wheels"):  # its source would be compiled for this machine
        command += ["--only-binary", ":all:"]
    local_files = _local_files(entry)
    if local_files and entry.has("wheels"):  # uv 0.7 would take a rebuilt wheel from its cache
        command.append("--no-cache")
    variables = {"UV_EXTRA_INDEX_URL": access.indexes} if access.indexes else {}

    def fill(directory: str, final: str) -> None:
        with _written([entry.text]) as path:
            uv_command.run_for(worker, [*command, "--prefix", directory, "-r", path], access.directory, **variables)
        _detach_scripts(os.path.join(directory, "bin"))

    prefix = downloads.obtain(str(entry), worker, ascii([entry.text, local_files]), fill)
    built = distributions.read_all(glob.glob(f"{glob.escape(prefix)}/lib*/*/site-packages")).get(entry.name)
    if built is None or not wheel_tags.supports(worker, wheel_tags.current(), built.tags):
        raise UnavailableError("uv found no build that the node can run")
    return built


def _local_files(entry: Entry) -> list[tuple[int, int]]:
    """Identifies the current content of an entry's local files, which may be rebuilt under the same names."""
    paths = [*map(json.loads, _PATH.findall(entry.text)), *map(urllib.parse.unquote, _FILE_URL.findall(entry.text))]
    return [(status.st_size, status.st_ctime_ns) for status in map(os.stat, filter(os.path.exists, paths))]


def _detach_scripts(directory: str) -> None:
    """Makes the scripts that name this machine's Python use the one in PATH."""
    for path in glob.glob(f"{glob.escape(directory)}/*"):
        if not os.path.isfile(path):
            continue
        with open(path, "rb") as file:
            text = file.read() if file.peek(2).startswith(b"#!") else b""
        first = _FIRST_LINE.match(text)
        if first and os.fsencode(sys.executable) in first[0]:
            with open(path, "wb") as rewritten:  # uv wrote this file, so it is no link into uv's cache
                rewritten.write(b"#!/usr/bin/env python" + text[first.end() :])


@contextlib.contextmanager
def _written(tables: list[str]) -> Iterator[str]:
    with tempfile.TemporaryDirectory() as scratch:
        path = os.path.join(scratch, "pylock.toml")
        with open(path, "w", encoding="utf-8") as file:
            file.write(_TABLE.join([_HEADER, *tables]))
        yield path
