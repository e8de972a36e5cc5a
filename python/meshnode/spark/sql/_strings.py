"""The rules of functions on strings."""

from __future__ import annotations

import functools
import re

from ..._sql.exchange import literal
from ...errors import QueryError
from ._casts import convert, joined, text, unify
from ._records import INTEGERS
from ._rules import call, define, mismatch, refuse, rule
from ._values import (
    BINARY,
    BOOLEAN,
    DOUBLE,
    FLOATS,
    INT,
    STRING,
    Value,
    constant,
    decimal_type,
    fill,
    is_nested,
    make,
)

# DuckDB maps one character to one, and knows no final sigma.
_UPPER = "upper(replace(replace(replace(@0, 'ß', 'SS'), 'ﬁ', 'FI'), 'ﬂ', 'FL'))"
_LOWER = r"""lower(CASE WHEN strlen(@0) = length(@0) THEN @0
    ELSE replace(regexp_replace(@0, '(\pL)Σ(\PL|$)', '\1ς\2', 'g'), 'İ', 'i̇') END)"""
_PAD = "CASE WHEN @2 = '' THEN left(@0, greatest(@1, 0) + 0 * @1) ELSE {}(@0, @1, @2) END"

define("upper ucase", "string", STRING, _UPPER)
define("lower lcase", "string", STRING, _LOWER)
define("ascii", "string", INT, "ascii(@0)")
define("char chr", "long", STRING, "CASE WHEN @0 < 0 THEN '' ELSE chr(CAST(@0 % 256 AS INT)) END")
define("repeat", "string int", STRING, "repeat(@0, @1)")
define("space", "int", STRING, "repeat(' ', @0)")
define("lpad", "string int string", STRING, _PAD.format("lpad"), defaults=[" "])
define("rpad", "string int string", STRING, _PAD.format("rpad"), defaults=[" "])
define("left", "string int", STRING, "CASE WHEN @1 <= 0 THEN left(@0, 0) ELSE left(@0, @1) END")
define("right", "string int", STRING, "CASE WHEN @1 <= 0 THEN left(@0, 0) ELSE right(@0, @1) END")
define("instr", "string string", INT, "strpos(@0, @1)")
define("contains", "string string", BOOLEAN, "contains(@0, @1)")
define("startswith", "string string", BOOLEAN, "starts_with(@0, @1)")
define("endswith", "string string", BOOLEAN, "ends_with(@0, @1)")
define("replace", "string string string", STRING, "replace(@0, @1, @2)", defaults=[""])
define("translate", "string string string", STRING, "translate(@0, @1, @2)")
define("md5", "binary", STRING, "md5(@0)")
define("sha1 sha", "binary", STRING, "sha1(@0)")
define(
    "base64",
    "binary",
    STRING,
    r"rtrim(regexp_replace(to_base64(@0), '.{76}', '\0' || chr(13) || chr(10), 'g'), chr(13) || chr(10))",
)
define("unbase64", "string", BINARY, r"from_base64(regexp_replace(@0, '\s', '', 'g'))")
define("unhex", "string", BINARY, "CASE WHEN regexp_full_match(@0, '[0-9a-fA-F]*') THEN unhex(@0) END")
rule("octet_length", "any")(lambda value: make(INT, "octet_length(@0)", _bytes(value)))
rule("bit_length", "any")(lambda value: make(INT, "8 * octet_length(@0)", _bytes(value)))
define(
    "split_part",
    "string string int",
    STRING,
    """CASE WHEN @2 = 0 THEN error('the parts of split_part are numbered from 1') WHEN @0 || @1 || @2 IS NULL THEN NULL
    WHEN @1 = '' THEN CASE WHEN abs(@2) = 1 THEN @0 ELSE '' END ELSE split_part(@0, @1, @2) END""",
)


def _bytes(value: Value) -> Value:
    return value if value.type == BINARY else convert(_string(value), BINARY)


def _string(value: Value) -> Value:
    if is_nested(value.type):
        raise mismatch("a function on strings", value)
    return convert(value, STRING)


@rule("length len char_length character_length", "any")
def _length(value: Value) -> Value:
    return make(INT, "octet_length(@0)", value) if value.type == BINARY else make(INT, "length(@0)", _string(value))


@rule("initcap", "string")
def _initcap(value: Value) -> Value:
    words = fill(
        "list_transform(string_split(@0, ' '), lambda _w: replace(upper(_w[1]), 'ẞ', 'Ss') || _w[2:])",
        call("lower", value),
    )
    return make(STRING, "@0", joined(words, "' '"))


def _trim(function: str, side: str, first: Value, second: Value | None = None) -> Value:
    """With two arguments, the characters come first."""
    if second is None:
        return make(STRING, f"{function}(@0, ' ')", first)._replace(name=f"{function}({first.name})")
    return make(STRING, f"{function}(@1, @0)", first, second)._replace(
        name=f"TRIM({side} {first.name} FROM {second.name})"
    )


for _function, _side in (("trim", "BOTH"), ("ltrim", "LEADING"), ("rtrim", "TRAILING")):
    rule(_function, "string string?", "")(functools.partial(_trim, _function, _side))
rule("btrim", "string string?")(lambda value, characters=None: call("trim", characters or constant(" "), value))


@rule("substring substr", "any int int", defaults=[2**31 - 1])
def _substring(value: Value, start: Value, length: Value) -> Value:
    if value.type == BINARY:
        refuse("substring of binary values", "cast to a string")
    if (
        isinstance(start.constant, int)
        and isinstance(length.constant, int)
        and min(start.constant, length.constant) >= 0
    ):
        return make(STRING, f"substring(@0, {max(start.constant, 1)}, {length.constant})", _string(value))
    first = "(CASE WHEN @1 < 0 THEN length(@0) + @1 + 1 WHEN @1 = 0 THEN 1 ELSE @1 END)"
    template = f"CASE WHEN @1 + 0 * @2 IS NOT NULL THEN @0[greatest({first}, 1):greatest({first} + @2 - 1, 0)] END"
    return make(STRING, template, _string(value), start, length)


@rule("substring_index", "string string int")
def _substring_index(value: Value, separator: Value, count: Value) -> Value:
    split = "string_split(@0, @1)"
    parts = f"CASE WHEN @2 > 0 THEN {split}[:@2] ELSE {split}[greatest(@2, -len({split})):] END"
    template = "CASE WHEN @0 || @1 || @2 IS NULL THEN NULL WHEN @1 = '' OR @2 = 0 THEN '' ELSE @3 END"
    return make(STRING, template, value, separator, count, joined(fill(parts, value, separator, count), separator))


@rule("locate position", "string string int", defaults=[1])
def _locate(part: Value, value: Value, start: Value) -> Value:
    template = """CASE WHEN @2 IS NULL THEN 0 WHEN @0 || @1 IS NULL THEN NULL WHEN @2 < 1 THEN 0 WHEN @0 = '' THEN 1
        ELSE coalesce(nullif(strpos(@1[@2:], @0), 0) + @2 - 1, 0) END"""
    return make(INT, template, part, value, start)


@rule("overlay", "string string int int", defaults=[-1])
def _overlay(value: Value, part: Value, start: Value, length: Value) -> Value:
    after = make(INT, "@0 + CASE WHEN @1 < 0 THEN length(@2) ELSE @1 END", start, length, part)
    head = call("substring", value, constant(1), make(INT, "@0 - 1", start))
    return call("concat", head, part, call("substring", value, after))


@rule("concat", "any*")
def _concat(*values: Value) -> Value:
    if any(isinstance(value.type, list) for value in values):
        arrays = unify(values)
        present = " AND ".join(f"@{i} IS NOT NULL" for i in range(len(arrays)))
        both = ", ".join(f"@{i}" for i in range(len(arrays)))
        return make(arrays[0].type, f"CASE WHEN {present} THEN flatten([{both}]) END", *arrays)
    if values and all(value.type == BINARY for value in values):
        return make(BINARY, "@0", " || ".join(value.sql for value in values))
    return make(STRING, "@0", " || ".join(_string(value).sql for value in values) or "''")


@rule("concat_ws", "string any*")
def _concat_ws(separator: Value, *values: Value) -> Value:
    if not any(isinstance(value.type, list) for value in values):
        return make(STRING, "concat_ws(@0, @1)", separator, ", ".join(_string(value).sql for value in values) or "NULL")
    lists = (convert(v, [STRING]).sql if isinstance(v.type, list) else f"[{_string(v).sql}]" for v in values)
    return make(STRING, "@0", joined(f"flatten([{', '.join(lists)}])", separator))


@rule("reverse", "any")
def _reverse(value: Value) -> Value:
    if isinstance(value.type, list):
        return make(value.type, "@0[:-:-1]", value)
    return make(STRING, "@0", joined(fill("string_split(@0, '')[:-:-1]", _string(value)), "''"))


@rule("levenshtein", "string string")
def _levenshtein(a: Value, b: Value) -> Value:
    """DuckDB counts bytes, so each character that has several is first replaced with an unused one that has one."""
    wide = r"array_to_string(list_distinct(regexp_extract_all(@0 || @1, '[^\x00-\x7f]')), '')"
    narrow = "list_transform(range(1, 128), lambda _n: chr(CAST(_n AS INT)))"
    unused = f"array_to_string(list_filter({narrow}, lambda _c: NOT contains(@0 || @1, _c)), '')"
    template = f"""CASE WHEN strlen(@0 || @1) = length(@0 || @1) THEN levenshtein(@0, @1)
        WHEN length({wide}) > length({unused}) THEN error('levenshtein got too many different characters')
        ELSE levenshtein(translate(@0, {wide}, {unused}), translate(@1, {wide}, {unused})) END"""
    return make(INT, template, a, b)


@rule("sha2", "binary int!")
def _sha2(value: Value, bits: Value) -> Value:
    if bits.constant not in (0, 256):
        refuse(f"sha2 with {bits.constant} bits", "use 256")
    return make(STRING, "sha256(@0)", value)


def _recode(kind: str, value: Value, charset: Value) -> Value:
    if charset.constant.upper() != "UTF-8":
        refuse(f"the character set {charset.constant}", "use UTF-8")
    return convert(value, kind)


rule("encode", "string string!")(functools.partial(_recode, BINARY))
rule("decode", "binary string!")(functools.partial(_recode, STRING))


@rule("format_string printf", "string! any*")
def _format_string(pattern: Value, *values: Value) -> Value:
    pieces, remaining = ["''"], list(values)
    for i, piece in enumerate(re.split(r"(%[^a-zA-Z%]*[a-zA-Z%])", pattern.constant)):
        if i % 2 == 0 or piece in ("%%", "%n"):
            pieces.append(literal({"%%": "%", "%n": "\n"}.get(piece, piece)))
        elif not remaining:
            raise QueryError(f"the format {pattern.constant!r} needs more than {len(values)} values")
        else:
            pieces.append(_formatted(piece, remaining.pop(0)))
    return make(STRING, "@0", " || ".join(pieces))


def _formatted(directive: str, value: Value) -> str:
    """Returns one value as Java's formatter writes it."""
    match = re.fullmatch(r"%(-?)(0?)(\d*)(?:\.(\d+))?([sdf])", directive)
    if not match or (match[4] and match[5] != "f"):
        refuse(f"the directive {directive} in a format", "use %s, %d and %f with a width")
    left, zeros, width, places, letter = match.groups()
    if letter == "f" and value.type in FLOATS:
        exact = convert(convert(value, DOUBLE), decimal_type(38, int(places or 6)))
        template = "(CASE WHEN NOT isfinite(@0) THEN @2 WHEN signbit(@0) THEN '-' || ltrim(@1, '-') ELSE @1 END)"
        written = fill(template, value, text(exact), text(value))
        written = f"coalesce({written}, '{'null'[: int(places or 4)]}')"
    elif value.type in (*INTEGERS, None) or (letter == "s" and value.type in (STRING, BOOLEAN, *FLOATS)):
        if letter == "f" and value.type:
            raise mismatch(directive, value)
        written = f"coalesce({text(value).sql}, 'null')"
    else:
        raise mismatch(directive, value)
    if not width:
        return written
    padded = f"{'rpad' if left else 'lpad'}(@0, greatest({width}, CAST(length(@0) AS INT)), ' ')"
    if zeros:
        signed = f"regexp_extract(@0, '^-') || repeat('0', {width} - length(@0)) || ltrim(@0, '-')"
        padded = f"(CASE WHEN @0 LIKE 'n%' THEN {padded} ELSE {signed} END)"
    return fill(padded, written)
