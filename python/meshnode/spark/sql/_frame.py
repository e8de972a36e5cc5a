"""The DataFrame class: SQLFrame's transformations, corrected where Spark differs, with actions on the mesh."""

from __future__ import annotations

import functools
import operator
import os
import re
from collections.abc import Iterable, Iterator, Sequence
from typing import TYPE_CHECKING, Any, Callable

import sqlglot
from sqlframe.base import functions as base
from sqlframe.base.operations import Operation
from sqlframe.base.session import _BaseSession
from sqlframe.base.sql_formatter import bind_parameters
from sqlframe.duckdb import (
    Column as Column,
    DuckDBDataFrame,
    DuckDBGroupedData,
    DuckDBSession,
    Window as Window,
    WindowSpec as WindowSpec,
    functions as F,
)
from sqlglot import exp
from sqlglot.optimizer.scope import traverse_scope

from ..._sql import exchange
from ..._sql.stages import Stage
from ...errors import QueryError
from .. import unsupported
from ..rdd import RDD
from . import _files, _query, _records, _schemas
from ._query import Query
from .readwriter import DataFrameWriter
from .types import Row

if TYPE_CHECKING:
    from .session import SparkSession

# The rows of an RDD that show its schema, and the bytes that the planner expects in a partition.
_SAMPLE, _PARTITION = 100, 64 << 20

_NUMBERS = (*_records.INTEGERS, "FLOAT", "DOUBLE", "DECIMAL")

_MISSING = {
    **dict.fromkeys(("mapInPandas", "mapInArrow", "pandas_api"), "use df.rdd.mapPartitions(...).toDF()"),
    **dict.fromkeys(("describe", "summary", "crosstab", "freqItems", "sampleBy"), "use groupBy and agg"),
    **dict.fromkeys(("createGlobalTempView", "createOrReplaceGlobalTempView"), "use createOrReplaceTempView"),
    **dict.fromkeys(("writeStream", "writeTo", "withWatermark", "observe", "toJSON"), "use df.write"),
    **dict.fromkeys(("sortWithinPartitions", "repartitionByRange", "tail", "offset"), "use orderBy and limit"),
    **dict.fromkeys(("colRegex", "to", "transpose", "withMetadata"), "use select"),
}


class GroupedData(DuckDBGroupedData):  # type: ignore[misc]
    """The groups of a DataFrame, which agg summarizes."""

    def agg(self, *exprs: Any) -> Any:
        if isinstance(exprs[0], dict):
            exprs = tuple(getattr(F, function.lower())(name) for name, function in exprs[0].items())
        return super().agg(*self._df.titled(exprs)).spelled(self._df.spellings(exprs))


class DataFrame(DuckDBDataFrame):  # type: ignore[misc]
    """A lazy table with the methods of PySpark's DataFrame. Each action, such as collect, runs a job."""

    _group_data = GroupedData

    def __getattr__(self, name: str) -> Any:
        if name.startswith("__") or name not in self.columns:
            raise AttributeError(f"the DataFrame has no column or method {name!r}")
        return self[name]

    def __getitem__(self, item: Any) -> Any:
        if isinstance(item, (Column, list, tuple)):
            return self.filter(item) if isinstance(item, Column) else self.select(*item)
        name = self.columns[item] if isinstance(item, int) else item
        return super().__getitem__(exp.to_identifier(name).sql("spark") if name in self.columns else name)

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

    def with_rdd(self, rdd: RDD[Row]) -> DataFrame:
        self._rdd = lambda: rdd  # SQLFrame copies every attribute, and then drops this one
        return self

    def query(self) -> Query:
        """Returns the query for DuckDB. It is not part of PySpark's interface."""
        (tree,) = self._get_expressions()
        return _query.translate(self.sparkSession, tree, self.columns)

    def titled(self, columns: Iterable[Any]) -> list[Any]:
        """Gives Spark's names to the columns that the program has not named."""
        titled = []
        for column in columns:
            tree = column.expression if isinstance(column, Column) else exp.Star()
            is_named = tree.alias and not re.fullmatch(r"\w+__\w*__", tree.alias)  # SQLFrame's own have this form
            if not is_named and not isinstance(tree, (exp.Column, exp.Star, exp.Aliases, exp.Posexplode)):
                column = _alias(column, _query.title(tree.unalias()))
            titled.append(column)
        return titled

    def spellings(self, columns: Iterable[Any]) -> list[str]:
        metas = (column.expression.meta for column in self.titled(columns) if isinstance(column, Column))
        return [meta["display_name"] for meta in metas if isinstance(meta.get("display_name"), str)]

    def spelled(self, names: Iterable[str]) -> DataFrame:
        """Records the case of names, which SQLFrame keeps in lowercase."""
        self.display_name_mapping.update({exp.to_identifier(name.lower()).sql("spark"): name for name in names})
        return self

    def _set_display_names(self, select_expression: Any) -> None:
        """Does nothing, because the columns of a result are named by position."""

    def _sealed(self) -> DataFrame:
        """Returns a copy whose next step reads its result, and cannot change its clauses."""
        frame: DataFrame = self._convert_leaf_to_cte()
        frame.last_op = Operation.NO_OP
        return frame

    def select(self, *cols: Any, **kwargs: Any) -> Any:
        given = cols[0] if cols and isinstance(cols[0], (list, tuple)) else cols
        return super().select(*self.titled(given), **kwargs)

    select.__wrapped__ = DuckDBDataFrame.select.__wrapped__  # type: ignore[attr-defined]  # SQLFrame calls it

    def selectExpr(self, *expr: Any) -> Any:
        texts = expr[0] if isinstance(expr[0], list) else expr
        return self.select(*("*" if text == "*" else F.expr(text) for text in texts))

    def agg(self, *exprs: Any) -> Any:
        return self.groupBy().agg(*exprs)

    def rollup(self, *cols: Any) -> Any:
        grouped = self.groupBy(*cols)
        grouped.group_by_cols = [grouped.group_by_cols[:n] for n in range(len(grouped.group_by_cols), -1, -1)]
        return grouped

    def join(self, other: DataFrame, on: Any = None, how: str | None = None) -> Any:
        joined = super().join(other, on, (how or "inner").lower()).spelled([*other.columns, *self.columns])
        return joined

    def crossJoin(self, other: DataFrame) -> Any:
        return self.join(other, how="cross")

    def orderBy(self, *cols: Any, ascending: Any = None) -> Any:
        frame = self._sealed() if self.last_op == Operation.ORDER_BY else self
        return DuckDBDataFrame.orderBy(frame, *(cols[0] if isinstance(cols[0], list) else cols), ascending=ascending)

    sort = orderBy

    def withColumnRenamed(self, existing: str, new: str) -> Any:
        return self.withColumnsRenamed({existing: new})

    def withColumnsRenamed(self, colsMap: dict[str, str]) -> Any:
        names = self.columns
        for old, new in colsMap.items():
            names = [new if name.lower() == old.lower() else name for name in names]
        return self.toDF(*names)

    def toDF(self, *cols: str) -> Any:
        if len(cols) != len(self.columns):
            raise ValueError(f"the DataFrame has {len(self.columns)} columns, but got {len(cols)} names")
        frame = self._sealed() if self.last_op > Operation.SELECT else self
        values = [_alias(Column(value.copy()), name).expression for value, name in zip(frame.expression.selects, cols)]
        return frame.copy(expression=frame.expression.select(*values, append=False))._sealed().spelled(cols)

    def subtract(self, other: DataFrame) -> Any:
        return self._sealed()._set_operation(exp.Except, other, True)._sealed()

    def dropDuplicates(self, subset: Sequence[str] | None = None) -> Any:
        if not subset:
            return self.distinct()
        number = F.row_number().over(Window.partitionBy(*subset).orderBy(*subset))
        return self.withColumn("_duplicate", number).where("_duplicate = 1").drop("_duplicate")

    drop_duplicates = dropDuplicates

    def dropna(self, how: str = "any", thresh: int | None = None, subset: Any = None) -> Any:
        present = [F.when(_is_missing(name, kind), 0).otherwise(1) for name, kind in self._kinds(subset)]
        least = {"any": len(present), "all": 1}[how] if thresh is None else thresh
        return self.where(functools.reduce(operator.add, present) >= least)

    def fillna(self, value: Any, subset: Any = None) -> Any:
        pairs = value.items() if isinstance(value, dict) else [(subset, value)]
        filled = {
            name: F.when(_is_missing(name, kind), _typed(fill, kind)).otherwise(_column(name))
            for names, fill in pairs
            for name, kind in self._kinds(names)
            if isinstance(value, dict) or _fits(fill, kind)
        }
        return self.withColumns(filled)

    def replace(self, to_replace: Any, value: Any = None, subset: Any = None) -> Any:
        if not isinstance(to_replace, dict):
            old = to_replace if isinstance(to_replace, (list, tuple)) else [to_replace]
            to_replace = dict(zip(old, value if isinstance(value, (list, tuple)) else [value] * len(old)))
        replaced: dict[str, Any] = {}
        for name, kind in self._kinds(subset):
            for old, new in to_replace.items():
                if _fits(old, kind):
                    rest = replaced.get(name, _column(name))
                    replaced[name] = F.when(_column(name) == F.lit(old), _typed(new, kind)).otherwise(rest)
        return self.withColumns(replaced)

    def _kinds(self, subset: Any) -> list[tuple[str, str]]:
        """Returns the name and DuckDB's type of some columns, or of all."""
        frame = self if subset is None else self.select(subset)
        return [(name, _records.type_of(shape)) for name, shape in frame.query().schema]

    def cache(self, *args: Any, **kwargs: Any) -> DataFrame:
        """Does nothing. Use checkpoint to compute a DataFrame once."""
        return self

    persist = unpersist = cache

    def checkpoint(self, eager: bool = True) -> DataFrame:
        """Returns a DataFrame whose rows are stored on the mesh by the first action."""
        rows = self.query().rdd().cache()
        if eager:
            rows.count()
        return self._like(rows)

    localCheckpoint = checkpoint

    def sample(self, withReplacement: Any = None, fraction: Any = None, seed: Any = None) -> DataFrame:
        if isinstance(withReplacement, float):
            withReplacement, fraction, seed = False, withReplacement, seed if fraction is None else fraction
        return self._like(self.rdd.sample(bool(withReplacement), fraction, seed).cache())

    def randomSplit(self, weights: Sequence[float], seed: int | None = None) -> list[DataFrame]:
        return [self._like(rows) for rows in self.query().rdd().cache().randomSplit(weights, seed)]

    def _like(self, rows: RDD[Row]) -> DataFrame:
        return _of_rdd(self.sparkSession, rows, self.query().schema)

    def createOrReplaceTempView(self, name: str) -> None:
        self.sparkSession._views[name.lower()] = self

    def createTempView(self, name: str) -> None:
        if self.sparkSession._views.setdefault(name.lower(), self) is not self:
            raise QueryError(f"the view {name} already exists: use createOrReplaceTempView")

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
        return super().corr(col1, col2, method or "pearson")

    def foreach(self, f: Callable[[Row], object]) -> None:
        self.rdd.foreach(f)

    def foreachPartition(self, f: Callable[[Iterator[Row]], object]) -> None:
        self.rdd.foreachPartition(f)

    def toPandas(self) -> Any:
        query = self.query()
        result = query.engine.run(query.statement())
        return _records.plain(result.relation).df(date_as_object=True).set_axis(query.names, axis=1)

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


unsupported.add_stubs(DataFrame, _MISSING)
unsupported.add_stubs(GroupedData, dict.fromkeys(("applyInPandas", "applyInArrow", "cogroup"), "use df.rdd.groupBy"))

FUNCTIONS = {name: value for name, value in vars(F).items() if hasattr(value, "unsupported_engines") and name[0] != "_"}
FUNCTIONS["broadcast"] = lambda frame: frame


class _Session(DuckDBSession):  # type: ignore[misc]
    """SQLFrame's functions ask this singleton for the dialect. It has no database."""

    _df = DataFrame
    _has_connection = True

    def __init__(self, *args: Any, **kwargs: Any) -> None:
        self.eager_validation = False
        _BaseSession.__init__(self)


_SESSION = _Session()


def over(query: Query) -> DataFrame:
    """Returns a DataFrame with the rows of a query."""
    names = query.names or [name for name, _ in query.schema]
    table = query.table("source")
    table.args["alias"].set("columns", [exp.to_identifier(f"_{i}_") for i in range(len(names))])
    values = [exp.column(f"_{i}_").as_(exp.to_identifier(name.lower())) for i, name in enumerate(names)]
    return DataFrame(_SESSION, exp.select(*values).from_(table)).spelled(names)._sealed()


def read(spark: SparkSession, *arguments: Any) -> DataFrame:
    return over(_files.read(spark, *arguments))


def select(spark: SparkSession, text: str, args: Any) -> DataFrame:
    """Implements SparkSession.sql."""
    try:
        tree = sqlglot.parse_one(text if args is None else bind_parameters(text, args, _SESSION.input_dialect), "spark")
    except sqlglot.errors.SqlglotError as e:
        raise QueryError(str(e)) from None
    if not isinstance(tree, exp.Query):
        unsupported.refuse("statements other than queries", "use createOrReplaceTempView and df.write")
    for item in tree.selects:
        if not isinstance(item, (exp.Alias, exp.Aliases, exp.Column, exp.Star)):
            item.replace(item.as_(_query.title(item), quoted=True))
    for scope in traverse_scope(tree):
        for table in scope.tables:
            if table.name and table.name.lower() not in map(str.lower, scope.cte_sources):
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
        with _records.content.connect()[0] as connection:
            connection.register("frame", data)
            relation = connection.sql("FROM frame")
            if shapes is None:
                _records.plain(relation).to_parquet(path)
                return over(Query(spark, f"FROM read_parquet({exchange.literal(path)})", _named(names, relation.columns)))
            data = list(_records.rows(relation, relation.columns))
    elif shapes is not None and not isinstance(shapes, dict):
        data, shapes = data.map(lambda x: (x,)) if isinstance(data, RDD) else [(x,) for x in data], {"value": shapes}
    if shapes is None:
        if isinstance(data, RDD):
            sample = data.take(_SAMPLE) if ratio is None else data.sample(False, ratio).collect()
        else:
            data = sample = [row if isinstance(row, (tuple, list, dict)) or hasattr(row, "__dict__") else (row,) for row in data]
        inferred = ({name: _records.infer(value) for name, value in _records.fields(row).items()} for row in sample)
        shapes = functools.reduce(_records.merge, inferred, {})
        if not shapes or None in shapes.values():
            raise ValueError("the rows do not show the type of every column: pass a schema such as 'name string'")
    columns, names = list(shapes.items()), _named(names, list(shapes))
    if isinstance(data, RDD):
        return _of_rdd(spark, data, columns, names)
    with Query(spark, "").engine.errors():
        _records.write(data, columns, path)
    return over(Query(spark, f"FROM read_parquet({exchange.literal(path)})", names))


def _named(given: list[str], found: list[str]) -> list[str]:
    if len(given) > len(found):
        raise ValueError(f"the schema has {len(given)} names, but the rows have {len(found)} values")
    return given + found[len(given) :]


def _of_rdd(spark: SparkSession, rows: RDD[Any], schema: list[tuple[str, Any]], names: Sequence[str] = ()) -> DataFrame:
    count, table = rows.getNumPartitions(), f"_rdd{os.urandom(8).hex()}"
    columns = _records.columns((f"c{i}", shape) for i, (_, shape) in enumerate(schema))
    stage = Stage("", columns, {}, [], [], count, count * _PARTITION, "the rows of an RDD")
    stage.lineage = rows.mapPartitions(functools.partial(_records.to_stage, stage.name, schema))._to_node()
    return over(Query(spark, f"FROM {table}", list(names or (name for name, _ in schema)), {table: stage}))


def _alias(column: Any, name: str) -> Any:
    alias = exp.Alias(this=column.column_expression, alias=exp.to_identifier(name.lower()))
    alias.meta["display_name"] = name
    return Column(alias)


def _column(name: str) -> Any:
    return Column(exp.column(name.lower()))


def _is_missing(name: str, kind: str) -> Any:
    return _column(name).isNull() | base.isnan(_column(name)) if kind in ("FLOAT", "DOUBLE") else _column(name).isNull()


def _fits(value: Any, kind: str) -> bool:
    """Reports whether fillna and replace apply a value to a column of a type."""
    if isinstance(value, (bool, str)):
        return kind == ("VARCHAR" if isinstance(value, str) else "BOOLEAN")
    return kind.partition("(")[0] in _NUMBERS and not kind.endswith("]")


def _typed(value: Any, kind: str) -> Any:
    return F.lit(value).cast(kind, dialect="duckdb")


def _text(value: Any) -> str:
    if isinstance(value, dict):
        return "{" + ", ".join(f"{_text(key)} -> {_text(item)}" for key, item in value.items()) + "}"
    if isinstance(value, (list, Row)):
        return ("[%s]" if isinstance(value, list) else "{%s}") % ", ".join(map(_text, value))
    if value is None or isinstance(value, bool):
        return "NULL" if value is None else str(value).lower()
    return str(value).replace("\n", "\\n").replace("\t", "\\t")


def _cut(text: str, limit: int) -> str:
    return text if not 0 < limit < len(text) else text[:limit] if limit < 4 else text[: limit - 3] + "..."
