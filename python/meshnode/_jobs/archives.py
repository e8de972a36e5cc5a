"""Stores a set of files in the mesh as one archive, and reads it back.

An archive is a sequence of frames. The first lists the files in JSON, and the others hold the
compressed pieces that a pool's caller would send (see transfer). A task therefore fills its node's
cache in the same way as a pool worker, and both use the same entries.
"""

from __future__ import annotations

import contextlib
import io
import json
import os
import tempfile
from collections.abc import Iterator
from typing import Any, Callable

from .._client import api
from .._files import transfer
from .._files.contents import File
from .._system.machine import cache_directory
from .._system.streams import Joined
from .._wire import frames

_LIST, _PIECE = b"L", b"P"

# An archive is pinned for this long, which covers the time until its job retains it.
_PIN_NS = 3600 * 10**9


def store(
    digest: str, files: Callable[[], list[File]], piece: Callable[[int], bytes], check: Callable[[], None]
) -> str:
    """Returns the CID of an archive, and creates the archive unless the mesh has it.

    piece returns the piece at an offset. check raises if the files no longer have the digest.
    """
    memo = os.path.join(cache_directory(), "archives", digest)
    with contextlib.suppress(OSError, api.NodeError), open(memo) as file:
        cid = file.read()
        api.finish("/v1/pin", {"cid": cid, "keep": _PIN_NS})  # fails unless the mesh has every block
        return cid
    listed = files()
    with tempfile.NamedTemporaryFile(prefix="meshnode-") as archive:
        archive.write(frames.frame(_LIST, json.dumps(listed).encode()))
        for offset in range(0, sum(file.size for file in listed), transfer.PIECE):
            archive.write(frames.frame(_PIECE, piece(offset)))
        archive.flush()
        check()
        cid = str(api.finish("/v1/add", {"path": os.path.abspath(archive.name), "keep": _PIN_NS})["cid"])
    with contextlib.suppress(OSError):  # a memo only saves time
        os.makedirs(os.path.dirname(memo), mode=0o700, exist_ok=True)
        with open(memo, "w") as file:
            file.write(cid)
    return cid


def read(cid: str) -> tuple[list[File], Iterator[bytes]]:
    """Returns an archive's files, and its compressed pieces as they arrive."""

    def begin() -> tuple[list[File], Iterator[bytes]]:
        stream: Any = io.BufferedReader(Joined(api.read(f"/v1/files/{cid}")))
        bodies = (frame[1] for frame in iter(lambda: frames.read(stream), None))
        return [File(*fields) for fields in json.loads(next(bodies))], bodies

    return api.retried(begin)
