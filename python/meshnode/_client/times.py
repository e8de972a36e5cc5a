"""Reads the times in a node's answers."""

from __future__ import annotations

import datetime
import re

# Before Python 3.11, fromisoformat accepts neither nanoseconds nor "Z".
_TIME = re.compile(r"(.{19})(\.\d+)?(.*)")


def timestamp(text: str) -> float:
    """Returns the seconds since 1970 of a time in RFC 3339, and 0 for one that is empty or not set."""
    match = _TIME.fullmatch(text)
    if match is None or text.startswith("000"):
        return 0.0
    whole = datetime.datetime.fromisoformat(match[1] + match[3].replace("Z", "+00:00"))
    return whole.timestamp() + float(match[2] or 0)
