"""Gets distributions, interpreters and files from the cache of a worker's node.

The node fetches, unpacks, relocates, checks and evicts them; see the Go package
internal/feature/environments/envcache. A worker holds a shared flock on each entry that it uses. If the node cannot
provide a set, for example because it serves no socket, the worker unpacks a copy for itself.
"""

from __future__ import annotations

import contextlib
import errno
import fcntl
import os
import re
import shutil
from collections.abc import Iterator
from typing import Any, Callable, NamedTuple

from .._system.machine import node_name
from .._system.streams import write_all
from ..errors import MeshError
from .contents import Entry, MismatchError, is_inside

# The names of the entries that hold an interpreter alone, and a whole conda environment.
INTERPRETERS = "python", "conda environment"

_SITE = "site-packages"  # this name makes modules.installed recognize the files

# How often the node may evict an entry before the worker has locked it.
_ATTEMPTS = 3

# The path of an entry.
_ENTRY = r".*/pkgs/[0-9a-f]{64}"


class Label(NamedTuple):
    """Describes an entry. A program's own files have the name "files", and their path as the version."""

    name: str
    version: str


class Cache:
    """The entries that this process uses. They stay until it exits or calls close.

    private is a directory that is removed with the worker, for the copies that it unpacks itself.
    Without one, the caller must close the cache.
    """

    def __init__(self, private: str = "") -> None:
        self._node = os.environ["MESHNODE_DIR"]
        self._private = private
        self.memos = os.path.join(self._node, "envs", "digests")  # see contents.read
        self._sites: dict[str, str] = {}  # by digest
        self._locks: list[int] = []
        self._copies: list[str] = []

    def find(self, digest: str) -> str:
        """Returns the directory with an entry's files, or "" if the cache lacks them."""
        with contextlib.suppress(MeshError, PermissionError):
            return self._sites.get(digest) or self._obtain({"key": digest}, bool)
        return ""

    def provide(self, label: Label, digest: str, cid: str, report: Callable[[int], object] = bool) -> str:
        """Is like find, but asks the node to fetch a stored set. Reports the bytes so far, and raises MeshError."""
        request = {"key": digest, "sets": [cid], "relocate": label.name in INTERPRETERS, **label._asdict()}
        return self._sites.get(digest) or self._obtain(request, report)

    def _obtain(self, request: dict[str, Any], report: Callable[[int], object]) -> str:
        from .._client import api  # imported late, since most workers need nothing from the cache

        for _ in range(_ATTEMPTS):
            with api.at(self._node):
                for message in api.messages(api.read("/v1/envs", request)):
                    if "report" in message:
                        report(message["report"]["done"])
            site: str = message["result"]["path"]
            if (descriptor := _lock(os.path.dirname(site))) is not None:
                self._locks.append(descriptor)
                self._sites[request["key"]] = site
                return site
        raise MeshError("the node keeps removing it from its cache")

    def unpack(self, digest: str, entries: Iterator[Entry]) -> str:
        """Returns the directory of a private copy of some entries."""
        copy = os.path.join(self._private or os.environ.get("TMPDIR", "/tmp"), f".meshnode-{os.urandom(8).hex()}")
        os.makedirs(copy, 0o700)
        try:
            _unpack(site := os.path.join(copy, _SITE), entries)
        except BaseException:
            shutil.rmtree(copy, ignore_errors=True)
            raise
        self._copies.append(copy)
        self._sites[digest] = site
        return site

    def close(self) -> None:
        """Releases the entries, and removes the private copies."""
        self._sites.clear()
        while self._locks:
            os.close(self._locks.pop())
        while self._copies:
            shutil.rmtree(self._copies.pop(), ignore_errors=True)

    def keep_across_exec(self) -> None:
        """Keeps the entries locked when this process replaces its program."""
        for descriptor in self._locks:
            os.set_inheritable(descriptor, True)


def unlock_all() -> dict[int, str]:
    """Lets the node remove the entries that this process uses, while it is idle. Returns the argument of relock.

    It finds the locks in /proc, because that of the interpreter is inherited from an earlier program of the process.
    """
    entries = {}
    for descriptor in map(int, os.listdir("/proc/self/fd")):
        with contextlib.suppress(FileNotFoundError):  # one was that of the listing
            if re.fullmatch(_ENTRY, path := os.readlink(f"/proc/self/fd/{descriptor}"), re.DOTALL):
                fcntl.flock(descriptor, fcntl.LOCK_UN)
                entries[descriptor] = path
    return entries


def relock(entries: dict[int, str]) -> bool:
    """Undoes unlock_all, and reports whether all entries are still there. If not, the process must exit."""
    return all(_hold(descriptor, entry) for descriptor, entry in entries.items())


@contextlib.contextmanager
def explained(what: object, alternative: str) -> Iterator[None]:
    """Raises a MeshError for a failed transfer. Code that tolerates an ImportError would hide one."""
    try:
        yield
    except (OSError, ValueError, MismatchError) as e:
        if isinstance(e, MismatchError):
            why = "it changed while the pool was running: create a new pool"
        elif isinstance(e, OSError) and e.errno in (errno.ENOSPC, errno.EDQUOT):
            why = f"{e.strerror}: meshnode df shows what takes the space on that node, and how to free it"
        else:
            why = f"{e}: correct that, or {alternative}"
        raise MeshError(f"cannot copy {what} to {node_name()}: {why}") from None


def _unpack(site: str, entries: Iterator[Entry]) -> None:
    os.makedirs(site)
    for file, content in entries:
        if not is_inside(file.path.removesuffix("/")):
            raise ValueError(f"the path {file.path!r} leads out of its directory")
        path = f"{site}/{file.path}"
        os.makedirs(os.path.dirname(path), exist_ok=True)
        if file.is_directory:
            continue
        descriptor = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o755 if file.executable else 0o644)
        try:
            for piece in content:
                write_all(descriptor, piece)
        finally:
            os.close(descriptor)


def _lock(entry: str) -> int | None:
    """Locks a directory and returns its descriptor, or None if it has been removed."""
    with contextlib.suppress(FileNotFoundError), contextlib.ExitStack() as unless_locked:
        descriptor = os.open(entry, os.O_RDONLY | os.O_DIRECTORY)
        unless_locked.callback(os.close, descriptor)
        if _hold(descriptor, entry):
            unless_locked.pop_all()
            return descriptor
    return None


def _hold(descriptor: int, entry: str) -> bool:
    """Locks an open directory, and reports whether it still is the entry."""
    fcntl.flock(descriptor, fcntl.LOCK_SH)
    try:
        return os.path.samestat(os.fstat(descriptor), os.stat(entry))
    except FileNotFoundError:
        return False
