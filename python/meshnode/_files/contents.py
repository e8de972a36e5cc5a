"""Names a set of files by the digest of their paths and contents."""

from __future__ import annotations

import contextlib
import hashlib
import os
import stat
import time
from collections.abc import Iterable
from typing import NamedTuple

# A file can change again without getting a newer timestamp for this long.
_TIMESTAMP_NS = 50_000_000

# The start of an Ed25519 private key in libp2p's encoding.
_KEY_HEADER = b"\x08\x01\x12"


class MismatchError(Exception):
    """Files do not have the expected digest."""


class File(NamedTuple):
    """A regular file."""

    path: str  # relative
    size: int
    executable: bool

    def header(self) -> bytes:
        """Returns the bytes that precede the file's contents in a digest."""
        return b"%s\0%d %d\0" % (os.fsencode(self.path), self.size, self.executable)


class Contents(NamedTuple):
    """Files, and the SHA-256 of their headers and contents."""

    digest: str
    files: list[File]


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


def read(root: str, paths: Iterable[str], memos: str, key: str) -> Contents:
    """Returns the contents of those paths under root that are regular files.

    The digest is remembered under key in the directory memos. It is computed again only if the
    size, inode or timestamps of a file have changed.
    """
    files, stamps, newest, now = [], hashlib.sha256(), 0, time.time_ns()
    for path in paths:
        try:
            s = os.stat(f"{root}/{path}")
        except (FileNotFoundError, NotADirectoryError):
            continue  # for example, container images often delete the tests of packages
        if stat.S_ISREG(s.st_mode):
            files.append(File(path, s.st_size, bool(s.st_mode & stat.S_IXUSR)))
            stamps.update(files[-1].header() + b"%d %d %d" % (s.st_ino, s.st_mtime_ns, s.st_ctime_ns))
            newest = max(newest, s.st_ctime_ns)
    memo = os.path.join(memos, hashlib.sha256(os.fsencode(f"{root}\0{key}")).hexdigest()[:32])
    with contextlib.suppress(OSError, ValueError), open(memo) as file:
        stamp, digest = file.read().split()
        if stamp == stamps.hexdigest() and len(digest) == len(stamp):  # a memo may be incomplete
            return Contents(digest, files)
    digest = _hash(root, files)
    if now - newest > _TIMESTAMP_NS:
        with contextlib.suppress(OSError):  # a memo only saves time
            os.makedirs(memos, mode=0o700, exist_ok=True)
            with open(memo, "w") as file:
                file.write(f"{stamps.hexdigest()} {digest}")
    return Contents(digest, files)


def _hash(root: str, files: list[File]) -> str:
    digest = hashlib.sha256()
    for file in files:
        digest.update(file.header())
        with open(os.path.join(root, file.path), "rb") as source:
            while data := source.read(1 << 20):
                digest.update(data)
    return digest.hexdigest()
