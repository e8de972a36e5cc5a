"""Reads content by its CID, through a window if possible and otherwise through the node's socket.

All threads of a process share a few windows. Each is used by one read at a time.
"""

from __future__ import annotations

import atexit
import os
import socket
import sys
import threading
import time
from typing import Callable

from ..errors import MeshError, NotRunningError
from . import api, node
from .window import ClosedError, Window

# The windows of one process. Further concurrent reads use the socket.
MAX_WINDOWS = 16

# Seconds after which an unused window is closed, and a node that has refused one is asked again.
_IDLE_SECONDS = 5.0


def read(
    cid: str, start: int = 0, end: int = api.NO_LIMIT, connect: Callable[[], socket.socket] | None = None
) -> bytes:
    """Returns a verified range of a file, cut off at its end. connect replaces api.connect, to word its errors."""
    if start >= end:
        return b""
    windows = _windows
    if (window := windows.take(api.directory(), cid, start)) is not None:
        try:
            data = window.read(cid, start, end)
        except ClosedError:  # the node may have been restarted
            windows.discard(window)
        except BaseException:
            windows.discard(window)
            raise
        else:
            windows.give_back(window)
            return data
    connection = (connect or api.connect)()
    if start == 0 and end == api.NO_LIMIT:
        return b"".join(api.request(connection, f"/v1/files/{cid}"))
    body = {"info": {"path": cid, "kind": "file", "cid": cid}, "offset": start, "length": end - start}
    return b"".join(api.request(connection, "/v1/fs/read", body))


class _Windows:
    """The windows of this process. A thread closes the idle ones, and runs only while there are some."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._places = threading.Semaphore(MAX_WINDOWS)
        self._all: set[Window] = set()
        self._idle: dict[Window, float] = {}  # with the time of their last use, in that order
        self._refusals: dict[str, float] = {}  # the time of the last one, by the node's directory
        self._expiring = False

    def take(self, directory: str, cid: str, offset: int) -> Window | None:
        """Returns a window to give back or discard, or None. It prefers one that holds an offset of some content."""
        with self._lock:
            idle = [window for window in reversed(self._idle) if window.directory == directory]
            if idle:
                chosen = next((window for window in idle[1:] if window.holds(cid, offset)), idle[0])
                del self._idle[chosen]
                return chosen
        if not self._places.acquire(blocking=False):
            return None
        opened = None
        try:
            opened = self._open(directory)
        finally:
            if opened is None:
                self._places.release()
        return opened

    def give_back(self, window: Window) -> None:
        with self._lock:
            self._idle[window] = time.monotonic()
            if self._expiring:
                return
            self._expiring = True
        try:
            threading.Thread(target=self._expire, name="meshnode-windows", daemon=True).start()
        except RuntimeError:  # the interpreter is exiting, or has too many threads
            self.close()

    def discard(self, window: Window) -> None:
        self._all.discard(window)
        window.close()
        self._places.release()

    def close(self) -> None:
        """Closes the windows that no read is using."""
        self._close_idle(0)

    def abandon(self) -> None:
        """Closes a fork's copies of all windows. A thread of the parent may have held the lock."""
        for window in self._all:
            window.close()

    def _open(self, directory: str) -> Window | None:
        refused = self._refusals.get(directory)
        if sys.platform != "linux" or (refused is not None and time.monotonic() < refused + _IDLE_SECONDS):
            return None
        if (connection := node.connect_running(directory)) is None:
            return None
        try:
            window = Window(connection)
        except NotRunningError:
            raise
        except (MeshError, OSError):  # an old kernel, or a limit of the node or this process
            self._refusals = {directory: time.monotonic()}
            return None
        self._all.add(window)
        return window

    def _expire(self) -> None:
        while True:
            time.sleep(_IDLE_SECONDS / 2)
            if not self._close_idle(_IDLE_SECONDS):
                return

    def _close_idle(self, seconds: float) -> bool:
        """Closes the windows that have been idle for so long, and reports whether other idle ones remain."""
        with self._lock:
            now = time.monotonic()
            for window in [window for window, used in self._idle.items() if now >= used + seconds]:
                del self._idle[window]
                self.discard(window)
            self._expiring = bool(self._idle)
            return self._expiring


def _restart() -> None:
    global _windows
    _windows.abandon()
    _windows = _Windows()


_windows = _Windows()
os.register_at_fork(after_in_child=_restart)
atexit.register(lambda: _windows.close())
