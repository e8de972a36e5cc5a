"""Translates Spark's SQL to DuckDB's, and runs it on the mesh."""

from __future__ import annotations

import dataclasses
import functools
import os
import re
from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING, Any

from sqlglot import exp

from ..._sql import content
from ..._sql.engine import Engine
from ..._sql.exchange import literal, quoted
from ..._sql.stages import Stage
from ..._sql.statement import Statement
from ..rdd import RDD
from . import _dialect, _records
from .types import Row

if TYPE_CHECKING:
    from .session import SparkSession

# The bytes that the planner expects in a partition of an RDD.
_PARTITION = 64 << 20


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
        with content.connect()[0] as local:
            (zone,) = local.execute("SELECT current_setting('TimeZone')").fetchall()[0]
        rows = files.mapPartitions(functools.partial(_records.from_stage, self.names, zone))
        return rows.coalesce(1) if self.single else rows


def translate(spark: SparkSession, tree: Any, names: list[str]) -> Query:
    """Returns the query for a tree in Spark's dialect, which it changes."""
    sources = {table.name: table.meta["query"] for table in tree.find_all(exp.Table) if "query" in table.meta}
    hints = [node.pop() for node in list(tree.find_all(exp.Hint))]
    single = any(re.search(r"(COALESCE|REPARTITION)\(1[,)]", hint.sql()) for hint in hints)
    text = _dialect.render(tree, spark.conf.get("spark.sql.ansi.enabled").lower() == "false")
    text = re.sub(r'"(_query\w{16})"', lambda match: f"({sources[match[1]].text})", text)
    stages = {name: stage for source in sources.values() for name, stage in source.stages.items()}
    return Query(spark, text, names, stages, single)


def of_rdd(spark: SparkSession, rows: RDD[Any], schema: list[tuple[str, Any]], names: Sequence[str] = ()) -> Query:
    """Returns a query whose first tasks convert the partitions of an RDD."""
    count, table = rows.getNumPartitions(), f"_rdd{os.urandom(8).hex()}"
    columns = _records.columns((f"c{i}", shape) for i, (_, shape) in enumerate(schema))
    stage = Stage("", columns, {}, [], [], count, count * _PARTITION, "the rows of an RDD")
    stage.lineage = rows.mapPartitions(functools.partial(_records.to_stage, stage.name, schema))._to_node()
    return Query(spark, f"FROM {table}", list(names or (name for name, _ in schema)), {table: stage})
