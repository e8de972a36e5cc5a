"""The rules of operators, predicates and conditional expressions."""

from __future__ import annotations

import functools

from ..._sql.exchange import literal
from ...errors import QueryError
from . import _decimals
from ._casts import convert, unify
from ._records import INTEGERS, ZONED, type_of
from ._rules import call, define, mismatch, rule
from ._values import (
    BOOLEAN,
    DATE,
    DAYS,
    DOUBLE,
    DURATION,
    FLOATS,
    INT,
    LOCAL,
    LONG,
    STRING,
    TIMES,
    Value,
    common,
    constant,
    failure,
    fill,
    is_decimal,
    is_duration,
    is_interval,
    is_nested,
    is_number,
    let,
    make,
    may_fail,
    sort_key,
)

_INFIX = "(@0 @F @1)"


def _operands(name: str, a: Value, b: Value) -> tuple[Value, Value]:
    """Returns two numbers of one type, or two that are exact, of which one is a decimal."""
    if a.type is None and b.type is None:
        return convert(a, DOUBLE), convert(b, DOUBLE)
    if not all(is_number(v.type) or v.type in (STRING, None) for v in (a, b)):
        raise mismatch(name, a, b)
    kind = common([a.type, b.type])
    if not is_number(kind):
        raise mismatch(name, a, b)
    if is_decimal(kind) and a.type and b.type:
        return _decimals.exact(a), _decimals.exact(b)
    return convert(a, kind), convert(b, kind)


def _arithmetic(operator: str, a: Value, b: Value) -> Value:
    if any(v.type in TIMES or is_interval(v.type) for v in (a, b)):
        return _temporal(operator, a, b)
    a, b = _operands(operator, a, b)
    if is_decimal(a.type):
        return _decimals.arithmetic(operator, a, b)
    return Value(f"({a.sql} {operator} {b.sql})", a.type)  # a cast would double the depth of a long sum


def _temporal(operator: str, a: Value, b: Value) -> Value:
    is_swapped = is_interval(b.type) if operator == "*" else operator == "+" and b.type in TIMES
    if is_swapped:
        a, b = b, a
    if operator == "*":
        if not is_duration(a.type) or not is_number(b.type):
            raise mismatch(operator, a, b)
        product = make(DURATION, "to_microseconds(CAST(round(epoch(@0) * 1e6 * @1) AS BIGINT))", a, b)
        return product._replace(name=f"({a.name} * {b.name})")
    if a.type == STRING and is_interval(b.type):
        return convert(_temporal(operator, convert(a, ZONED), b), STRING)
    if a.type == DATE and b.type in INTEGERS[:3]:
        result = make(DATE, f"@0 {operator} @1", a, b)
        return result._replace(name=f"{'date_add' if operator == '+' else 'date_sub'}({a.name}, {b.name})")
    if a.type in TIMES and is_interval(b.type):
        stays_date = b.type == DAYS or not is_duration(b.type)
        start = convert(a, ZONED) if a.type == DATE and not stays_date else a
        whole_days = "to_days(CAST(trunc(epoch(@1) / 86400) AS INT))"  # Spark adds them to the local date
        rest = "to_microseconds(CAST(round(epoch(@1) * 1e6) AS BIGINT) % 86400000000)"
        template = f"@0 {operator} {whole_days} {operator} {rest}" if is_duration(b.type) else f"@0 {operator} @1"
        name = f"{a.name} + {b.name}" if operator == "+" else f"{a.name} - {b.name}"
        if a.type == DATE and b.type == DAYS:
            days = f"extractansiintervaldays({b.name})"
            name = f"date_add({a.name}, {days})" if operator == "+" else f"date_add({a.name}, (- {days}))"
        return make(start.type, template, start, b)._replace(name=name)
    if is_duration(a.type) and is_duration(b.type):
        return make(common([a.type, b.type]), f"@0 {operator} @1", a, b)
    if operator == "-" and all(v.type in (*TIMES, STRING) for v in (a, b)):
        a, b = unify([a, b])
        if a.type == DATE:
            return make(DAYS, "to_days(@0 - @1)", a, b)
        return make(DURATION, "to_microseconds(epoch_us(@0) - epoch_us(@1))", convert(a, LOCAL), convert(b, LOCAL))
    raise mismatch(operator, a, b)


def _titled_arithmetic(operator: str, a: Value, b: Value) -> Value:
    result = _arithmetic(operator, a, b)
    return result._replace(name=result.name or f"({a.name} {operator} {b.name})")


def _tried(operator: str, a: Value, b: Value) -> Value:
    """Gives null for an overflow. The operands stay outside of TRY, since their own errors count."""
    a, b = _operands(operator, a, b)
    result = _arithmetic(operator, a._replace(sql="_t.a"), b._replace(sql="_t.b"))
    return make(result.type, "list_transform([struct_pack(a := @0, b := @1)], lambda _t: TRY(@2))[1]", a, b, result)


for _operator, _name in (("+", "try_add"), ("-", "try_subtract"), ("*", "try_multiply")):
    rule(_operator, "any any", "")(functools.partial(_titled_arithmetic, _operator))
    rule(_name, "any any")(functools.partial(_tried, _operator))


def _divisor(a: Value, b: Value, lenient: bool = False) -> Value:
    """Returns b, which fails or is null where it is zero. A null dividend comes first."""
    if isinstance(b.constant, (int, float)) and b.constant:
        return b
    zero = "NULL" if lenient else failure("division by zero: use try_divide, or test the divisor")
    return make(b.type, f"CASE WHEN @1 <> 0 THEN @1 WHEN @1 = 0 AND @0 IS NOT NULL THEN {zero} END", a, b)


@rule("/", "any any", _INFIX)
def _divide(a: Value, b: Value, lenient: bool = False) -> Value:
    if is_duration(a.type) and is_number(b.type):
        template = "to_microseconds(CAST(round(round(epoch(@0) * 1e6) / @1) AS BIGINT))"
        return make(DURATION, template, a, _divisor(a, convert(b, DOUBLE), lenient))
    a, b = _operands("/", a, b)
    if is_decimal(a.type):
        return _decimals.quotient(a, _divisor(a, b, lenient))
    return make(DOUBLE, "@0 / @1", convert(a, DOUBLE), _divisor(a, convert(b, DOUBLE), lenient))


@rule("%", "any any", _INFIX)
@rule("mod", "any any")
def _remainder(a: Value, b: Value, lenient: bool = False) -> Value:
    a, b = _operands("%", a, b)
    kind = _decimals.remainder_type(a, b) if is_decimal(a.type) else a.type
    return make(kind, "@0 % @1", a, _divisor(a, b, lenient))


rule("try_divide", "any any")(functools.partial(_divide, lenient=True))
rule("try_mod", "any any")(functools.partial(_remainder, lenient=True))


@rule("pmod", "any any")
def _positive_remainder(a: Value, b: Value) -> Value:
    rest = _remainder(a, b)
    return make(rest.type, "CASE WHEN @0 < 0 THEN (@0 + @1) % @1 ELSE @0 END", rest, _operands("pmod", a, b)[1])


@rule("div", "any any", "(@0 div @1)")
def _integer_quotient(a: Value, b: Value) -> Value:
    a, b = _operands("div", a, b)
    if a.type in FLOATS:
        raise mismatch("div", a, b)
    template = "round((@0 - @0 % @1) / @1)" if is_decimal(a.type) else "CAST(@0 AS BIGINT) // @1"
    return make(LONG, template, a, _divisor(a, b))


@rule("negate", "any", "(- @0)")
@rule("negative", "any")
def _negate(a: Value) -> Value:
    return make(a.type, "-@0", a) if is_interval(a.type) else make((a := call("positive", a)).type, "-@0", a)


define("positive", "number", 0, "@0", "(+ @0)")
define("~", "integral", 0, "~@0", "~@0")
define("bitwise_not", "integral", 0, "~@0", "~@0")


def _bitwise(template: str, a: Value, b: Value) -> Value:
    a, b = unify([a, b])
    return make(a.type, template, a, b)


for _operator, _template in (("&", "@0 & @1"), ("|", "@0 | @1"), ("^", "xor(@0, @1)")):
    rule(_operator, "integral integral", _INFIX)(functools.partial(_bitwise, _template))


def _compare(operator: str, a: Value, b: Value) -> Value:
    return make(BOOLEAN, f"@0 {operator} @1", *map(sort_key, unify([a, b])))


for _operator in ("=", "<", "<=", ">", ">="):
    rule(_operator, "any any", _INFIX)(functools.partial(_compare, _operator))
rule("!=", "any any", "(NOT (@0 = @1))")(functools.partial(_compare, "<>"))
rule("<=>", "any any", _INFIX)(functools.partial(_compare, "IS NOT DISTINCT FROM"))
rule("equal_null", "any any")(functools.partial(_compare, "IS NOT DISTINCT FROM"))
define("not", "boolean", BOOLEAN, "NOT @0", "(NOT @0)")
define("isnull", "any", BOOLEAN, "@0 IS NULL", "(@0 IS NULL)")
define("isnotnull", "any", BOOLEAN, "@0 IS NOT NULL", "(@0 IS NOT NULL)")
define("isnan", "double", BOOLEAN, "coalesce(isnan(@0), false)")


def _connective(operator: str, decisive: str, a: Value, b: Value) -> Value:
    """As in Spark, the first operand guards the second against errors. DuckDB would compute both."""
    if not may_fail(b):
        return make(BOOLEAN, f"@0 {operator} @1", a, b)
    guarded = f"CASE WHEN @1 IS NOT DISTINCT FROM {decisive} THEN {decisive} ELSE @2 END"
    if may_fail(a):  # a chain of such operands must not repeat its start
        return make(BOOLEAN, "@0", let(a, f"@0 {operator} {guarded.replace('@1', '@0')}", a, b))
    return make(BOOLEAN, f"@0 {operator} {guarded}", a, a, b)


rule("and", "boolean boolean", _INFIX)(functools.partial(_connective, "AND", "false"))
rule("or", "boolean boolean", _INFIX)(functools.partial(_connective, "OR", "true"))


@rule("between", "any any any")
def _between(a: Value, low: Value, high: Value) -> Value:
    return call("and", call(">=", a, low), call("<=", a, high))


@rule("in", "any any*", "")
def _in(*values: Value) -> Value:
    first, *rest = (sort_key(value).sql for value in unify(values))
    name = f"({values[0].name} IN ({', '.join(value.name for value in values[1:])}))"
    return Value(f"({first} IN ({', '.join(rest)}))" if rest else "false", BOOLEAN, name)


@rule("case", "any any any*", "")
def _case(*values: Value) -> Value:
    """Takes pairs of a condition and a result, and perhaps a last result."""
    conditions, results = values[:-1:2], unify([*values[1::2], *values[len(values) // 2 * 2 :]])
    for condition in conditions:
        if condition.type not in (BOOLEAN, None):
            raise mismatch("when", condition)
    texts = [f"WHEN {c.sql} THEN {r.sql}" for c, r in zip(conditions, results)]
    names = [f"WHEN {c.name} THEN {r.name}" for c, r in zip(conditions, results)]
    for last in results[len(conditions) :]:
        texts.append(f"ELSE {last.sql}")
        names.append(f"ELSE {last.name}")
    return Value(f"(CASE {' '.join(texts)} END)", results[0].type, f"CASE {' '.join(names)} END")


rule("if", "boolean any any", "(IF(@*))")(_case)


def _variadic(function: str, *values: Value) -> Value:
    values = tuple(unify(values))
    return Value(f"{function}({', '.join(value.sql for value in values)})", values[0].type)


def _extreme(function: str, *values: Value) -> Value:
    if STRING in (value.type for value in values) and common(value.type for value in values) != STRING:
        raise mismatch(function, *values)
    if any(is_nested(value.type) for value in values):  # DuckDB puts the nulls inside of them last
        return call("array_max" if function == "greatest" else "array_min", call("array", *values))
    return _variadic(function, *values)


rule("coalesce", "any any*")(functools.partial(_variadic, "coalesce"))
rule("nvl ifnull", "any any")(functools.partial(_variadic, "coalesce"))
rule("greatest", "any any any*")(functools.partial(_extreme, "greatest"))
rule("least", "any any any*")(functools.partial(_extreme, "least"))
rule("nvl2", "any any any")(lambda a, b, c: _case(call("isnotnull", a), b, c))
rule("nullif", "any any")(lambda a, b: _case(call("=", a, b), constant(None), a))
rule("nullifzero", "any")(lambda a: call("nullif", a, constant(0)))
rule("zeroifnull", "any")(lambda a: call("coalesce", a, constant(0)))


@rule("nanvl", "number number")
def _nanvl(a: Value, b: Value) -> Value:
    kind = a.type if a.type == b.type and a.type in FLOATS else DOUBLE
    return make(kind, "CASE WHEN isnan(@0) THEN @1 ELSE @0 END", convert(a, kind), convert(b, kind))


def _like(operator: str, text: Value, pattern: Value, escape: Value | None = None) -> Value:
    character = "\\" if escape is None else escape.constant
    if isinstance(pattern.constant, str) and character not in pattern.constant:
        return make(BOOLEAN, f"@0 {operator} @1", text, pattern)
    if isinstance(pattern.constant, str):
        rest = pattern.constant.replace(character * 2, "")
        if rest.count(character) != rest.count(f"{character}%") + rest.count(f"{character}_"):
            raise QueryError(f"in the pattern {pattern.constant!r}, {character} may precede only %, _ or itself")
    return make(BOOLEAN, f"@0 {operator} @1 ESCAPE @2", text, pattern, literal(character))


@rule("like", "string string string!?", "")
def _titled_like(text: Value, pattern: Value, escape: Value | None = None) -> Value:
    name = f"{text.name} LIKE {pattern.name}" + (f" ESCAPE '{escape.name}'" if escape else "")
    return _like("LIKE", text, pattern, escape)._replace(name=name)


rule("ilike", "string string string!?", "ilike(@0, @1)")(functools.partial(_like, "ILIKE"))


def _shift(direction: str, a: Value, count: Value) -> Value:
    """Shifts as Java does: it wraps around, and uses only the low bits of the count."""
    kind, bits = (LONG, 64) if a.type == LONG else (INT, 32)
    power = fill(f"(CAST(1 AS HUGEINT) << (@0 & {bits - 1}))", count)
    if direction == "right":
        return make(kind, f"CAST(@0 AS {type_of(kind)}) >> (@1 & {bits - 1})", a, count)
    return make(kind, f"((@0 * @1 + {2 ** (bits - 1)}) & {2**bits - 1}) - {2 ** (bits - 1)}", a, power)


rule("shiftleft", "integral int")(functools.partial(_shift, "left"))
rule("shiftright", "integral int")(functools.partial(_shift, "right"))
