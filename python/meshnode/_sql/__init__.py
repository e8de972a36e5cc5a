"""SQL on a mesh, with DuckDB in every task; see docs/reference/sql.md.

A query passes through these modules:

    references   finds the files that its text names
    tables       lists them, settles their schemas, and divides them into parts; see row_groups and texts
    ambiguity    refuses it if its result depends on a guess about text; see spreadsheets, layouts, spellings, totals
    names        makes its names explicit, and has DuckDB confirm that its meaning is the same
    pruning      drops the files and row groups that its filters exclude
    limits       takes the rows for a LIMIT from the start of a table
    planner      cuts its syntax tree into stages, with joins and grouping, or leaves it whole
    execution    runs the stages as one job, with the runner of meshnode.spark
    task         runs one part of a stage in a worker; see databases and excerpts

DuckDB parses and binds everything; see syntax and binder. Stages pass Parquet files; see exchange.
"""

from __future__ import annotations

import importlib.util

# The syntax tree is not a stable interface of DuckDB.
_MAJOR = "2"

_REMEDY = 'install the extra with: pip install "meshnode[sql]"'

try:
    import duckdb

    if importlib.util.find_spec("fsspec") is None:  # it is imported later; see opening
        raise ModuleNotFoundError(name="fsspec")
except ModuleNotFoundError as e:
    raise ModuleNotFoundError(f"SQL needs the Python package {e.name}: {_REMEDY}", name=e.name) from None

if duckdb.__version__.partition(".")[0] != _MAJOR:
    raise ImportError(f"SQL needs version {_MAJOR} of duckdb, not {duckdb.__version__}: {_REMEDY}", name="duckdb")
