"""Starts and stops the client of this process."""

from __future__ import annotations

import os
import threading
from typing import Any

from .._caller.program import check_options
from .._pickling import unpickling
from ._client import Client
from ._driver import Driver
from ._messages import Setup
from ._refs import Holdings
from .exceptions import RayError

_lock = threading.RLock()


def client() -> Client:
    """Returns the client of this process, which it starts with the defaults if there is none."""
    found = Holdings.current
    return found if isinstance(found, Client) else start(0, False, {})[0]


def start(cpus: int, without_gpus: bool, options: dict[str, Any]) -> tuple[Client, bool]:
    """Returns the client of this process, and whether it is new."""
    with _lock:
        if isinstance(Holdings.current, Client):
            return Holdings.current, False
        if unpickling.received.replaying:
            raise RayError('a worker must not call init while it creates a global: use if __name__ == "__main__"')
        driver = Holdings.current = Driver(Setup(os.urandom(6), cpus, without_gpus, check_options(**options)))
        return driver, True


def stop() -> None:
    with _lock:
        if isinstance(driver := Holdings.current, Driver):
            try:
                driver.close()
            finally:
                Holdings.current = None


def _forget() -> None:
    global _lock
    _lock, Holdings.current = threading.RLock(), None


os.register_at_fork(after_in_child=_forget)
