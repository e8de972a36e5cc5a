"""Sends what the workers of one context need: its packages, modules, broadcast values and files."""

from __future__ import annotations

import os
import sys
import tempfile
import threading
import time
from collections.abc import Mapping

from .._client import api
from .._jobs import program as shipping
from .._packages import package_source

# Content is pinned for an hour, which covers the time until a job retains it. It is sent again well before that.
_PIN_SECONDS = 3600
_FRESH_SECONDS = 1800


class Shipment:
    """Prepares the same program for every job as long as possible, because that lets jobs share warm workers."""

    def __init__(self, directory: str, private: bool, packages: list[str], environment: Mapping[str, str]) -> None:
        self._directory = directory
        self._env = package_source.NODE if private else package_source.CALLER  # a private node has our packages
        self._packages = packages
        # The name of the directory keeps other contexts from using this one's workers.
        self._value = {"context": os.path.basename(directory), "environment": dict(environment)}
        self._lock = threading.Lock()
        self._modules: set[str] = set()  # that the pickled code imports
        self._covered: set[str] = set()  # the top-level modules that the program was prepared for
        self._shipped: shipping.Shipped | None = None
        self._since = 0.0
        self._added: dict[str, tuple[str, float]] = {}  # the CID of each path, and when it was added

    def program(self, modules: set[str]) -> shipping.Shipped:
        """Returns the workers' program. It has the given modules, and those that the driver has imported."""
        with self._lock:
            self._modules |= modules
            if self._shipped is None or not self._wanted() <= self._covered or not _is_fresh(self._since):
                self._shipped = shipping.ship(
                    self._value,
                    f"{__package__}.worker",
                    tempfile.mkdtemp(dir=self._directory),
                    env=self._env,
                    packages=self._packages,
                    optional=sorted(self._modules),
                    variables={"PYTHONHASHSEED": "0"},
                )
                self._covered, self._since = self._wanted(), time.time()
            return self._shipped

    def add(self, path: str) -> str:
        """Returns the CID of a file that does not change."""
        with self._lock:
            if path not in self._added or not _is_fresh(self._added[path][1]):
                added = api.finish("/v1/add", {"path": path, "keep": _PIN_SECONDS * 10**9})
                self._added[path] = added["cid"], time.time()
            return self._added[path][0]

    def forget(self) -> None:
        """Makes the next job send everything again."""
        with self._lock:
            self._shipped = None
            self._added.clear()

    def _wanted(self) -> set[str]:
        loaded = {name.partition(".")[0] for name in list(sys.modules)}
        return (self._modules | loaded).difference(getattr(sys, "stdlib_module_names", ()))  # new in Python 3.10


def _is_fresh(since: float) -> bool:
    return time.time() < since + _FRESH_SECONDS
