"""A file that is open for reading: a snapshot of the content that its path had when it was opened."""

from __future__ import annotations

import functools
import io
from typing import Any, Callable

from fsspec.caching import BaseCache
from fsspec.spec import AbstractBufferedFile

from . import tree
from .listing import describe
from .retention import Claim

# The read-ahead after a seek. It covers the footer of most Parquet files.
_FIRST_WINDOW = 64 << 10

# The step in which readline searches for a line's end.
_LINE_STEP = 4 << 10


class _GrowingReadAhead(BaseCache):  # type: ignore[misc]
    """Doubles its read-ahead while reads are sequential, up to the block size.

    fsspec's default reads a whole block ahead after every seek, which would fetch most of a Parquet
    file for one of its columns.
    """

    name = "growing"

    def __init__(self, blocksize: int, fetcher: Callable[[int, int], bytes], size: int) -> None:
        super().__init__(blocksize, fetcher, size)
        self._start = self._window = 0
        self._data = b""

    def _fetch(self, start: int, stop: int) -> bytes:
        stop, end = min(stop, self.size), self._start + len(self._data)
        if start >= stop:
            return b""
        if start < self._start or stop > end:
            sequential = self._start <= start <= end
            kept = self._data[start - self._start :] if sequential else b""
            self._window = min(self.blocksize, max(_FIRST_WINDOW, 2 * self._window if sequential else 0))
            first = start + len(kept)
            self._start, self._data = start, kept + self.fetcher(first, max(stop, first + self._window))
        data = self._data[start - self._start : stop - self._start]
        if len(self._data) > 2 * self.blocksize:  # do not keep a large read alive
            self._start, self._data = stop, self._data[stop - self._start :]
        return data


class Reader(AbstractBufferedFile):  # type: ignore[misc]
    """Reads by CID. A pickled copy reads the same content from the same position."""

    def __init__(
        self,
        fs: Any,
        path: str,
        entry: tree.Entry,
        block_size: int | None = None,
        cache_type: str | None = None,
        cache_options: dict[str, Any] | None = None,
    ) -> None:
        self._entry = entry
        self._caching = cache_type, cache_options
        # The cache keeps this function. A bound method would make a cycle, and a file that is dropped
        # without being closed would retain its content until the cycle collector runs.
        self._fetch_range = functools.partial(tree.read, entry)
        self.details = describe(entry, path)
        super().__init__(fs, path, "rb", block_size, cache_type=cache_type or "none", cache_options=cache_options)
        if cache_type is None:
            self.cache = _GrowingReadAhead(self.blocksize, self._fetch_range, self.size)
        self._claim: Claim | None = Claim(entry["cid"])

    def readline(self, size: int | None = -1) -> bytes:
        """Returns the next line. The inherited method copies a whole block for each one."""
        parts, left = [], self.size if size is None or size < 0 else size
        while part := self.read(min(left, _LINE_STEP)):
            end = part.find(b"\n") + 1
            parts.append(part[:end] if end else part)
            if end:
                self.seek(end - len(part), 1)
                break
            left -= len(part)
        return b"".join(parts)

    def readlines(self, hint: int | None = -1) -> list[bytes]:
        """Returns the remaining lines. The inherited method invents an empty one at the end of a file."""
        lines: list[bytes] = io.IOBase.readlines(self, hint or -1)
        return lines

    def close(self) -> None:
        self._claim = None
        super().close()

    def __reduce__(self) -> tuple[Any, ...]:
        return Reader, (self.fs, self.path, self._entry, self.blocksize, *self._caching), {"loc": self.loc}
