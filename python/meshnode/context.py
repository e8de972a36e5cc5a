"""multiprocessing's module-level functions that have a different meaning on a mesh."""

from __future__ import annotations

import multiprocessing
import os
import sys
from typing import Any

from ._client import node
from ._client.session import Options, Session


def cpu_count() -> int:
    """Returns the number of slots on the nodes that run commands, which is the size of Pool().

    If no node is running, it returns the number of local cores.
    """
    connection = node.connect_running()
    if connection is None:
        return os.cpu_count() or 1
    session = Session(connection, Options("exit 69", {}), {}, {})  # without calls, it starts no worker
    session.close()
    return max(1, session.workers)


class Context:
    """Has the attributes of the meshnode package. The start method makes no difference."""

    def __init__(self, method: str) -> None:
        self._method = method

    def get_start_method(self, allow_none: bool = False) -> str:
        return self._method

    def __getattr__(self, name: str) -> Any:
        if name.startswith("_"):
            raise AttributeError(name)
        return getattr(sys.modules["meshnode"], name)


def get_context(method: str | None = None) -> Context:
    """Returns an object with the attributes of this package, for code that expects a context.

        context = get_context("spawn")
        with context.Pool() as pool:
            ...

    The start method has no effect, but one that multiprocessing lacks raises ValueError.
    """
    if method is None:
        return Context(multiprocessing.get_start_method(allow_none=True) or "spawn")
    return Context(multiprocessing.get_context(method).get_start_method())
