"""Columns, and the Parquet files in which their values travel between stages.

Parquet cannot hold every type of DuckDB. It would round a HUGEINT, for example, so such a value
travels as text. The columns of a file are numbered, because those of a query may share a name.
"""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping, Sequence
from typing import Any, NamedTuple

# The types whose values a Parquet file keeps exactly.
_EXACT = {
    *("boolean", "tinyint", "smallint", "integer", "bigint", "utinyint", "usmallint", "uinteger", "ubigint"),
    *("float", "double", "decimal", "varchar", "blob", "uuid", "geometry", "variant"),
    *("date", "time", "timestamp", "timestamp with time zone"),
}

# The options of COPY. The nodes compress nothing, and LZ4 costs little.
OPTIONS = "FORMAT parquet, COMPRESSION lz4, WRITE_BLOOM_FILTER false"


class Column(NamedTuple):
    name: str
    type: str
    carrier: str  # its type in a file


def columns_of(relation: Any) -> list[Column]:
    """Returns the columns of a DuckDBPyRelation."""
    return [Column(name, _declared(kind), _carrier(kind)) for name, kind in zip(relation.columns, relation.types)]


def quoted(name: str) -> str:
    """Returns an identifier."""
    return '"' + name.replace('"', '""') + '"'


def literal(text: str) -> str:
    """Returns a string constant."""
    return "'" + text.replace("'", "''") + "'"


def literals(texts: Iterable[str]) -> str:
    """Returns a list of string constants."""
    return f"[{', '.join(map(literal, texts))}]"


def struct(texts: Mapping[str, str]) -> str:
    """Returns a struct of string constants."""
    return "{" + ", ".join(f"{literal(name)}: {literal(text)}" for name, text in texts.items()) + "}"


def encoded(columns: Sequence[Column], query: str, more: str = "", hidden: int = 0) -> str:
    """Returns a query for the content of a file.

    more is a further column. It knows the others as encoded.c0 and so on, including the hidden ones after them.
    """
    names = [f"c{i}" for i in range(len(columns) + hidden)]
    values = [f"CAST({name} AS {column.carrier}) AS {name}" for name, column in zip(names, columns)]
    return f"SELECT {', '.join(filter(None, [*values, more]))} FROM ({query}) AS encoded({', '.join(names)})"


def decoded(columns: Sequence[Column], paths: Sequence[str]) -> str:
    """Returns a query for the rows of files, in order."""
    if not paths:
        return empty(columns)
    values = (f"CAST(c{i} AS {column.type}) AS {quoted(column.name)}" for i, column in enumerate(columns))
    return f"SELECT {', '.join(values)} FROM read_parquet({literals(paths)}, hive_partitioning = false)"


def describing(relation: Any, query: str, path: str) -> str:
    """Returns a statement that writes a file with the rows of a query, and with the columns of its relation."""
    columns = columns_of(relation)
    metadata = f"KV_METADATA {{columns: {literal(json.dumps(columns))}}}"
    return f"COPY ({encoded(columns, query)}) TO {literal(path)} ({OPTIONS}, {metadata})"


def described(connection: Any, paths: Sequence[str]) -> str:
    """Returns a query for the rows of files that describing has written."""
    query = f"SELECT decode(value) FROM parquet_kv_metadata({literal(paths[0])}) WHERE key = 'columns'"
    return decoded([Column(*fields) for fields in json.loads(connection.execute(query).fetchall()[0][0])], paths)


def definition(schema: str, name: str, query: str) -> str:
    """Returns statements that define a view. Its schema makes it unique, so its name can be the table's alias."""
    return f"CREATE SCHEMA IF NOT EXISTS {schema}; CREATE OR REPLACE VIEW {schema}.{quoted(name)} AS {query}"


def renamed(columns: Sequence[Column], query: str) -> str:
    """Returns a query whose columns have other names, which need not be unique."""
    items = ", ".join(f"result.c{i} AS {quoted(column.name)}" for i, column in enumerate(columns))
    return f"SELECT {items} FROM ({query}) AS result({', '.join(f'c{i}' for i in range(len(columns)))})"


def empty(columns: Iterable[Column]) -> str:
    """Returns a query without rows."""
    return f"SELECT {', '.join(f'CAST(NULL AS {c.type}) AS {quoted(c.name)}' for c in columns)} WHERE false"


def _declared(kind: Any) -> str:
    if str(kind) == "AGGREGATE_STATE":  # a plain struct can hold it
        return f"STRUCT({_fields(kind.children, _declared)})" if kind.id == "struct" else str(kind.id)
    return str(kind)


def _carrier(kind: Any) -> str:
    if kind.id in ("list", "array"):
        return f"{_carrier(kind.children[0][1])}[]"
    if kind.id in ("map", "tuple"):
        return f"{kind.id}({', '.join(_carrier(child) for _, child in kind.children)})"
    if kind.id in ("struct", "union") and (fields := kind.children[kind.id == "union" :]):  # without the tag
        return f"{kind.id}({_fields(fields, _carrier)})"
    return _declared(kind) if kind.id in _EXACT else "VARCHAR"


def _fields(children: Iterable[tuple[str, Any]], convert: Any) -> str:
    return ", ".join(f"{quoted(name)} {convert(child)}" for name, child in children)
