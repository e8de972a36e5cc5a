"""File sets on their way to and from a node, as tar files; see the Go package internal/core/data/fileset.

A node stores each file of a set under its own CID, so other nodes fetch only the files that they lack.
"""

from __future__ import annotations

import contextlib
import hashlib
import io
import os
from collections.abc import Iterable, Iterator, Sequence

from .._client import api
from .._system.streams import Joined
from . import tar
from .contents import MODIFIED, Entry, File, FileSet, MismatchError, Reader

# The size at which a piece of a tar file is complete.
PIECE = 1 << 20

# Holds a few small files. A larger read bypasses it.
_BUFFER = 64 << 10


def encode(sets: Sequence[FileSet], links: bool = True) -> Iterator[bytes]:
    """Yields one tar file with all sets, in pieces. It raises MismatchError if a file has changed.

    With links, a file of the shared tree is only named by its CID. Without, it is read through the node.
    """
    parts, size = [], 0
    for files in sets:
        for data in _entries(files, links):
            parts.append(data)
            if (size := size + len(data)) >= PIECE:
                yield b"".join(parts)
                parts, size = [], 0
    yield b"".join([*parts, tar.END])


def decode(pieces: Iterable[bytes]) -> Iterator[Entry]:
    """Yields the entries of a tar file. Each must be read before the next."""
    stream = io.BufferedReader(Joined(pieces), _BUFFER)
    yield from tar.entries(stream)
    stream.read()  # only the end of the pieces shows that no entry is missing


@contextlib.contextmanager
def stored(pieces: Iterable[bytes]) -> Iterator[str]:
    """Stores a tar file as a set on the local node, and yields its CID. The node keeps it during the block.

    It raises NodeError if the node has no room, or if the set has too many files.
    """
    with contextlib.closing(api.Upload(api.connect(), "/v1/filesets")) as upload:
        for piece in pieces:
            upload.send(piece)
        yield upload.hold()["cid"]


def _entries(files: FileSet, links: bool) -> Iterator[bytes]:
    digest, reader = hashlib.sha256(), Reader()
    for file in files.contents.files:
        digest.update(file.header())
        linked = links and bool(file.cid)
        yield _header(files, file if linked else File(file.path, file.size, file.executable))
        if linked or not file.size:
            continue
        if file.cid:
            yield from api.read(f"/v1/files/{file.cid}")
        else:
            for data in _read(reader, files.moved.get(file.path) or os.path.join(files.root, file.path), file.size):
                digest.update(data)
                yield data
        yield tar.padding(file.size)
    if digest.hexdigest() != files.contents.digest:
        raise MismatchError(f"{files.title} changed while it was being sent")
    for path, data in files.generated():
        yield _header(files, File(path, len(data), False)) + data + tar.padding(len(data))


def _header(files: FileSet, file: File) -> bytes:
    path = files.prefix + file.path
    seed = hashlib.sha256(os.fsencode(files.contents.digest + path)).digest()
    return tar.header(file._replace(path=path), MODIFIED[int.from_bytes(seed, "big") % len(MODIFIED)])


def _read(reader: Reader, path: str, size: int) -> Iterator[bytes]:
    for data in reader.pieces(path, size):
        yield data[:size]
        if (size := size - len(data)) <= 0:
            return
    raise MismatchError(f"{path} changed while it was being sent")
