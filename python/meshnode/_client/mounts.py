"""The keyword mounts, which shows directories of the shared tree to workers."""

from __future__ import annotations

import posixpath
import re
from collections.abc import Iterable, Mapping
from typing import Any

_MOUNT = re.compile(r"mesh:(/.*):(/[^:]*)(?::(rw|ro))?", re.DOTALL)


def parse(mounts: str | Iterable[str]) -> list[dict[str, Any]]:
    """Returns the JSON objects of a node's protocol.Mount. The node checks their number and their targets."""
    problem = f'mounts must be a list such as ["mesh:/data:/data", "mesh:/results:/out:rw"], not {mounts!r}'
    if isinstance(mounts, Mapping) or not isinstance(mounts, Iterable):
        raise TypeError(problem)
    parsed = []
    for text in [mounts] if isinstance(mounts, str) else mounts:
        if not isinstance(text, str):
            raise TypeError(problem)
        match = _MOUNT.fullmatch(text)
        if match is None:
            raise ValueError(problem)
        parsed.append({"path": _clean(match[1]), "target": _clean(match[2]), "writable": match[3] == "rw"})
    return parsed


def _clean(path: str) -> str:
    return posixpath.normpath("/" + path.lstrip("/"))  # normpath keeps two leading slashes
