"""PySpark's SparkSession and DataFrame interface on a mesh; see docs/reference/spark.md.

SQLFrame turns the calls on a DataFrame (_frame, _columns) into a syntax tree. For an action
(_actions), _dialect rewrites the tree for DuckDB, and _query runs it with meshnode's SQL engine.
A DataFrame starts from a query too (_sources, _files). _records converts between Python's rows and
DuckDB's. The public modules can be imported without the extra.
"""

from __future__ import annotations

from . import _extra
from .readwriter import DataFrameReader, DataFrameWriter
from .session import Builder, SparkSession
from .types import Row

__all__ = ["Builder", "DataFrameReader", "DataFrameWriter", "Row", "SparkSession"]
__all__ += (_LAZY := ["Column", "DataFrame", "GroupedData", "Window", "WindowSpec"])
__getattr__ = _extra.exports(__name__, _LAZY)
