"""Reads and writes files with Spark's defaults."""

from __future__ import annotations

import json
import os
import posixpath
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any

import fsspec

from ..._sql import content, exchange, files, scans
from ..._sql.exchange import literal, literals, quoted
from ..._sql.results import Target
from ...fsspec import MeshFileSystem
from .. import paths
from . import _records, _schemas
from ._query import Query
from ._records import Shape

if TYPE_CHECKING:
    from .session import SparkSession

# The text that Spark reads as each type, in the order in which it tries them. DuckDB accepts more.
_SYNTAX = {
    **dict.fromkeys(("INTEGER", "BIGINT"), r"[+-]?\d+"),
    "DOUBLE": r"\s*([+-]?(\d+\.?\d*|\.\d+)([eE][+-]?\d+)?|NaN|-?Inf(inity)?)\s*",
    "DATE": r"\d{4}-\d\d-\d\d",
    _records.ZONED: r"\d{4}-\d\d-\d\d([T ]\d.*)?",
    "BOOLEAN": "(?i)true|false",
}

# The start of a CSV file that shows how it escapes quotes.
_HEAD = 1 << 20


def read(spark: SparkSession, kind: str, patterns: list[str], schema: Any, options: Mapping[str, str]) -> Query:
    """Lists files, and settles their schema. That takes a job for JSON, and for CSV with inferSchema."""
    with Query(spark, "").engine.errors():
        found = [(root, entry) for p in patterns for root in paths.match(p) for entry in paths.files([root])]
    names = [str(entry.location) if entry.location.shared else entry.location.path for _, entry in found if entry.size]
    shapes = None if schema is None else _schemas.parse(schema)
    if not names:
        if shapes is None:
            raise ValueError(f"{patterns[0]} has no data, so its schema is unknown: pass one")
        return Query(spark, exchange.empty(_records.columns(shapes.items())))
    below = (posixpath.dirname(entry.location.path)[len(root.location.path) :] for root, entry in found)
    hive = {"hive_partitioning": str(any("=" in directory for directory in below))}
    if kind == "csv":
        return _csv(spark, names, shapes, options, hive)
    if kind == "parquet":
        merged = {"union_by_name": "true"} if _flag(options, "mergeschema") else {}
        query = Query(spark, f"FROM {scans.call('read_parquet', literals(names), {**hive, **merged})}")
        if shapes is None:
            return query
        present = {name.lower(): quoted(name) for name, _ in query.schema}
        values = (
            f"CAST({present.get(name.lower(), 'NULL')} AS {_records.type_of(shape)}) AS {quoted(name)}"
            for name, shape in shapes.items()
        )
        return Query(spark, f"SELECT {', '.join(values)} {query.text}")
    layout = {"format": "'auto'" if _flag(options, "multiline") else "'newline_delimited'"}
    if shapes is None:
        objects = scans.call("read_json_objects", literals(names), layout)
        for (structure,) in Query(spark, f"SELECT DISTINCT json_structure(json) FROM {objects}").rows():
            shapes = _records.merge(shapes, _json_shape(json.loads(structure)), widen=True)
        if not isinstance(shapes, dict):
            raise ValueError(f"{patterns[0]} must have a JSON object in each line, or be read with multiLine=True")
        shapes = _sorted(shapes)
    return Query(spark, f"FROM {scans.call('read_json', literals(names), {**layout, **hive, **_columns(shapes)})}")


def write(query: Query, path: str, kind: str, mode: str, options: Mapping[str, str]) -> None:
    """Writes a directory. What is at the path stays until the job has succeeded, so the query may read it."""
    location, engine, token = paths.locate(path), query.engine, os.urandom(6).hex()
    with engine.errors():
        existing = paths.look_up(location)
    if existing and mode == "ignore":
        return
    if len({name.lower() for name in query.names}) < len(query.names):
        raise ValueError(f"cannot write columns of the same name: rename some of {', '.join(query.names)}")
    replaces = existing and (mode == "overwrite" or (mode == "append" and existing.is_directory))
    fresh = location._replace(path=f"{posixpath.dirname(location.path)}/.meshnode-{token}") if replaces else location
    settings = {"compression": literal(options.get("compression", "snappy").replace("none", "uncompressed"))}
    if kind == "csv":
        settings = {"escape": literal("\\"), **_dialect(options), "header": str(_flag(options, "header"))}
    given = "" if kind == "json" else ", ".join(f"{name} {value}" for name, value in settings.items())
    engine.run(query.named().statement(), (_OneFile if query.single else Target)(f"{fresh}/", kind, given))
    if not replaces:
        return
    with engine.errors():
        tree = MeshFileSystem() if location.shared else fsspec.filesystem("file")
        if mode == "overwrite":
            tree.mv(location.path, f"{fresh.path}-old", recursive=True)
            tree.mv(fresh.path, location.path, recursive=True)
        else:
            for part in paths.files([paths.Entry(fresh, True, 0)]):
                name = posixpath.basename(part.location.path).replace(".", f"-{token}.")
                tree.mv(part.location.path, location.child(name).path)
        tree.rm(fresh.path + "-old" * (mode == "overwrite"), recursive=True)


class _OneFile(Target):
    needs_one_task = True


def _csv(spark: SparkSession, names: list[str], shapes: Any, options: Mapping[str, str], hive: dict[str, str]) -> Query:
    """Reads every field as a string, and converts it afterwards. As in Spark, one that does not fit is null."""
    dialect = {"header": str(_flag(options, "header")), **_dialect(options)}
    with Query(spark, "").engine.errors(), content.connect()[0] as connection:
        backslash = b'\\"' in files.match(connection, names[0], "csv")[0].head(_HEAD)
    if "nullstr" in dialect:
        dialect.update(nullstr=f"['', {dialect['nullstr']}]", allow_quoted_nulls="false")
    dialect.setdefault("escape", literal("\\") if backslash else dialect["quote"])
    detect = {"all_varchar": "true", "skip": "0", "comment": "''", "hive_partitioning": "false"}
    first = Query(spark, f"FROM {scans.call('read_csv', literal(names[0]), {**dialect, **detect})}").schema
    headers = [name if _flag(options, "header") else f"_c{i}" for i, (name, _) in enumerate(first)]
    headers = [f"_c{i}" if name == f"column{i}" else name for i, name in enumerate(headers)]
    if shapes is not None:
        headers = [*shapes, *(f"_unused{i}" for i in range(len(first)))][: len(first)]
    fixed = {**dialect, **hive, "auto_detect": "false", **_columns(dict.fromkeys(headers))}
    table = f"FROM {scans.call('read_csv', literals(names), fixed)}"
    keys = dict(Query(spark, table).schema[len(headers) :])  # from the names of directories
    if len(headers) == 1 and "nullstr" not in dialect:
        table += f" WHERE {quoted(headers[0])} IS NOT NULL"  # Spark skips empty lines
    if shapes is None:
        shapes = dict.fromkeys(headers, "VARCHAR")
        if _flag(options, "inferschema"):
            counts = (f"count({_parsed(quoted(name), kind)})" for name in headers for kind in ("VARCHAR", *_SYNTAX))
            (row,) = Query(spark, f"SELECT {', '.join(counts)} {table}").rows()
            for name, (total, *fitting) in zip(headers, zip(*[iter(row)] * (len(_SYNTAX) + 1))):
                shapes[name] = next((kind for kind, n in zip(_SYNTAX, fitting) if n == total > 0), "VARCHAR")
    values = [
        f"{_parsed(quoted(name) if name in headers or name in keys else 'NULL', _records.type_of(s))} AS {quoted(name)}"
        for name, s in shapes.items()
    ]
    return Query(spark, f"SELECT {', '.join([*values, *(quoted(k) for k in keys if k not in shapes)])} {table}")


def _parsed(value: str, kind: str) -> str:
    syntax = _SYNTAX.get("INTEGER" if kind in _records.INTEGERS else kind)
    cast = f"TRY_CAST({value} AS {kind})"
    return (
        f"CASE WHEN regexp_full_match(CAST({value} AS VARCHAR), {literal(syntax)}) THEN {cast} END" if syntax else cast
    )


def _dialect(options: Mapping[str, str]) -> dict[str, str]:
    given = {"delim": options.get("sep", options.get("delimiter", ",")), "quote": options.get("quote", '"')}
    given.update(
        {ours: options[name] for name, ours in (("escape", "escape"), ("nullvalue", "nullstr")) if name in options}
    )
    return {name: literal(value) for name, value in given.items()}


def _flag(options: Mapping[str, str], name: str) -> bool:
    if (value := options.get(name, "false").lower()) not in ("true", "false"):
        raise ValueError(f"the option {name} must be true or false, not {value!r}")
    return value == "true"


def _columns(shapes: Mapping[str, Shape]) -> dict[str, str]:
    return {
        "columns": "{" + ", ".join(f"{literal(n)}: {literal(_records.type_of(s))}" for n, s in shapes.items()) + "}"
    }


def _json_shape(structure: Any) -> Shape:
    if isinstance(structure, dict):
        return {name: _json_shape(field) for name, field in structure.items()}
    if isinstance(structure, list):
        return [_json_shape(structure[0]) if structure else None]
    return None if structure == "NULL" else _records.shape_of(structure)


def _sorted(shape: Shape) -> Shape:
    if isinstance(shape, dict):
        return {name: _sorted(shape[name]) for name in sorted(shape)}
    return [_sorted(shape[0])] if isinstance(shape, list) else shape
