"""Opens databases. That takes DuckDB some time without Python's lock, so a program can import modules meanwhile."""

from __future__ import annotations

from concurrent.futures import Future, ThreadPoolExecutor
from typing import Any

import duckdb

_ahead: list[Future[duckdb.DuckDBPyConnection]] = []


def open_ahead() -> None:
    """Starts to open the database for the next call of connect without settings."""
    executor = ThreadPoolExecutor(1)
    _ahead.append(executor.submit(_open, {}))
    executor.shutdown(wait=False)


def connect(settings: dict[str, Any]) -> duckdb.DuckDBPyConnection:
    """Opens a database in memory, which downloads no extensions and does not look at Python's variables."""
    return _ahead.pop().result() if _ahead and not settings else _open(settings)


def _open(settings: dict[str, Any]) -> duckdb.DuckDBPyConnection:
    connection = duckdb.connect(
        config={
            "autoinstall_known_extensions": False,
            "python_enable_replacements": False,
            "enable_external_file_cache": False,  # the node has the content
            **settings,
        }
    )
    connection.execute("SET enable_progress_bar = false; SET GLOBAL parquet_metadata_cache = true")
    # Most writers leave NaN out of their statistics. If DuckDB trusted these, a result would depend on the plan.
    connection.execute("SET GLOBAL parquet_can_have_nan = true")
    return connection
