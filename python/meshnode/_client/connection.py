"""A connection to a node through the Unix socket in its directory."""

from __future__ import annotations

import json
import os
import re
import socket
import sys
import time
from typing import Any

from .._system.output import report
from ..errors import MeshError, NotRunningError
from . import release

# Seconds without an answer before the user is warned, and before opening a session fails.
WARN_SECONDS = 10
_LIMIT = 60

# How many connections a new session tries.
_ATTEMPTS = 3


class RefusedError(MeshError):
    """The node has refused to switch protocols. code is the API's error code."""

    def __init__(self, text: str, code: str = "") -> None:
        super().__init__(text)
        self.code = code


class Connection:
    """A connection to the node in a directory. own says that it is this program's private node.

    If waits is set, the node may take any time to respond, as long as it answers other requests.
    """

    def __init__(self, directory: str, own: bool = False, waits: bool = False) -> None:
        self.socket = _connect(directory)
        self.directory = directory
        self._own = own
        self._waits = waits

    def upgrade(self, path: str = "/v1/calls", protocol: str = "meshnode-calls/1", *headers: str) -> bytes:
        """Switches a connection to the node's local API to another protocol, and returns the response's header."""
        release.check(self.directory, self.handshake)
        request = f"POST {path} HTTP/1.1\r\nHost: meshnode\r\nConnection: Upgrade\r\nUpgrade: {protocol}\r\n"
        request += "".join(f"{header}\r\n" for header in headers)
        head = self.handshake(f"{request}{release.STRICT}\r\nContent-Length: 0\r\n\r\n".encode())
        status = head.split(b" ", 2)[1]
        if status == b"101":
            return head
        self.socket.settimeout(5)
        length = re.search(rb"(?im)^content-length:(.*)", head)
        try:
            body = self.socket.makefile("rb").read(int(length[1]) if length else -1)
            error = json.loads(body)
        except (OSError, ValueError):
            error = {"error": head.decode(errors="replace").splitlines()[0]}
        raise RefusedError(f"the node refused: {format_error(error)}", error.get("code", ""))

    def handshake(self, request: bytes) -> bytes:
        """Returns the header of a response. On a busy machine, the node may time out a connection that is unused."""
        for _ in range(_ATTEMPTS):
            try:
                return self._request_upgrade(request)
            except NotRunningError:
                raise
            except ConnectionError:
                self.socket.close()
            try:
                self.socket = _connect(self.directory)
            except OSError as e:
                raise self.lost() from e
        raise NotRunningError(f"the node in {self.directory} closed {_ATTEMPTS} connections without an answer")

    def _request_upgrade(self, request: bytes) -> bytes:
        """Returns the header of the node's response."""
        self.socket.sendall(request)
        head = b""
        start, warned = time.monotonic(), False
        self.socket.settimeout(WARN_SECONDS)
        while not head.endswith(b"\r\n\r\n"):  # byte by byte: frames follow
            try:
                got = self.socket.recv(1)
            except socket.timeout:
                if self._waits and self.answers():
                    start = time.monotonic()
                    continue
                if time.monotonic() > start + _LIMIT:
                    raise NotRunningError(f"{self._silent(_LIMIT)}: restart it") from None
                if not warned:
                    warned = True
                    report(f"{self._silent(WARN_SECONDS)}: waiting for it")
                continue
            if not got:
                raise ConnectionResetError
            head += got
        self.socket.settimeout(None)
        return head

    def answers(self) -> bool:
        """Reports whether the node answers on a new connection."""
        return answers(self.directory)

    def lost(self) -> NotRunningError:
        """Returns the error for a session that the node closed unexpectedly."""
        if self._own:
            return NotRunningError("this program's private node has exited: a new pool will start another")
        return NotRunningError("the local node went away: restart it with meshnode start")

    def _silent(self, seconds: int) -> str:
        return f"the node in {self.directory} has not answered for {seconds} seconds"


def answers(directory: str) -> bool:
    """Reports whether the node in a directory serves requests."""
    try:
        with _connect(directory) as connection:
            connection.settimeout(WARN_SECONDS)
            connection.sendall(b"GET /v1/status HTTP/1.0\r\nHost: meshnode\r\n\r\n")
            return connection.recv(5) == b"HTTP/"
    except OSError:
        return False


def ask(directory: str, path: str) -> Any:
    """Returns the JSON answer to a GET that precedes a session, with that one's retries and timeouts.

    It returns None if the node is absent or refuses.
    """
    try:
        connection = Connection(directory)
    except OSError:
        return None
    try:
        head = connection.handshake(f"GET {path} HTTP/1.0\r\nHost: meshnode\r\n\r\n".encode())
        connection.socket.settimeout(_LIMIT)
        with connection.socket.makefile("rb") as body:
            return json.load(body) if head.split(b" ", 2)[1] == b"200" else None
    except (socket.timeout, ValueError) as e:
        raise connection.lost() from e
    finally:
        connection.socket.close()


def format_error(error: dict[str, Any]) -> str:
    """Formats an error from the node, including its hint."""
    text = str(error.get("error") or error.get("message") or error)
    hint = "update and restart it" if error.get("code") == "old_node" else error.get("hint")
    return f"{text}: {hint}" if hint else text


def _connect(directory: str) -> socket.socket:
    """Connects to the node in a directory."""
    path = os.path.join(directory, "meshnode.sock")
    connection = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
    try:
        if len(os.fsencode(path)) < 100 or not sys.platform.startswith("linux"):
            connection.connect(path)
        else:  # the path is too long for a socket address, so go through the directory's descriptor
            at = os.open(directory, os.O_RDONLY | os.O_DIRECTORY)
            try:
                connection.connect(f"/proc/self/fd/{at}/meshnode.sock")
            finally:
                os.close(at)
        _check_owner(connection, directory)
    except BaseException:
        connection.close()
        raise
    return connection


def _check_owner(connection: socket.socket, directory: str) -> None:
    """Refuses another user's node, because that user could read everything that the program sends."""
    if not hasattr(socket, "SO_PEERCRED"):
        return
    credentials = connection.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12)
    owner = int.from_bytes(credentials[4:8], sys.byteorder)
    if owner not in (0, os.getuid()) and os.getuid() != 0:
        raise PermissionError(f"the node in {directory} belongs to another user ({owner})")
