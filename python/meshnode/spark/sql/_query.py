"""Translates Spark's SQL to DuckDB's, and runs it on the mesh."""

from __future__ import annotations

import dataclasses
import functools
import os
import re
from collections.abc import Iterator
from typing import TYPE_CHECKING, Any

import sqlglot
from sqlglot import exp

from ..._sql.engine import Engine
from ..._sql.exchange import literal, quoted
from ..._sql.stages import Stage
from ..._sql.statement import Statement
from ..rdd import RDD
from . import _records
from .types import Row

if TYPE_CHECKING:
    from .session import SparkSession

# DuckDB rounds where Spark truncates. Only it knows the type of x, and it drops the other branches.
_TRUNCATED = r"""CASE WHEN typeof(x) IN ('DOUBLE', 'FLOAT') THEN CAST(trunc(CAST(x AS DOUBLE)) AS INT)
    WHEN regexp_matches(typeof(x), '^(DECIMAL|VARCHAR)')
    THEN CAST(regexp_replace(CAST(x AS VARCHAR), '\.\d+\s*$', '.0') AS INT) ELSE CAST(x AS INT) END"""


@dataclasses.dataclass(eq=False)
class Query:
    """A query in DuckDB's dialect. Syntax trees refer to it by table."""

    spark: SparkSession
    text: str
    names: list[str] = dataclasses.field(default_factory=list)  # of the columns, if those of the text differ
    stages: dict[str, Stage] = dataclasses.field(default_factory=dict)  # the RDDs that it reads, by table name
    single: bool = False  # whether the program has asked for one partition

    def __deepcopy__(self, memo: object) -> Query:
        return self

    def table(self, alias: str) -> exp.Table:
        table = exp.table_(f"_query{os.urandom(8).hex()}", alias=alias)
        table.meta["query"] = self
        return table

    def named(self) -> Query:
        """Returns a query whose text gives the columns their names, and Spark's types."""
        values = (f"CAST(c{i} AS {_records.type_of(s)}) AS {quoted(name)}" for i, (name, s) in enumerate(self.schema))
        numbered = ", ".join(f"c{i}" for i in range(len(self.schema)))
        return dataclasses.replace(self, text=f"SELECT {', '.join(values)} FROM ({self.text}) AS result({numbered})")

    @functools.cached_property
    def engine(self) -> Engine:
        split = self.spark.conf.get("spark.meshnode.split", None)
        return Engine(self.spark.sparkContext.runner, int(split) if split else None)

    @functools.cached_property
    def schema(self) -> list[tuple[str, _records.Shape]]:
        columns = self.statement().columns
        return list(zip(self.names or [c.name for c in columns], (_records.shape_of(c.type) for c in columns)))

    def statement(self) -> Statement:
        with self.engine.errors():
            statement = Statement(self.text, self.stages, self.engine.runner.scratch)
            if zone := self.spark.conf.get("spark.sql.session.timeZone", None):
                statement.binder.connection.execute(f"SET TimeZone = {literal(zone)}")
        return statement

    def rows(self) -> Iterator[Row]:
        result = self.engine.run(self.statement())
        with self.engine.errors():
            yield from _records.rows(result.relation, self.names or result.relation.columns)

    def rdd(self) -> RDD[Row]:
        statement = self.statement()
        files: RDD[bytes] = RDD(self.spark.sparkContext, self.engine.lineage(statement, self.engine.plan(statement)))
        with _records.content.connect()[0] as local:
            (zone,) = local.execute("SELECT current_setting('TimeZone')").fetchall()[0]
        rows = files.mapPartitions(functools.partial(_records.from_stage, self.names, zone))
        return rows.coalesce(1) if self.single else rows


def translate(spark: SparkSession, tree: Any, names: list[str]) -> Query:
    """Returns the query for a tree in Spark's dialect, which it changes."""
    sources = {table.name: table.meta["query"] for table in tree.find_all(exp.Table) if "query" in table.meta}
    lenient = spark.conf.get("spark.sql.ansi.enabled").lower() == "false"
    single = False
    for node in reversed(list(tree.walk())):  # children first
        if isinstance(node, exp.Hint):
            single |= any(re.match(r"(COALESCE|REPARTITION)\(1[,)]", hint.sql()) for hint in node.expressions)
            node.pop()
        elif (replacement := _as_in_spark(node, lenient)) is not node:
            node.replace(replacement)
    text = tree.sql(_DuckDB, identify=True, unsupported_level=sqlglot.ErrorLevel.IMMEDIATE)
    text = re.sub(r'"(_query\w{16})"', lambda match: f"({sources[match[1]].text})", text)
    stages = {name: stage for source in sources.values() for name, stage in source.stages.items()}
    return Query(spark, text, names, stages, single)


def title(expression: Any) -> str:
    """Returns Spark's name for a column that has no alias."""

    def bare(node: Any) -> Any:
        if isinstance(node, exp.Column):
            return exp.var(node.meta.get("display_name", node.name))
        return exp.var(node.name or " ") if isinstance(node, exp.Literal) else node

    if isinstance(expression, exp.Cast) and isinstance(expression.this, exp.Column):
        expression = expression.this
    if isinstance(expression, exp.Explode):
        return "col"
    text = expression.transform(bare).sql("spark", normalize_functions="lower").replace("count(*)", "count(1)")
    return f"({text})" if isinstance(expression, exp.Binary) and not isinstance(expression, exp.Func) else str(text)


def _as_in_spark(node: Any, lenient: bool) -> Any:
    """Returns a node to which DuckDB gives the meaning that another has in Spark."""
    if isinstance(node, exp.Literal) and node.is_number and "line" not in node.meta and re.match(r"\d*\.\d+$", node.name):
        return exp.Literal(this=f"{node.name}e0", is_string=False)  # it is Python's float, and not a decimal
    if isinstance(node, exp.Div):
        node.set("safe", True)
    if isinstance(node, exp.Cast):
        cast = exp.TryCast if lenient else type(node)
        if not node.to.is_type(*exp.DataType.INTEGER_TYPES) or node.this.is_int:
            return cast(**node.args)
        template = sqlglot.parse_one(_TRUNCATED, read="duckdb")
        for inner in list(template.find_all(exp.Cast)):
            if inner.to.is_type("int"):
                inner.replace(cast(this=inner.this, to=node.to.copy()))
        for column in list(template.find_all(exp.Column)):
            column.replace(node.this.copy())
        return template
    return node


class _DuckDB(sqlglot.dialects.DuckDB):  # type: ignore[misc]
    class Generator(sqlglot.dialects.DuckDB.Generator):  # type: ignore[misc]
        def lambda_sql(self, expression: Any, *args: Any, **kwargs: Any) -> Any:
            expression.set("colon", True)  # DuckDB 2 has dropped the arrow
            return super().lambda_sql(expression, *args, **kwargs)
