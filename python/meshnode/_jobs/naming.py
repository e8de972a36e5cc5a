"""The names that programs give their jobs."""

from __future__ import annotations

import re

# The longest name, which leaves room for a retry's suffix within a node's limit of 256 bytes.
MAX_NAME = 200

RETRY = re.compile(r" \(retry \d+\)\Z")


def check_name(name: str) -> str:
    if not isinstance(name, str):
        raise TypeError(f"name must be a string, not {name!r}")
    if not name.isprintable() or not 0 < len(name.encode()) <= MAX_NAME:
        raise ValueError(f"name must have 1 to {MAX_NAME} bytes of printable text, not {name!r}")
    if RETRY.search(name):
        raise ValueError(f"name must not end like that of a retry: {name!r}")
    return name
