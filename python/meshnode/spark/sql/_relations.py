"""Tables as a program sees them: a plan, and the names and types of its columns."""

from __future__ import annotations

import dataclasses
import functools
import math
from collections.abc import Iterable, Sequence
from typing import NamedTuple, Protocol

from ..._sql.stages import Stage
from ...errors import QueryError
from ._aggregates import Group
from ._nodes import Binding, Node
from ._plans import Aggregate, Clause, Plan, Project, Source, Writer, mentioned, new_column, number
from ._query import Query
from ._records import Shape, type_of
from ._settings import Session
from ._values import Value, typed


class Attribute(NamedTuple):
    """A column of a relation. Filters and joins keep its identity, and replacing or renaming it does not."""

    column: str  # in the plan
    type: Shape
    name: str
    identity: int
    qualifier: str = ""  # the alias of its table, in lowercase
    frames: tuple[int, ...] = ()  # the DataFrames that have had it, the latest first
    nullable: bool = False  # whether Spark is known to allow nulls in it, and in all its parts

    @property
    def value(self) -> Value:
        return Value(self.column, self.type, self.name)

    def renamed(self, name: str) -> Attribute:
        return self if name == self.name else Attribute(self.column, self.type, name, number(), nullable=self.nullable)


def attribute(name: str, kind: Shape) -> Attribute:
    return Attribute(new_column(), kind, name, number())


class Compiler(Protocol):
    """Compiles expressions over a relation, and adds the steps that they need to plan. Scope implements it."""

    relation: Relation
    plan: Plan

    def compile(self, node: Node) -> Value: ...
    def predicate(self, node: Node) -> str: ...
    def ordering(self, node: Node) -> str: ...
    def attribute(self, node: Node) -> tuple[Attribute, Sequence[str]] | None: ...
    def apply(self, node: Node, group: Group | None = None) -> Value: ...


class Grouping:
    """The groups of a relation. keys has the column of the groups for the SQL of each key."""

    def __init__(self, rows: Compiler, keys: Sequence[Value], sets: Sequence[Sequence[int]] | None) -> None:
        self.rows = rows
        self.keys = {key.sql: new_column() for key in keys}
        rows.plan = Project(rows.plan, {self.keys[key.sql]: typed(key) for key in keys})
        columns = None if sets is None else [[self.keys[keys[i].sql] for i in chosen] for chosen in sets]
        self.plan = Aggregate(rows.plan, list(self.keys.values()), columns)

    def column(self, text: str) -> str:
        self.plan.input = self.rows.plan
        name = next((name for name, known in self.plan.values.items() if known == text), new_column())
        self.plan.values[name] = text
        return name


@dataclasses.dataclass(frozen=True)
class Relation:
    plan: Plan
    attributes: Sequence[Attribute]
    shadowed: Sequence[Attribute] = ()  # the keys of each side of a join by name, which only a qualified name finds
    earlier: Sequence[Sequence[Attribute]] = ()  # those of earlier steps, which a filter or a sort may still use
    order: Sequence[str] = ()  # items of ORDER BY, which apply at a limit and at the end
    grouping: Grouping | None = None  # if so, a filter or a sort may use further aggregates
    stages: dict[str, Stage] = dataclasses.field(default_factory=dict)  # those that its subqueries read
    single: bool = False  # whether the program has asked for one partition
    volatile: bool = False  # whether it has random values
    arbitrary: bool = False  # whether another run could choose other rows

    @property
    def names(self) -> list[str]:
        return [attribute.name for attribute in self.attributes]

    def but(self, **changes: object) -> Relation:
        return dataclasses.replace(self, **changes)  # type: ignore[arg-type]

    def derived(self, plan: Plan, attributes: Sequence[Attribute], *others: Relation) -> Relation:
        """Returns a relation with other rows than this one and the others, on which it depends."""
        inputs = (self, *others)
        return Relation(
            plan,
            attributes,
            stages={name: stage for relation in inputs for name, stage in relation.stages.items()},
            single=self.single and not others,
            volatile=any(relation.volatile for relation in inputs),
            arbitrary=any(relation.arbitrary for relation in inputs),
        )

    def fresh(self) -> Relation:
        """Returns the same rows in new columns of the plan, so that a query can read them twice."""
        new = {a.column: new_column() for a in (*self.attributes, *self.shadowed)}
        plan = Project(self.plan, {column: old for old, column in new.items()}, replaces=True)
        attributes, shadowed = (
            [a._replace(column=new[a.column]) for a in group] for group in (self.attributes, self.shadowed)
        )
        return self.derived(plan, attributes).but(shadowed=shadowed)

    def aliased(self, name: str) -> Relation:
        attributes = [a._replace(qualifier=name.lower()) for a in self.attributes]
        return self.but(attributes=attributes, shadowed=(), earlier=(), grouping=None)

    def renamed(self, names: Sequence[str]) -> Relation:
        if len(names) != len(self.attributes):
            raise ValueError(f"the table has {len(self.attributes)} columns, but got {len(names)} names")
        return self.showing([a.renamed(name) for a, name in zip(self.attributes, names)])

    def showing(self, attributes: Sequence[Attribute]) -> Relation:
        return self.but(attributes=attributes, earlier=(self.attributes, *self.earlier))

    def limited(self, count: int | None, offset: int = 0) -> Relation:
        if min(count or 0, offset) < 0:
            raise QueryError("a limit and an offset must not be negative")
        clauses = [f"ORDER BY {', '.join(self.order)}"] if self.order else []
        clauses += [] if count is None else [f"LIMIT {count}"]
        clauses += [f"OFFSET {offset}"] if offset else []
        if not clauses:
            return self
        return self.but(
            plan=Clause(self.plan, " ".join(clauses)), grouping=None, arbitrary=self.arbitrary or count is not None
        )

    def query(self, spark: Session, values: Iterable[Value] | None = None) -> Query:
        """Returns the query for the rows, or for some values of each."""
        values = [a.value for a in self.attributes] if values is None else list(values)
        items = [f"CAST({value.sql} AS {type_of(value.type)}) AS c{i}" for i, value in enumerate(values)]
        if not items:
            raise QueryError("the DataFrame has no columns")
        writer = Writer()
        text = writer.query(self.plan, items, self.order)
        names, types = [value.name for value in values], [value.type for value in values]
        return Query(spark, text, names, {**self.stages, **writer.stages}, self.single, types)

    def stored(self, spark: Session) -> Relation:
        """Returns a relation whose rows the first action stores on the mesh, so that all actions see the same."""
        columns = sorted({a.column for a in (*self.attributes, *self.shadowed)} | mentioned(self.order))

        @functools.cache
        def query() -> Query:
            writer = Writer()
            text = writer.query(self.plan, columns)
            return Query(spark, text, stages={**self.stages, **writer.stages}).stored()

        return Relation(Source(query, columns), self.attributes, self.shadowed, order=self.order, single=self.single)


def source(query: Query, nullable: bool = False) -> Relation:
    attributes = [attribute(name, kind)._replace(nullable=nullable) for name, kind in query.schema]
    return Relation(Source(lambda: query, [a.column for a in attributes]), attributes)


def find(attributes: Sequence[Attribute], parts: Sequence[str]) -> tuple[Attribute, Sequence[str]] | None:
    """Returns the attribute with which a name starts, and the parts of the name that are left."""
    first, *rest = (part.lower() for part in parts)
    qualified = [a for a in attributes if rest and (a.qualifier, a.name.lower()) == (first, rest[0])]
    found = qualified or [a for a in attributes if a.name.lower() == first]
    if len({(a.column, a.identity) for a in found}) > 1:
        raise QueryError(
            f"the name {'.'.join(parts)} is ambiguous: take the column from its DataFrame, as in left.{parts[-1]}, "
            "or give the tables aliases"
        )
    return (found[0], parts[2 if qualified else 1 :]) if found else None


def find_bound(attributes: Sequence[Attribute], shadowed: Sequence[Attribute], binding: Binding) -> Attribute | None:
    """Returns the attribute that df.x means. If a join has it twice, that is the one on the side nearest to df."""

    def distance(a: Attribute) -> tuple[float, bool]:
        return a.frames.index(binding.frame) if binding.frame in a.frames else math.inf, a not in attributes

    found = sorted((a for a in (*attributes, *shadowed) if a.identity == binding.identity), key=distance)
    if len({a.column for a in found if distance(a) == distance(found[0])}) > 1:
        name = binding.name
        raise QueryError(f'both sides of the join have this column {name}: use alias, and col("a.{name}")')
    return found[0] if found else None
