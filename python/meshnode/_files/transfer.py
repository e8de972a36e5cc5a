"""Moves a set of files from a program to the cache of a worker's node.

The worker requests the concatenated contents piece by piece, which bounds the memory of both sides.
"""

from __future__ import annotations

import contextlib
import errno
import itertools
import os
import zlib
from collections.abc import Iterator, Mapping
from typing import Any, Callable

from .._system.machine import cache_directory, node_name
from .._system.output import is_terminal, report, show
from .._wire.link import Link
from .contents import Contents, File, MismatchError

# The bytes that one request transfers, before compression.
PIECE = 4 << 20


def memos() -> str:
    """Returns the directory in which a program remembers digests."""
    return os.path.join(cache_directory(), "digests")


class Sender:
    """Reads pieces for the workers of one pool, and shows the progress."""

    def __init__(self) -> None:
        self._announced = False

    def piece(
        self,
        link: Link,
        what: str,
        root: str,
        contents: Contents,
        offset: int,
        node: str,
        moved: Mapping[str, str] = {},
    ) -> bytes:
        """Returns the piece at an offset. moved says where files are that are no longer under root."""
        parts, start = [], 0
        for file in contents.files:
            first, last = max(offset, start), min(offset + PIECE, start + file.size)
            if first < last:
                with open(moved.get(file.path) or os.path.join(root, file.path), "rb") as source:
                    source.seek(first - start)
                    parts.append(source.read(last - first))
            start += file.size
        self._show_progress(link, f"sending {what} to {node}", offset, start)
        return zlib.compress(b"".join(parts), 1)

    def _show_progress(self, link: Link, text: str, offset: int, size: int) -> None:
        """Rewrites one line on a terminal. Elsewhere, it prints one line for the first transfer."""
        if not is_terminal():
            if not self._announced:
                self._announced = True
                report(f"{text}; nodes cache what they receive, so later runs send only changes")
        elif offset + PIECE < size:
            show("stderr", f"\x1b[Kmeshnode: {text}: {offset >> 20} of {size >> 20} MiB\r")
            if offset == 0:
                link.on_close(_erase_progress)
        elif offset:
            _erase_progress()


def download(ask: Callable[..., Any], kind: str, name: str) -> tuple[list[File], Iterator[bytes]]:
    """Returns a list of files and their contents, from the requests KIND_files and KIND_piece."""
    pieces = (ask(f"{kind}_piece", name, offset, node_name()) for offset in itertools.count(0, PIECE))
    return ask(f"{kind}_files", name), map(zlib.decompress, pieces)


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
            why = f"{e.strerror}: free disk space on that node, for example with meshnode env rm --all"
        else:
            why = f"{e}: correct that, or {alternative}"
        raise MeshError(f"cannot copy {what} to {node_name()}: {why}") from None


def _erase_progress() -> None:
    show("stderr", "\x1b[K")
