"""Runs a query in DuckDB's dialect on the mesh."""

from __future__ import annotations

import dataclasses
import functools
import os
from collections.abc import Iterator, Sequence
from typing import Any

from ..._sql import content
from ..._sql.engine import Engine
from ..._sql.exchange import Column, literal, quoted
from ..._sql.stages import Stage
from ..._sql.statement import Statement
from ..rdd import RDD
from . import _records
from ._settings import Session
from .types import Row

# The bytes that the planner expects in a partition of an RDD.
_PARTITION = 64 << 20


@dataclasses.dataclass(eq=False)
class Query:
    """A query in DuckDB's dialect."""

    spark: Session
    text: str
    names: list[str] = dataclasses.field(default_factory=list)  # of the columns, if those of the text differ
    stages: dict[str, Stage] = dataclasses.field(default_factory=dict)  # the RDDs that it reads, by table name
    single: bool = False  # whether the program has asked for one partition
    types: list[_records.Shape] | None = None  # of the columns, if they are known without asking DuckDB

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
        if self.types is not None:
            return list(zip(self.names, self.types))
        columns = self.statement().columns
        return list(zip(self.names or [c.name for c in columns], (_records.shape_of(c.type) for c in columns)))

    def statement(self) -> Statement:
        with self.engine.errors():
            statement = Statement(self.text, self.stages, self.engine.runner.scratch)
            if zone := self.spark.conf.get("spark.sql.session.timeZone", None):
                statement.binder.connection.execute(f"SET TimeZone = {literal(zone)}")
        return statement

    def run(self) -> Any:
        """Runs the query, and returns an object whose relation has the rows."""
        return self.engine.run(self.statement())

    def rows(self) -> Iterator[Row]:
        result = self.run()
        with self.engine.errors():
            yield from _records.rows(result.relation, self.names or result.relation.columns)

    def rdd(self) -> RDD[Row]:
        with content.connect()[0] as local:
            (zone,) = local.execute("SELECT current_setting('TimeZone')").fetchall()[0]
        rows = self._files(self.statement()).mapPartitions(functools.partial(_records.from_stage, self.names, zone))
        return rows.coalesce(1) if self.single else rows

    def stored(self) -> Query:
        """Returns a query for the same rows, which the first action that reads them caches."""
        statement = self.statement()
        files = self._files(statement).cache()
        stage, table = _stage(statement.columns, files.getNumPartitions(), "stored rows")
        stage.lineage = files.mapPartitions(functools.partial(_records.as_stage, stage.name))._to_node()
        return Query(self.spark, f"FROM {table}", self.names, {table: stage})

    def _files(self, statement: Statement) -> RDD[bytes]:
        return RDD(self.spark.sparkContext, self.engine.lineage(self.engine.plan(statement)))


def _stage(columns: list[Column], count: int, purpose: str) -> tuple[Stage, str]:
    """Returns a stage that an RDD will compute, and a name for its table."""
    return Stage("", columns, {}, [], [], count, count * _PARTITION, purpose), f"_rdd{os.urandom(8).hex()}"


def of_rdd(spark: Session, rows: RDD[Any], schema: list[tuple[str, Any]], names: Sequence[str] = ()) -> Query:
    """Returns a query whose first tasks convert the partitions of an RDD."""
    columns = _records.columns((f"c{i}", shape) for i, (_, shape) in enumerate(schema))
    stage, table = _stage(columns, rows.getNumPartitions(), "the rows of an RDD")
    stage.lineage = rows.mapPartitions(functools.partial(_records.to_stage, stage.name, schema))._to_node()
    types = [shape for _, shape in schema]
    return Query(spark, f"FROM {table}", list(names or (name for name, _ in schema)), {table: stage}, types=types)
