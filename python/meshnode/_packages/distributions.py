"""Reads the metadata and files of installed distributions.

Programs and workers both use this module. It does not use importlib.metadata, which is slow to
import and parses far more than is needed here.
"""

from __future__ import annotations

import contextlib
import functools
import importlib.machinery
import json
import os
import re
from collections.abc import Iterable
from typing import NamedTuple

from .._files import contents
from .._files.contents import Contents, is_inside

# How a distribution was installed. Only a WHEEL can be copied to another machine.
WHEEL, EDITABLE, CONDA, SYSTEM = "wheel", "editable", "conda", "system"

_SYSTEM_PREFIXES = ("/usr/lib/", "/usr/lib64/", "/nix/store/")

# These files describe one installation. Without them, a wheel has the same digest everywhere.
_INSTALLER_FILES = ("INSTALLER", "RECORD", "REQUESTED", "direct_url.json", "uv_cache.json")

_REQUIREMENT = re.compile(r"([\w.-]+)\s*(?:\[[^]]*\])?([^;]*)(.*)")


class Distribution(NamedTuple):
    """An installed distribution."""

    name: str  # normalized
    version: str
    info: str  # the path of its .dist-info or .egg-info
    kind: str
    modules: tuple[str, ...]  # the top-level names that it provides
    requires: dict[str, bool]  # its dependencies, and whether it restricts the version of each
    tags: tuple[str, ...]  # of its wheel

    @property
    def root(self) -> str:
        """The directory that it is installed in."""
        return os.path.dirname(self.info)

    def __str__(self) -> str:
        return f"{self.name} {self.version}"


def normalize(name: str) -> str:
    return re.sub(r"[-_.]+", "-", name).lower()


def find(directories: Iterable[str]) -> dict[str, str]:
    """Returns the metadata path of each distribution, by name. Earlier directories take precedence."""
    found: dict[str, str] = {}
    for directory in directories:
        try:
            with os.scandir(os.path.abspath(directory)) as listing:
                entries = [entry for entry in listing if entry.name.endswith((".dist-info", ".egg-info"))]
            # An interrupted upgrade can leave the metadata of an older version behind.
            entries.sort(key=lambda entry: (entry.name.endswith(".egg-info"), -entry.stat().st_mtime_ns))
        except OSError:
            continue  # sys.path may name archives and missing directories
        for entry in entries:
            found.setdefault(_name(entry.name), entry.path)
    return found


def read_all(directories: Iterable[str]) -> dict[str, Distribution]:
    """Returns the distributions that find finds."""
    return {name: read(info) for name, info in find(directories).items()}


def read(info: str) -> Distribution:
    """Returns the distribution with the given metadata path."""
    try:
        status = os.stat(info)
    except OSError:
        return _read(info, None)
    return _read(info, (status.st_ino, status.st_ctime_ns))


@functools.lru_cache(maxsize=4096)
def _read(info: str, stamp: object) -> Distribution:
    """Parses a distribution's metadata. A reinstallation changes stamp, which invalidates the cache."""
    metadata = _metadata(info)
    requires = {normalize(match[1]): bool(match[2].strip()) for match in _required(metadata)}
    name, paths = _name(os.path.basename(info)), recorded(info)
    kind = _kind(info, bool(paths))
    if paths and kind != EDITABLE:
        modules = {_module(path) for path in paths}
    else:
        modules = set((read_text(info, "top_level.txt") or name.replace("-", "_")).split())
    version = next(iter(_headers(metadata, "Version")), "unknown")
    tags = tuple(sorted(_headers(read_text(info, "WHEEL") or "", "Tag")))
    return Distribution(name, version, info, kind, tuple(sorted(filter(None, modules))), requires, tags)


def requirements(info: str) -> list[tuple[str, str]]:
    """Returns the name and the whole requirement of each dependency of a distribution."""
    return [(normalize(match[1]), match[0]) for match in _required(_metadata(info))]


def mentioned(info: str) -> set[str]:
    """Returns the names of a distribution's dependencies, on any platform and in any extra."""
    matches = map(_REQUIREMENT.match, _headers(_metadata(info), "Requires-Dist"))
    return {normalize(match[1]) for match in matches if match}


def installer(info: str) -> str:
    """Returns the name of the tool that has installed a distribution, or ""."""
    return (read_text(info, "INSTALLER") or "").strip().partition(" ")[0]


def is_direct(distribution: Distribution) -> bool:
    """Reports whether a distribution was installed from a path or a URL, and not from an index."""
    return read_text(distribution.info, "direct_url.json") is not None


def _metadata(info: str) -> str:
    return read_text(info, "METADATA") or read_text(info, "PKG-INFO") or read_text(*os.path.split(info)) or ""


def _required(metadata: str) -> list[re.Match[str]]:
    """Leaves out extras. Other markers need no evaluation, because only installed dependencies are considered."""
    matches = map(_REQUIREMENT.match, _headers(metadata, "Requires-Dist"))
    return [match for match in matches if match and not re.search(r"\bextra\b", match[3])]


def read_text(directory: str, name: str) -> str | None:
    """Returns the text of a metadata file, or None if it cannot be read."""
    try:
        with open(os.path.join(directory, name), encoding="utf-8", errors="surrogateescape") as file:
            return file.read()
    except OSError:
        return None


def recorded(info: str) -> list[str]:
    """Returns the paths in a distribution's RECORD, except bytecode caches and those outside its root."""
    return list(_recorded(_record_text(info)))


@functools.lru_cache(maxsize=256)
def _recorded(text: str) -> list[str]:
    """Reading a RECORD again takes far less time than parsing it."""
    return sorted(filter(is_inside, _parse_record(text)))


def recorded_outside(info: str) -> list[str]:
    """Returns the absolute paths of what a distribution has installed outside its root."""
    return sorted(os.path.normpath(os.path.join(info, "..", path)) for path in _record(info) if not is_inside(path))


def checksums(info: str) -> dict[str, str]:
    """Returns the hash with which each of the recorded files was installed, such as "sha256=...", or ""."""
    return {path: checksum for path, checksum in _record(info).items() if is_inside(path)}


def edited_sources(distribution: Distribution) -> list[str]:
    """Returns the Python files that have changed since their installation. It reads only those newer than RECORD."""
    import base64  # imported late, since only a build needs them
    import hashlib

    edited = []
    for path, checksum in checksums(distribution.info).items():
        if not path.endswith(".py") or not checksum.startswith("sha256="):
            continue
        source = os.path.join(distribution.root, path)
        try:
            if os.path.getmtime(source) < os.path.getmtime(os.path.join(distribution.info, "RECORD")):
                continue
            with open(source, "rb") as file:
                digest = hashlib.sha256(file.read()).digest()
        except OSError:  # people remove tests to save space
            continue
        if checksum.rstrip("=") != "sha256=" + base64.urlsafe_b64encode(digest).decode().rstrip("="):
            edited.append(path)
    return edited


def _record(info: str) -> dict[str, str]:
    return _parse_record(_record_text(info))


def _record_text(info: str) -> str:
    """Poetry records the files of an editable installation by their absolute paths."""
    text, root = read_text(info, "RECORD") or "", os.path.dirname(info)
    return f"\n{text}".replace(f"\n{root}/", "\n")[1:]


def _parse_record(text: str) -> dict[str, str]:
    paths = {}
    for line in text.splitlines():
        path, *fields = line.rsplit(",", 2)
        if path.startswith('"'):
            path = path[1:-1].replace('""', '"')
        if path and "__pycache__/" not in path:
            paths[os.path.normpath(path)] = fields[0] if fields else ""
    return paths


def portable(distribution: Distribution) -> list[str]:
    """Returns the recorded paths, except for those that describe this installation."""
    omitted = {f"{os.path.basename(distribution.info)}/{name}" for name in _INSTALLER_FILES}
    paths = [path for path in recorded(distribution.info) if path not in omitted]
    if not paths:
        raise FileNotFoundError(f"{distribution.info} has been removed")
    return paths


def record_of(paths: Iterable[str]) -> str:
    """Returns a RECORD for the copy of a distribution, from which importlib.metadata lists its files."""
    return "".join('"{}",,\n'.format(path.replace('"', '""')) for path in sorted(paths))


def read_contents(distribution: Distribution, memos: str) -> Contents:
    """Returns a distribution's files and digest. The hashes in RECORD would miss a file that was edited."""
    return contents.read(distribution.root, portable(distribution), memos, distribution.name)


def is_system(path: str) -> bool:
    """Reports whether the system's package manager owns a path."""
    return path.startswith(_SYSTEM_PREFIXES)


def added_directories(pth: str) -> list[str]:
    """Returns the directories that a .pth file adds to sys.path."""
    lines = (read_text(*os.path.split(pth)) or "").splitlines()
    paths = (os.path.normpath(os.path.join(pth, "..", line.rstrip())) for line in lines if line.strip())
    return [path for path in paths if os.path.isdir(path)]


def _name(info: str) -> str:
    return normalize(info.rpartition(".")[0].partition("-")[0])


def _headers(text: str, name: str) -> list[str]:
    return [value.strip() for value in re.findall(rf"(?m)^{name}:(.*)", text.partition("\n\n")[0])]


def _module(path: str) -> str:
    """Returns the top-level module that a file belongs to, or ""."""
    first, slash, _ = path.partition("/")
    name, dot, suffix = first.partition(".")
    if slash:
        return "" if dot else name
    return name if dot + suffix in importlib.machinery.all_suffixes() or suffix.endswith(".so") else ""


def _kind(info: str, has_record: bool) -> str:
    with contextlib.suppress(ValueError, LookupError, TypeError):
        if json.loads(read_text(info, "direct_url.json") or "{}")["dir_info"]["editable"]:
            return EDITABLE
    tool = installer(info)
    if tool == "conda":
        return CONDA
    if not has_record or tool in ("debian", "dpkg", "rpm") or is_system(info):
        return SYSTEM
    return WHEEL
