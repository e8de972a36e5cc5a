"""The pipes between an actor's holder and its callers. The caller begins with a greeting, which is echoed."""

from __future__ import annotations

import contextlib
import queue
import threading
from typing import Any

from .._client.pipe import BROKEN, Pipe

# The most callers that stay connected. Another displaces the oldest, which reconnects when it needs to.
_MAX_PIPES = 100

# Seconds to wait for the answer to a greeting, and for a greeting. A node withdraws an offer after a minute.
_ANSWER_SECONDS, _OFFER_SECONDS = 5, 70


def connect(name: str) -> Pipe | None:
    """Returns a pipe to the holder that listens under a name, or None if it does not answer."""
    with contextlib.suppress(*BROKEN), contextlib.ExitStack() as failure:
        pipe = failure.enter_context(contextlib.closing(Pipe(name, join=True)))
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
        first = Pipe()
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
                pipe = pipe or Pipe(self.name)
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
