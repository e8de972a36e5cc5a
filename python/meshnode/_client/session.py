"""A session carries a program's calls through the local node.

The node keeps workers running wherever the mesh has free slots, sends each call to one of them, and
retries it on another if that one dies. One thread reads from the node, and callers write from their
own threads. All methods are thread-safe.
"""

from __future__ import annotations

import base64
import contextlib
import itertools
import json
import os
import socket
import threading
from collections.abc import Mapping
from pathlib import Path
from typing import Any, BinaryIO, Callable, NamedTuple

from .._system import sandbox
from .._system.output import report, show
from .._wire import frames
from .._wire.link import Link, WorkQueue
from ..errors import ClosedError, MeshError, WorkerDiedError
from .connection import WARN_SECONDS, Connection, format_error
from .progress import Failures, program_name

# Limits on the unanswered calls, all of which the node keeps in memory.
MAX_CALLS = 64
MAX_BYTES = 256 << 20

# The limit on the blobs of those calls, unless more are needed to keep every worker busy.
MAX_BLOB_BYTES = 256 << 20

# Characters of a dead worker's log that its error includes.
_MAX_LOG = 2000

# How long close waits for another thread's frame before it gives up its report of failures.
_LAST_REPORT_SECONDS = 0.5

_reported: set[str] = set()

Answered = Callable[[bytes, "BaseException | None"], None]


class Options(NamedTuple):
    """The payload of the frame that opens a session."""

    command: str
    files: dict[str, str]
    workers: int = 0  # the maximum; 0 means one per slot
    process: bool = False  # one worker, which starts even if no slot is free
    here: bool = False  # only on this machine
    reserve: Mapping[str, Any] = {}  # from placement.check
    secrets: tuple[str, ...] = ()  # names
    name: str = ""  # by default that of the program


class Session:
    """An open session.

    requests and inline handle the workers' messages (see link). gone receives each worker's exit
    status, or the negated signal, and the end of its log. on_end runs when the session has ended.
    """

    def __init__(
        self,
        connection: Connection,
        options: Options,
        requests: dict[str, Callable[..., Any]],
        inline: dict[str, Callable[..., None]],
        gone: Callable[[int | None, str], None] | None = None,
        on_end: Callable[[], None] = lambda: None,
    ) -> None:
        self._connection = connection
        self._requests = requests
        self._inline = inline
        self._gone = gone
        self.preempted: str | None = None  # the last node that has stopped a worker to free its resources
        self._sending = threading.RLock()  # a signal handler may send while its thread is sending
        self._on_end = on_end
        self._links: dict[int, Link] = {}
        self._numbers = itertools.count(1)
        self._calls: dict[int, tuple[Answered, int, int]] = {}  # with their bytes and those of their blobs
        self._warm_ups: set[int] = set()  # the numbers of the calls that only start a worker
        self._bytes = 0
        self._blob_bytes = 0
        self._room = threading.Condition()
        self.error: BaseException | None = None  # why the session accepts no more calls
        self._last_log = ""
        self._end_expected = options.process  # whether the node is expected to close the session
        self.workers = 0
        self.nodes: list[str] = []
        self.failures = Failures(bool(options.secrets))
        self._counts = {"done": 0, "total": 0, "failed": 0}  # the counts that were last sent
        self._notes: dict[str, None] = {}
        self.ended = threading.Event()
        self._opened = threading.Event()  # set by the first WORKERS frame or an error
        self._reader = threading.Thread(target=self._read, name="meshnode-session", daemon=True)
        inside = os.environ.get("MESHNODE_INSIDE", "")  # a worker lends its slot while it waits for others
        spec = {**options._asdict(), "name": options.name or program_name(), "once": True, "inside": inside}
        spec["listed"] = options.process and bool(options.name)
        try:
            connection.upgrade()
        except BaseException:
            connection.socket.close()
            raise
        self._socket = connection.socket
        self._work_queue = WorkQueue()
        files = _inline(options.files) if sandbox.active() else {}
        # A node that refuses may have closed the connection already, but its reason is still readable.
        self._try_send(frames.OPEN, json.dumps({**spec, **files}).encode())
        self._reader.start()
        threading.Thread(target=self._watch, name="meshnode-watch", daemon=True).start()
        try:
            self._opened.wait()
        except BaseException:
            self.close()
            raise
        if self.error is not None:
            self.close()
            raise self.error

    @property
    def busy(self) -> bool:
        """Whether a new call would have to wait for a worker."""
        return len(self._calls) >= self.workers

    @property
    def idle(self) -> bool:
        """Whether all calls have been answered, except those that only start a worker."""
        return self._calls.keys() <= self._warm_ups

    def call(
        self, data: bytes, answered: Answered, blob_bytes: int = 0, wait: bool = True, warm_up: bool = False
    ) -> None:
        """Sends a call. With wait, it blocks while too many are pending. answered receives the reply or an error."""
        with self._room:
            while wait and self.error is None and self._is_full(len(data), blob_bytes):
                self._room.wait()
            if self.error is not None:
                raise self.error
            number = next(self._numbers)
            if warm_up:
                self._warm_ups.add(number)
            self._calls[number] = answered, len(data), blob_bytes
            self._bytes += len(data)
            self._blob_bytes += blob_bytes
        self._try_send(frames.CALL, frames.NUMBER.pack(number), data)

    def set_first_call(self, data: bytes) -> None:
        """Makes each worker answer this call before it gets any other. It must precede all calls."""
        self._try_send(frames.FIRST, data)

    def exclusive(self) -> contextlib.AbstractContextManager[Any]:
        """Returns a context manager in which no other thread sends, so no new worker is welcomed."""
        return self._sending

    def send_progress(self, done: int, total: int) -> None:
        """Tells the node how many of the pool's tasks are done, and about their failures, for display."""
        with self._sending:
            self._try_send(frames.PROGRESS, self._progress(done, total))

    def note(self, text: str) -> None:
        """Adds a line to the error with which the session may fail."""
        self._notes = {**self._notes, text: None}

    def drain(self) -> None:
        """Waits until all calls have been answered or have failed. No other thread may be sending one."""
        with self._room:
            self._room.wait_for(lambda: not self._calls)

    def finish(self) -> None:
        """Tells the node that no more calls follow. The session ends once all are answered."""
        self._end_expected = True
        if self._has_unreported_failures():
            self.send_progress(self._counts["done"], self._counts["total"])
        self._try_send(frames.END)

    def close(self, error: BaseException | None = None) -> None:
        """Ends the session, kills its workers, and waits for the reader thread."""
        self._report_last_failures()
        self._fail(error or ClosedError("the workers were stopped before this call was answered"))
        with contextlib.suppress(OSError):  # the node has already closed the connection
            self._socket.shutdown(socket.SHUT_RDWR)
        if self._reader.ident is not None and threading.current_thread() is not self._reader:
            self._reader.join()

    def _progress(self, done: int, total: int) -> bytes:
        """Returns the payload of a PROGRESS frame, which the caller must send while it holds _sending."""
        self._counts = {"done": max(done, self.failures.count), "total": total, "failed": self.failures.count}
        return json.dumps({**self._counts, "error": self.failures.latest}).encode()

    def _has_unreported_failures(self) -> bool:
        return self.failures.count > self._counts["failed"]

    def _report_last_failures(self) -> None:
        """Reports the exception that may be closing the pool, unless the node has stopped reading."""
        if not self._has_unreported_failures() or not self._sending.acquire(timeout=_LAST_REPORT_SECONDS):
            return
        try:
            payload = self._progress(self._counts["done"], self._counts["total"])
            with contextlib.suppress(OSError):  # the connection is closed, or its buffer is full
                self._socket.send(frames.frame(frames.PROGRESS, payload), socket.MSG_DONTWAIT)
        finally:
            self._sending.release()

    def _is_full(self, more: int, blob_bytes: int) -> bool:
        if blob_bytes and len(self._calls) > self.workers and self._blob_bytes + blob_bytes > MAX_BLOB_BYTES:
            return True
        limit = max(MAX_CALLS, 8 * self.workers)
        return len(self._calls) >= limit or (bool(self._calls) and self._bytes + more > MAX_BYTES)

    def _send(self, kind: bytes, *parts: bytes) -> None:
        with self._sending:
            self._socket.sendall(frames.frame(kind, *parts))

    def _try_send(self, kind: bytes, *parts: bytes) -> None:
        with contextlib.suppress(OSError):  # the reader thread fails all calls with the reason
            self._send(kind, *parts)

    def _take(self, number: int) -> Answered | None:
        with self._room:
            found = self._calls.pop(number, None)
            if found is None:
                return None
            self._bytes -= found[1]
            self._blob_bytes -= found[2]
            self._room.notify()
        return found[0]

    def _fail(self, error: BaseException) -> None:
        """Fails all pending and future calls. Only the first error is kept."""
        with self._room:
            if self.error is None:
                self.error = error
            calls, self._calls = list(self._calls.values()), {}
            self._room.notify_all()
        for answered, _, _ in calls:
            answered(b"", self.error)
        self._opened.set()

    def _read(self) -> None:
        stream: BinaryIO = self._socket.makefile("rb", buffering=1 << 16)  # type: ignore[assignment]
        try:
            while (got := frames.read(stream)) is not None:
                self._handle(*got)
        except OSError:
            pass  # equivalent to the node closing the connection
        finally:
            expected = self._end_expected and not self._calls and self._opened.is_set()
            for link in list(self._links.values()):
                link.close()
            self._fail(ClosedError("the session has ended") if expected else self._connection.lost())
            self._work_queue.close()
            stream.close()
            self._socket.close()
            self._on_end()
            self.ended.set()

    def _watch(self) -> None:
        """Tells the user when the node stops answering while calls wait for it, and when it answers again."""
        silent = False
        while not self.ended.wait(WARN_SECONDS):
            if (
                (self._calls or silent or not self._opened.is_set())
                and self._connection.answers() == silent
                and not self.ended.is_set()
            ):
                silent = not silent
                report(f"the local node {'does not answer: waiting for it' if silent else 'answers again'}")

    def _handle(self, kind: bytes, body: bytes) -> None:
        if kind == frames.REPLY:
            answered = self._take(frames.NUMBER.unpack_from(body)[0])
            if answered is not None:
                answered(body[frames.NUMBER.size :], None)
        elif kind == frames.MESSAGE:
            number = frames.NUMBER.unpack_from(body)[0]
            self._link(number).received(body[frames.NUMBER.size :])
        elif kind == frames.WORKERS:
            staff = json.loads(body)
            self.workers = staff["workers"]
            self.nodes = staff["nodes"]
            self._opened.set()
        elif kind == frames.LOG:
            text = json.loads(body)["text"]
            self._last_log = (self._last_log + text)[-_MAX_LOG:]
            if _is_new(text):
                show("stderr", text)
        elif kind == frames.GONE:
            number = frames.NUMBER.unpack_from(body)[0]
            self._worker_gone(number, json.loads(body[frames.NUMBER.size :]))
        elif kind == frames.GIVEN_UP:
            answered = self._take(frames.NUMBER.unpack_from(body)[0])
            if answered is not None:
                answered(b"", _died(json.loads(body[frames.NUMBER.size :])))
        elif kind == frames.FAILED:
            self._fail(self._fatal_error(json.loads(body)))

    def _fatal_error(self, details: dict[str, Any]) -> MeshError:
        if details.get("code") == "stopping":
            return self._connection.lost()
        # The last log lines often give the reason, such as a missing Python.
        lines = dict.fromkeys((format_error(details), *self._last_log.splitlines(), *self._notes))
        return MeshError("\n".join(filter(None, lines)))

    def _link(self, number: int) -> Link:
        link = self._links.get(number)
        if link is None:
            head = frames.NUMBER.pack(number)
            link = Link(
                lambda part: self._send(frames.MESSAGE, head, part), self._inline, self._requests, self._work_queue
            )
            self._links[number] = link
        return link

    def _worker_gone(self, number: int, details: dict[str, Any]) -> None:
        link = self._links.pop(number, None)
        if link is not None:
            link.loss = details
            link.close()
        if details.get("preempted"):
            self.preempted = details.get("node")
        if self._gone is not None:
            self._gone(details.get("status"), details.get("log") or "")


def _inline(files: dict[str, str]) -> dict[str, Any]:
    """Returns the fields that send files by content, because a node opens no paths for a task in its sandbox."""
    contents = {name: base64.b64encode(Path(path).read_bytes()).decode() for name, path in files.items()}
    return {"files": {}, "contents": contents}


def _is_new(log: str) -> bool:
    """Reports whether to print a worker's log. Every slot of a node repeats that its Python is missing."""
    if not log.startswith(("the program runs on Python", "no Python is installed")):
        return True
    new = log not in _reported
    _reported.add(log)
    return new


def _died(details: dict[str, Any]) -> WorkerDiedError:
    text = f"every worker that ran this task died, the last one on {details.get('node')}: {details.get('message')}"
    log = (details.get("log") or "").strip()
    return WorkerDiedError(text + (f"\n{log[-_MAX_LOG:]}" if log else ""))
