"""The files that SparkContext.addFile sends to every worker."""

from __future__ import annotations

import importlib
import os
import shutil
import sys

# The files that Python imports from, when they are on its path.
ARCHIVES = (".zip", ".egg", ".whl")


class SparkFiles:
    """Finds the files that SparkContext.addFile has sent, in the driver and in tasks.

    sc.addFile("stopwords.txt")
    rdd.map(lambda word: word in open(SparkFiles.get("stopwords.txt")).read())
    """

    root: str | None = None  # the directory with this process's copies

    @classmethod
    def get(cls, filename: str) -> str:
        """Returns the local path of an added file."""
        return os.path.join(cls.getRootDirectory(), filename)

    @classmethod
    def getRootDirectory(cls) -> str:
        if cls.root is None:
            raise RuntimeError("no SparkContext is running: create one first")
        return cls.root

    @classmethod
    def place(cls, name: str, data: bytes) -> None:
        """Stores a worker's copy of a file."""
        path = cls.get(name)
        with open(path, "wb") as file:
            file.write(data)
        os.chmod(path, 0o700)  # it may be a command for pipe
        announce(name)


def remove(name: str) -> None:
    """Removes this process's copy of a file or a directory, if it has one."""
    if os.path.isdir(path := SparkFiles.get(name)) and not os.path.islink(path):
        shutil.rmtree(path)
    elif os.path.lexists(path):
        os.remove(path)


def announce(name: str) -> None:
    """Makes the modules in a new copy importable."""
    if name.endswith(ARCHIVES) and (path := SparkFiles.get(name)) not in sys.path:
        sys.path.insert(1, path)
    importlib.invalidate_caches()
