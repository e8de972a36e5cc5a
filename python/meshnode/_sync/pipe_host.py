"""The end of an operating system pipe, served to other processes by the one that created it."""

from __future__ import annotations

import collections
import os
import select
import struct
import threading
import weakref
from multiprocessing.connection import Connection, wait
from typing import Any

from .._system.streams import write_all
from .hosted import WAIT, Hosted, Request, descends

# Takes the place of the messages that a writer might still have sent when it was killed along with
# its parent. Under multiprocessing it would have kept running. Readers raise an error for it.
ORPHANED = b"meshnode: orphaned writer " + bytes.fromhex("6f1c0be5d2a94378b7e05c93a1f8d426")

_open: weakref.WeakSet[PipeHost] = weakref.WeakSet()


class PipeHost(Hosted):
    """Reads and writes a duplicate of a connection for the holders of its handles.

    It reads a message only while a client waits for one, so an unused end consumes nothing. It
    closes the duplicate when the last handle is closed and all data is written. report_orphans
    says that the other end understands ORPHANED.
    """

    def __init__(self, connection: Any, report_orphans: bool) -> None:
        super().__init__()
        self._report_orphans = report_orphans and connection.writable
        self._connection = Connection(os.dup(connection.fileno()), connection.readable, connection.writable)
        self._changed = threading.Condition(self.lock)
        self._handles: dict[str, str | None] = {}  # the process with which each one closes
        self.closed = False
        self._inbox: collections.deque[bytes] = collections.deque()
        self._outbox: collections.deque[memoryview] = collections.deque()
        self._accepted = self._written = 0  # messages
        self._write_error: OSError | None = None
        self._read_error: Exception | None = None
        self._wake_read, self._wake_write = os.pipe()
        loops = [self._read_loop] * connection.readable + [self._write_loop] * connection.writable
        self._running = len(loops)
        _open.add(self)
        for loop in loops:
            threading.Thread(target=self._run, args=(loop,), name="meshnode-pipe", daemon=True).start()

    def do_open(self, request: Request, handle: str, replaces: str = "") -> None:
        self._check()
        self._handles[handle] = request.client
        self._handles.pop(replaces, None)

    def do_detach(self, request: Request, handle: str) -> None:
        """Keeps a handle open after its creator exits, because it is inside a message."""
        if handle in self._handles:
            self._handles[handle] = None

    def do_close(self, request: Request, handle: str) -> None:
        self._handles.pop(handle, None)
        self._close_if_unused()

    def do_send(self, request: Request, data: bytes) -> Any:
        if request.state is None and self._write_error is None:
            self._check()
            self._accepted += 1
            request.state = self._accepted
            self._enqueue(_framed(data))
        if request.state is not None and request.state <= self._written:
            return None
        if self._write_error is not None:
            raise OSError(*self._write_error.args)
        return WAIT

    def do_recv(self, request: Request) -> Any:
        if self._inbox:
            return self._inbox.popleft()
        if self._read_error is not None:
            raise type(self._read_error)(*self._read_error.args)
        self._check()
        self._changed.notify_all()
        return WAIT

    def do_restore(self, request: Request, data: bytes) -> None:
        self._inbox.appendleft(data)

    def do_poll(self, request: Request) -> Any:
        self._check()
        if self._inbox or self._read_error is not None or self._ready(select.POLLIN):
            return True
        self._changed.notify_all()
        return WAIT

    def client_exited(self, process: str, dropped: list[Request]) -> None:
        gone = [handle for handle, holder in self._handles.items() if holder and descends(holder, process)]
        orphaned = any(self._handles[handle] != process for handle in gone)
        writable = not self.closed and self._write_error is None
        if orphaned and self._report_orphans and writable:
            self._accepted += 1
            self._enqueue(_framed(ORPHANED))
        for handle in gone:
            del self._handles[handle]
        if gone:
            self._close_if_unused()

    def successor(self) -> Hosted | None:
        with self.lock:
            if self.closed:
                return None
            unread = list(self._inbox)
            self._close()  # stops the reader thread
            try:
                while self._connection.readable and self._ready(select.POLLIN):
                    unread.append(self._connection.recv_bytes())
            except (EOFError, OSError):
                pass  # all messages have been read
            self._inbox.clear()
            self.parked.clear()  # their clients ask the successor when this process has exited
            return Remainder(unread)

    def _check(self) -> None:
        if self.closed:
            raise BrokenPipeError("this end of the pipe has been closed")

    def _ready(self, event: int) -> bool:
        poller = select.poll()
        poller.register(self._connection, event)
        return bool(poller.poll(0))

    def _close_if_unused(self) -> None:
        if not self._handles and not self.closed:
            self._close()

    def _close(self) -> None:
        self.closed = True
        self._changed.notify_all()
        os.write(self._wake_write, b".")

    def _enqueue(self, data: memoryview) -> None:
        """Writes what fits without blocking, so that it is readable before the sender's exit is seen."""
        try:
            while data and not self._outbox and self._ready(select.POLLOUT):
                data = data[os.write(self._connection.fileno(), data[: select.PIPE_BUF]) :]
        except OSError as e:
            self._write_error = e
            return
        if data:
            self._outbox.append(data)
            self._changed.notify_all()
        else:
            self._written += 1

    def _write_loop(self) -> None:
        while True:
            with self._changed:
                self._changed.wait_for(lambda: self._outbox or self.closed)
                if not self._outbox:
                    return
                data = self._outbox[0]
            try:
                write_all(self._connection.fileno(), data)
                with self.lock:
                    self._outbox.popleft()
                    self._written += 1
            except OSError as e:
                with self.lock:
                    self._write_error = e
                    self._outbox.clear()
            self.retry()

    def _read_loop(self) -> None:
        while True:
            with self._changed:
                self._changed.wait_for(lambda: self.closed or self._wants("recv", "poll"))
            wait([self._connection, self._wake_read])
            with self.lock:
                if self.closed:
                    return
                self.retry()
                if not self._wants("recv") or not self._ready(select.POLLIN):
                    continue
            try:
                self._inbox.append(self._connection.recv_bytes())
            except (EOFError, OSError) as e:
                self._read_error = e
            self.retry()

    def _wants(self, *methods: str) -> bool:
        return any(request.method in methods for request in self.parked)

    def _run(self, loop: Any) -> None:
        loop()
        with self.lock:
            self.retry()
            self._running -= 1
            if not self._running:
                self._release()

    def _release(self) -> None:
        self.closed = True
        _open.discard(self)
        self._connection.close()
        os.close(self._wake_read)
        os.close(self._wake_write)


class Remainder(Hosted):
    """The unread messages of a pipe whose creator has exited."""

    def __init__(self, unread: list[bytes]) -> None:
        super().__init__()
        self._unread = collections.deque(unread)

    def __reduce__(self) -> Any:
        return Remainder, (list(self._unread),)

    def do_recv(self, request: Request) -> bytes:
        if not self._unread:
            raise EOFError
        return self._unread.popleft()

    def do_restore(self, request: Request, data: bytes) -> None:
        self._unread.appendleft(data)

    def do_poll(self, request: Request) -> bool:
        return True

    def do_send(self, request: Request, data: bytes) -> None:
        raise BrokenPipeError("the process that created this pipe has exited")

    def do_open(self, request: Request, handle: str, replaces: str = "") -> None:
        """Handles are not counted, since there is no descriptor to close."""

    do_close = do_detach = do_open

    def successor(self) -> Hosted:
        return self


def _framed(data: bytes) -> memoryview:
    """Returns a message with the length prefix that Connection.recv_bytes expects."""
    size = len(data)
    return memoryview((struct.pack("!i", size) if size < 1 << 31 else struct.pack("!iQ", -1, size)) + data)


def _after_fork() -> None:
    """Closes the duplicates in a fork, where they would keep readers from seeing the end."""
    for host in list(_open):
        host.lock = threading.RLock()
        host._release()


os.register_at_fork(after_in_child=_after_fork)
