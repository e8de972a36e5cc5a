"""The steps of a query, and their text in DuckDB's dialect.

Each column has a name of its own, such as _a12, which no program sees. A step passes on all the
columns of its input unless it says otherwise, and the text has only those that a later step needs.
"""

from __future__ import annotations

import dataclasses
import itertools
import re
from collections.abc import Iterable, Sequence
from typing import Callable

from ..._sql.stages import Stage
from ._query import Query

_NUMBERS = itertools.count()


def number() -> int:
    """Returns a number that identifies a column or a DataFrame in this process."""
    return next(_NUMBERS)


def new_column() -> str:
    return f"_a{number()}"


def mentioned(texts: Iterable[str]) -> set[str]:
    return set(re.findall(r"\b_a\d+\b", " ".join(texts)))


class Writer:
    """Writes one query. Its steps go in a WITH clause, so that a long chain of them does not nest.

    A subquery may refer to the rows around it, and so it has its steps inline.
    """

    def __init__(self, inline: bool = False) -> None:
        self.stages: dict[str, Stage] = {}
        self._inline = inline
        self._steps: dict[str, str] = {}  # the name of each text
        self._tables: dict[tuple[Plan, frozenset[str]], str] = {}
        self._columns: dict[Plan, set[str]] = {}

    def columns(self, plan: Plan) -> set[str]:
        if plan not in self._columns:
            self._columns[plan] = plan.columns(self)
        return self._columns[plan]

    def table(self, plan: Plan, wanted: Iterable[str]) -> str:
        """Returns an item of FROM that has those of the wanted columns that the plan has."""
        key = plan, frozenset(self.columns(plan).intersection(wanted))
        if key not in self._tables:
            self._tables[key] = plan.table(self, sorted(key[1]))
        return self._tables[key]

    def step(self, values: Sequence[str], rest: str) -> str:
        text = f"SELECT {', '.join(values) or 'true AS _nothing'} FROM {rest}"
        return f"({text})" if self._inline else self._steps.setdefault(text, f"_step{len(self._steps)}")

    def query(self, plan: Plan, values: Sequence[str], order: Sequence[str] = ()) -> str:
        text = f"SELECT {', '.join(values)} FROM {self.table(plan, mentioned([*values, *order]))}{_ordered(order)}"
        steps = ", ".join(f"{name} AS ({step})" for step, name in self._steps.items())
        return f"WITH {steps} {text}" if steps else text


def _ordered(order: Sequence[str]) -> str:
    return f" ORDER BY {', '.join(order)}" if order else ""


class Plan:
    def columns(self, writer: Writer) -> set[str]:
        raise NotImplementedError

    def table(self, writer: Writer, needed: list[str]) -> str:
        raise NotImplementedError

    def tables(self, writer: Writer, wanted: set[str]) -> str:
        """Returns a FROM clause with the rows. The planner finds keys in WHERE only for a join of the same step."""
        return writer.table(self, wanted)


@dataclasses.dataclass(eq=False)
class Source(Plan):
    """The result of a query, which is made when an action first needs it."""

    query: Callable[[], Query]
    names: list[str]

    def columns(self, writer: Writer) -> set[str]:
        return set(self.names)

    def table(self, writer: Writer, needed: list[str]) -> str:
        query = self.query()
        writer.stages.update(query.stages)
        return f"({query.text}) AS source{self.names[0]}({', '.join(self.names)})"


@dataclasses.dataclass(eq=False)
class Project(Plan):
    """Adds columns. With replaces, it hides those of its input. With multiplies, they are calls of unnest."""

    input: Plan
    values: dict[str, str]
    replaces: bool = False
    multiplies: bool = False

    def columns(self, writer: Writer) -> set[str]:
        return set(self.values) if self.replaces else writer.columns(self.input) | set(self.values)

    def table(self, writer: Writer, needed: list[str]) -> str:
        own = {name: text for name, text in self.values.items() if name in needed or self.multiplies}
        passed = [name for name in needed if name not in own]
        source = writer.table(self.input, mentioned([*own.values(), *passed]))
        if not own and not self.replaces:
            return source
        return writer.step([*passed, *(f"{text} AS {name}" for name, text in own.items())], source)


@dataclasses.dataclass(eq=False)
class Clause(Plan):
    """Applies WHERE, or ORDER BY and LIMIT."""

    input: Plan
    text: str

    def columns(self, writer: Writer) -> set[str]:
        return writer.columns(self.input)

    def table(self, writer: Writer, needed: list[str]) -> str:
        tables = self.input.tables(writer, mentioned([*needed, self.text]))
        return writer.step(needed, f"{tables} {self.text}")


@dataclasses.dataclass(eq=False)
class Aggregate(Plan):
    """Groups rows. A later filter or sort may add values, and steps below it, which changes no other column."""

    input: Plan
    keys: list[str]
    sets: list[list[str]] | None = None
    values: dict[str, str] = dataclasses.field(default_factory=dict)

    def columns(self, writer: Writer) -> set[str]:
        return {*self.keys, *self.values}

    def table(self, writer: Writer, needed: list[str]) -> str:
        values = [f"{self.values[name]} AS {name}" if name in self.values else name for name in needed]
        source = writer.table(self.input, mentioned([*values, *self.keys]))
        if not self.keys:
            return writer.step(values or ["count(*) AS _nothing"], source)
        if self.sets is None:
            return writer.step(values, f"{source} GROUP BY {', '.join(self.keys)}")
        sets = ", ".join(f"({', '.join(keys)})" for keys in self.sets)
        return writer.step(values, f"{source} GROUP BY GROUPING SETS ({sets})")


@dataclasses.dataclass(eq=False)
class Join(Plan):
    """Joins two plans that have no column in common."""

    left: Plan
    right: Plan
    kind: str
    condition: str

    def columns(self, writer: Writer) -> set[str]:
        return writer.columns(self.left) | writer.columns(self.right)

    def table(self, writer: Writer, needed: list[str]) -> str:
        return writer.step(needed, self._joined(writer, set(needed)))

    def tables(self, writer: Writer, wanted: set[str]) -> str:
        return self._joined(writer, wanted) if self._is_cross else writer.table(self, wanted)

    @property
    def _is_cross(self) -> bool:
        return self.kind == "INNER" and self.condition == "true"

    def _joined(self, writer: Writer, wanted: set[str]) -> str:
        wanted = wanted | mentioned([self.condition])
        left = self.left.tables(writer, wanted) if self._is_cross else writer.table(self.left, wanted)
        right = writer.table(self.right, wanted)
        if right in left:  # two tables of which no column is needed can be the same step
            right += f" AS other{left.count(' JOIN ')}"
        if self._is_cross:
            return f"{left} CROSS JOIN {right}"
        return f"{left} {self.kind} JOIN {right} ON {self.condition}"


@dataclasses.dataclass(eq=False)
class Combine(Plan):
    """Applies UNION ALL, INTERSECT or EXCEPT to the values of several plans."""

    operator: str
    inputs: list[tuple[Plan, list[str]]]
    names: list[str]

    def columns(self, writer: Writer) -> set[str]:
        return set(self.names)

    def table(self, writer: Writer, needed: list[str]) -> str:
        used = (needed or self.names[:1]) if self.operator == "UNION ALL" else self.names
        selects = []
        for plan, values in self.inputs:
            items = [f"{value} AS {name}" for name, value in zip(self.names, values) if name in used]
            selects.append(f"SELECT {', '.join(items)} FROM {writer.table(plan, mentioned(items))}")
        return writer.step(needed, f"({f' {self.operator} '.join(selects)}) AS combined")
