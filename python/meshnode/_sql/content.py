"""The files of a query as DuckDB reads them: by CID, so that every task sees the same bytes."""

from __future__ import annotations

import datetime
import io
from collections.abc import Mapping
from typing import Any, NamedTuple, Union

import duckdb
from fsspec import AbstractFileSystem

from ..fsspec import tree
from ..fsspec.retention import Claim

# The schemes of a file of the shared tree, a file of the submitting machine, and a part of a text file.
SHARED, LOCAL, PART = "mesh://", "local://", "part://"


class Content(NamedTuple):
    """A range of stored content. Small local files share a CID."""

    cid: str
    offset: int
    size: int

    def read(self, url: str, start: int, end: int) -> bytes:
        entry = {"path": url.partition("://")[2], "cid": self.cid, "size": self.offset + self.size}
        return tree.read(entry, self.offset + start, self.offset + end)


Files = Mapping[str, Union[Content, bytes]]  # by URL


class FileSystem(AbstractFileSystem):  # type: ignore[misc]
    """Serves the URLs in files, and no others. None of them is a pattern."""

    protocol = tuple(scheme.removesuffix("://") for scheme in (SHARED, LOCAL, PART))
    cachable = False

    def __init__(self) -> None:
        super().__init__()
        self.files: dict[str, Content | bytes] = {}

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

    def __init__(self, url: str, content: Content) -> None:
        self._url, self._content, self._position = url, content, 0
        self._claim = Claim(content.cid)

    def read(self, size: int = -1) -> bytes:
        data = self._content.read(self._url, self._position, self._content.size if size < 0 else self._position + size)
        self._position += len(data)
        return data

    def seek(self, offset: int, whence: int = io.SEEK_SET) -> int:
        self._position = offset + (0, self._position, self._content.size)[whence]
        return self._position


def connect(**settings: Any) -> tuple[duckdb.DuckDBPyConnection, FileSystem]:
    """Opens a database in memory, which downloads no extensions and does not look at Python's variables."""
    if "threads" in settings:  # by default, it grows with the machine, and each concurrent read takes a window
        settings.setdefault("async_threads", 2 * settings["threads"])
    connection = duckdb.connect(
        config={
            "autoinstall_known_extensions": False,
            "python_enable_replacements": False,
            "enable_external_file_cache": False,  # the node has the content
            **settings,
        }
    )
    connection.execute("SET enable_progress_bar = false; SET parquet_metadata_cache = true")
    connection.register_filesystem(filesystem := FileSystem())
    return connection, filesystem
