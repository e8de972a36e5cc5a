"""Spark's data types, which are SQLFrame's, and their relation to the shapes of _records."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from sqlframe.base import types
from sqlglot import exp

from .. import unsupported
from . import _records
from ._records import Shape

_SIMPLE = {
    **{"TINYINT": "Byte", "SMALLINT": "Short", "INTEGER": "Integer", "BIGINT": "Long", "FLOAT": "Float"},
    **{"DOUBLE": "Double", "VARCHAR": "String", "BLOB": "Binary", "BOOLEAN": "Boolean", "DATE": "Date"},
    **{"TIMESTAMP": "Timestamp", _records.ZONED: "Timestamp"},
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


def parse(schema: Any) -> Shape:
    """Returns the shape of a data type, or of a string such as "int" or "name string, age int"."""
    if isinstance(schema, types.StructType):
        shape = {field.name: parse(field.dataType) for field in schema}
        if len({name.lower() for name in shape}) < len(schema):
            unsupported.refuse("fields of the same name in a schema", "rename one")
        return shape
    if isinstance(schema, types.ArrayType):
        return [parse(schema.elementType)]
    if isinstance(schema, types.MapType):
        return parse(schema.keyType), parse(schema.valueType)
    text = schema if isinstance(schema, str) else schema.simpleString()
    is_fields = any(c in text.partition("<")[0].partition("(")[0].strip() for c in " :")
    kind = exp.DataType.build(f"struct<{text}>" if is_fields else text, dialect="spark")
    for constrained in kind.find_all(exp.ColumnDef):
        constrained.set("constraints", None)
    return _records.shape_of(kind.sql("duckdb", identify=True))


def to_spark(shape: Shape) -> Any:
    if isinstance(shape, dict):
        return StructType([types.StructField(name, to_spark(field)) for name, field in shape.items()])
    if not isinstance(shape, str):
        return (types.ArrayType if isinstance(shape, list) else types.MapType)(*map(to_spark, shape))
    if shape.startswith("DECIMAL"):
        return types.DecimalType(*map(int, shape[len("DECIMAL(") : -1].split(",")))
    if shape not in _SIMPLE:
        unsupported.refuse(f"the type {shape} in a schema", "cast the column")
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
