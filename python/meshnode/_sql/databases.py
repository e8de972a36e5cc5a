"""The database of a worker, which stays open between queries because opening one takes longer than a small task.

A query sees nothing of earlier ones. It has a connection of its own for its settings and macros, and each task's
views are rolled back and its files removed. Only the parsed footers of Parquet files remain, and the database is
replaced before a URL could mean other content. A query that might change anything else gets a database of its own.

A worker runs one task at a time, so nothing here is safe for concurrent use.
"""

from __future__ import annotations

import contextlib
import os
import tempfile
from collections.abc import Iterator, Mapping
from typing import NamedTuple

import duckdb

from .._files.stray_files import SCRATCH
from . import content
from .content import Content, FileSystem
from .exchange import literals

# DuckDB's limit does not cover all that it allocates, and Python needs some too.
_MEMORY_SHARE, _MEMORY_RESERVE, _MIN_MEMORY = 0.6, 64 << 20, 64 << 20

# A database that has served this many tasks or URLs serves no further query, which bounds its footers.
_MAX_TASKS, _MAX_URLS = 256, 4096


class Session(NamedTuple):
    """What all tasks of a query share."""

    id: str
    settings: tuple[str, ...]  # statements
    memory: int  # that a task has reserved, or 0
    is_plain: bool  # whether the query is known to change nothing in a database


class _Limits(NamedTuple):
    scratch: str
    threads: int
    memory: int


class _Database:
    def __init__(self, limits: _Limits) -> None:
        self._limits = limits
        os.makedirs(limits.scratch, exist_ok=True)
        spill = os.path.join(limits.scratch, os.urandom(6).hex())
        settings = {"threads": limits.threads, "memory_limit": f"{limits.memory}B", "temp_directory": spill}
        self._first, self.filesystem = content.connect(**settings)
        # A path that the driver has overlooked must not name a file of this machine.
        allowed = literals([limits.scratch, content.SHARED, content.LOCAL, content.PART])
        self._first.execute(f"SET allowed_directories = {allowed}; SET enable_external_access = false")
        self._session: Session | None = None
        self._connection = self._first.cursor()  # of the session
        self._seen: dict[str, Content] = {}  # by URL
        self._tasks = 0

    def suits(self, limits: _Limits, session: Session, contents: Mapping[str, Content]) -> bool:
        if limits != self._limits or any(self._seen.get(url, file) != file for url, file in contents.items()):
            return False
        if self._session is None or self._session == session:
            return True
        is_full = self._tasks >= _MAX_TASKS or len(self._seen) >= _MAX_URLS
        return self._session.is_plain and session.is_plain and not is_full

    def begin(self, session: Session, contents: Mapping[str, Content]) -> duckdb.DuckDBPyConnection:
        """Starts a task's transaction."""
        if session != self._session:
            self._connection.close()
            self._connection = content.cursor(self._first, session.settings)
            self._session = session
        self._seen.update(contents)
        self._tasks += 1
        self.filesystem.files = dict(contents)
        return self._connection.execute("BEGIN")

    def end(self) -> None:
        self.filesystem.files = {}
        self._connection.execute("ROLLBACK")

    def close(self) -> None:
        self._connection.close()
        self._first.close()


_idle: list[_Database] = []  # at most one


@contextlib.contextmanager
def lend(
    session: Session, contents: Mapping[str, Content], home: str, slots: int
) -> Iterator[tuple[duckdb.DuckDBPyConnection, FileSystem, str]]:
    """Yields a connection for one task, its filesystem, and an empty directory. slots are those of the node."""
    threads = int(os.environ["OMP_NUM_THREADS"])
    memory = session.memory or int(os.environ["MESHNODE_TASK_MEMORY"]) * threads // slots
    usable = max(int((memory - _MEMORY_RESERVE) * _MEMORY_SHARE), _MIN_MEMORY)
    limits = _Limits(os.path.join(home, SCRATCH), threads, usable)
    if _idle and not _idle[0].suits(limits, session, contents):
        _idle.pop().close()
    database = _idle.pop() if _idle else _Database(limits)
    try:
        with tempfile.TemporaryDirectory(dir=limits.scratch) as directory:
            yield database.begin(session, contents), database.filesystem, directory
        database.end()
    except BaseException:
        database.close()
        raise
    if _idle:  # a task that zips two results has had two at once
        _idle.pop().close()
    _idle.append(database)
