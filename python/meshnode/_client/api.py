"""A client of the local node's HTTP API; see docs/reference/http-api.md.

It does not use http.client, which is slow to import and discards the trailer in which the node
reports that a response is incomplete.
"""

from __future__ import annotations

import base64
import contextlib
import contextvars
import json
import select
import socket
import time
from collections.abc import Iterable, Iterator, Sequence
from typing import Any, Callable, TypeVar

from .._system.output import report
from ..errors import MeshError, NotRunningError
from . import node, release
from .connection import WARN_SECONDS, answers, format_error

# The most bytes of one read for a body, and for a line. What follows a line is copied twice.
_READ_SIZE, _LINE_SIZE = 1 << 20, 16 << 10

# Seconds between the calls of a request's idle function.
_IDLE_SECONDS = 0.2

# Seconds after which a node that answers no request at all counts as frozen.
_FROZEN_SECONDS = 60

# The seconds between a task's attempts to reach its node. A node runs tasks before it serves its socket.
_STARTUP_DELAYS = (0.5, 2, 5)

# A limit in a job's specification that is never reached.
NO_LIMIT = 1 << 60

# The cause of a NodeError if the nodes that know a job are out of reach. The node's waits outlast that.
CUT_OFF = "cut_off"

T = TypeVar("T")

# Called regularly while the node is silent. It may raise to abandon the request.
Idle = Callable[[], None]

# The directory of the node to use in place of the user's.
_chosen: contextvars.ContextVar[str | None] = contextvars.ContextVar("node", default=None)


class NodeError(MeshError):
    """The node refused a request. code is the API's error code, which cause may refine."""

    def __init__(self, text: str, code: str = "", cause: str = "") -> None:
        super().__init__(text)
        self.code = code
        self.cause = cause


@contextlib.contextmanager
def at(directory: str | None) -> Iterator[None]:
    """Sends the requests that start within the block to the node in a directory. None means the user's node."""
    token = _chosen.set(directory)
    try:
        yield
    finally:
        _chosen.reset(token)


def directory() -> str:
    """Returns the directory of the node to which requests go."""
    return _chosen.get() or node.directory()


def call(path: str, body: Any = None, idle: Idle | None = None) -> Any:
    """Returns a JSON response. The request is a POST if it has a body."""
    return json.loads(b"".join(read(path, body, idle)))


def stream(path: str, idle: Idle | None = None) -> Iterator[dict[str, Any]]:
    """Yields the objects of a stream. All have the key report, except the last, which has result."""
    return messages(read(path, idle=idle))


def messages(pieces: Iterable[bytes]) -> Iterator[dict[str, Any]]:
    """Yields the objects in the body of a stream."""
    for line in lines(pieces):
        message = json.loads(line)
        if message.get("error"):
            raise _error(message["error"])
        yield message
        if message.get("done"):
            return
    raise _gone()


def finish(path: str, body: Any) -> Any:
    """Returns the result of a stream."""
    return _result(read(path, body))


def _result(pieces: Iterable[bytes]) -> Any:
    *_, last = messages(pieces)
    return last.get("result")


def cancel(job: str) -> None:
    """Stops a job, unless it has already ended."""
    try:
        call(f"/v1/jobs/{job}/cancel", {})
    except NodeError as e:
        if e.code != "job_ended":
            raise


def slots(peers: Iterable[dict[str, Any]]) -> int:
    """Returns the slots of the live peers that run commands."""
    return sum(peer["slots"] for peer in workers(peers))


def workers(peers: Iterable[dict[str, Any]]) -> list[dict[str, Any]]:
    """Returns the live peers that run commands."""
    return [peer for peer in peers if peer["state"] == "alive" and "exec" in (peer["kinds"] or ())]


def retried(attempt: Callable[[], T]) -> T:
    """Returns the result of a task's request, which it repeats a few times if the node fails it."""
    for delay in _STARTUP_DELAYS:
        with contextlib.suppress(MeshError):
            return attempt()
        time.sleep(delay)
    return attempt()


def with_names(text: str) -> str:
    """Replaces the IDs of nodes in a message with their names."""
    for peer in call("/v1/peers") if text else ():
        text = text.replace(peer["id"], peer["name"] or peer["id"])
    return text


def connect() -> socket.socket:
    """Returns a new connection to the node."""
    connection = node.connect_running(_chosen.get())
    if connection is None:
        raise NotRunningError(
            f"no node is running in {directory()}, and a job needs one that outlives this program: "
            "start it with meshnode start, or use a Pool"
        )
    return connection.socket


def read(path: str, body: Any = None, idle: Idle | None = None) -> Iterator[bytes]:
    """Yields the body of a response in pieces. Closing the iterator cancels the request."""
    yield from request(connect(), path, body, idle)


def request(connection: socket.socket, path: str, body: Any = None, idle: Idle | None = None) -> Iterator[bytes]:
    """Is like read, on a new connection to the node, which it closes."""
    parts = () if body is None else (json.dumps(body).encode(),)
    with connection:
        yield from Exchange(connection, idle).request("POST" if parts else "GET", path, parts)


class Upload:
    """A POST whose body is sent in pieces, and whose response is a stream."""

    def __init__(self, connection: socket.socket, path: str) -> None:
        self._socket = connection
        self._exchange = Exchange(connection)
        try:
            self._exchange.begin("POST", path, "Transfer-Encoding: chunked")
        except BaseException:
            connection.close()
            raise

    def send(self, data: bytes | bytearray | memoryview) -> None:
        """Sends the next piece. It fails if the node has refused the request in the meantime."""
        if data:
            self._exchange.send(b"%x\r\n" % len(data), data, b"\r\n")
        poll = select.poll()
        poll.register(self._socket, select.POLLIN)
        if poll.poll(0):
            _result(self._exchange.response())
            raise NodeError("the local node answered before the end of an upload")

    def finish(self) -> Any:
        """Ends the body, and returns the result."""
        self._exchange.send(b"0\r\n\r\n")
        return _result(self._exchange.response())

    def hold(self) -> Any:
        """Ends the body, and returns the first report of a response that stays open until close."""
        self._exchange.send(b"0\r\n\r\n")
        return next(messages(self._exchange.response()))["report"]

    def close(self) -> None:
        """Closes the connection. The node discards a body that has not been finished."""
        self._socket.close()


def lines(pieces: Iterable[bytes]) -> Iterator[bytes]:
    """Yields the lines in a sequence of pieces, without their newlines."""
    parts: list[bytes] = []
    for piece in pieces:
        *complete, rest = piece.split(b"\n")
        if complete:
            complete[0], parts = b"".join([*parts, complete[0]]), []
            yield from complete
        parts.append(rest)
    if any(parts):
        yield b"".join(parts)


class Exchange:
    """One request and its response. A wait for the node raises TimeoutError after timeout seconds."""

    def __init__(self, connection: socket.socket, idle: Idle | None = None, timeout: float = float("inf")) -> None:
        self._socket = connection
        self._idle = idle
        self._timeout = timeout
        self._route = ""
        self._buffer = bytearray()
        connection.settimeout(_IDLE_SECONDS)

    def request(self, method: str, path: str, body: Sequence[bytes]) -> Iterator[bytes]:
        """Sends a request whose body is in parts, and returns the pieces of the response."""
        self.begin(method, path, f"Content-Length: {sum(map(len, body))}")
        self.send(*body)
        return self.response()

    def begin(self, method: str, path: str, framing: str) -> None:
        """Sends the header, unless the node's release is too old."""
        self._route = path.partition("?")[0]
        release.check(directory(), self._ask)
        lines = f"{method} {path} HTTP/1.1", "Host: meshnode", "Connection: close", release.STRICT, framing
        self.send("\r\n".join([*lines, "", ""]).encode())

    def send(self, *parts: bytes | bytearray | memoryview) -> None:
        """Stops early if the node has closed the connection. The response then raises with the reason."""
        for part in parts:
            view = memoryview(part)
            while view:
                if (count := self._wait(self._socket.send, view)) is None:
                    return
                view = view[count:]

    def response(self) -> Iterator[bytes]:
        status = self._line().split()[1]
        pieces = self._body(self._headers())
        if status != b"200":
            text = b"".join(pieces).decode(errors="replace")
            if text.startswith("{"):
                raise _error(json.loads(text))
            raise NodeError(f"the local node answered {self._route} with {text.strip()!r}: update and restart it")
        yield from pieces

    def converse(self, message: Any) -> dict[str, Any] | None:
        """Exchanges a line of JSON on an upgraded connection. Returns None if the node has closed that."""
        self.send(json.dumps(message).encode() + b"\n")
        line = b""
        while not line.endswith(b"\n"):
            if not (piece := self._wait(self._socket.recv, _LINE_SIZE)):
                return None
            line += piece
        reply: dict[str, Any] = json.loads(line.decode())
        if "error" in reply:
            raise _error(reply["error"])
        return reply

    def _ask(self, request: bytes) -> bytes:
        """Sends a request whose response has no body, and returns the response."""
        self.send(request)
        return b"\n".join(iter(self._line, b""))

    def _line(self) -> bytes:
        while (end := self._buffer.find(b"\r\n")) < 0:
            self._fill()
        return self._take(end + 2)[:-2]

    def _headers(self) -> dict[bytes, bytes]:
        fields = (line.partition(b":") for line in iter(self._line, b""))
        return {name.lower(): value.strip() for name, _, value in fields}

    def _body(self, headers: dict[bytes, bytes]) -> Iterator[bytes]:
        if headers.get(b"transfer-encoding") != b"chunked":
            yield from self._exactly(int(headers[b"content-length"]))
            return
        while size := int(self._line(), 16):
            yield from self._exactly(size)
            self._line()
        if error := self._headers().get(b"x-meshnode-error"):
            raise _error(json.loads(base64.b64decode(error)))

    def _exactly(self, size: int) -> Iterator[bytes]:
        while size:
            piece = self._take(size) if self._buffer else self._wait(self._socket.recv, min(size, _READ_SIZE))
            if not piece:
                raise _gone()
            size -= len(piece)
            yield piece

    def _take(self, size: int) -> bytes:
        piece = bytes(self._buffer[:size])
        del self._buffer[:size]
        return piece

    def _fill(self) -> None:
        if not (data := self._wait(self._socket.recv, _LINE_SIZE)):
            raise _gone()
        self._buffer += data

    def _wait(self, operation: Callable[[Any], T], argument: Any) -> T | None:
        """Returns the result of a send or recv once the node is ready for it, or None if the connection is broken."""
        start = alive = probed = time.monotonic()
        while time.monotonic() < start + self._timeout:
            try:
                return operation(argument)
            except socket.timeout:
                pass
            except ConnectionError:
                return None
            except OSError as e:  # the connection may be open, but the request is incomplete
                raise _gone() from e
            if self._idle is not None:
                self._idle()
            if time.monotonic() > probed + WARN_SECONDS:
                alive, probed = _probe(alive, warn=alive == probed)
        raise TimeoutError(f"the local node has not answered {self._route} for {self._timeout} seconds")


def _probe(alive: float, warn: bool) -> tuple[float, float]:
    """Tells a slow request from a frozen node. Returns when the node last answered, and the current time."""
    answered, now = answers(directory()), time.monotonic()
    if answered:
        return now, now
    text = f"the node in {directory()} has not answered for {now - alive:.0f} seconds"
    if now > alive + _FROZEN_SECONDS:
        raise NotRunningError(f"{text}: restart it; submitted jobs are not affected")
    if warn:
        report(f"{text}: waiting for it")
    return alive, now


def _error(details: dict[str, Any]) -> MeshError:
    code = details.get("code", "")
    return _gone() if code == "stopping" else NodeError(format_error(details), code, details.get("cause", ""))


def _gone() -> NotRunningError:
    return NotRunningError("the local node went away: restart it with meshnode start; submitted jobs are not affected")
