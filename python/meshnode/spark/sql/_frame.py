"""The DataFrame class: SQLFrame's transformations, corrected where their results differ from Spark's.

SQLFrame adds each step to the clauses of one SELECT for as long as SQL's order allows it, and then
starts another. _sealed starts one at once.
"""

from __future__ import annotations

import functools
import operator
from collections.abc import Sequence
from typing import Any

from sqlframe.base.operations import Operation
from sqlframe.duckdb import DuckDBDataFrame, DuckDBGroupedData, functions as F
from sqlglot import exp

from .. import unsupported
from ..rdd import RDD
from . import _columns, _joins, _query, _records
from ._actions import Actions
from ._columns import Column as Column, Window as Window, WindowSpec as WindowSpec, aliased, named, spellings, titled
from ._query import Query
from .types import Row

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
        columns = titled(exprs)
        if self.pivot_col is None:
            return super().agg(*columns).spelled(spellings(columns))
        cells = []
        for value in self.pivot_values:
            label = "null" if value is None else str(value).lower() if isinstance(value, bool) else str(value)
            for column, name in zip(columns, spellings(columns)):
                cell = _only(column, F.col(self.pivot_col).eqNullSafe(F.lit(value)))
                cells.append(aliased(cell, f"{label}_{name}" if columns[1:] else label))
        return GroupedData(self._df, self.group_by_cols, self.last_op).agg(*cells)

    def pivot(self, pivot_col: str, values: list[Any] | None = None) -> Any:
        if values is None:
            values = [value for (value,) in self._df.select(pivot_col).distinct().orderBy(pivot_col).collect()]
        return DuckDBGroupedData.pivot(GroupedData(self._df, self.group_by_cols, self.last_op), pivot_col, values)


class DataFrame(Actions):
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

    def select(self, *cols: Any, **kwargs: Any) -> Any:
        columns = titled(cols)
        frame = super().select(*columns, **{**kwargs, "skip_update_display_name_mapping": True})
        return frame.spelled(spellings(columns))

    select.__wrapped__ = DuckDBDataFrame.select.__wrapped__  # type: ignore[attr-defined]  # SQLFrame calls it

    def selectExpr(self, *expr: Any) -> Any:
        texts = expr[0] if isinstance(expr[0], list) else expr
        return self.select(*("*" if text == "*" else _columns.expr(text) for text in texts))

    def agg(self, *exprs: Any) -> Any:
        return self.groupBy().agg(*exprs)

    def groupBy(self, *cols: Any) -> Any:
        cols = tuple(named(self._columns[key - 1]) if isinstance(key, int) else key for key in cols)
        grouped = super().groupBy(*titled(cols))
        grouped._df.spelled(spellings(cols))
        return grouped

    groupby = groupBy

    def cube(self, *cols: Any) -> Any:
        grouped = self.groupBy(*cols)
        return DuckDBDataFrame.cube(grouped._df, *grouped.group_by_cols)

    def rollup(self, *cols: Any) -> Any:
        grouped = self.groupBy(*cols)
        grouped.group_by_cols = [grouped.group_by_cols[:n] for n in range(len(grouped.group_by_cols), -1, -1)]
        return grouped

    def join(self, other: DataFrame, on: Any = None, how: str | None = None) -> Any:
        return _joins.join(self, other, on, (how or "inner").lower())

    def _resolve_ambiguous_columns(self, columns: Any) -> None:
        _joins.resolve(self, columns if isinstance(columns, list) else [columns])
        super()._resolve_ambiguous_columns(columns)

    def crossJoin(self, other: DataFrame) -> Any:
        return self.join(other, how="cross")

    def orderBy(self, *cols: Any, ascending: Any = None) -> Any:
        keys = [F.col(key) for key in (cols[0] if isinstance(cols[0], list) else cols)]
        used = [column for key in keys for column in key.expression.find_all(exp.Column)]
        # In the same SELECT, a key could mean a column that the program has replaced.
        visible = all(not column.table and self._columns.count(column.name) == 1 for column in used)
        visible = visible and not any(key.expression.find(exp.AggFunc) for key in keys)
        frame = self._sealed() if visible or self.last_op == Operation.ORDER_BY else self
        flags = ascending if isinstance(ascending, list) else [ascending is None or ascending] * len(keys)
        if len(flags) != len(keys):
            raise ValueError(f"ascending has {len(flags)} values for {len(keys)} columns")
        keys = [
            k if isinstance(k.expression, exp.Ordered) else k.asc() if up else k.desc() for k, up in zip(keys, flags)
        ]
        return DuckDBDataFrame.orderBy(frame, *keys)

    sort = orderBy

    def unionByName(self, other: DataFrame, allowMissingColumns: bool = False) -> Any:
        if not allowMissingColumns and sorted(self._columns) != sorted(other._columns):
            raise ValueError(f"the columns {self.columns} and {other.columns} differ: pass allowMissingColumns=True")
        return super().unionByName(other, allowMissingColumns).spelled([*other.columns, *self.columns])

    def unpivot(self, ids: Any, values: Any, variableColumnName: str, valueColumnName: str) -> Any:
        kept = self.select(ids)._columns
        names = self.select(values).columns if values else [n for n in self.columns if n.lower() not in kept]
        pairs = ((aliased(F.lit(n), variableColumnName), aliased(named(n), valueColumnName)) for n in names)
        return functools.reduce(DataFrame.union, (self.select(ids, *pair) for pair in pairs))

    melt = unpivot

    def withColumn(self, colName: str, col: Any) -> Any:
        return self.withColumns({colName: col})

    def withColumns(self, colsMap: dict[str, Any]) -> Any:
        quoted = {exp.to_identifier(name).sql("spark"): value for name, value in colsMap.items()}  # SQLFrame parses it
        return super().withColumns(quoted).spelled(colsMap)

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
        values = [aliased(Column(value.copy()), name).expression for value, name in zip(frame.expression.selects, cols)]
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
            name: F.when(_is_missing(name, kind), _typed(fill, kind)).otherwise(named(name))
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
                    rest = replaced.get(name, named(name))
                    replaced[name] = F.when(named(name) == F.lit(old), _typed(new, kind)).otherwise(rest)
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
        return over(_query.of_rdd(self.sparkSession, rows, self.query().schema))


unsupported.add_stubs(DataFrame, _MISSING)
unsupported.add_stubs(GroupedData, dict.fromkeys(("applyInPandas", "applyInArrow", "cogroup"), "use df.rdd.groupBy"))


def over(query: Query) -> DataFrame:
    """Returns a DataFrame with the rows of a query."""
    names = query.names or [name for name, _ in query.schema]
    table = query.table("source")
    table.args["alias"].set("columns", [exp.to_identifier(f"_{i}_") for i in range(len(names))])
    values = [exp.column(f"_{i}_").as_(exp.to_identifier(name.lower())) for i, name in enumerate(names)]
    frame: DataFrame = DataFrame(_columns.SESSION, exp.select(*values).from_(table)).spelled(names)._sealed()
    return frame


def _only(aggregate: Any, condition: Any) -> Any:
    """Returns an aggregate of the rows that meet a condition, which is null if there are none."""

    def restrict(node: Any) -> Any:
        if not isinstance(node, exp.AggFunc):
            return node
        return exp.Filter(this=node.copy(), expression=exp.Where(this=condition.expression.copy()))

    return F.when(F.bool_or(condition), Column(aggregate.column_expression.transform(restrict)))


def _is_missing(name: str, kind: str) -> Any:
    return named(name).isNull() | F.isnan(named(name)) if kind in ("FLOAT", "DOUBLE") else named(name).isNull()


def _fits(value: Any, kind: str) -> bool:
    """Reports whether fillna and replace apply a value to a column of a type."""
    if isinstance(value, (bool, str)):
        return kind == ("VARCHAR" if isinstance(value, str) else "BOOLEAN")
    return kind.partition("(")[0] in _NUMBERS and not kind.endswith("]")


def _typed(value: Any, kind: str) -> Any:
    return F.lit(value).cast(kind, dialect="duckdb")
