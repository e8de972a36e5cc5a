"""A node's cache of the distributions and files that callers have sent to it.

    DIGEST/package.json     the name, version and size
    DIGEST/site-packages/   the files
    *.partial/              an entry that is being unpacked or removed

A worker holds a shared flock on the directory of each entry that it uses, and the directory's
modification time is the time of its last use. Removing an entry takes an exclusive flock, and so
does working in a partial directory. The kernel releases the locks of a process that dies, so an
unlocked partial directory is garbage. The Go package internal/exec/envcache follows the same rules,
and adds entries for container images and their layers.
"""

from __future__ import annotations

import contextlib
import errno
import fcntl
import json
import os
import re
import shutil
from collections.abc import Iterator
from typing import Callable, NamedTuple

from .._system.machine import node_name
from .._system.streams import write_all
from .contents import BYTECODE, Entry, File, MismatchError, is_inside
from .relocation import relocate

# The size above which the least recently used entries are removed.
MAX_BYTES = 10 << 30

# The names of the entries that hold an interpreter alone, and a whole conda environment.
INTERPRETERS = "python", "conda environment"

_SITE = "site-packages"  # this name makes modules.installed recognize the files
_PARTIAL = ".partial"
_DIGEST = re.compile(r"[0-9a-f]{64}")

# Returns the size of a set's files, and its entries. They must have the digest that names the set.
Download = Callable[[], "tuple[int, Iterator[Entry]]"]


class Label(NamedTuple):
    """Describes an entry. A program's own files have the name "files", and their path as the version."""

    name: str
    version: str
    info: str = ""  # the name of a distribution's .dist-info


class Cache:
    """The cache in one directory. Any number of processes may use it at once."""

    def __init__(self, root: str, limit: int = MAX_BYTES) -> None:
        self.root = root
        self._limit = limit
        self._held: dict[str, int] = {}  # the locked descriptors of the entries in use

    @classmethod
    def of_node(cls) -> Cache:
        """Returns the cache of this worker's node."""
        return cls(os.path.join(os.environ["MESHNODE_DIR"], "envs"))

    def provide(self, label: Label, digest: str, download: Download) -> str:
        """Returns the directory with an entry's files, and downloads them if necessary.

        The entry cannot be removed until this process exits or calls close.
        """

        def fill(site: str) -> list[File]:
            size, entries = download()
            self._evict(size)
            if (free := shutil.disk_usage(self.root).free) < size:
                raise OSError(errno.ENOSPC, f"it needs {size:,} bytes, and the disk has only {free:,} free")
            files = _unpack(site, entries)
            if label.info:  # as with the bytecode that workers add, Python notices if it is missing or empty
                files = [file for file in files if f"/{BYTECODE}/" not in f"/{file.path}"]
            _write_record(site, label.info, files)
            if label.name in INTERPRETERS:
                relocate(site, files, self.location(digest))
            return files

        return self._obtain(label, digest, fill)

    def location(self, digest: str) -> str:
        """Returns the directory in which an entry has its files, or will have them."""
        return os.path.join(os.path.abspath(self.root), digest, _SITE)

    def find(self, digest: str) -> str:
        """Is like provide, but returns "" if the cache lacks the entry."""
        if not _DIGEST.fullmatch(digest):
            raise ValueError(f"{digest!r} is not a digest")
        return os.path.join(self.root, digest, _SITE) if digest in self._held or self._use(digest) else ""

    def assemble(self, label: Label, digest: str, build: Callable[[str], None]) -> str:
        """Is like provide, for an entry that build creates in the directory that it receives."""

        def fill(site: str) -> list[File]:
            build(site)
            files = list(_list(site, ""))
            self._evict(sum(file.size for file in files))
            return files

        return self._obtain(label, digest, fill)

    def _obtain(self, label: Label, digest: str, fill: Callable[[str], list[File]]) -> str:
        entry = os.path.join(self.root, digest)
        while not (site := self.find(digest)):
            os.makedirs(self.root, mode=0o700, exist_ok=True)
            with contextlib.suppress(FileExistsError):
                os.mkdir(entry + _PARTIAL)
            with _exclusive(entry + _PARTIAL, wait=True) as locked:
                if not locked:
                    continue  # another worker has finished or given up
                try:
                    if not self._use(digest):
                        self._install(label, digest, fill)
                finally:
                    shutil.rmtree(entry + _PARTIAL, ignore_errors=True)
        return site

    def close(self) -> None:
        """Releases the entries that this process uses."""
        while self._held:
            os.close(self._held.popitem()[1])

    def keep_across_exec(self) -> None:
        """Keeps the entries locked when this process replaces its program."""
        for descriptor in self._held.values():
            os.set_inheritable(descriptor, True)

    def _use(self, digest: str) -> bool:
        """Locks an entry and marks it as used. Returns False if it is missing or damaged."""
        entry = os.path.join(self.root, digest)
        descriptor = _lock(entry, fcntl.LOCK_SH)
        if descriptor is None:
            return False
        if not _is_intact(entry):
            os.close(descriptor)
            return False
        self._held[digest] = descriptor
        with contextlib.suppress(OSError):  # a read-only cache is still usable
            os.utime(entry)
        return True

    def _install(self, label: Label, digest: str, fill: Callable[[str], list[File]]) -> None:
        entry = os.path.join(self.root, digest)
        new, old = os.path.join(entry + _PARTIAL, "new"), os.path.join(entry + _PARTIAL, "old")
        for leftover in (new, old):  # of a worker that was killed
            shutil.rmtree(leftover, ignore_errors=True)
        files = fill(os.path.join(new, _SITE))
        size = sum(file.size for file in files)
        with open(os.path.join(new, "package.json"), "w") as file:
            paths = [file.path for file in files if file.size]
            json.dump({"name": label.name, "version": label.version, "bytes": size, "files": paths}, file)
        descriptor = _lock(new, fcntl.LOCK_SH)  # the lock prevents eviction once the entry is visible
        assert descriptor is not None
        try:
            with contextlib.suppress(FileNotFoundError):
                os.rename(entry, old)  # a damaged entry
            os.rename(new, entry)
        except BaseException:
            os.close(descriptor)
            raise
        self._held[digest] = descriptor

    def _evict(self, needed: int) -> None:
        """Removes garbage, and then unused entries until needed more bytes fit within the limit."""
        entries = []
        for name in os.listdir(self.root):
            path = os.path.join(self.root, name)
            if name.endswith(_PARTIAL):
                with _exclusive(path, wait=False) as locked:
                    if locked:
                        _remove(path)
            elif _DIGEST.fullmatch(name):
                with contextlib.suppress(FileNotFoundError):  # another process has removed it
                    entries.append((os.stat(path).st_mtime_ns, path, _describe(path)[0]))
        excess = needed + sum(size for _, _, size in entries) - self._limit
        for _, path, size in sorted(entries):
            if excess <= 0:
                break
            with _exclusive(path, wait=False) as locked:
                if locked:
                    garbage = f"{path}.{os.urandom(4).hex()}{_PARTIAL}"
                    os.rename(path, garbage)
                    _remove(garbage)
                    excess -= size


@contextlib.contextmanager
def explained(what: object, alternative: str) -> Iterator[None]:
    """Raises a MeshError for a failed transfer. Code that tolerates an ImportError would hide one."""
    try:
        yield
    except (OSError, ValueError, MismatchError) as e:
        from ..errors import MeshError

        if isinstance(e, MismatchError):
            why = "it changed while the pool was running: create a new pool"
        elif isinstance(e, OSError) and e.errno in (errno.ENOSPC, errno.EDQUOT):
            why = f"{e.strerror}: meshnode df shows what takes the space on that node, and how to free it"
        else:
            why = f"{e}: correct that, or {alternative}"
        raise MeshError(f"cannot copy {what} to {node_name()}: {why}") from None


def _remove(entry: str) -> None:
    """Removes as much of an entry as it can. An image may have directories that deny their owner access."""
    shutil.rmtree(entry, ignore_errors=True)
    for parent, names, _ in os.walk(entry):
        for path in (os.path.join(parent, name) for name in names):
            if not os.path.islink(path):
                with contextlib.suppress(OSError):
                    os.chmod(path, 0o700)
    shutil.rmtree(entry, ignore_errors=True)


def _unpack(site: str, entries: Iterator[Entry]) -> list[File]:
    """Writes entries under site, and returns the regular files."""
    os.makedirs(site)
    files, directories = [], {site}
    for file, content in entries:
        if not is_inside(file.path.removesuffix("/")):
            raise ValueError(f"the path {file.path!r} leads out of the cache")
        path = f"{site}/{file.path}"
        if (directory := path.rpartition("/")[0]) not in directories:
            os.makedirs(directory, exist_ok=True)
            directories.add(directory)
        if not file.is_directory:
            descriptor = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o755 if file.executable else 0o644)
            try:
                for piece in content:
                    write_all(descriptor, piece)
            finally:
                os.close(descriptor)
            files.append(file)
    return files


def _list(directory: str, prefix: str) -> Iterator[File]:
    """Yields the files and the links to files below a directory, except bytecode."""
    for entry in list(os.scandir(directory)):
        if not entry.is_dir():
            yield File(prefix + entry.name, entry.stat(follow_symlinks=False).st_size, False)
        elif not entry.is_symlink() and entry.name != BYTECODE:
            yield from _list(entry.path, f"{prefix}{entry.name}/")


def _write_record(site: str, info: str, files: list[File]) -> None:
    """Lists the files for importlib.metadata. The caller's RECORD is specific to its installation."""
    if is_inside(info) and os.path.isdir(os.path.join(site, info)):
        with open(os.path.join(site, info, "RECORD"), "w", encoding="utf-8", errors="surrogateescape") as record:
            record.writelines('"{}",,\n'.format(file.path.replace('"', '""')) for file in files)


def _describe(entry: str) -> tuple[int, list[str] | None]:
    """Returns an entry's size and its files that are not empty, or 0 and None if it is damaged."""
    try:
        with open(os.path.join(entry, "package.json"), "rb") as file:
            description = json.load(file)
        return description["bytes"], description["files"]
    except (OSError, ValueError, KeyError):
        return 0, None


def _is_intact(entry: str) -> bool:
    """Detects the missing and empty files that a power failure leaves. Syncing each file is too slow."""
    paths = _describe(entry)[1]
    try:
        return paths is not None and all(os.stat(f"{entry}/{_SITE}/{path}").st_size for path in paths)
    except OSError:
        return False


def _lock(path: str, how: int) -> int | None:
    """Locks a directory and returns its descriptor, or None if it is busy or no longer at path."""
    try:
        descriptor = os.open(path, os.O_RDONLY | os.O_DIRECTORY)
    except FileNotFoundError:
        return None
    try:
        fcntl.flock(descriptor, how)
        if os.path.samestat(os.fstat(descriptor), os.stat(path)):
            return descriptor
    except (BlockingIOError, FileNotFoundError):
        pass
    except BaseException:
        os.close(descriptor)
        raise
    os.close(descriptor)
    return None


@contextlib.contextmanager
def _exclusive(path: str, wait: bool) -> Iterator[bool]:
    descriptor = _lock(path, fcntl.LOCK_EX | (0 if wait else fcntl.LOCK_NB))
    try:
        yield descriptor is not None
    finally:
        if descriptor is not None:
            os.close(descriptor)
