"""Converts between Python's rows and DuckDB's. Workers import this module, and have no SQLFrame.

A shape describes a type: DuckDB's name of a simple one, [element], (key, value) for a map, a dict
of fields for a struct, or None if it is not known yet. An interval has Spark's name, such as INTERVAL DAY.
"""

from __future__ import annotations

import datetime
import decimal
import functools
import json
import os
import tempfile
from collections.abc import Iterable, Iterator, Sequence
from typing import Any

import duckdb

from ..._sql import content, exchange, task
from ..._sql.exchange import Column, literal, quoted
from .. import taskcontext
from .types import Row, named_row

Shape = Any

INTEGERS = ("TINYINT", "SMALLINT", "INTEGER", "BIGINT")
ZONED = "TIMESTAMP WITH TIME ZONE"

# The shape that each class implies. A subclass comes before its base.
_CLASSES = {
    **{bool: "BOOLEAN", int: "BIGINT", float: "DOUBLE", str: "VARCHAR", bytes: "BLOB", bytearray: "BLOB"},
    **{decimal.Decimal: "DECIMAL(38,18)", datetime.datetime: ZONED, datetime.date: "DATE"},
}

# The shapes that a column accepts besides its own.
_ACCEPTS = {
    **dict.fromkeys(INTEGERS, ("BIGINT",)),
    **dict.fromkeys(("FLOAT", "DOUBLE"), ("BIGINT", "DOUBLE")),
    "DECIMAL": ("BIGINT", "DECIMAL(38,18)"),
    "VARCHAR": ("BOOLEAN", "BIGINT", "DOUBLE", "DECIMAL(38,18)", "DATE"),
    "TIMESTAMP": (ZONED,),
}

# Spark lacks these types.
_NEAREST = {
    **dict.fromkeys(("HUGEINT", "UBIGINT", "UINTEGER", "USMALLINT", "UTINYINT"), "BIGINT"),
    **dict.fromkeys(("TIMESTAMP_NS", "TIMESTAMP_MS", "TIMESTAMP_S"), "TIMESTAMP"),
    **dict.fromkeys(("JSON", "UUID", '"NULL"'), "VARCHAR"),
    "INTERVAL": "INTERVAL DAY TO SECOND",
}


def shape_of(kind: Any) -> Shape:
    """Returns the nearest shape to a type of DuckDB, or to its name."""
    kind = duckdb.sqltype(kind) if isinstance(kind, str) else kind
    if kind.id in ("list", "array"):
        return [shape_of(kind.children[0][1])]
    if kind.id in ("map", "struct"):
        children = {name: shape_of(child) for name, child in kind.children}
        return children if kind.id == "struct" else tuple(children.values())
    return _NEAREST.get(str(kind), "VARCHAR" if kind.id == "enum" else str(kind))


def type_of(shape: Shape, zoned: str = ZONED) -> str:
    """Returns DuckDB's name of a shape."""
    if isinstance(shape, list):
        return f"{type_of(shape[0], zoned)}[]"
    if isinstance(shape, tuple):
        return f"MAP({type_of(shape[0], zoned)}, {type_of(shape[1], zoned)})"
    if isinstance(shape, dict):
        return f"STRUCT({', '.join(f'{quoted(name)} {type_of(field, zoned)}' for name, field in shape.items())})"
    if shape and shape.startswith("INTERVAL"):
        return "INTERVAL"
    return zoned if shape == ZONED else shape or "VARCHAR"


def fields(row: Any) -> dict[str, Any]:
    """Returns the values of a row by name, in Spark's order."""
    if isinstance(row, (tuple, list)):
        names = getattr(row, "__fields__", None) or getattr(row, "_fields", None)
        return dict(zip(names or (f"_{i + 1}" for i in range(len(row))), row))
    if not isinstance(row, dict) and not hasattr(row, "__dict__"):
        raise TypeError(f"a row must be a tuple, a Row or a dictionary, not {row!r}: write (value,)")
    return dict(sorted((row if isinstance(row, dict) else vars(row)).items()))


def infer(value: Any) -> Shape:
    if isinstance(value, list):
        return [functools.reduce(merge, map(infer, value), None)]
    if isinstance(value, dict):
        return tuple(infer(list(items))[0] for items in (value, value.values()))
    if isinstance(value, tuple):
        return {name: infer(item) for name, item in fields(value).items()}
    for kind, shape in _CLASSES.items():
        if isinstance(value, kind):
            return shape
    if value is not None:
        raise TypeError(f"a DataFrame cannot hold {value!r} of type {type(value).__name__}: convert it first")
    return None


def merge(a: Shape, b: Shape, widen: bool = False) -> Shape:
    """Returns a shape for the values of two. With widen, numbers meet in DOUBLE and others in VARCHAR."""
    if a is None or b is None or a == b:
        return b if a is None else a
    if isinstance(a, dict) and isinstance(b, dict):
        return {name: merge(a.get(name), b.get(name), widen) for name in {**a, **b}}
    if type(a) is type(b) and not isinstance(a, str):
        return type(a)(merge(x, y, widen) for x, y in zip(a, b))
    if not widen:
        raise TypeError(f"a column has values of the types {type_of(a)} and {type_of(b)}: convert them to one")
    return "DOUBLE" if a in ("BIGINT", "DOUBLE") and b in ("BIGINT", "DOUBLE") else "VARCHAR"


def write(rows: Iterable[Any], schema: Sequence[tuple[str, Shape]], path: str) -> None:
    """Writes a Parquet file in the form of exchange.encoded."""
    with open(f"{path}.json", "w", encoding="utf-8") as file:
        for row in rows:
            values = _values(row, schema)
            file.write(json.dumps({f"c{i}": value for i, value in enumerate(values)}, ensure_ascii=False) + "\n")
    types = ", ".join(f"c{i}: {literal(type_of(shape))}" for i, (_, shape) in enumerate(schema))
    source = f"read_json({literal(file.name)}, format = 'newline_delimited', columns = {{{types}}})"
    with content.connect(threads=1)[0] as connection:
        connection.execute(f"COPY (FROM {source}) TO {literal(path)} ({exchange.OPTIONS})")
    os.remove(file.name)


def columns(schema: Iterable[tuple[str, Shape]]) -> list[Column]:
    return [Column(name, type_of(shape), type_of(shape)) for name, shape in schema]


def to_stage(stage: str, schema: Sequence[tuple[str, Shape]], rows: Iterable[Any]) -> Iterator[task.Chunk]:
    """Turns a partition of an RDD into one of a stage."""
    with tempfile.TemporaryDirectory(dir=taskcontext.current().directory) as directory:
        write(rows, schema, f"{directory}/rows")
        yield from task.files(stage, f"{directory}/rows")


def as_stage(stage: str, chunks: Iterable[bytes]) -> Iterator[task.Chunk]:
    """Turns a partition of a query's result into one of a stage."""
    return ((stage, i == 0, data) for i, data in enumerate(chunks))


def from_stage(names: list[str], zone: str, chunks: Iterable[bytes]) -> Iterator[Row]:
    """Turns a partition of a query's result into one of an RDD."""
    with tempfile.NamedTemporaryFile(dir=taskcontext.current().directory) as file:
        file.writelines(chunks)
        file.flush()
        with content.connect(threads=1)[0] as connection:
            connection.execute(f"SET TimeZone = {literal(zone)}")
            yield from rows(connection.sql(exchange.described(connection, [file.name])), names)


def plain(relation: Any, zoned: str = "TIMESTAMP") -> Any:
    """Returns a relation with Spark's types. As in PySpark, times are local and have no zone."""
    types = (type_of(shape_of(kind), zoned) for kind in relation.types)
    return relation.project(", ".join(f"CAST(#{i + 1} AS {kind}) AS c{i}" for i, kind in enumerate(types)))


def rows(relation: Any, names: list[str]) -> Iterator[Row]:
    relation = plain(relation)
    shapes = [shape_of(kind) for kind in relation.types]
    flat = all(isinstance(shape, str) for shape in shapes)
    return (named_row(names, row if flat else map(_decode, row, shapes)) for row in relation.iter_rows())


def _decode(value: Any, shape: Shape) -> Any:
    if value is None or isinstance(shape, str):
        return value
    if isinstance(shape, list):
        return [_decode(item, shape[0]) for item in value]
    if isinstance(shape, tuple):
        return {key: _decode(item, shape[1]) for key, item in value.items()}
    return named_row(list(shape), map(_decode, value.values(), shape.values()))


def _values(row: Any, schema: Sequence[tuple[str, Shape]]) -> list[Any]:
    """Encodes a row. As in PySpark, a tuple or a Row is matched by position, and anything else by name."""
    if not isinstance(row, (tuple, list)):
        row = list(map(fields(row).get, (name for name, _ in schema)))
    if len(row) != len(schema):
        raise ValueError(f"the row {row!r} has {len(row)} values, but the schema has {len(schema)} columns")
    return [_encode(value, shape) for value, (_, shape) in zip(row, schema)]


def _encode(value: Any, shape: Shape) -> Any:
    """Returns a value in the form of JSON. It checks the type, since DuckDB would round or parse it."""
    if value is None or (_CLASSES.get(type(value)) == shape and isinstance(value, (int, float, str))):
        return value
    if isinstance(shape, dict):
        return dict(zip(shape, _values(value, list(shape.items()))))
    if isinstance(shape, list) and isinstance(value, (list, tuple)):
        return [_encode(item, shape[0]) for item in value]
    if isinstance(shape, tuple) and isinstance(value, dict):
        return {_encode(key, shape[0]): _encode(item, shape[1]) for key, item in value.items()}
    name = type_of(shape)
    if infer(value) not in (name, *_ACCEPTS.get("DECIMAL" if name.startswith("DECIMAL") else name, ())):
        raise TypeError(f"a column of type {name} cannot hold {value!r}: convert it, or pass another schema")
    if isinstance(value, (bytes, bytearray)):
        return "".join(f"\\x{byte:02X}" for byte in value)
    return str(value.astimezone() if shape == ZONED else str(value).lower() if isinstance(value, bool) else value)
