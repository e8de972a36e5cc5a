"""Messages between a program and one of its workers, alongside the calls.

Either side can send a request, such as for a module's files or for an item of a queue. Messages
keep their order. The reader thread runs the handlers that never wait for an answer, and a work
queue runs the others in a second thread.
"""

from __future__ import annotations

import functools
import itertools
import pickle
import queue
import threading
from typing import Any, Callable

# A node forwards no larger message, so longer ones are sent in parts.
MAX_PART = 1 << 20
_WHOLE, _MORE, _LAST = b"!", b"+", b"."

# Receives whether a request succeeded, and its value or exception.
Respond = Callable[[bool, Any], None]


def serve(respond: Respond, handler: Callable[..., Any], *args: Any) -> None:
    """Answers a request with the value or the exception of a handler."""
    try:
        value = handler(*args)
    except Exception as e:
        respond(False, e)
    else:
        respond(True, value)


def in_thread(handler: Callable[..., Any], link: Link, respond: Respond, *args: Any) -> None:
    """Is an inline handler that answers a slow request without delaying those of other workers."""
    run = functools.partial(serve, respond, handler, link, *args)
    try:
        threading.Thread(target=run, name="meshnode-request", daemon=True).start()
    except RuntimeError:  # Python 3.12 starts no thread while the program exits
        run()


class LinkClosedError(EOFError):
    """The other process has exited."""


class Answer:
    """The outcome of a request, for the one thread that waits for it."""

    def __init__(self) -> None:
        self._pending = threading.Lock()
        self._pending.acquire()
        self.done = False
        self.ok = False
        self.value: Any = None

    def set(self, ok: bool, value: Any) -> None:
        self.ok, self.value, self.done = ok, value, True
        self._pending.release()

    def wait(self, timeout: float | None = None) -> bool:
        return self.done or self._pending.acquire(True, -1 if timeout is None else min(timeout, threading.TIMEOUT_MAX))

    def result(self) -> Any:
        self.wait()
        if self.ok:
            return self.value
        try:
            raise self.value
        finally:
            self.value = None  # the traceback refers to this object


class WorkQueue:
    """Runs functions one at a time, in order, in a thread of its own."""

    def __init__(self) -> None:
        self._work: queue.SimpleQueue[Callable[[], None] | None] = queue.SimpleQueue()
        # The thread starts now because Python 3.12 cannot start one while the program exits.
        threading.Thread(target=self._run, name="meshnode-work-queue", daemon=True).start()

    def do(self, work: Callable[[], None]) -> None:
        """Queues a function. It is safe to call this from a finalizer."""
        self._work.put(work)

    def close(self) -> None:
        self._work.put(None)

    def _run(self) -> None:
        for work in iter(self._work.get, None):
            try:
                work()
            except (OSError, LinkClosedError):
                pass  # the recipient has exited
            del work


class Link:
    """One end of the message stream.

    The reader thread runs the inline handlers, in order with the replies to calls. They receive
    the link, a Respond function if the message is a request, and the message's arguments. The
    work queue runs the on_request handlers, whose return value is the answer.
    """

    def __init__(
        self,
        send: Callable[[bytes], None],
        inline: dict[str, Callable[..., None]],
        on_request: dict[str, Callable[..., Any]] | None = None,
        work_queue: WorkQueue | None = None,
    ) -> None:
        self._send = send
        self._sending = threading.RLock()  # a signal handler may send while its thread is sending
        self._work_queue = work_queue
        self._inline = inline
        self._on_request = on_request or {}
        self._numbers = itertools.count(1)
        self._waiting: dict[int, Respond] = {}
        self._parts: list[memoryview] = []
        self._on_close: list[Callable[[], None]] = []
        self._closing = threading.Lock()
        self.closed = False
        self.loss: dict[str, Any] = {}  # the node's report on how the worker ended, once the link is closed

    def handle(self, inline: dict[str, Callable[..., None]]) -> None:
        """Adds inline handlers."""
        self._inline = {**self._inline, **inline}

    def post(self, kind: str, *args: Any) -> None:
        """Sends a message that has no answer."""
        self._post(0, kind, args)

    def flush(self) -> None:
        """Waits until the messages sent so far would arrive even if this process exited. Here they already would."""

    def later(self, work: Callable[[], None]) -> None:
        """Runs a function in the work queue. It is safe to call this from a finalizer."""
        assert self._work_queue is not None
        self._work_queue.do(work)

    def request(self, respond: Respond, kind: str, *args: Any) -> None:
        """Sends a request. respond is called exactly once, usually by the reader thread."""
        number = next(self._numbers)
        self._waiting[number] = respond
        try:
            if self.closed:
                raise LinkClosedError
            self._post(number, kind, args)
        except (OSError, LinkClosedError):
            self._abandon(number)

    def ask(self, kind: str, *args: Any) -> Any:
        """Sends a request and returns its answer, or raises the handler's exception."""
        answer = Answer()
        self.request(answer.set, kind, *args)
        return answer.result()

    def received(self, part: bytes) -> None:
        """Handles data from the other side. Only the reader thread calls it."""
        marker, data = part[:1], memoryview(part)[1:]
        if marker != _WHOLE:
            self._parts.append(data)
            if marker == _MORE:
                return
            data, self._parts = memoryview(b"".join(self._parts)), []
        try:
            self._dispatch(*pickle.loads(data))
        except Exception:
            import traceback

            traceback.print_exc()  # the reader thread must survive, since others depend on it

    def on_close(self, work: Callable[[], None]) -> None:
        """Calls work when the link closes, or immediately if it is closed."""
        with self._closing:
            if not self.closed:
                self._on_close.append(work)
                return
        work()

    def close(self) -> None:
        """Fails all pending requests."""
        with self._closing:
            if self.closed:
                return
            self.closed = True
        for number in list(self._waiting):
            self._abandon(number)
        while self._on_close:
            self._on_close.pop(0)()

    def _dispatch(self, number: int, kind: str, args: Any) -> None:
        if kind == "answer":
            if (respond := self._waiting.pop(number, None)) is not None:
                respond(*args)
        elif kind not in self._inline and self._work_queue is not None:
            respond = functools.partial(self._respond, number)
            self._work_queue.do(functools.partial(serve, respond, lambda: self._on_request[kind](self, *args)))
        elif number:
            self._inline[kind](self, functools.partial(self._respond, number), *args)
        else:
            self._inline[kind](self, *args)

    def _abandon(self, number: int) -> None:
        if (respond := self._waiting.pop(number, None)) is not None:
            respond(False, LinkClosedError("the other process has exited"))

    def _post(self, number: int, kind: str, args: Any) -> None:
        data = pickle.dumps((number, kind, args), pickle.HIGHEST_PROTOCOL)
        if len(data) < MAX_PART:
            self._send(_WHOLE + data)
            return
        with self._sending:
            for start in range(0, len(data), MAX_PART - 1):
                part = data[start : start + MAX_PART - 1]
                self._send((_LAST if start + len(part) == len(data) else _MORE) + part)

    def _respond(self, number: int, ok: bool, value: Any) -> None:
        try:
            self._post(number, "answer", (ok, value))
        except (OSError, LinkClosedError):
            pass  # the requester has exited
        except Exception as e:  # the answer cannot be pickled
            self._respond(number, False, RuntimeError(f"{type(e).__name__}: {e}"))
