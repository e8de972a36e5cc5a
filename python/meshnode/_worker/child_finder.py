"""Runs in each interpreter that a task starts, and asks the task's worker for the modules that it imports.

The worker copies this file into its environment (see children). It must import nothing from this package.
"""

from __future__ import annotations

import os
import sys
import time
from importlib.machinery import ModuleSpec, PathFinder

_POLL_SECONDS = 0.001


class Finder:
    """Writes a module's name to the worker's pipe, and waits for a file of that name with its directory."""

    def __init__(self, prefix: str) -> None:
        self._requests, self._answers = os.path.join(prefix, "requests"), os.path.join(prefix, "answers")

    def install(self) -> None:
        finders: list[object] = sys.meta_path  # type: ignore[assignment]
        finders.insert(finders.index(PathFinder), self)

    def find_spec(self, name: str, path: object, target: object = None) -> ModuleSpec | None:
        if path is not None or name in getattr(sys, "stdlib_module_names", ()) or not name.isidentifier():
            return None
        answer, request = os.path.join(self._answers, name), os.fsencode(name) + b"\n"
        try:
            while not os.path.lexists(answer):
                descriptor = os.open(self._requests, os.O_WRONLY | os.O_NONBLOCK)  # fails once the worker has exited
                os.write(descriptor, request)
                os.close(descriptor)
                request = b""
                time.sleep(_POLL_SECONDS)
        except OSError:
            return None
        for finder in list(sys.path_importer_cache.values()):
            getattr(finder, "invalidate_caches", bool)()
        return PathFinder.find_spec(name, [*sys.path, os.readlink(answer)])
