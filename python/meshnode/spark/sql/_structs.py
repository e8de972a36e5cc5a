"""Matches the fields of structs by name, for unionByName. Other operations match them by position."""

from __future__ import annotations

from ...errors import QueryError
from ._casts import convert
from ._records import Shape
from ._rules import refuse
from ._values import Value, constant, each, element, field, pack, spark_name


def merged(left: Shape, right: Shape, allows_missing: bool) -> Shape:
    """Returns the left type, in whose structs the fields that only the right has come last."""
    if isinstance(left, list) and isinstance(right, list):
        return [merged(left[0], right[0], allows_missing)]
    if isinstance(left, tuple) and isinstance(right, tuple) and _names(left) != _names(right):
        refuse("unionByName of maps of structs with other fields", "rebuild one")
    if not isinstance(left, dict) or not isinstance(right, dict):
        return left
    ours, theirs = ({name.lower(): name for name in kind} for kind in (left, right))
    if not allows_missing and ours.keys() != theirs.keys():
        raise QueryError(f"{spark_name(left)} and {spark_name(right)} differ: pass allowMissingColumns=True")
    result = {**left, **{name: right[name] for key, name in theirs.items() if key not in ours}}
    for key in ours.keys() & theirs.keys():
        result[ours[key]] = merged(left[ours[key]], right[theirs[key]], allows_missing)
    return result


def arranged(value: Value, kind: Shape) -> Value:
    """Returns a value whose structs have the fields of a merged type. Those that it lacks are null."""
    if _names(value.type) == _names(kind) or type(value.type) is not type(kind):
        return value
    if isinstance(kind, list):
        item = element(value)
        return each(value, item, arranged(item, kind[0]))
    own = {name.lower(): field(value, name) for name in value.type}
    fields = {
        name: arranged(own[name.lower()], shape) if name.lower() in own else convert(constant(None), shape)
        for name, shape in kind.items()
    }
    return pack(fields, value)


def _names(kind: Shape) -> list[object]:
    if isinstance(kind, dict):
        return [(name.lower(), _names(item)) for name, item in kind.items()]
    return [name for item in kind for name in _names(item)] if isinstance(kind, (list, tuple)) else []
