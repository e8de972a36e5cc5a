"""Creates DataFrames from files, SQL and Python's values."""

from __future__ import annotations

import functools
from typing import Any

from ..._sql import content, exchange
from ..rdd import RDD
from . import _files, _query, _records, _schemas, _statements
from ._frame import DataFrame, over
from ._query import Query
from .session import SparkSession

# The rows of an RDD that show its schema.
_SAMPLE = 100


def read(spark: SparkSession, *arguments: Any) -> DataFrame:
    return over(_files.read(spark, *arguments))


def select(spark: SparkSession, text: str, args: Any) -> DataFrame:
    """Implements SparkSession.sql."""
    return DataFrame(spark, _statements.statement(spark, text, args))


def create(spark: SparkSession, data: Any, schema: Any, ratio: float | None) -> DataFrame:
    """Implements SparkSession.createDataFrame."""
    names = list(schema) if isinstance(schema, (list, tuple)) else []
    shapes = None if schema is None or isinstance(schema, (list, tuple)) else _schemas.parse(schema)
    path = spark.sparkContext.runner.scratch()
    if type(data).__module__.partition(".")[0] in ("pandas", "pyarrow"):
        with content.connect()[0] as connection:
            connection.register("frame", data)
            relation = connection.sql("FROM frame")
            if shapes is None:
                _records.plain(relation, _records.ZONED).to_parquet(path)
                # Spark takes times without a zone to be in the session's.
                kinds = (_records.type_of(_records.shape_of(kind), "TIMESTAMP") for kind in relation.types)
                values = (
                    f"CAST(c{i} AS {_records.ZONED if kind == 'TIMESTAMP' else kind})" for i, kind in enumerate(kinds)
                )
                text = f"SELECT {', '.join(values)} FROM read_parquet({exchange.literal(path)})"
                return over(Query(spark, text, _named(names, relation.columns)))
            data = list(_records.rows(relation, relation.columns))
    elif shapes is not None and not isinstance(shapes, dict):
        data, shapes = data.map(lambda x: (x,)) if isinstance(data, RDD) else [(x,) for x in data], {"value": shapes}
    if shapes is None:
        if isinstance(data, RDD):
            sample = data.take(_SAMPLE) if ratio is None else data.sample(False, ratio).collect()
        else:
            data = sample = [
                row if isinstance(row, (tuple, list, dict)) or hasattr(row, "__dict__") else (row,) for row in data
            ]
        inferred = ({name: _records.infer(value) for name, value in _records.fields(row).items()} for row in sample)
        shapes = functools.reduce(_records.merge, inferred, {})
        if not shapes or None in shapes.values():
            raise ValueError("the rows do not show the type of every column: pass a schema such as 'name string'")
    columns, names = list(shapes.items()), _named(names, list(shapes))
    nullable = _schemas.allows_nulls(schema)
    if isinstance(data, RDD):
        return over(_query.of_rdd(spark, data, columns, names), nullable)
    with Query(spark, "").engine.errors():
        _records.write(data, columns, path)
    query = Query(spark, f"FROM read_parquet({exchange.literal(path)})", names, types=list(shapes.values()))
    return over(query, nullable)


def _named(given: list[str], found: list[str]) -> list[str]:
    if len(given) > len(found):
        raise ValueError(f"the schema has {len(given)} names, but the rows have {len(found)} values")
    return given + found[len(given) :]
