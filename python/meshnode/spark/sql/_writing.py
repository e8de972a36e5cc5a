"""Writes files as Spark does."""

from __future__ import annotations

import os
import posixpath
from collections.abc import Mapping

import fsspec

from ..._sql.exchange import literal
from ..._sql.results import Target
from ..._sql.task import Output
from ...errors import QueryError
from ...fsspec import MeshFileSystem
from .. import _paths
from . import _json, _patterns
from ._casts import text
from ._files import dialect_of, flag
from ._records import ZONED
from ._relations import Relation
from ._settings import Session
from ._values import LOCAL, STRING, Value, is_nested, make, pack


def write(spark: Session, relation: Relation, path: str, kind: str, mode: str, options: Mapping[str, str]) -> None:
    """Writes a directory. What is at the path stays until the job has succeeded, so the query may read it."""
    query = relation.query(spark, _written(relation, kind))
    location, engine, token = _paths.locate(path), query.engine, os.urandom(6).hex()
    with engine.errors():
        existing = _paths.look_up(location)
    if existing and mode == "ignore":
        return
    if len({name.lower() for name in relation.names}) < len(relation.names):
        raise ValueError(f"cannot write columns of the same name: rename some of {', '.join(relation.names)}")
    appends = mode == "append" and existing and existing.is_directory
    replaces = appends or (existing and mode == "overwrite")
    fresh = location._replace(path=f"{posixpath.dirname(location.path)}/.meshnode-{token}") if replaces else location
    settings = {"compression": literal(options.get("compression", "snappy").replace("none", "uncompressed"))}
    if kind == "csv":
        settings = {"escape": literal("\\"), **dialect_of(options), "header": str(flag(options, "header"))}
    given = ", ".join(f"{name} {value}" for name, value in settings.items())
    engine.run(query.named().statement(), _Directory(f"{fresh}/", kind, given, query.single))
    if not replaces:
        return
    with engine.errors():
        tree = MeshFileSystem() if location.shared else fsspec.filesystem("file")
        if mode == "overwrite":
            tree.mv(location.path, f"{fresh.path}-old", recursive=True)
            tree.mv(fresh.path, location.path, recursive=True)
        else:
            for part in _paths.files([_paths.Entry(fresh, True, 0)]):
                name = posixpath.basename(part.location.path).replace(".", f"-{token}.")
                tree.mv(part.location.path, location.child(name).path)
        tree.rm(f"{fresh.path}-old" if mode == "overwrite" else fresh.path, recursive=True)


def _written(relation: Relation, kind: str) -> list[Value]:
    """Returns the values for a file. Those of CSV and JSON are Spark's text."""
    values = [attribute.value for attribute in relation.attributes]
    if kind == "json":
        return [_json.write(pack({value.name: value for value in values}))._replace(name="line")]
    return [_field(value)._replace(name=value.name) for value in values] if kind == "csv" else values


def _field(value: Value) -> Value:
    if is_nested(value.type):
        raise QueryError(f"a CSV file cannot hold the column {value.name}: convert it, for example with to_json")
    if value.type == STRING:
        return make(STRING, r"regexp_replace(@0, '^[\x00- ]+|[\x00- ]+$', '', 'g')", value)
    if value.type in (ZONED, LOCAL):
        return _patterns.write(value, _json.TIME_PATTERNS[value.type])
    return text(value, pretty=True)


class _Directory(Target):
    def __init__(self, path: str, kind: str, options: str, single: bool) -> None:
        super().__init__(path, kind, options)
        self._single = single

    @property
    def needs_one_task(self) -> bool:
        return self._single

    @property
    def output(self) -> Output:
        """The lines of JSON are complete, so they are written as one column that needs no quotes."""
        return Output("FORMAT csv, HEADER false, QUOTE '', ESCAPE ''") if self.format == "json" else super().output
