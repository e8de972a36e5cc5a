"""Keeps a request from a node that would ignore a part of it; see docs/reference/http-api.md."""

from __future__ import annotations

from typing import Callable

from ..errors import MeshError

# The header that asks a node to refuse the fields that it does not know.
STRICT = "X-Meshnode-Strict: true"

# This route is new in 0.6.0, and the wrong method keeps it from having an effect. The version in a node's status
# would not do, because a program that embeds a node can set any.
_PROBE = b"HEAD /v1/fs/restore/plan HTTP/1.1\r\nHost: meshnode\r\n\r\n"

# The directories whose nodes have passed the check.
_supported: set[str] = set()


def check(directory: str, ask: Callable[[bytes], bytes]) -> None:
    """Raises MeshError if a node's release is before 0.6.0. ask sends a request and returns the response's header."""
    if directory in _supported:
        return
    status = ask(_PROBE).split()[1]
    if status == b"404":
        raise MeshError(f"the node in {directory} runs a release before 0.6.0: update and restart it")
    _supported.add(directory)
