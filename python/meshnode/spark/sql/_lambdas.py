"""The rules of functions that apply another to each element, and of those that turn elements into rows."""

from __future__ import annotations

import functools

from ._collections import zipped
from ._records import type_of
from ._rules import GENERATOR, Lambda, call, mismatch, rule
from ._values import BOOLEAN, INT, Value, each, element, entries, field, fill, make, pack, typed


def _applied(operation: str, array: Value, function: Lambda) -> tuple[str, Value]:
    """Returns DuckDB's call with a function of an element, and perhaps of its index, and that function's result."""
    one = element(array)
    if function.arity == 1:
        result = function(one)
        return f"{operation}({array.sql}, lambda {one.sql}: {typed(result)})", result
    result = function(one, Value(f"CAST({one.sql}_i - 1 AS INT)", INT))
    return f"{operation}({array.sql}, lambda {one.sql}, {one.sql}_i: {typed(result)})", result


@rule("transform", "array function")
def _transform(array: Value, function: Value) -> Value:
    text, result = _applied("list_transform", array, function.constant)
    return Value(text, [result.type])


@rule("filter", "array function")
def _filter(array: Value, function: Value) -> Value:
    text, result = _applied("list_filter", array, function.constant)
    if result.type != BOOLEAN:
        raise mismatch("filter", result)
    return Value(text, array.type)


def _quantified(decisive: str, array: Value, function: Value) -> Value:
    template = f"CASE WHEN list_contains(@0, {decisive}) THEN {decisive} "
    template += f"WHEN list_count(@0) = len(@0) THEN NOT {decisive} END"
    return make(BOOLEAN, template, _transform(array, function))


rule("exists", "array function")(functools.partial(_quantified, "true"))
rule("forall", "array function")(functools.partial(_quantified, "false"))


def _aggregate(name: str, array: Value, start: Value, merge: Value, finish: Value | None = None) -> Value:
    """DuckDB's state has the type of the elements, so each of those is a struct with room for both."""
    one = element(array)
    nothing = Value(f"CAST(NULL AS {type_of(one.type)})", one.type)
    pairs = each(array, one, pack({"state": start, "item": one}))
    state, new = (Value(f"{one.sql}_{suffix}", pairs.type[0]) for suffix in "ab")
    step = merge.constant(field(state, "state"), field(new, "item"))
    if step.type != start.type:
        raise mismatch("aggregate, whose function must return the type of the first value,", start, step)
    first, body = (pack({"state": value, "item": nothing}) for value in (start, step))
    folded = f"list_reduce({pairs.sql}, lambda {state.sql}, {new.sql}: {body.sql}, {first.sql})"
    last = finish.constant if finish else Lambda(1, lambda values: values[0])
    result = last(field(Value(folded, first.type), "state"))
    result = make(result.type, "CASE WHEN @0 IS NOT NULL THEN @1 END", array, result)
    return result._replace(name=f"{name}({array.name}, {start.name}, {merge.constant.name}, {last.name})")


for _name in ("aggregate", "reduce"):
    rule(_name, "array any function function?", "")(functools.partial(_aggregate, _name))


@rule("zip_with", "array array function")
def _zip_with(a: Value, b: Value, function: Value) -> Value:
    pairs = zipped(["a", "b"], [a, b])
    pair = element(pairs)
    return each(pairs, pair, function.constant(field(pair, "a"), field(pair, "b")))


def _over_entries(changed: str, mapping: Value, function: Value) -> Value:
    pairs = entries(mapping)
    pair = element(pairs)
    parts = {name: field(pair, name) for name in ("key", "value")}
    result = function.constant(*parts.values())
    if changed:
        return call("map_from_entries", each(pairs, pair, pack({**parts, changed: result})))
    return make(mapping.type, "map_from_entries(list_filter(@0, lambda @1: @2))", pairs, pair, result)


for _name, _changed in (("transform_keys", "key"), ("transform_values", "value"), ("map_filter", "")):
    rule(_name, "map function")(functools.partial(_over_entries, _changed))


def _explode(numbered: bool, outer: bool, value: Value) -> Value:
    """Returns what every generator does: an array with a struct for each row."""
    if not isinstance(value.type, (list, tuple)):
        raise mismatch("explode", value)
    array = entries(value) if isinstance(value.type, tuple) else value
    one = element(array)
    fields = {name: field(one, name) for name in one.type} if array is not value else {"col": one}
    if numbered:
        fields = {"pos": Value(f"CAST({one.sql}_i - 1 AS INT)", INT), **fields}
    rows = Value(f"list_transform({array.sql}, lambda {one.sql}, {one.sql}_i: {pack(fields).sql})", [pack(fields).type])
    return Value(fill("(CASE WHEN len(@0) > 0 THEN @1 ELSE [NULL] END)", array, rows), rows.type) if outer else rows


for _name in ("explode", "explode_outer", "posexplode", "posexplode_outer"):
    rule(_name, "any", kind=GENERATOR)(functools.partial(_explode, _name.startswith("pos"), _name.endswith("outer")))


@rule("inline", "array", kind=GENERATOR)
def _inline(structs: Value) -> Value:
    if not isinstance(structs.type[0], dict):
        raise mismatch("inline", structs)
    return structs
