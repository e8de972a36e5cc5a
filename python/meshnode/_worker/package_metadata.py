"""The metadata of a caller's distribution that a worker has not copied yet.

This is a module of its own because importlib.metadata is slow to import.
"""

from __future__ import annotations

import csv
import importlib.metadata
import os
from pathlib import Path
from typing import Callable


class Remote(importlib.metadata.Distribution):
    """Reads metadata from the program. root copies the distribution and returns its directory."""

    def __init__(self, read: Callable[[str], str | None], root: Callable[[], str]) -> None:
        self._read = read
        self._root = root

    def read_text(self, filename: str) -> str | None:
        return self._read(filename)

    @property
    def files(self) -> list[importlib.metadata.PackagePath]:
        """The files in RECORD. The base class checks that they exist, which would copy them."""
        files = []
        for name, digest, size in filter(None, csv.reader((self._read("RECORD") or "").splitlines())):
            path = importlib.metadata.PackagePath(name)
            path.hash = importlib.metadata.FileHash(digest) if digest else None
            path.size = int(size) if size else None
            path.dist = self
            files.append(path)
        return files

    def locate_file(self, path: str | os.PathLike[str]) -> Path:
        return Path(self._root(), path)
