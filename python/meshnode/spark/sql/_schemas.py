"""Spark's data types, which are SQLFrame's, and their relation to the shapes of _records."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

import sqlglot
from sqlframe.base import types
from sqlglot import exp

from ...errors import QueryError
from .. import _unsupported
from . import _records
from ._records import Shape

_SIMPLE = {
    **{"TINYINT": "Byte", "SMALLINT": "Short", "INTEGER": "Integer", "BIGINT": "Long", "FLOAT": "Float"},
    **{"DOUBLE": "Double", "VARCHAR": "String", "BLOB": "Binary", "BOOLEAN": "Boolean", "DATE": "Date"},
    **{"TIMESTAMP": "TimestampNTZ", _records.ZONED: "Timestamp"},
}

# The shape for each of sqlglot's names of Spark's simple types.
_PARSED = {
    **{name: name for name in ("TINYINT", "SMALLINT", "BIGINT", "FLOAT", "DOUBLE", "BOOLEAN", "DATE")},
    **dict.fromkeys(("TEXT", "VARCHAR", "CHAR"), "VARCHAR"),
    **dict.fromkeys(("TIMESTAMP", "TIMESTAMPTZ", "TIMESTAMPLTZ"), _records.ZONED),
    **{"INT": "INTEGER", "BINARY": "BLOB", "TIMESTAMPNTZ": "TIMESTAMP", "NULL": None},
}


def __getattr__(name: str) -> Any:
    return getattr(types, name)


class StructType(types.StructType):  # type: ignore[misc]
    """The fields of a row or of a struct."""

    def add(self, field: Any, data_type: Any = None, nullable: bool = True, metadata: Any = None) -> StructType:
        if isinstance(field, str):
            kind = to_spark(parse(data_type)) if isinstance(data_type, str) else data_type
            field = types.StructField(field, kind, nullable, metadata)
        super().__init__([*self.fields, field])
        return self

    def __getitem__(self, key: str | int) -> Any:
        return {field.name: field for field in self.fields}[key] if isinstance(key, str) else self.fields[key]


class _OtherType(types.DataType):  # type: ignore[misc]
    """The type of a null or of an interval, which SQLFrame lacks."""

    def __init__(self, shape: Shape) -> None:
        self.shape = shape

    def typeName(self) -> str:
        return str(self.shape or "void").lower()


def parse(schema: Any) -> Shape:
    """Returns the shape of a data type, or of a string such as "int" or "name string, age int"."""
    if isinstance(schema, types.StructType):
        shape = {field.name: parse(field.dataType) for field in schema}
        if len({name.lower() for name in shape}) < len(schema):
            _unsupported.refuse("fields of the same name in a schema", "rename one")
        return shape
    if isinstance(schema, _OtherType):
        return schema.shape
    if isinstance(schema, types.ArrayType):
        return [parse(schema.elementType)]
    if isinstance(schema, types.MapType):
        return parse(schema.keyType), parse(schema.valueType)
    text = schema if isinstance(schema, str) else schema.simpleString()
    is_fields = any(c in text.partition("<")[0].partition("(")[0].strip() for c in " :")
    try:
        return from_tree(exp.DataType.build(f"struct<{text}>" if is_fields else text, dialect="spark"))
    except sqlglot.errors.SqlglotError:
        raise QueryError(f"{text!r} is not a type or a list of fields, such as 'name string, age int'") from None


def allows_nulls(schema: Any) -> bool:
    """Reports whether every part of a data type, or of a string that parse accepts, may be null."""
    if isinstance(schema, types.StructType):
        return all(field.nullable and allows_nulls(field.dataType) for field in schema)
    if isinstance(schema, types.ArrayType):
        return schema.containsNull and allows_nulls(schema.elementType)
    if isinstance(schema, types.MapType):
        return schema.valueContainsNull and allows_nulls(schema.valueType)
    return not isinstance(schema, str) or "not null" not in schema.lower()


def from_tree(kind: Any) -> Shape:
    """Returns the shape of a type that sqlglot has parsed."""
    if kind.is_type("struct"):
        return {field.name: from_tree(field.args["kind"]) for field in kind.expressions}
    if kind.is_type("array", "map"):
        parts = [from_tree(part) for part in kind.expressions]
        return parts if kind.is_type("array") else tuple(parts)
    if kind.is_type("decimal"):
        given = [parameter.name for parameter in kind.expressions]
        return f"DECIMAL({','.join([*given, *('10', '0')[len(given) :]])})"
    name = kind.this.name
    if name not in _PARSED:
        _unsupported.refuse(f"the type {kind.sql('spark')}", "use another")
    return _PARSED[name]


def to_spark(shape: Shape) -> Any:
    if _records.type_of(shape) == "INTERVAL" or shape is None:
        return _OtherType(shape)
    if isinstance(shape, dict):
        return StructType([types.StructField(name, to_spark(field)) for name, field in shape.items()])
    if not isinstance(shape, str):
        return (types.ArrayType if isinstance(shape, list) else types.MapType)(*map(to_spark, shape))
    if shape.startswith("DECIMAL"):
        return types.DecimalType(*map(int, shape[len("DECIMAL(") : -1].split(",")))
    if shape not in _SIMPLE:
        _unsupported.refuse(f"the type {shape} in a schema", "cast the column")
    return getattr(types, f"{_SIMPLE[shape]}Type")()


def tree(name: str, kind: Any, flag: str = " (nullable = true)") -> Iterator[str]:
    """Yields the lines of printSchema for a field."""
    yield f" |-- {name}: {kind.simpleString().replace(' ', '') if hasattr(kind, 'scale') else kind.typeName()}{flag}"
    children: list[Any] = [(field.name, field.dataType) for field in getattr(kind, "fields", ())]
    if isinstance(kind, types.ArrayType):
        children = [("element", kind.elementType, " (containsNull = true)")]
    elif isinstance(kind, types.MapType):
        children = [("key", kind.keyType, ""), ("value", kind.valueType, " (valueContainsNull = true)")]
    yield from (f" |   {line}" for child in children for line in tree(*child))
