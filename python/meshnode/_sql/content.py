"""The files of a query as DuckDB reads them: by CID, so that every task sees the same bytes."""

from __future__ import annotations

import datetime
import io
from collections.abc import Iterable
from typing import Any, NamedTuple, Union

import duckdb
from fsspec import AbstractFileSystem

from ..fsspec import tree
from ..fsspec.retention import Claim
from . import opening

# The schemes of a file of the shared tree, a file of the submitting machine, and a part of a file.
SHARED, LOCAL, PART = "mesh://", "local://", "part://"


class Content(NamedTuple):
    """A range of stored content. Small local files share a CID."""

    cid: str
    offset: int
    size: int

    def read(self, url: str, start: int, end: int) -> bytes:
        entry = {"path": url.partition("://")[2], "cid": self.cid, "size": self.offset + self.size}
        return tree.read(entry, self.offset + start, self.offset + end)


class LocalContent(NamedTuple):
    """A range of a file of the driver, which reads it as a task would. A task must look up its CID."""

    path: str
    offset: int
    size: int

    def read(self, url: str, start: int, end: int) -> bytes:
        with open(self.path, "rb") as file:
            file.seek(self.offset + start)
            return file.read(max(0, min(end, self.size) - start))


Readable = Union[Content, LocalContent]


class Spliced(NamedTuple):
    """The start of some content, followed by other bytes."""

    content: Readable
    kept: int  # the length of the start
    tail: bytes

    @property
    def size(self) -> int:
        return self.kept + len(self.tail)

    def read(self, url: str, start: int, end: int) -> bytes:
        head = self.content.read(url, start, min(end, self.kept)) if start < self.kept else b""
        return head + self.tail[max(0, start - self.kept) : max(0, end - self.kept)]


class FileSystem(AbstractFileSystem):  # type: ignore[misc]
    """Serves the URLs in files, and no others. None of them is a pattern."""

    protocol = tuple(scheme.removesuffix("://") for scheme in (SHARED, LOCAL, PART))
    cachable = False

    def __init__(self) -> None:
        super().__init__()
        self.files: dict[str, Readable | Spliced | bytes] = {}

    def whole(self, url: str) -> Readable:
        """Returns the content of a file that is not a part of another."""
        file = self.files[url]
        assert isinstance(file, (Content, LocalContent))
        return file

    @classmethod
    def _strip_protocol(cls, path: str) -> str:
        return path

    def unstrip_protocol(self, name: str) -> str:
        return name

    def glob(self, path: str, *args: Any, **kwargs: Any) -> list[str]:
        return [path] if path in self.files else []

    def info(self, path: str, **kwargs: Any) -> dict[str, Any]:
        if (file := self.files.get(path)) is None:
            raise FileNotFoundError(path)
        return {"name": path, "type": "file", "size": len(file) if isinstance(file, bytes) else file.size}

    def modified(self, path: str) -> datetime.datetime:
        return datetime.datetime.fromtimestamp(0, datetime.timezone.utc)

    def open(self, path: str, *args: Any, **kwargs: Any) -> io.IOBase:
        file = self.files[path]
        return io.BytesIO(file) if isinstance(file, bytes) else _Reader(path, file)


class _Reader(io.RawIOBase):
    """Reads exactly what DuckDB asks for, which is a footer, a column chunk or a large buffer."""

    def __init__(self, url: str, content: Readable | Spliced) -> None:
        self._url, self._content, self._position = url, content, 0
        stored = content.content if isinstance(content, Spliced) else content
        self._claim = Claim(stored.cid) if isinstance(stored, Content) else None

    def read(self, size: int = -1) -> bytes:
        data = self._content.read(self._url, self._position, self._content.size if size < 0 else self._position + size)
        self._position += len(data)
        return data

    def seek(self, offset: int, whence: int = io.SEEK_SET) -> int:
        self._position = offset + (0, self._position, self._content.size)[whence]
        return self._position


def connect(**settings: Any) -> tuple[duckdb.DuckDBPyConnection, FileSystem]:
    """Opens a database with a filesystem of its own."""
    if "threads" in settings:  # by default, it grows with the machine, and each concurrent read takes a window
        settings.setdefault("async_threads", 2 * settings["threads"])
    connection = opening.connect(settings)
    connection.register_filesystem(filesystem := FileSystem())
    return connection, filesystem


def cursor(connection: duckdb.DuckDBPyConnection, statements: Iterable[str] = ()) -> duckdb.DuckDBPyConnection:
    """Opens a further connection to a database of connect. It has its own settings and temporary objects."""
    other = connection.cursor()
    other.execute("; ".join(["SET enable_progress_bar = false", *statements]))
    return other
