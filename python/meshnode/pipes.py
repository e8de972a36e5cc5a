"""multiprocessing.Pipe, between processes on any machines."""

from __future__ import annotations

import multiprocessing
import threading
from typing import Any

from ._pickling import messages
from ._sync.pipe_ends import LocalConnection


def Pipe(duplex: bool = True) -> tuple[Any, Any]:
    """Returns two connected ends. Either can be sent to a process on any machine."""
    shared = threading.Event()
    first, second = (LocalConnection(end, shared, messages.dumps) for end in multiprocessing.Pipe(duplex))
    return first, second
