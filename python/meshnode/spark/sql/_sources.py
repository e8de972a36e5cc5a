"""Creates DataFrames from files, SQL and Python's values."""

from __future__ import annotations

import functools
from typing import TYPE_CHECKING, Any

import sqlglot
from sqlframe.base.sql_formatter import bind_parameters
from sqlglot import exp
from sqlglot.optimizer.scope import traverse_scope

from ..._sql import content, exchange
from ...errors import QueryError
from .. import unsupported
from ..rdd import RDD
from . import _columns, _dialect, _files, _query, _records, _schemas
from ._frame import DataFrame, over
from ._query import Query

if TYPE_CHECKING:
    from .session import SparkSession

# The rows of an RDD that show its schema.
_SAMPLE = 100


def read(spark: SparkSession, *arguments: Any) -> DataFrame:
    return over(_files.read(spark, *arguments))


def select(spark: SparkSession, text: str, args: Any) -> DataFrame:
    """Implements SparkSession.sql."""
    try:
        tree = sqlglot.parse_one(text, "spark")
        tree = tree if args is None else bind_parameters(tree, args, _columns.SESSION.input_dialect)
    except sqlglot.errors.SqlglotError as e:
        raise QueryError(str(e)) from None
    if not isinstance(tree, exp.Query):
        unsupported.refuse("statements other than queries", "use createOrReplaceTempView and df.write")
    for item in tree.selects:
        if not isinstance(item, (exp.Alias, exp.Aliases, exp.Column, exp.Star)):
            item.replace(item.as_(_dialect.title(item), quoted=True))
    for scope in traverse_scope(tree):
        for table in scope.tables:
            if isinstance(table.this, exp.GenerateSeries) and not table.alias_column_names:
                table.set(
                    "alias",
                    exp.TableAlias(this=exp.to_identifier(table.alias or "range"), columns=[exp.to_identifier("id")]),
                )
            elif table.name and table.name.lower() not in map(str.lower, scope.cte_sources):
                if table.db or table.name.lower() not in spark._views:
                    raise QueryError(f"there is no view {table.sql()}: read files, and use createOrReplaceTempView")
                view = spark._views[table.name.lower()].query().named().table(table.alias_or_name)
                table.meta.update(view.meta)
                table.set("alias", table.args.get("alias") or view.args["alias"])
                table.set("this", view.this)
    return over(_query.translate(spark, tree, []))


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
                _records.plain(relation).to_parquet(path)
                return over(
                    Query(spark, f"FROM read_parquet({exchange.literal(path)})", _named(names, relation.columns))
                )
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
    if isinstance(data, RDD):
        return over(_query.of_rdd(spark, data, columns, names))
    with Query(spark, "").engine.errors():
        _records.write(data, columns, path)
    return over(Query(spark, f"FROM read_parquet({exchange.literal(path)})", names))


def _named(given: list[str], found: list[str]) -> list[str]:
    if len(given) > len(found):
        raise ValueError(f"the schema has {len(given)} names, but the rows have {len(found)} values")
    return given + found[len(given) :]
