"""The pipes between an actor's holder and its callers. The caller begins with a greeting, which is echoed."""

from __future__ import annotations

import contextlib
import pickle
import queue
import re
import socket
import threading
import urllib.parse
from typing import Any

from .._client import node
from .._client.connection import Connection
from .._wire import frames
from ..errors import MeshError

# What a broken pipe raises, or a node that cannot connect one.
BROKEN = (OSError, EOFError, MeshError)

# The most callers that stay connected. Another displaces the oldest, which reconnects when it needs to.
_MAX_PIPES = 100

# Seconds to wait for the answer to a greeting, and for a greeting. A node withdraws an offer after a minute.
_ANSWER_SECONDS, _OFFER_SECONDS = 5, 70


class Pipe:
    """One end of a pipe. route is "" to offer it, or "/join"."""

    def __init__(self, route: str, name: str) -> None:
        connection = Connection(node.folder())
        path = f"/v1/pipes{route}?name={urllib.parse.quote(name)}"
        try:
            head = connection.upgrade(path, "meshnode-pipe/1", "connect actors")
        except BaseException:
            connection.socket.close()
            raise
        offered = re.search(r"(?im)^meshnode-pipe: (\S+)", head.decode())
        self.name = offered[1] if offered else name
        self._socket = connection.socket

    def send(self, message: Any) -> None:
        self._socket.sendall(frames.frame(frames.MESSAGE, pickle.dumps(message, 4)))

    def receive(self, timeout: float | None = None) -> Any:
        self._socket.settimeout(timeout)
        with self._socket.makefile("rb") as stream:  # the two ends take turns, so it never reads ahead
            frame = frames.read(stream)
        self._socket.settimeout(None)
        if frame is None:
            raise EOFError("the pipe was closed")
        return pickle.loads(frame[1])

    def close(self) -> None:
        with contextlib.suppress(OSError):
            self._socket.shutdown(socket.SHUT_RDWR)  # wakes a thread that receives
        self._socket.close()


def connect(name: str) -> Pipe | None:
    """Returns a pipe to the holder that listens under a name, or None if it does not answer."""
    with contextlib.suppress(*BROKEN), contextlib.ExitStack() as failure:
        pipe = failure.enter_context(contextlib.closing(Pipe("/join", name)))
        pipe.send(None)
        pipe.receive(_ANSWER_SECONDS)
        failure.pop_all()
        return pipe
    return None


class Listener:
    """Accepts callers under one name. calls receives each request, with a queue for its answer."""

    def __init__(self) -> None:
        self.calls: queue.SimpleQueue[tuple[Any, queue.SimpleQueue[Any]]] = queue.SimpleQueue()
        self._pipes: dict[Pipe, queue.SimpleQueue[Any]] = {}  # oldest first
        self._closed = threading.Event()
        first = Pipe("", "")
        self.name = first.name
        threading.Thread(target=self._accept, args=(first,), name="meshnode-actor", daemon=True).start()

    def close(self) -> None:
        """Disconnects all callers without an answer."""
        self._closed.set()
        for pipe in list(self._pipes):
            self._drop(pipe)

    def _drop(self, pipe: Pipe) -> None:
        pipe.close()
        if answers := self._pipes.pop(pipe, None):
            answers.put(None)  # wakes its thread

    def _accept(self, pipe: Pipe | None) -> None:
        while pipe or not self._closed.is_set():
            try:
                pipe = pipe or Pipe("", self.name)
                answers = self._pipes[pipe] = queue.SimpleQueue()
                if self._closed.is_set():  # close may have missed this pipe
                    raise EOFError
                pipe.send(pipe.receive(_OFFER_SECONDS))
                threading.Thread(target=self._relay, args=(pipe, answers), name="meshnode-actor", daemon=True).start()
            except BROKEN:
                if pipe:
                    self._drop(pipe)
                self._closed.wait(0.05)
            pipe = None
            for oldest in list(self._pipes)[:-_MAX_PIPES]:
                self._drop(oldest)

    def _relay(self, pipe: Pipe, answers: queue.SimpleQueue[Any]) -> None:
        with contextlib.suppress(*BROKEN):
            while True:
                self.calls.put((pipe.receive(), answers))
                pipe.send(answers.get())
        self._drop(pipe)
