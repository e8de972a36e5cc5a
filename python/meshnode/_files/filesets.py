"""File sets on their way to and from a node, as tar files; see the Go package internal/data/fileset.

A node stores each file of a set under its own CID, so other nodes fetch only the files that they lack.
"""

from __future__ import annotations

import contextlib
import hashlib
import io
import os
import tarfile
from collections.abc import Iterable, Iterator, Sequence
from typing import IO

from .._client import api
from .._system.streams import Joined
from .contents import MODIFIED, Entry, File, FileSet, MismatchError, Reader

# The size at which a piece of a tar file is complete.
PIECE = 1 << 20

# tarfile copies its whole buffer for each header, so a larger one slows down small files.
_BUFFER = 32 << 10

_BLOCK = 512


def encode(sets: Sequence[FileSet], links: bool = True) -> Iterator[bytes]:
    """Yields one tar file with all sets, in pieces. It raises MismatchError if a file has changed.

    With links, a file of the shared tree is only named by its CID. Without, it is read through the node.
    """
    piece = bytearray()
    for files in sets:
        for data in _entries(files, links):
            piece += data
            if len(piece) >= PIECE:
                yield bytes(piece)
                piece.clear()
    yield bytes(piece + bytes(2 * _BLOCK))


def decode(pieces: Iterable[bytes]) -> Iterator[Entry]:
    """Yields the entries of a tar file. Each must be read before the next."""
    stream = io.BufferedReader(Joined(pieces), PIECE)
    with _checked(), tarfile.open(fileobj=stream, mode="r|", bufsize=_BUFFER) as archive:
        for info in archive:
            if info.isdir():
                yield File(info.name + "/", 0, False), iter(())
            elif info.isreg() and (content := archive.extractfile(info)) is not None:
                yield File(info.name, info.size, bool(info.mode & 0o100)), _content(content, info.size)
            else:
                raise ValueError(f"{info.name} is neither a file nor a directory")
    stream.read()  # only the end of the pieces shows that no entry is missing


@contextlib.contextmanager
def stored(pieces: Iterable[bytes]) -> Iterator[str]:
    """Stores a tar file as a set on the local node, and yields its CID. The node keeps it during the block.

    It raises NodeError if the node has no room, or if it or a worker runs an earlier release.
    """
    with contextlib.closing(api.Upload(api.connect(), "/v1/filesets")) as upload:
        for piece in pieces:
            upload.send(piece)
        yield upload.hold()["cid"]


def read(cid: str) -> Iterator[bytes]:
    """Yields a stored set as a tar file, in pieces."""
    return api.read(f"/v1/filesets/{cid}")


@contextlib.contextmanager
def _checked() -> Iterator[None]:
    try:
        yield
    except tarfile.TarError as e:
        raise ValueError(f"the file set is malformed ({e})") from e


def _content(file: IO[bytes], size: int) -> Iterator[bytes]:
    with _checked():
        yield from (file.read(min(PIECE, size - offset)) for offset in range(0, size, PIECE))


def _entries(files: FileSet, links: bool) -> Iterator[bytes]:
    digest, reader = hashlib.sha256(), Reader()
    for file in files.contents.files:
        digest.update(file.header())
        linked = links and bool(file.cid)
        yield _header(files, file, linked)
        if linked or not file.size:
            continue
        if file.cid:
            yield from api.read(f"/v1/files/{file.cid}")
        else:
            for data in _read(reader, files.moved.get(file.path) or os.path.join(files.root, file.path), file.size):
                digest.update(data)
                yield data
        yield bytes(-file.size % _BLOCK)
    if digest.hexdigest() != files.contents.digest:
        raise MismatchError(f"{files.title} changed while it was being sent")


def _header(files: FileSet, file: File, linked: bool) -> bytes:
    info = tarfile.TarInfo(files.prefix + file.path)
    seed = hashlib.sha256(os.fsencode(files.contents.digest + info.name)).digest()
    info.type = tarfile.DIRTYPE if file.is_directory else tarfile.REGTYPE
    info.mode = 0o755 if file.executable or file.is_directory else 0o644
    info.mtime = MODIFIED[int.from_bytes(seed, "big") % len(MODIFIED)]
    info.size = 0 if linked else file.size
    if linked:
        info.pax_headers = {"MESHNODE.cid": file.cid, "MESHNODE.size": str(file.size)}
    return info.tobuf(tarfile.PAX_FORMAT)


def _read(reader: Reader, path: str, size: int) -> Iterator[bytes]:
    for data in reader.pieces(path):
        yield data[:size]
        if (size := size - len(data)) <= 0:
            return
    raise MismatchError(f"{path} changed while it was being sent")
