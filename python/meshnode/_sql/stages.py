"""The stages of a plan, and the tables that they read.

Each use of a table in a syntax tree is a view in a schema of its own. A query is *divided* over
some uses if running it on each part of them, and concatenating the results, gives its own result.
With several, the parts have the same hashes. The query is still right if it reads them whole.
"""

from __future__ import annotations

import dataclasses
import os
from collections.abc import Container, Iterator
from typing import Any, NamedTuple, Union

from ..spark._plan import Node as Lineage
from . import syntax
from .binder import Binder
from .exchange import Column, quoted
from .syntax import Node, WholeError
from .tables import Part, Table

# A part has at most this many bytes of files, without their compression. A task holds those of text in memory.
_MAX_PART = {"parquet": 256 << 20, "csv": 32 << 20, "json": 32 << 20}

# A smaller part is not worth a task, and a smaller table is not divided.
_MIN_PART = 4 << 20

# A larger table is partitioned for a join if that is possible, and otherwise every task reads it.
_MAX_BROADCAST = 32 << 20

# The bytes of input for one partition of a shuffle, and the most partitions and parts.
_PARTITION, _MAX_PARTITIONS, _MAX_PARTS = 64 << 20, 512, 4096

# The schemas of the uses over which a query is divided.
Division = list[str]


@dataclasses.dataclass(eq=False)
class Stage:
    """Tasks that run one query. Its result is a table for later stages."""

    query: str
    columns: list[Column]
    uses: dict[str, Use]  # by schema, if it is divided
    division: Division
    parts: list[Part]  # if it is divided over files
    tasks: int
    bytes: int  # a generous estimate of the result
    purpose: str
    keys: list[str] = dataclasses.field(default_factory=list)  # the columns that choose a partition: c0, c1, ...
    partitions: int = 0  # if it has keys
    hidden: int = 0  # the number of further columns of the query, which only the keys use
    origin: Source | None = None  # if its rows are some of those of a source, under the same names
    lineage: Lineage | None = None  # if an RDD computes it instead; see task.files
    name: str = dataclasses.field(default_factory=lambda: os.urandom(6).hex())  # marks its chunks

    def size(self, names: Container[str] | None) -> int:
        return self.bytes

    def distinct(self, names: list[str]) -> int | None:
        """Returns a bound on the distinct rows of some lowercase columns, if it knows one."""
        return self.origin.distinct(names) if self.origin else None


Source = Union[Table, Stage]


class Use(NamedTuple):
    schema: str
    name: str  # of the view
    source: Source


class Stages:
    """Builds the stages of one plan. split replaces the sizes above."""

    def __init__(self, binder: Binder, slots: int, split: int | None, names: set[str] | None) -> None:
        self._binder = binder
        self._slots = slots
        self._split = split
        self._names = names  # the columns that the query may use, or None for all
        self._uses: dict[str, Use] = {}
        self.least, self.broadcast = split or _MIN_PART, split or _MAX_BROADCAST
        self.is_narrowed = False  # whether the plan reads less than the query names

    def table(self, source: Source, alias: str) -> Node:
        """Returns a FROM clause with a new use of a source."""
        schema = f"_use{len(self._uses)}"
        self._uses[schema] = Use(schema, alias, source)
        self._binder.declare(schema, alias, source.columns)
        table: Node = self._binder.parse(f"FROM {schema}.{quoted(alias)} AS {quoted(alias)}")["from_table"]
        return table

    def narrow(self, schema: str, table: Table) -> None:
        """Replaces the table of a use with one that has the same columns."""
        self._uses[schema] = self._uses[schema]._replace(source=table)
        self.is_narrowed |= table.is_narrowed

    def uses(self, value: Any) -> dict[str, Use]:
        schemas = (node["schema_name"] for node in syntax.walk(value) if syntax.is_table(node, "BASE_TABLE"))
        return {schema: self._uses[schema] for schema in schemas}

    def source(self, table: Node) -> Source | None:
        """Returns the source that an item of a FROM clause is, unless it computes or renames columns."""
        if table["type"] != "BASE_TABLE":
            return None
        source = self._uses[table["schema_name"]].source
        is_renamed = any(alias != column.name for alias, column in zip(table["column_name_alias"], source.columns))
        return None if is_renamed else source

    def weight(self, value: Any, names: Container[str] | None = None) -> int:
        """Returns the bytes that a part of a query reads, or those of some columns."""
        return sum(use.source.size(names or self._names) for use in self.uses(value).values())

    def count(self, size: int, largest: int) -> int:
        """Returns the number of tasks for some bytes. Unless they are few, all slots get equally many."""
        if self._split:
            return -(-size // self._split)
        return max(1, min(size // _MIN_PART, self._slots * -(-size // (largest * self._slots))))

    def partitions(self, size: int) -> int:
        expansion = max(
            (use.source.expansion for use in self._uses.values() if isinstance(use.source, Table)), default=1
        )
        largest = max(1, int(_PARTITION / expansion))
        return min(self.count(size, largest), max(2 * self._slots, size // largest), _MAX_PARTITIONS)

    def suits_one_task(self, size: int, total: int) -> bool:
        """Reports whether some bytes fit in one part, and are at most half of a slot's share of a total."""
        return size <= min(self._split or _MAX_PART["parquet"], total // (2 * self._slots))

    def add(
        self, query: Node, division: Division, purpose: str, size: int | None = None, keeps_order: bool = True
    ) -> Stage:
        """Returns a stage that runs a query. size estimates its result, which is otherwise as large as its input.

        Without keeps_order, a task may get any rows of a table, and so all that its node holds.
        """
        uses, parts, tasks = self.uses(query), [], 1
        divided = uses[division[0]].source if division else None
        others = [use.source for schema, use in uses.items() if schema not in division]
        whole = {table: table.size(self._names) for table in others if isinstance(table, Table)}
        shared = sum(uses[schema].source.size(self._names) for schema in division)
        if divided and sum(whole.values()) > max(shared // 2, self.broadcast):
            raise WholeError(f"every task would have to read all of {max(whole, key=whole.__getitem__).label}")
        if isinstance(divided, Table):
            count = self.count(divided.bytes, max(1, int(_MAX_PART[divided.format] / divided.expansion)))
            parts = divided.divide(-(-divided.bytes // min(count, _MAX_PARTS // 2)), self._names, keeps_order)
            tasks = len(parts)
            if tasks > _MAX_PARTS:
                raise WholeError(f"{divided.label} has too many files")
        elif divided:
            tasks = divided.partitions or divided.tasks
        columns = self._binder.columns(self._binder.nested("FROM (SELECT 1)", query))  # with unique names
        size = self.weight(query) if size is None else size
        return Stage(self._binder.render(query), columns, uses, division, parts, tasks, size, purpose)

    def store(self, query: Node, division: Division, purpose: str) -> None:
        """Makes a subquery read its own result from a stage, which computes it once."""
        syntax.replace(query, self.everything(self.add(query, division, purpose)))

    def everything(self, source: Source) -> Node:
        """Returns a query for all of a source."""
        return {**self._binder.parse("SELECT *"), "from_table": self.table(source, "stage")}


def in_order(last: Stage) -> list[Stage]:
    """Returns a stage and those that it needs, each after its inputs."""
    ordered: dict[Stage, None] = {}

    def visit(stage: Stage) -> None:
        for source in _sources(stage):
            if isinstance(source, Stage) and source not in ordered:
                visit(source)
        ordered[stage] = None

    visit(last)
    return list(ordered)


def tables(last: Stage) -> list[Table]:
    """Returns the tables of files that a plan reads."""
    return list({source: None for stage in in_order(last) for source in _sources(stage) if isinstance(source, Table)})


def _sources(stage: Stage) -> Iterator[Source]:
    return (use.source for use in stage.uses.values())
