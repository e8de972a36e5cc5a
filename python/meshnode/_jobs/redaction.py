"""Removes a job's secrets from its items' exceptions, which are stored where every member can read them.

The node redacts a task's log in the same way; see the Go package internal/exec/redact.
"""

from __future__ import annotations

import io
import json
import os
import pickle
import re
import types
from collections.abc import Iterable
from typing import Any

from . import records

# The variable that names the job's secrets, separated by commas.
NAMES = "MESHNODE_SECRETS"

_MARK = "***"

# The length from which one line of a multi-line value is redacted by itself.
_MIN_LINE = 8

# The sequences with which programs highlight text, also as repr and JSON quote them.
_COLOR_CODE = re.compile(r"(?:\x1b|\\x1b|\\u001b)\[[0-9;:]{0,64}[mK]")


class Secrets:
    """The values to remove."""

    def __init__(self, values: Iterable[str]) -> None:
        forms = set()
        for value in values:
            lines = [line for line in map(str.strip, value.splitlines()) if len(line) >= _MIN_LINE]
            for text in (value, value.strip(), *lines):  # messages often quote their arguments
                forms |= {text, repr(text)[1:-1], repr(os.fsencode(text))[2:-1], json.dumps(text)[1:-1]}
        self._pattern = "|".join(map(re.escape, sorted(forms - {""}, key=len, reverse=True)))

    @classmethod
    def of_task(cls) -> Secrets:
        return cls(os.environ.get(name, "") for name in os.environ.get(NAMES, "").split(",") if name)

    def text(self, text: str) -> str:
        return _hide(self._pattern, text) if self._pattern else text

    def summary(self, value: Any) -> str:
        """Describes a value. An abbreviation could contain part of a secret, which would not be recognized."""
        return f"<{type(value).__qualname__}>" if self._pattern else records.summary(value)

    def copy(self, value: Any) -> Any:
        """Returns a copy of value whose strings and bytes are redacted. It raises if value cannot be pickled."""
        if not self._pattern:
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
            pattern = os.fsencode(self._pattern).decode("latin-1")  # one character for each byte
            text = _hide(pattern, obj.decode("latin-1"))
            new = type(obj)(text, "latin-1")
        else:
            return obj
        return obj if new == obj else new


def _hide(pattern: str, text: str) -> str:
    """Replaces the matches of pattern, along with any color codes that interrupt them."""
    codes = _COLOR_CODE.findall(text)
    if not codes:
        return re.sub(pattern, _MARK, text)

    pieces = _COLOR_CODE.split(text)
    inside: set[int] = set()  # the offsets in the plain text that divide a match
    for match in re.finditer(pattern, "".join(pieces)):
        inside.update(range(match.start() + 1, match.end()))

    kept = []
    offset = 0
    for piece, code in zip(pieces, [*codes, ""]):
        kept.append(piece)
        offset += len(piece)
        if offset not in inside:
            kept.append(code)
    return re.sub(pattern, _MARK, "".join(kept))
