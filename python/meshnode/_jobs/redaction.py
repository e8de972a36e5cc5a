"""Removes a job's secrets from its items' exceptions, which are stored where every member can read them.

The node redacts a task's log in the same way; see the Go package internal/core/task/redact.
"""

from __future__ import annotations

import io
import json
import os
import pickle
import re
import types
from collections.abc import Iterable, Iterator
from typing import Any

from .._system import variables
from . import records

# The variable that names the job's secrets, separated by commas.
NAMES = variables.SECRET_NAMES

_MARK = "***"

# The length from which one line of a multi-line value is redacted by itself.
_MIN_LINE = 8

# The length from which a value must not appear in a result, as in the Go package secret.
_MIN_GUARDED = 8

# The sequences with which programs highlight text, also as repr and JSON quote them.
_COLOR_CODE = r"(?:\x1b|\\x1b|\\u001b)\[[0-9;:]{0,64}[mK]"

# The length from which a value is also found across lines. Shorter ones would match ordinary text.
_MIN_WRAPPED = 6

# The padding and the borders around a line break. The last choice is a border in bytes that are read as Latin-1.
_MARGIN = r"[ \t\r|>#\\\u2500-\u257f]|\xe2[\x94\x95][\x80-\xbf]"

_COLORS = re.compile(f"(?:{_COLOR_CODE})*")
_MARGINS = re.compile(f"(?:{_COLOR_CODE}|{_MARGIN})*")
_NEWLINE = r"\n|\\n|\\r\\n"
_INDENT = re.compile(f"(?:(?!{_NEWLINE})(?:{_COLOR_CODE}|{_MARGIN}))*")
_LINE_BREAK = re.compile(f"{_MARGINS.pattern}(?:{_NEWLINE}){_INDENT.pattern}")

# What starts the lines of an error in pytest's output.
_ERROR_PREFIX = "E   "


class Secrets:
    """The values to remove."""

    def __init__(self, values: Iterable[str]) -> None:
        forms = set()
        self._guarded: list[bytes] = []
        for value in values:
            if len(os.fsencode(value.strip())) >= _MIN_GUARDED:
                in_json = json.dumps(value.strip(), ensure_ascii=False)[1:-1]
                self._guarded += [os.fsencode(value.strip()), os.fsencode(in_json)]
            lines = [line for line in map(str.strip, value.splitlines()) if len(line) >= _MIN_LINE]
            for text in (value, value.strip(), *lines):  # messages often quote their arguments
                forms |= {text, repr(text)[1:-1], repr(os.fsencode(text))[2:-1], json.dumps(text)[1:-1]}
        self._forms = sorted(forms - {""})

    @classmethod
    def of_task(cls) -> Secrets:
        return cls(os.environ.get(name, "") for name in os.environ.get(NAMES, "").split(",") if name)

    def are_in(self, fields: records.Record, decoder: records.Decoder) -> bool:
        """Reports whether an encoded result contains a secret. The node cannot see into its pickle."""
        if not self._guarded:
            return False
        data = decoder.pickled(fields) if "pickle" in fields else records.line(fields)
        return any(value in data for value in self._guarded)

    def text(self, text: str) -> str:
        return _hide(self._forms, text)

    def summary(self, value: Any) -> str:
        """Describes a value. An abbreviation could contain part of a secret, which would not be recognized."""
        return f"<{type(value).__qualname__}>" if self._forms else records.summary(value)

    def copy(self, value: Any) -> Any:
        """Returns a copy of value whose strings and bytes are redacted. It raises if value cannot be pickled."""
        if not self._forms:
            return value
        replacements: list[Any] = []
        redact = self._redact

        class Pickler(pickle.Pickler):
            def persistent_id(self, obj: Any) -> int | None:
                new = redact(obj)
                if new is obj and not isinstance(obj, (type, types.FunctionType)):  # code may have no importable name
                    return None
                replacements.append(new)
                return len(replacements) - 1

        class Unpickler(pickle.Unpickler):
            def persistent_load(self, index: int) -> Any:
                return replacements[index]

        file = io.BytesIO()
        Pickler(file, pickle.HIGHEST_PROTOCOL).dump(value)
        file.seek(0)
        return Unpickler(file).load()

    def _redact(self, obj: Any) -> Any:
        """Returns obj itself unless it is a string or bytes with a secret."""
        if type(obj) is str:
            new = self.text(obj)
        elif type(obj) in (bytes, bytearray):
            forms = [os.fsencode(form).decode("latin-1") for form in self._forms]  # one character for each byte
            text = _hide(forms, obj.decode("latin-1"))
            new = type(obj)(text, "latin-1")
        else:
            return obj
        return obj if new == obj else new


def _hide(values: Iterable[str], text: str) -> str:
    """Replaces the values, along with any color codes and line breaks that interrupt them."""
    kept = []
    done = 0
    for start, end in sorted(span for value in values for span in _occurrences(value, text)):
        if start >= done:
            kept += [text[done:start], _MARK]
        done = max(done, end)
    return "".join(kept) + text[done:]


def _occurrences(value: str, text: str) -> Iterator[tuple[int, int]]:
    """Yields the start and the end of each occurrence of a value."""
    first, second = re.escape(value[0]), re.escape(value[1:2])
    for candidate in re.finditer(rf"{first}(?={second}|\x1b|\n|{_MARGIN})", text):
        start = candidate.start()
        if text.startswith(value, start):
            yield start, start + len(value)
        elif end := _interrupted_end(value, text, start):
            yield start, end


def _interrupted_end(value: str, text: str, at: int) -> int | None:
    """Returns the end of the value if the text has it at an offset, apart from color codes and line breaks."""
    found = 0  # how much of the value
    while found < len(value):
        at = _skip(_COLORS, text, at)
        if text.startswith(value[found], at):
            at += 1
            found += 1
            continue

        line_break = _LINE_BREAK.match(text, at)
        if not line_break or len(value) < _MIN_WRAPPED:
            return None
        at = line_break.end()
        found = _skip(_MARGINS, value, found)  # its own spaces and bars cannot be told from a margin
        may_end_in_prefix = _ERROR_PREFIX.startswith(value[found:])
        if text.startswith(_ERROR_PREFIX, at) and not may_end_in_prefix:
            at = _skip(_INDENT, text, at + len(_ERROR_PREFIX))
    return at


def _skip(pattern: re.Pattern[str], text: str, at: int) -> int:
    match = pattern.match(text, at)
    return match.end() if match else at
