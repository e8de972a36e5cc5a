"""The rules of functions with regular expressions. Spark's are Java's, and DuckDB's are RE2's."""

from __future__ import annotations

import re

from ...errors import QueryError
from . import _checked
from ._rules import NotCovered, refuse, rule
from ._values import BOOLEAN, INT, STRING, VARIES, Value, constant, fill, make


def _pattern(pattern: Value, repeated: bool = False) -> Value:
    """Checks a regular expression in Java's syntax. RE2 itself rejects most of what it lacks."""
    if pattern.constant in (VARIES, None):
        return pattern
    if re.search(r"\[[^\]]*(&&|(?<!\\)\[)", re.sub(r"\\.", "", pattern.constant)):
        refuse("nested classes in a regular expression", "list the characters")
    if repeated and _may_be_empty(pattern.constant):
        _checked.warn("a regular expression that can match an empty string")
    classes = {
        "Alpha": "alpha",
        "Digit": "digit",
        "Alnum": "alnum",
        "Punct": "punct",
        "Upper": "upper",
        "Lower": "lower",
    }
    translated = re.sub(r"\\u([0-9a-fA-F]{4})", r"\\x{\1}", pattern.constant)
    translated = re.sub(r"(?<!\\)\(\?<(?=[a-zA-Z])", "(?P<", translated)
    for java, posix in classes.items():
        translated = re.sub(rf"(?<!\[)\\p\{{{java}\}}(?![^\[]*\])", f"[[:{posix}:]]", translated)
    return constant(translated)


def _may_be_empty(pattern: str) -> bool:
    """Reports whether an empty match could follow another match, which RE2 would skip."""
    try:
        return pattern not in ("", "^", "$") and not pattern.startswith("^") and bool(re.search(pattern, ""))
    except re.error:
        return False


@rule("rlike regexp regexp_like", "string string", "@F(@*)")
def _matches(value: Value, pattern: Value) -> Value:
    if isinstance(pattern.constant, str) and re.search(r"(?<!\\)\$$", pattern.constant):
        pattern = constant(pattern.constant[:-1] + r"(?:\r?\n)?$")  # Java's $ also matches before a last line break
    return make(BOOLEAN, "regexp_matches(@0, @1)", value, _pattern(pattern))


def _group(pattern: Value, group: Value) -> str:
    """Returns the number of a group. DuckDB would give an empty string for one that does not exist."""
    if isinstance(pattern.constant, str):
        count = len(re.findall(r"\((?!\?)|\(\?<\w", re.sub(r"\\.|\[[^\]]*\]", "_", pattern.constant)))
        if not 0 <= group.constant <= count:
            raise QueryError(f"the regular expression {pattern.constant!r} has no group {group.constant}")
    return str(group.constant)


@rule("regexp_extract", "string string int!", defaults=[1])
def _extract(value: Value, pattern: Value, group: Value) -> Value:
    return make(STRING, "regexp_extract(@0, @1, @2)", value, _pattern(pattern), _group(pattern, group))


@rule("regexp_extract_all", "string string int!", defaults=[1])
def _extract_all(value: Value, pattern: Value, group: Value) -> Value:
    template = "list_transform(regexp_extract_all(@0, @1, @2), lambda _m: coalesce(_m, ''))"
    return make([STRING], template, value, _pattern(pattern, True), _group(pattern, group))


@rule("regexp_count", "string string")
def _count(value: Value, pattern: Value) -> Value:
    return make(INT, "len(@0)", _extract_all(value, pattern, constant(0)))


@rule("regexp_substr", "string string")
def _first_match(value: Value, pattern: Value) -> Value:
    return make(STRING, "nullif(@0, '')", _extract(value, pattern, constant(0)))


@rule("regexp_replace", "string string string int!", defaults=[1])
def _replace(value: Value, pattern: Value, replacement: Value, start: Value) -> Value:
    if start.constant != 1:
        raise NotCovered("a position")
    # Java writes a group as $1, and escapes any character with a backslash.
    translated = r"""array_to_string(list_transform(regexp_extract_all(@0, '(?s)\\.|\$\d|.'), lambda _p: CASE
        WHEN _p = '\\' THEN _p WHEN _p = '$' OR _p = '\' THEN error('escape $ and \ in a replacement with \')
        WHEN _p[1] = '$' THEN '\' || _p[2] ELSE _p[-1] END), '')"""
    is_plain = isinstance(replacement.constant, str) and not re.search(r"[$\\]", replacement.constant)
    for number in re.findall(r"(?<!\\)\$(\d)", replacement.constant if isinstance(replacement.constant, str) else ""):
        _group(pattern, constant(int(number)))
    new = replacement.sql if is_plain else fill(translated, replacement)
    if pattern.constant == "":
        return make(STRING, "regexp_replace(@0, '', @1, 'g')", value, new)
    return make(STRING, "regexp_replace(@0, @1, @2, 'g')", value, _pattern(pattern, True), new)


@rule("split", "string string int!", defaults=[-1])
def _split(value: Value, pattern: Value, limit: Value) -> Value:
    if limit.constant > 0:
        refuse("split with a limit", "use regexp_extract")
    if pattern.constant in ("^", "$") or r"\b" in str(pattern.constant):
        _checked.warn("a regular expression that can match an empty string")
    template = "CASE WHEN @1 IS NULL THEN NULL WHEN @0 = '' THEN [''] ELSE regexp_split_to_array(@0, @1) END"
    return make([STRING], template, value, _pattern(pattern, True))
