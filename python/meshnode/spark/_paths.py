"""Resolves Spark's paths to local files or to files of the shared tree."""

from __future__ import annotations

import errno
import fnmatch
import os
import posixpath
import re
import stat
from collections.abc import Iterator
from typing import NamedTuple, Union

from .._client import api
from .._files import credentials, local_files

Path = Union[str, "os.PathLike[str]"]

_SCHEME = re.compile(r"(mesh|file):/*|(\w[\w+.-]+)://")
_SEPARATOR = re.compile(r",(?![^{]*\})")  # a comma outside of braces
_BRACES = re.compile(r"\{([^{}]*,[^{}]*)\}")
_SURROGATE = re.compile("[\ud800-\udfff]")  # stands for a byte that is not UTF-8
_WILDCARD = re.compile(r"[*?[]")

# How the user sends a credential.
ADD_BY_NAME = "pass its own path to addFile"


class Location(NamedTuple):
    path: str  # absolute
    shared: bool  # whether it is in the shared tree

    def __str__(self) -> str:
        return f"mesh:/{self.path}" if self.shared else f"file:{self.path}"

    def child(self, name: str) -> Location:
        return self._replace(path=posixpath.join(self.path, name))

    def as_input(self) -> str:
        """Returns the name of a job's input. The node takes a path of the shared tree for a pattern."""
        if _SURROGATE.search(self.path):
            raise ValueError(f"the name {os.fsencode(self.path)!r} is not UTF-8: rename the file")
        return "mesh:" + re.sub(r"[*?[\\]", r"\\\g<0>", self.path) if self.shared else self.path


class Entry(NamedTuple):
    location: Location
    is_directory: bool
    size: int
    cid: str = ""  # of a shared file


def locate(path: Path) -> Location:
    text = os.fspath(path)
    scheme = _SCHEME.match(text)
    if not text:
        raise ValueError("a path must not be empty")
    if scheme is None:
        return Location(local_files.absolute(text), False)
    if scheme[2]:
        raise NotImplementedError(
            f"{scheme[0]} paths are not supported: copy the data with meshnode put and use a mesh:// path, "
            "or parallelize the names and read them in flatMap"
        )
    return Location(posixpath.normpath("/" + text[scheme.end() :]), scheme[1] == "mesh")


def _split_list(text: str) -> list[str]:
    """Splits a list of patterns at its commas, unless it is the name of a local file."""
    if "," not in text:
        return [text]
    if not _SCHEME.match(text) and os.path.exists(text):
        return [text]
    return _SEPARATOR.split(text)


def _patterns(paths: Path) -> list[str]:
    return [os.fspath(paths)] if isinstance(paths, os.PathLike) else _split_list(paths)


def match(paths: Path) -> list[Entry]:
    """Returns the files and directories that a comma-separated list of patterns selects."""
    found = []
    for pattern in _patterns(paths):
        matches = [entry for variant in _variants(pattern) for entry in _glob(locate(variant))]
        if not matches:
            raise FileNotFoundError(errno.ENOENT, "no file matches the input path", pattern)
        found += matches
    return found


def _unnamed(paths: Path, entries: list[Entry]) -> list[str]:
    """Returns the local paths of those entries that only a wildcard or a directory among paths has selected."""
    named = {locate(variant) for pattern in _patterns(paths) for variant in _variants(pattern)}
    return [entry.location.path for entry in entries if not entry.location.shared and entry.location not in named]


def without_credentials(paths: Path) -> list[Entry]:
    """Is like match, but leaves out the credentials that a wildcard selects, and tells the user."""
    matches = match(paths)
    unnamed = _unnamed(paths, matches)
    left_out = set(unnamed).difference(credentials.leave_out("/", "", unnamed, (), ADD_BY_NAME))
    return [entry for entry in matches if entry.location.shared or entry.location.path not in left_out]


def match_input(paths: Path) -> list[Entry]:
    """Is like match for the input of a job. It refuses the credentials that paths does not name."""
    matches = match(paths)
    credentials.refuse(_unnamed(paths, list(files([entry for entry in matches if not entry.location.shared]))))
    return matches


def files(entries: list[Entry]) -> Iterator[Entry]:
    """Yields the files among entries and below them. As in Hadoop, it skips names that start with . or _."""
    for entry in entries:
        if entry.is_directory:
            yield from files([child for child in _children(entry.location) if not _is_hidden(child)])
        else:
            yield entry


def look_up(location: Location) -> Entry | None:
    """Returns None if nothing is at a location."""
    if not location.shared:
        try:
            info = os.stat(location.path)
        except (FileNotFoundError, NotADirectoryError):
            return None
        if not stat.S_ISDIR(info.st_mode) and not stat.S_ISREG(info.st_mode):
            raise ValueError(f"{location.path} is neither a file nor a directory: copy its data to a file")
        return Entry(location, stat.S_ISDIR(info.st_mode), local_files.size_of(location.path, info))
    try:
        return _shared_entry(location, api.call("/v1/fs/stat", {"path": location.path}))
    except api.NodeError as e:
        if e.code in ("not_exist", "not_folder"):
            return None
        raise


def _shared_entry(location: Location, info: dict[str, str]) -> Entry:
    if info["kind"] == "link":
        raise NotImplementedError(f"{location} is a symbolic link, which is not followed: name its target instead")
    return Entry(location, info["kind"] == "folder", int(info["size"]), info.get("cid") or "")


def _children(directory: Location, pattern: str = "*") -> list[Entry]:
    if directory.shared:
        infos = {
            posixpath.basename(info["path"]): info for info in api.call("/v1/fs/list", {"path": directory.path}) or ()
        }
        return [_shared_entry(directory.child(name), infos[name]) for name in sorted(fnmatch.filter(infos, pattern))]
    entries = (look_up(directory.child(name)) for name in sorted(fnmatch.filter(os.listdir(directory.path), pattern)))
    return [entry for entry in entries if entry is not None]


def _glob(pattern: Location) -> list[Entry]:
    if (entry := look_up(pattern)) is not None:
        return [entry]
    if not _WILDCARD.search(pattern.path):
        return []
    parent, name = posixpath.split(pattern.path)
    directories = [entry.location for entry in _glob(pattern._replace(path=parent)) if entry.is_directory]
    matches = [entry for directory in directories for entry in _children(directory, name.replace("[^", "[!"))]
    return [entry for entry in matches if name.startswith((".", "_")) or not _is_hidden(entry)]


def _variants(pattern: str) -> list[str]:
    """Expands the alternatives in braces."""
    braces = _BRACES.search(pattern)
    if braces is None:
        return [pattern]
    before, after = pattern[: braces.start()], pattern[braces.end() :]
    return [variant for choice in braces[1].split(",") for variant in _variants(before + choice + after)]


def _is_hidden(entry: Entry) -> bool:
    return posixpath.basename(entry.location.path).startswith((".", "_"))
