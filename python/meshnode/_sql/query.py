"""The public interface of SQL."""

from __future__ import annotations

import functools
import os
from collections.abc import Mapping
from typing import Any

from .._client import node, placement
from ..spark import _paths
from ..spark._runner import Runner
from ..spark.conf import SparkConf
from .engine import Engine
from .results import Rows, Target
from .statement import Statement


def sql(
    query: str,
    tables: Mapping[str, Any] | None = None,
    *,
    name: str = "sql",
    cpus: int | None = None,
    memory: placement.Size | None = None,
    require: placement.Names | None = None,
    split: placement.Size | None = None,
) -> Query:
    """Checks a query in DuckDB's dialect. It runs on the mesh when its result is first needed.

        top = meshnode.sql("SELECT city, sum(total) FROM 'mesh://sales/*.parquet' GROUP BY city")
        print(top.df())

    The query names CSV, JSON and Parquet files by local paths or mesh:// URLs, and sees them as
    they are now. If no node is running on this machine, a private one is started.

    Args:
        tables: For each name that the query uses, a path or a pandas or Arrow table.
        name: The name of the job, for meshnode job ls and meshnode sql --attach.
        cpus, memory, require: What each task needs from its node, as for a Pool.
        split: The approximate bytes of files that one task reads.

    Raises:
        QueryError: The query is not valid, or names a file that does not exist.
    """
    if not isinstance(query, str):
        raise TypeError(f"the query must be a string, not {type(query).__name__}")
    given = tables or {}
    if not isinstance(given, Mapping) or any(isinstance(table, Query) for table in given.values()):
        raise TypeError("tables must map names to paths, or to pandas or Arrow tables such as query.arrow() returns")
    needs = placement.check(cpus=cpus, memory=memory, require=require)
    size = None if split is None else placement.parse_size("split", split, least=1)
    return Query(query, tables or {}, name, needs, size)


class Query:
    """A query and, once it has run, its result. Get one from sql. Printing it shows a table.

    The methods that return rows share one run. All raise QueryError if the query fails. A Query is
    not safe for concurrent use.
    """

    def __init__(
        self, text: str, tables: Mapping[str, Any], name: str, needs: dict[str, Any], split: int | None
    ) -> None:
        self.name, self.engine = name, Engine(_runner(needs), split)
        with self.engine.errors():
            self.statement = Statement(text, tables, self.engine.runner.scratch)

    def __repr__(self) -> str:
        return str(self._rows.relation)

    @property
    def columns(self) -> list[str]:
        """The names of the result's columns."""
        return list(self._rows.relation.columns)

    def explain(self) -> str:
        """Returns the stages in which the query would run, or the reason why it would run in one task."""
        return str(self.engine.plan(self.statement))

    def show(self, **options: Any) -> None:
        """Prints the result as a table. The options are those of DuckDB's show, such as max_rows."""
        self._rows.relation.show(**options)

    def fetchall(self) -> list[tuple[Any, ...]]:
        """Returns the rows as tuples."""
        return self._rows.relation.fetchall()

    def arrow(self) -> Any:
        """Returns the result as a pyarrow.Table."""
        return self._rows.relation.to_arrow_table()

    def df(self) -> Any:
        """Returns the result as a pandas.DataFrame."""
        return self._rows.relation.df()

    def write(self, path: _paths.Path, format: str | None = None) -> None:
        """Runs the query, and writes its result to a local path or a mesh:// URL.

        The format is csv, json or parquet, and by default follows the name. A file is replaced. A path
        that ends with a slash is a new directory, with a file for each task.
        """
        self.engine.run(self.statement, Target(path, format), self.name)

    @functools.cached_property
    def _rows(self) -> Rows:
        rows: Rows = self.engine.run(self.statement, None, self.name)
        return rows


_runners: dict[tuple[int, str, str], Runner] = {}


def _runner(needs: dict[str, Any]) -> Runner:
    """Returns a runner that this process keeps, so that later queries find their workers warm."""
    key = os.getpid(), node.directory() if node.is_running() else "", repr(needs)
    if key not in _runners:
        _runners[key] = Runner(SparkConf(), needs, only=("duckdb", "fsspec"))
    return _runners[key]
