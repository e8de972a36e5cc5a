"""Collects the arguments of spark.read and df.write, which _files and _writing carry out."""

from __future__ import annotations

import functools
import os
from typing import TYPE_CHECKING, Any, TypeVar, cast

from .. import _unsupported
from ..rdd import RDD
from . import _extra
from .types import named_row

if TYPE_CHECKING:
    from ._frame import DataFrame
    from .session import SparkSession

_T = TypeVar("_T", bound="_Options")

# The options of each format, in lowercase. Any other is refused, because it could change the result.
_CSV = ("header", "sep", "delimiter", "quote", "escape", "nullvalue")
_READ = {"csv": (*_CSV, "inferschema", "multiline"), "json": ("multiline",), "parquet": ("mergeschema",), "text": ()}
_WRITE = {"csv": _CSV, "json": (), "parquet": ("compression",)}


class _Options:
    def __init__(self) -> None:
        self._format = "parquet"
        self._options: dict[str, str] = {}

    def format(self: _T, source: str) -> _T:
        self._format = source.lower()
        return self

    def option(self: _T, key: str, value: Any) -> _T:
        if value is not None:
            self._options[key.lower()] = str(value).lower() if isinstance(value, bool) else str(value)
        return self

    def options(self: _T, **options: Any) -> _T:
        for key, value in options.items():
            self.option(key, value)
        return self

    def _check(self, source: str | None, options: dict[str, Any], known: dict[str, Any]) -> None:
        self.format(source or self._format).options(**options)
        if self._format not in known:
            _unsupported.refuse(f"the format {self._format} here", f"use {', '.join(known)}, or an RDD")
        for key in sorted(self._options.keys() - known[self._format]):
            supported = ", ".join(known[self._format]) or "none"
            _unsupported.refuse(f"the {self._format} option {key}", f"use an RDD, or these options: {supported}")

    def __getattr__(self, name: str) -> Any:
        if name.startswith("_"):
            raise AttributeError(name)
        _unsupported.refuse(f"{type(self).__name__}.{name}", "use a directory of CSV, JSON or Parquet files")


class DataFrameReader(_Options):
    """Reads local and mesh:// files, directories and patterns. Get one from spark.read."""

    def __init__(self, spark: SparkSession) -> None:
        super().__init__()
        self._spark = spark
        self._schema: Any = None

    def schema(self, schema: Any) -> DataFrameReader:
        self._schema = schema
        return self

    def load(self, path: Any, format: str | None = None, schema: Any = None, **options: Any) -> DataFrame:
        self._check(format, options, _READ)
        patterns = [os.fspath(item) for item in (path if isinstance(path, (list, tuple)) else [path])]
        schema = self._schema if schema is None else schema
        if self._format != "text":
            return cast(
                "DataFrame", _extra.load("_sources").read(self._spark, self._format, patterns, schema, self._options)
            )
        lines = self._spark.sparkContext.textFile(",".join(patterns))
        rows = lines.map(lambda line: named_row(("value",), (line,)))
        try:
            frame = self._spark.createDataFrame(rows, schema or "value string")
        except ImportError:
            return _Lines(rows)  # type: ignore[return-value]
        if not schema:
            frame.with_rdd(rows)
        return frame

    def csv(self, path: Any, schema: Any = None, sep: str | None = None, **options: Any) -> DataFrame:
        return self.load(path, "csv", schema, sep=sep, **options)

    def json(self, path: Any, schema: Any = None, **options: Any) -> DataFrame:
        return self.load(path, "json", schema, **options)

    def parquet(self, *paths: Any, **options: Any) -> DataFrame:
        return self.load(paths, "parquet", **options)

    def text(self, paths: Any, **options: Any) -> DataFrame:
        """Returns the lines in a column named value. Its rdd needs no extra."""
        return self.load(paths, "text", **options)


class _Lines:
    """Stands for the DataFrame of a text if the extra is not installed."""

    def __init__(self, rdd: RDD[Any]) -> None:
        self.rdd = rdd

    def __getattr__(self, name: str) -> Any:
        if not name.startswith("_"):
            _extra.load("_frame")
        raise AttributeError(name)


class DataFrameWriter(_Options):
    """Writes a local or mesh:// directory, with a file for each task. Get one from df.write."""

    def __init__(self, frame: DataFrame) -> None:
        super().__init__()
        self._frame = frame
        self._mode = "error"

    def mode(self, saveMode: str | None) -> DataFrameWriter:
        """Says what to do if the path exists: error, ignore, overwrite or append."""
        mode = (saveMode or self._mode).lower()
        if mode not in ("error", "errorifexists", "default", "ignore", "overwrite", "append"):
            raise ValueError(f"the mode must be error, ignore, overwrite or append, not {saveMode!r}")
        self._mode = mode
        return self

    def partitionBy(self, *cols: Any) -> DataFrameWriter:
        _unsupported.refuse("partitionBy", "filter the rows of each value, and write them to path/column=value")

    def save(self, path: Any, format: str | None = None, mode: str | None = None, **options: Any) -> None:
        self.mode(mode)._check(format, options, _WRITE)
        frame = self._frame
        _extra.load("_writing").write(
            frame.sparkSession, frame._relation, os.fspath(path), self._format, self._mode, self._options
        )

    def _save_as(self, format: str, path: Any, mode: str | None = None, **options: Any) -> None:
        self.save(path, format, mode, **options)

    csv = functools.partialmethod(_save_as, "csv")
    json = functools.partialmethod(_save_as, "json")
    parquet = functools.partialmethod(_save_as, "parquet")
