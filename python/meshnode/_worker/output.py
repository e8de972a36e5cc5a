"""Sends a worker's standard output and error to its program."""

from __future__ import annotations

import contextlib
import functools
import os
import select
import sys
import threading

from .._system.streams import text_stream
from .._wire.link import Link

_READ_SIZE = 1 << 16

# The most reads in one drain, so that a subprocess that never stops printing cannot block it.
_MAX_READS = 32


class Output:
    """Replaces sys.stdout and sys.stderr, and captures descriptor 1 for subprocesses and C code.

    Descriptor 2 stays with the node, which then has the last output of a worker that crashes.
    """

    def __init__(self, link: Link) -> None:
        self._link = link
        self._pid = os.getpid()
        self._lock = threading.RLock()
        self._captured, writer = os.pipe()
        os.set_blocking(self._captured, False)
        os.dup2(writer, 1)
        os.close(writer)
        threading.Thread(target=self._pump, name="meshnode-output", daemon=True).start()
        sys.stdout, sys.stderr = (text_stream(number, functools.partial(self.write, number)) for number in (1, 2))

    def write(self, number: int, data: bytes) -> None:
        self._drain()  # what a subprocess printed earlier comes first
        self._link.post("print", number, data)

    def flush(self) -> None:
        """Sends everything that has been printed so far."""
        for stream in (sys.stdout, sys.stderr):
            with contextlib.suppress(ValueError, AttributeError):  # the task closed or replaced the stream
                stream.flush()
        self._drain()

    def flush_c_streams(self) -> None:
        """Sends what C extensions have buffered, which they would otherwise write too late."""
        try:
            import ctypes

            ctypes.CDLL(None).fflush(None)
        except (ImportError, OSError, AttributeError):
            return  # this interpreter cannot call the C library
        self._drain()

    def _pump(self) -> None:
        poller = select.poll()
        poller.register(self._captured, select.POLLIN)
        with contextlib.suppress(OSError):  # the node has closed the worker's pipes
            while poller.poll() and self._drain():
                pass

    def _drain(self) -> bool:
        """Sends what was written to descriptor 1. Returns False once all writers have closed it."""
        if os.getpid() != self._pid:
            return True  # in a fork, the worker keeps doing this
        with self._lock:
            for _ in range(_MAX_READS):
                try:
                    data = os.read(self._captured, _READ_SIZE)
                except BlockingIOError:
                    break
                if not data:
                    return False
                self._link.post("print", 1, data)
        return True
