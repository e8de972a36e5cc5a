"""The schema and the actions of a DataFrame. Each action runs a job."""

from __future__ import annotations

import math
from collections.abc import Iterable, Iterator
from typing import TYPE_CHECKING, Any, Callable

from sqlframe.base.operations import Operation
from sqlframe.duckdb import DuckDBDataFrame
from sqlglot import exp

from ...errors import QueryError
from .. import unsupported
from ..rdd import RDD
from . import _columns, _query, _records, _schemas
from ._query import Query
from .readwriter import DataFrameWriter
from .types import Row

if TYPE_CHECKING:
    from .session import SparkSession


class Actions(DuckDBDataFrame):  # type: ignore[misc]
    """The base of DataFrame."""

    def __repr__(self) -> str:
        return f"DataFrame[{', '.join(f'{name}: {kind}' for name, kind in self.dtypes)}]"

    @property
    def sparkSession(self) -> SparkSession:
        query: Query = next(t.meta["query"] for t in self.expression.find_all(exp.Table) if "query" in t.meta)
        return query.spark

    @property
    def columns(self) -> list[str]:
        spelled = {key.strip("`").lower(): name for key, name in self.display_name_mapping.items()}
        return [spelled.get(name.lower(), name) for name in self._columns]

    @property
    def schema(self) -> Any:
        return _schemas.StructType([_schemas.StructField(n, _schemas.to_spark(s)) for n, s in self.query().schema])

    @property
    def dtypes(self) -> list[tuple[str, str]]:
        return [(field.name, field.dataType.simpleString().replace(", ", ",")) for field in self.schema]

    @property
    def write(self) -> DataFrameWriter:
        return DataFrameWriter(self)

    @property
    def rdd(self) -> RDD[Row]:
        """The rows as an RDD, whose tasks follow those of the query."""
        rdd: RDD[Row] = vars(self).get("_rdd", lambda: self.with_rdd(self.query().rdd()).rdd)()
        return rdd

    def with_rdd(self, rdd: RDD[Row]) -> Any:
        self._rdd = lambda: rdd  # SQLFrame copies every attribute, and then drops this one
        return self

    def query(self) -> Query:
        """Returns the query for DuckDB. It is not part of PySpark's interface."""
        (tree,) = self._get_expressions()
        return _query.translate(self.sparkSession, tree, self.columns)

    def spelled(self, names: Iterable[str]) -> Any:
        """Records the case of names, which SQLFrame keeps in lowercase."""
        self.display_name_mapping.update({exp.to_identifier(name.lower()).sql("spark"): name for name in names})
        return self

    def _set_display_names(self, select_expression: Any) -> None:
        """Does nothing, because the columns of a result are named by position."""

    def _sealed(self) -> Any:
        """Returns a copy whose next step reads its result, and cannot change its clauses."""
        frame = self._convert_leaf_to_cte()
        frame.last_op = Operation.NO_OP
        return frame

    def createOrReplaceTempView(self, name: str) -> None:
        self.sparkSession._views[name.lower()] = self

    def createTempView(self, name: str) -> None:
        if name.lower() in self.sparkSession._views:
            raise QueryError(f"the view {name} already exists: use createOrReplaceTempView")
        self.createOrReplaceTempView(name)

    def _collect(self) -> list[Row]:
        return list(self.query().rows())

    def toLocalIterator(self, prefetchPartitions: bool = False) -> Iterator[Row]:
        return self.query().rows()

    def take(self, num: int) -> Any:
        return self.limit(num).collect()

    def head(self, n: int | None = None) -> Any:
        return next(iter(self.take(1)), None) if n is None else self.take(n)

    def isEmpty(self) -> bool:
        return not self.take(1)

    def corr(self, col1: str, col2: str, method: str | None = None) -> Any:
        return DuckDBDataFrame.corr(self.fillna(0, [col1, col2]), col1, col2, method or "pearson")  # as Spark does

    def cov(self, col1: str, col2: str) -> Any:
        return DuckDBDataFrame.cov(self.fillna(0, [col1, col2]), col1, col2)

    def approxQuantile(self, col: Any, probabilities: list[float], relativeError: float) -> Any:
        names = [col] if isinstance(col, str) else col
        row = self.select(*(_columns.percentile_approx(name, list(probabilities)) for name in names)).first()
        quantiles = [[float(value) for value in values or ()] for values in row]
        return quantiles[0] if isinstance(col, str) else quantiles

    def foreach(self, f: Callable[[Row], object]) -> None:
        self.rdd.foreach(f)

    def foreachPartition(self, f: Callable[[Iterator[Row]], object]) -> None:
        self.rdd.foreachPartition(f)

    def toPandas(self) -> Any:
        query = self.query()
        result = query.engine.run(query.statement())
        table = _records.plain(result.relation).df(date_as_object=True)
        for name, kind in table.dtypes.astype(str).items():  # PySpark does not use the nullable types of pandas
            if kind.startswith("Int"):
                table[name] = table[name].astype(float)
            elif kind == "boolean":
                table[name] = table[name].to_numpy(object, na_value=None)
        return table.set_axis(query.names, axis=1)

    def toArrow(self) -> Any:
        query = self.query()
        result = query.engine.run(query.statement())
        return _records.plain(result.relation, _records.ZONED).to_arrow_table().rename_columns(query.names)

    def explain(self, extended: Any = None, mode: str | None = None) -> None:
        """Prints the stages in which the query would run, or the reason why it would run in one task."""
        query = self.query()
        print(query.engine.plan(query.statement()))

    def printSchema(self) -> None:
        print("root", *(line for f in self.schema for line in _schemas.tree(f.name, f.dataType)), "", sep="\n")

    def show(self, n: int = 20, truncate: bool | int = True, vertical: bool = False) -> None:
        if vertical:
            unsupported.refuse("show(vertical=True)", "print the rows of take")
        rows, limit = self.take(n + 1), 20 if truncate is True else int(truncate)
        table = [[_cut(_text(value), limit) for value in row] for row in [self.columns, *rows[:n]]]
        widths = [max(3, *map(len, column)) for column in zip(*table)]
        rule = f"+{'+'.join('-' * width for width in widths)}+"
        lines = [f"|{'|'.join(map(str.rjust if limit else str.ljust, row, widths))}|" for row in table]
        more = f"only showing top {n} row{'s' * (n != 1)}" if rows[n:] else ""
        print(rule, lines[0], rule, *lines[1:], rule, more, sep="\n")


def _text(value: Any) -> str:
    if isinstance(value, dict):
        return "{" + ", ".join(f"{_text(key)} -> {_text(item)}" for key, item in value.items()) + "}"
    if isinstance(value, (list, Row)):
        return ("[%s]" if isinstance(value, list) else "{%s}") % ", ".join(map(_text, value))
    if value is None or isinstance(value, bool):
        return "NULL" if value is None else str(value).lower()
    if isinstance(value, float) and not math.isfinite(value):
        return str(value).replace("nan", "NaN").replace("inf", "Infinity")
    return str(value).replace("\n", "\\n").replace("\t", "\\t")


def _cut(text: str, limit: int) -> str:
    return text if not 0 < limit < len(text) else text[:limit] if limit < 4 else text[: limit - 3] + "..."
