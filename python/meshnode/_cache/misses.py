"""Says why a call found no result, by comparing its key with that of the function's previous call here."""

from __future__ import annotations

import contextlib
import hashlib
import json
import os

from .._system.output import first_few
from .._system.streams import replace_file
from . import package_digests


def compare(function: str, parts: dict[str, str]) -> str:
    """Remembers the digests of a key's parts, by description, and returns how they differ from the last ones."""
    path = os.path.join(package_digests.memos(), "key-" + hashlib.sha256(function.encode()).hexdigest()[:32])
    before = None
    with contextlib.suppress(OSError, ValueError), open(path) as file:
        before = json.load(file)
    with contextlib.suppress(OSError):
        replace_file(path, json.dumps(parts).encode())  # the workers of a node share it
    if before is None:
        return "this is its first call here"
    if changed := [where for where in parts if parts[where] != before.get(where)]:
        return f"since its last call here, this has changed: {first_few(changed)}"
    return "its result was not stored, or has expired or been cleared"
