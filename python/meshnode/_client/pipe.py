"""A byte stream to a program on any node; see docs/reference/pool.md."""

from __future__ import annotations

import contextlib
import pickle
import re
import socket
import urllib.parse
from typing import Any

from .._wire import frames
from ..errors import MeshError
from . import node
from .connection import Connection

# What a broken pipe raises, or a node or a program that cannot connect one.
BROKEN = (OSError, EOFError, MeshError)

_BUFFER = 64 << 10


class Pipe:
    """One end of a pipe. Unless it joins one, it offers a pipe, under a new name or an earlier one.

    directory is that of this process's node, if it is not the usual one.
    """

    def __init__(self, name: str = "", join: bool = False, directory: str = "") -> None:
        connection = Connection(directory or node.directory())
        path = "/v1/pipes/join" if join else "/v1/pipes"
        if name:
            path += f"?name={urllib.parse.quote(name)}"
        try:
            head = connection.upgrade(path, "meshnode-pipe/1")
        except BaseException:
            connection.socket.close()
            raise
        offered = re.search(r"(?im)^meshnode-pipe: (\S+)", head.decode())
        self.name = offered[1] if offered else name
        self._socket = connection.socket
        self._in: Any = self._socket.makefile("rb", _BUFFER)

    def send(self, message: Any) -> None:
        self.write(frames.frame(frames.MESSAGE, pickle.dumps(message, 5)))

    def write(self, data: bytes | memoryview) -> None:
        self._socket.sendall(data)

    def receive(self, timeout: float | None = None) -> Any:
        """Returns the next message. After a timeout, the pipe can only be closed."""
        self._socket.settimeout(timeout)
        try:
            frame = frames.read(self._in)
        except ValueError:  # another thread has closed it
            frame = None
        if frame is None:
            raise EOFError("the pipe was closed")
        self._socket.settimeout(None)
        return pickle.loads(frame[1])

    def read(self, size: int) -> memoryview:
        data = bytearray(size)
        if self._in.readinto(data) != size:
            raise EOFError("the pipe was closed")
        return memoryview(data)

    def interrupt(self) -> None:
        """Breaks the pipe, which wakes any thread that is using it."""
        with contextlib.suppress(OSError):
            self._socket.shutdown(socket.SHUT_RDWR)

    def close(self) -> None:
        self.interrupt()
        self._in.close()
        self._socket.close()
