"""Reads JSON objects with a given schema, and fails where that could differ from detecting the schema.

DuckDB treats a schema that it has detected differently from one that it is given. It refuses an unknown
key, and it tries several formats for dates. A part of a table cannot detect the table's schema, so it
accepts only the data for which both agree. If a part fails, the query runs whole.

A kind is a DuckDBPyType.
"""

from __future__ import annotations

import json
import re
from collections.abc import Mapping
from typing import Any

from .exchange import literal, quoted

_DATE, _TIME = r"\d{4}-\d\d-\d\d", r"[ T]\d\d:\d\d:\d\d(\.\d+)?"

# For each type, the text that means the same in all of DuckDB's formats, and the option that fixes its format.
_UNAMBIGUOUS = {
    "date": (_DATE, "dateformat"),
    "timestamp": (_DATE + _TIME, "timestampformat"),
    "timestamp with time zone": (_DATE + _TIME + r"(Z|[+-]\d\d(:?\d\d)?)", "timestampformat"),
}

# The types to which DuckDB rounds a fraction, and the text that needs no rounding.
_INTEGERS = dict.fromkeys(("bigint", "ubigint", "hugeint"), r"-?\d+(\.0)?")

EXAMPLE_LINES = 2

# For each type, values from which DuckDB detects it, one for each line of an example.
_EXAMPLES = {
    "VARCHAR": ("text", None),
    "BIGINT": (-1, None),
    "HUGEINT": (-1, 1 << 63),
    "DOUBLE": (0.5, None),
    "BOOLEAN": (True, None),
    "TIME": ("01:02:03", None),
    "UUID": ("00000000-0000-4000-8000-000000000000", None),
    "JSON": (True, "text"),
}

# DuckDB takes an object with this many similar values for a map.
_MAP_KEYS = 256


class Schema:
    """The keys of a table's objects. options are those of its reader."""

    def __init__(self, kinds: Mapping[str, Any], options: Mapping[str, str], refuses_fractions: bool = False) -> None:
        self._kinds = kinds
        self._patterns = {kind: pattern for kind, (pattern, option) in _UNAMBIGUOUS.items() if option not in options}
        if refuses_fractions:
            self._patterns.update(_INTEGERS)

    def types(self) -> dict[str, str]:
        """Returns the type as which each key is read. Values that it checks are text."""
        return {name: self._read_as(kind) for name, kind in self._kinds.items()}

    def example(self) -> bytes:
        """Returns lines from which DuckDB should detect the keys and their types."""
        rows = ({name: self._example(kind, i) for name, kind in self._kinds.items()} for i in range(EXAMPLE_LINES))
        return "".join(json.dumps(row) + "\n" for row in rows).encode()

    def value(self, name: str) -> str:
        """Returns the expression for a column."""
        kind = self._kinds[name]
        read = quoted(name)
        if not (ambiguous := self._is_ambiguous(read, kind)):
            return read
        causes = []
        if re.search("DATE|TIMESTAMP", str(kind)):
            causes.append("a date or a time that is not in ISO 8601 format")
        if "INT" in str(kind) and "bigint" in self._patterns:
            causes.append("another value after rows of integers: use read_json(..., sample_size = -1)")
        failure = literal(f"the key {name} has {', or '.join(causes)}")
        return f"CASE WHEN {ambiguous} THEN error({failure}) ELSE CAST({read} AS {kind}) END"

    def _read_as(self, kind: Any) -> str:
        if kind.id == "struct":
            return f"STRUCT({', '.join(f'{quoted(name)} {self._read_as(child)}' for name, child in kind.children)})"
        if kind.id == "list":
            return f"{self._read_as(kind.children[0][1])}[]"
        if kind.id == "map":
            return f"MAP(VARCHAR, {self._read_as(kind.children[1][1])})"
        return "VARCHAR" if kind.id in self._patterns else str(kind)

    def _example(self, kind: Any, line: int) -> Any:
        if kind.id == "struct":
            return {name: self._example(child, line) for name, child in kind.children}
        if kind.id == "list":
            return [self._example(kind.children[0][1], line)]
        if kind.id == "map":
            value = kind.children[1][1]
            return {f"key{i}": self._example(value, line) for i in range(0 if str(value) == "JSON" else _MAP_KEYS)}
        return _EXAMPLES.get(self._read_as(kind), (None, None))[line]

    def _is_ambiguous(self, value: str, kind: Any) -> str:
        """Returns a condition for a value that does not match its type's pattern, or "" if there is no pattern."""
        if kind.id == "struct":
            fields = (self._is_ambiguous(f"({value})[{literal(name)}]", child) for name, child in kind.children)
            return " OR ".join(filter(None, fields))
        if kind.id in ("list", "map"):
            items = f"map_values({value})" if kind.id == "map" else value
            condition = self._is_ambiguous("item", kind.children[-1][1])
            return condition and f"len(list_filter({items}, lambda item: {condition})) > 0"
        pattern = self._patterns.get(kind.id)
        return f"NOT regexp_full_match({value}, {literal(pattern)})" if pattern else ""
