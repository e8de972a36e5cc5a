"""Names a set of files by the digest of their paths and contents."""

from __future__ import annotations

import contextlib
import fcntl
import hashlib
import os
import stat
import sys
import time
from collections.abc import Iterable, Iterator, Mapping
from typing import Callable, NamedTuple

from .._system.machine import cache_directory
from .._system.streams import replace_file

# The modification times of a set's entries: the seconds of the year 2000. Each is derived from the set's
# digest and the entry's path. Equal files then form equal sets, and tools that compare only sizes and
# times still tell the files apart.
MODIFIED = range(946_684_800, 978_307_200)

# A file can change again without getting a newer timestamp for this long.
_TIMESTAMP_NS = 50_000_000

_PIECE = 1 << 20

# The directory in which Python keeps the bytecode of the modules beside it.
BYTECODE = "__pycache__"

# The start of an Ed25519 private key in libp2p's encoding.
_KEY_HEADER = b"\x08\x01\x12"


class MismatchError(Exception):
    """Files do not have the expected digest."""


class File(NamedTuple):
    """A regular file or a directory."""

    path: str  # relative; that of a directory ends with a slash
    size: int
    executable: bool
    cid: str = ""  # of a file that is in the shared tree, and not on this machine

    @property
    def is_directory(self) -> bool:
        return self.path.endswith("/")

    def header(self) -> bytes:
        """Returns the bytes that precede the file's contents in a digest. A CID stands for the contents."""
        return b"%s\0%d %d%s\0" % (os.fsencode(self.path), self.size, self.executable, self.cid.encode())


# A file with its contents in pieces.
Entry = tuple[File, Iterator[bytes]]


class Contents(NamedTuple):
    """Files, and the SHA-256 of their headers and contents."""

    digest: str
    files: list[File]


class FileSet(NamedTuple):
    """Contents that a program can send."""

    title: str  # names it in messages
    root: str  # the directory that has its files
    contents: Contents
    moved: Mapping[str, str] = {}  # where the files are that are no longer under root
    prefix: str = ""  # precedes the paths when it is sent
    generated: Callable[[], Iterable[tuple[str, bytes]]] = tuple  # returns further files, which the digest leaves out

    @classmethod
    def directory(cls, path: str) -> FileSet:
        """Returns the set of one empty directory."""
        entry = File(path + "/", 0, False)
        return cls(path, "", Contents(hashlib.sha256(entry.header()).hexdigest(), [entry]))

    @property
    def size(self) -> int:
        return sum(file.size for file in self.contents.files)


class Archive(NamedTuple):
    """A set that the mesh keeps for a job."""

    digest: str
    cid: str
    size: int
    plain: bool  # whether the CID is that of its tar file, as in some jobs that earlier releases have stored


def memos() -> str:
    """Returns the directory in which a program remembers digests."""
    return os.path.join(cache_directory(), "digests")


def is_inside(path: str) -> bool:
    """Reports whether a path is relative and cannot leave the directory that it is joined to."""
    return "\0" not in path and {"", ".", ".."}.isdisjoint(path.split("/"))


def is_key(path: str) -> bool:
    """Reports whether a file holds the private key of a node or a mesh, as datadir.IsKey does in Go."""
    if os.path.basename(path) not in ("identity.key", "mesh.key") or not os.path.isfile(path):
        return False
    with contextlib.suppress(OSError), open(path, "rb") as file:
        return file.read(3) == _KEY_HEADER
    return False


def read(root: str, paths: Iterable[str], memo_dir: str, key: str, moved: Mapping[str, str] = {}) -> Contents:
    """Returns the contents of those paths under root that are regular files, or directories that end with a slash.

    The digest is remembered under key in memo_dir. It is computed again only if the
    size, inode or timestamps of a file have changed. See FileSet for moved.
    """
    files, stamps, newest, now = [], hashlib.sha256(), 0, time.time_ns()
    for path in paths:
        try:
            s = os.stat(moved.get(path) or f"{root}/{path}")
        except (FileNotFoundError, NotADirectoryError):
            continue  # for example, container images often delete the tests of packages
        if stat.S_ISREG(s.st_mode):
            files.append(File(path, s.st_size, bool(s.st_mode & stat.S_IXUSR)))
            stamps.update(files[-1].header() + b"%d %d %d" % (s.st_ino, s.st_mtime_ns, s.st_ctime_ns))
            newest = max(newest, s.st_ctime_ns)
        elif path.endswith("/"):
            files.append(File(path, 0, False))
            stamps.update(files[-1].header())
    memo = os.path.join(memo_dir, hashlib.sha256(os.fsencode(f"{root}\0{key}")).hexdigest()[:32])
    with contextlib.suppress(OSError, ValueError), open(memo) as file:
        stamp, digest = file.read().split()
        if stamp == stamps.hexdigest() and len(digest) == len(stamp):  # a memo may be incomplete
            return Contents(digest, files)
    digest = _hash(root, files, moved)
    if now - newest > _TIMESTAMP_NS:
        with contextlib.suppress(OSError):  # a memo only saves time
            replace_file(memo, f"{stamps.hexdigest()} {digest}".encode())
    return Contents(digest, files)


def _hash(root: str, files: list[File], moved: Mapping[str, str]) -> str:
    digest, reader = hashlib.sha256(), Reader()
    for file in files:
        digest.update(file.header())
        path = moved.get(file.path) or os.path.join(root, file.path)
        for data in () if file.is_directory else reader.pieces(path, file.size):
            digest.update(data)
    return digest.hexdigest()


def _read_size(left: int) -> int:
    """Returns how much to read of a file that should have so many bytes left. One more shows whether it does."""
    return left + 1 if 0 <= left < _PIECE else _PIECE


class Reader:
    """Reads files without harming an open database.

    Closing any descriptor of a file releases all of the process's POSIX locks on it, on which SQLite relies.
    A file that the process has open is therefore read through that descriptor.
    """

    def __init__(self) -> None:
        self._open: dict[tuple[int, int], int] = {}  # by device and inode
        for name in os.listdir("/dev/fd") if "_sqlite3" in sys.modules and os.path.isdir("/dev/fd") else ():
            with contextlib.suppress(OSError):  # it has been closed
                if fcntl.fcntl(int(name), fcntl.F_GETFL) & os.O_ACCMODE != os.O_WRONLY:
                    status = os.fstat(int(name))
                    self._open[status.st_dev, status.st_ino] = int(name)

    def pieces(self, path: str, expected: int = _PIECE) -> Iterator[bytes]:
        """Yields the content of a file. Its expected size only saves allocating large buffers for a small one."""
        borrowed = self._borrow(path) if self._open else None
        descriptor, offset = os.open(path, os.O_RDONLY) if borrowed is None else borrowed, 0
        try:
            while data := os.pread(descriptor, _read_size(expected - offset), offset):
                offset += len(data)
                yield data
        finally:
            if borrowed is None:
                os.close(descriptor)

    def _borrow(self, path: str) -> int | None:
        status = os.stat(path)
        descriptor = self._open.get((status.st_dev, status.st_ino))
        with contextlib.suppress(OSError):  # its owner has closed it since
            if descriptor is not None and os.path.samestat(status, os.fstat(descriptor)):
                return descriptor
        return None
