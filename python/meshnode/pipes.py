"""multiprocessing.Pipe, between processes on any machines."""

from __future__ import annotations

import multiprocessing
import threading
from typing import Any

from ._pickling import messages
from ._sync.pipe_ends import LocalConnection


def Pipe(duplex: bool = True) -> tuple[Any, Any]:
    """Returns two connected ends, with the methods of multiprocessing's connections.

        reader, writer = Pipe(duplex=False)
        Process(target=writer.send, args=("hello",)).start()
        writer.close()
        print(reader.recv())

    Without duplex, the first end only receives and the second only sends. Either can be passed to a
    process on any machine. Messages travel through the process that created the pipe.

    recv raises EOFError once every copy of the other end is closed, and ConnectionResetError if a
    holder of that end was killed because its parent exited.
    """
    shared = threading.Event()
    first, second = (LocalConnection(end, shared, messages.dumps) for end in multiprocessing.Pipe(duplex))
    return first, second
