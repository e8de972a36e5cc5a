"""Says from which side of a join each column comes. SQLFrame guesses that from the order of the names.

SQLFrame gives each DataFrame an ID and a set with those of its ancestors, and marks df.name with the ID of df.
"""

from __future__ import annotations

from typing import Any

from sqlframe.base.operations import Operation
from sqlframe.duckdb import DuckDBDataFrame, functions as F
from sqlglot import exp

from .. import unsupported
from ._columns import named

_ID = "join_on_uuid"


def join(frame: Any, other: Any, on: Any, how: str) -> Any:
    """Lets SQLFrame add the table, and then writes the columns and the condition."""
    is_plain = frame.last_op <= Operation.FROM and all(isinstance(c, exp.Column) for c in frame.expression.selects)
    left = frame if is_plain else frame._sealed()
    if on is None and how not in ("inner", "cross"):
        on = F.lit(True) == F.lit(True)
    keys = [key.lower() for key in (on if isinstance(on, (list, tuple)) else [on]) if isinstance(key, str)]
    joined = DuckDBDataFrame.join(left, other, [*map(named, keys)] or on, "cross" if on is None else how)
    first, clause = joined.expression.args["from_"].this, joined.expression.args["joins"][-1]
    for table, side in [(clause.this, other)] + [(first, frame)] * (not left.expression.args.get("joins")):
        table.meta.update(frame=side.join_on_uuid, ancestors=frozenset(side.known_uuids), names=side._columns)
    joined.known_uuids |= other.known_uuids
    ours = [exp.column(c.name, c.table or first.alias_or_name) for c in left.expression.selects]
    theirs = [exp.column(name, clause.alias_or_name) for name in other._columns]
    shared, equalities = [], []
    for key in keys:
        a, b = (side.pop([c.name for c in side].index(key)) for side in (ours, theirs))
        both = exp.Coalesce(this=a.copy(), expressions=[b.copy()]).as_(exp.to_identifier(key))
        shared.append({"RIGHT": b, "FULL": both}.get(clause.side, a))
        equalities.append(a.eq(b))
    if keys:
        clause.set("on", exp.and_(*equalities))
    for node in clause.find_all(exp.Column):
        _qualify(joined, node)
    joined.expression.set("expressions", shared + ours + ([] if clause.kind in ("SEMI", "ANTI") else theirs))
    return joined.spelled([*other.columns, *frame.columns])


def resolve(frame: Any, columns: list[Any]) -> None:
    """Makes a bare name after a join mean the join's column of that name, and a repeated one the next."""
    is_join = bool(frame.expression.args.get("joins"))
    seen: list[str] = []
    for column in columns:
        for node in list(column.expression.find_all(exp.Column)):
            found = [item for item in frame.expression.selects if item.output_name == node.name]
            if not is_join and _ID in node.meta and found[1:]:
                unsupported.refuse(
                    f"choosing between the columns named {node.name} here",
                    "select or drop one directly after the join, or rename one before it",
                )
            if not is_join or _qualify(frame, node) or node.table or not found or frame.last_op >= Operation.SELECT:
                continue
            if node is column.expression:
                column.expression = found[seen.count(node.name) % len(found)].copy()
                column.expression.meta.update(node.meta)
                seen.append(node.name)
            else:
                node.replace(found[0].unalias().copy())


def _qualify(frame: Any, node: Any) -> bool:
    """Points df.name to the table that is df, or else to the first that descends from it."""
    tables = [clause.this for clause in (frame.expression.args["from_"], *frame.expression.args["joins"])]
    tables = [t for t in tables if node.meta.get(_ID) in t.meta.get("ancestors", ()) and node.name in t.meta["names"]]
    if tables := [t for t in tables if t.meta["frame"] == node.meta[_ID]] or tables:
        node.set("table", exp.to_identifier(tables[0].alias_or_name))
    return bool(tables)
