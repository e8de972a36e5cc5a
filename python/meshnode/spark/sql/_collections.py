"""The rules of functions on arrays, maps and structs."""

from __future__ import annotations

import functools

from ...errors import QueryError
from ._casts import convert, joined, unify
from ._records import INTEGERS
from ._rules import NotCovered, call, define, mismatch, refuse, rule
from ._values import (
    BOOLEAN,
    DATE,
    DAYS,
    INT,
    STRING,
    Value,
    common,
    each,
    element,
    entries,
    error,
    failure,
    field,
    is_ansi,
    is_duration,
    is_interval,
    is_nested,
    make,
    pack,
    sort_key,
    typed,
    variable,
)

_NO_NULL = "list_count(@0) = len(@0)"
_DISTINCT = "list_filter(@0, lambda _e, _i: list_position(@0, _e) = _i)"


@rule("array", "any*")
def _array(*values: Value) -> Value:
    kind = common(value.type for value in values)
    return make([kind], "[@0]", ", ".join(value.sql for value in unify(values)))


@rule("named_struct", "any*")
def _named_struct(*values: Value) -> Value:
    names = [value.constant for value in values[::2]]
    if len(values) % 2 or not all(isinstance(name, str) for name in names):
        raise QueryError("named_struct takes pairs of a constant name and a value")
    if not names or len({name.lower() for name in names}) < len(names):
        refuse("a struct without fields, or with two of the same name", "use alias")
    return pack(dict(zip(names, values[1::2])))


@rule("map", "any*")
def _map(*values: Value) -> Value:
    if len(values) % 2:
        raise QueryError("a map needs a value for each key")
    return _map_from_arrays(_array(*values[::2]), _array(*values[1::2]))


@rule("map_from_arrays", "array array")
def _map_from_arrays(keys: Value, values: Value) -> Value:
    return make((keys.type[0], values.type[0]), "map(@0, @1)", keys, values)


@rule("map_from_entries", "array")
def _map_from_entries(pairs: Value) -> Value:
    if not isinstance(pairs.type[0], dict) or len(pairs.type[0]) != 2:
        raise mismatch("map_from_entries", pairs)
    template = f"CASE WHEN {_NO_NULL} THEN map_from_entries(@0) END"
    return make(tuple(pairs.type[0].values()), template, pairs)


rule("map_keys", "map")(lambda mapping: make([mapping.type[0]], "map_keys(@0)", mapping))
rule("map_values", "map")(lambda mapping: make([mapping.type[1]], "map_values(@0)", mapping))
rule("map_entries", "map")(entries)
rule("map_concat", "map map*")(lambda *maps: _map_from_entries(call("concat", *map(entries, unify(maps)))))
rule("map_contains_key", "map any")(lambda mapping, key: call("array_contains", call("map_keys", mapping), key))


@rule("size cardinality", "any")
def _size(value: Value) -> Value:
    value = convert(value, value.type or [None])
    if not isinstance(value.type, (list, tuple)):
        raise mismatch("size", value)
    size = "len(@0)" if isinstance(value.type, list) else "CAST(cardinality(@0) AS INT)"
    return make(INT, size if is_ansi() else f"coalesce({size}, -1)", value)


@rule("[]", "any any", "")
def item(value: Value, key: Value) -> Value:
    """Returns a field of a struct or of the structs in an array, an element from 0, or the value of a key."""
    structs = value.type[0] if isinstance(value.type, list) else value.type
    if isinstance(structs, dict) and isinstance(key.constant, str):
        found = [name for name in structs if name.lower() == key.constant.lower()]
        if not found:
            raise QueryError(f"{value.name} has no field {key.constant}, only {', '.join(structs)}")
        one = element(value) if isinstance(value.type, list) else value
        result = field(one, found[0]) if one is value else each(value, one, field(one, found[0]))
        return result._replace(name=f"{value.name}.{key.constant}")
    if isinstance(value.type, list) and key.type in (*INTEGERS, None):
        outside = failure("an index is outside of its array: use get")
        result = make(
            value.type[0],
            f"CASE WHEN @1 < 0 AND @0 IS NOT NULL OR @1 >= len(@0) THEN {outside} ELSE @0[@1 + 1] END",
            value,
            convert(key, INT),
        )
    elif isinstance(value.type, tuple):
        result = _element_at(False, value, key)
    else:
        raise mismatch("an index", value, key)
    return result._replace(name=f"{value.name}[{key.name}]")


def _element_at(lenient: bool, value: Value, key: Value) -> Value:
    if isinstance(value.type, tuple):
        kind = (common([value.type[0], key.type]), value.type[1])
        return make(kind[1], "map_extract_value(@0, @1)", convert(value, kind), convert(key, kind[0]))
    if not isinstance(value.type, list) or key.type not in (*INTEGERS, None):
        raise mismatch("element_at", value, key)
    outside = "NULL" if lenient else failure("an index is outside of its array: use try_element_at")
    template = f"""CASE WHEN @0 IS NULL THEN NULL WHEN @1 = 0 THEN {error("element_at counts from 1")}
        WHEN abs(@1) > len(@0) THEN {outside} ELSE @0[@1] END"""
    return make(value.type[0], template, value, convert(key, INT))


rule("element_at", "any any")(functools.partial(_element_at, False))
rule("try_element_at", "any any")(functools.partial(_element_at, True))
rule("get", "array int")(lambda array, i: make(array.type[0], "CASE WHEN @1 >= 0 THEN @0[@1 + 1] END", array, i))
define("array_size", "array", INT, "len(@0)")
define("array_distinct", "array", 0, _DISTINCT)
define("array_compact", "array", 0, "list_filter(@0, lambda _e: _e IS NOT NULL)")
define(
    "slice",
    "array int int",
    0,
    f"""CASE WHEN @0 IS NULL OR @1 + @2 IS NULL THEN NULL
    WHEN @1 = 0 OR @2 < 0 THEN {error("slice needs a start other than 0, and a length of at least 0")}
    WHEN -@1 > len(@0) THEN [] ELSE @0[@1:][:@2] END""",
)


def _with_element(array: Value, value: Value) -> tuple[Value, Value]:
    """Casts an array and a value for it to one type. Spark does not convert strings here."""
    if (array.type[0] == STRING) != (value.type == STRING) and array.type[0] and value.type:
        raise mismatch("a function on arrays", array, value)
    kind = common([array.type[0], value.type])
    return convert(array, [kind]), convert(value, kind)


@rule("array_contains", "array any")
def _contains(array: Value, value: Value) -> Value:
    if value.type is None:
        raise mismatch("array_contains", array, value)
    template = f"CASE WHEN list_contains(@0, @1) THEN true WHEN @1 IS NOT NULL AND {_NO_NULL} THEN false END"
    return make(BOOLEAN, template, *_with_element(array, value))


def _of_element(result: str | None, template: str, array: Value, value: Value) -> Value:
    array, value = _with_element(array, value)
    return make(result or array.type, f"CASE WHEN @0 IS NOT NULL THEN {template} END", array, value)


for _name, _result, _template in (
    ("array_position", "BIGINT", "CASE WHEN @1 IS NOT NULL THEN coalesce(list_position(@0, @1), 0) END"),
    ("array_remove", None, "CASE WHEN @1 IS NOT NULL THEN list_filter(@0, lambda _e: _e IS DISTINCT FROM @1) END"),
    ("array_append", None, "list_concat(@0, [@1])"),
    ("array_prepend", None, "list_concat([@1], @0)"),
):
    rule(_name, "array any")(functools.partial(_of_element, _result, _template))


def _selected(test: str, a: Value, b: Value) -> Value:
    a, b = unify([a, b])
    template = f"CASE WHEN @1 IS NOT NULL THEN list_filter(@0, lambda _e: list_position(@1, _e) {test}) END"
    return call("array_distinct", make(a.type, template, a, b))


rule("array_intersect", "array array")(functools.partial(_selected, "IS NOT NULL"))
rule("array_except", "array array")(functools.partial(_selected, "IS NULL"))
rule("array_union", "array array")(lambda a, b: call("array_distinct", call("concat", a, b)))


@rule("arrays_overlap", "array array")
def _overlap(a: Value, b: Value) -> Value:
    unknown = "len(@0) > 0 AND len(@1) > 0 AND list_count(@0) + list_count(@1) < len(@0) + len(@1)"
    template = f"""CASE WHEN @0 IS NULL OR @1 IS NULL THEN NULL WHEN list_has_any(@0, @1) THEN true
        WHEN NOT ({unknown}) THEN false END"""
    return make(BOOLEAN, template, *unify([a, b]))


@rule("flatten", "array")
def _flatten(arrays: Value) -> Value:
    if not isinstance(arrays.type[0], list):
        raise mismatch("flatten", arrays)
    return make(arrays.type[0], f"CASE WHEN {_NO_NULL} THEN flatten(@0) END", arrays)


@rule("array_repeat", "any integral")
def _repeat(value: Value, count: Value) -> Value:
    if count.type != INT:
        raise mismatch("array_repeat, whose count must be an int,", count)
    return make([value.type], "list_transform(range(@1), lambda _n: @0)", typed(value), count)


@rule("array_join", "array string string?")
def _join(array: Value, separator: Value, replacement: Value | None = None) -> Value:
    strings = convert(array, [STRING])
    if replacement is not None:
        template = "CASE WHEN @1 IS NOT NULL THEN list_transform(@0, lambda _e: coalesce(_e, @1)) END"
        strings = make([STRING], template, strings, replacement)
    return make(STRING, "CASE WHEN @1 IS NOT NULL THEN @0 END", joined(strings, separator), separator)


def _sorted(array: Value, order: str) -> Value:
    if not is_nested(array.type[0]):
        return make(array.type, f"list_sort(@0, {order})", array)
    one = element(array)
    return make(array.type, f"list_select(@0, list_grade_up(@1, {order}))", array, each(array, one, sort_key(one)))


@rule("sort_array", "array boolean!", defaults=[True])
def _sort_array(array: Value, ascending: Value) -> Value:
    return _sorted(array, "'ASC', 'NULLS FIRST'" if ascending.constant else "'DESC', 'NULLS LAST'")


# Spark names the column of array_sort after its default comparator.
_COMPARATOR = (
    "lambdafunction((IF(((x IS NULL) AND (x IS NULL)), 0, (IF((x IS NULL), 1, (IF((x IS NULL), -1, "
    "(IF((x < x), -1, (IF((x > x), 1, 0)))))))))), x, x)"
).replace("x", "namedlambdavariable()")


@rule("array_sort", "array function?", f"array_sort(@0, {_COMPARATOR})")
def _array_sort(array: Value, comparator: Value | None = None) -> Value:
    if comparator is not None:
        refuse("array_sort with a comparator", "sort structs whose first field is the key")
    return _sorted(array, "'ASC', 'NULLS LAST'")


rule("array_min", "array")(lambda array: make(array.type[0], "@0[1]", _sorted(array, "'ASC', 'NULLS LAST'")))
rule("array_max", "array")(lambda array: make(array.type[0], "@0[1]", _sorted(array, "'DESC', 'NULLS LAST'")))


@rule("sequence", "any any any?")
def _sequence(start: Value, stop: Value, step: Value | None = None) -> Value:
    start, stop = unify([start, stop])
    if start.type == DATE and (
        step is None or step.type == DAYS or (is_interval(step.type) and not is_duration(step.type))
    ):
        step = step or make(DAYS, "to_days(CASE WHEN @0 <= @1 THEN 1 ELSE -1 END)", start, stop)
        series = "list_transform(range(len(generate_series(@0, @1, @2)) + 1), lambda _n: CAST(@0 + @2 * _n AS DATE))"
        series = f"list_filter({series}, lambda _d: _d BETWEEN least(@0, @1) AND greatest(@0, @1))"
    elif start.type in INTEGERS and (step is None or step.type in INTEGERS):
        start, stop, step = unify(
            [start, stop, step or make(start.type, "CASE WHEN @0 <= @1 THEN 1 ELSE -1 END", start, stop)]
        )
        series = "generate_series(@0, @1, @2)"
    else:
        raise NotCovered("these types")
    wrong = error("the step of a sequence must lead from its start to its end")
    template = f"CASE WHEN @0 = @1 THEN [@0] WHEN len(generate_series(@0, @1, @2)) = 0 THEN {wrong} ELSE {series} END"
    return make([start.type], template, start, stop, step)


def zipped(names: list[str], arrays: list[Value]) -> Value:
    """Returns structs with the elements of arrays, of which the shorter are filled with nulls."""
    index = variable("".join(array.sql for array in arrays))
    row = pack({name: Value(f"{array.sql}[{index}]", array.type[0]) for name, array in zip(names, arrays)})
    lengths = [f"len({array.sql})" for array in arrays]
    count = f"greatest({', '.join(lengths)}) + 0 * ({' + '.join(lengths)})"
    return Value(f"list_transform(generate_series(1, {count}), lambda {index}: {row.sql})", [row.type])


@rule("arrays_zip", "array array*")
def _arrays_zip(*arrays: Value) -> Value:
    return zipped([str(i) for i in range(len(arrays))], list(arrays))
