"""Support for tasks that fork, for example by using a multiprocessing pool of their own.

Only the worker may use its pipes to the node. A fork therefore opens a link to the worker, which
forwards its messages. The fork can then print, import modules and use queues as the worker does.

The worker may reply or exit as soon as it sees a fork exit, without reading the rest of the fork's
link. So a fork that does not wait for an answer waits until its message has been forwarded.
"""

from __future__ import annotations

import contextlib
import functools
import os
import select
import sys
import threading
from typing import TYPE_CHECKING, Any, Callable

from .._pickling import shared_copies
from .._pickling.unpickling import Exit
from .._sync import shares
from .._wire import frames
from .._wire.link import Link, LinkClosedError, Respond

if TYPE_CHECKING:
    import socket  # imported late, since most workers never fork

_forks: dict[str, socket.socket] = {}  # the worker's ends of their links, by name


class WorkerLink(Link):
    """A worker's link to its program. In a fork, it becomes a link to the worker."""

    _listener: socket.socket | None = None  # on which the worker receives the sockets of its forks
    _address: socket.socket | None = None  # on which the forks send them
    _socket: socket.socket | None = None  # of this fork
    _reader: threading.Thread | None = None  # of this fork
    _worker = ""  # the worker's name
    forked = False

    def follow_forks(self) -> None:
        os.register_at_fork(before=self._prepare, after_in_child=self._enter)

    def post(self, kind: str, *args: Any) -> None:
        if self.forked and threading.current_thread() is not self._reader:
            self.ask("forward_post", kind, args)
        else:
            super().post(kind, *args)

    def request(self, respond: Respond, kind: str, *args: Any) -> None:
        if self.forked and kind not in ("use", "forward_post", "flush"):
            kind, args = "forward", (kind, args)
        super().request(respond, kind, *args)

    def flush(self) -> None:
        if self.forked:
            with contextlib.suppress(LinkClosedError):  # the earlier requests have then failed too
                self.ask("flush")

    def running_forks(self) -> list[str]:
        """Returns the names of the forks that have opened a link and have not exited."""
        return [name for name, connection in list(_forks.items()) if _is_open(connection)]

    def _prepare(self) -> None:
        if self._address is None:
            self._worker = shares.name
            self._listener, self._address = _socket_pair()
            threading.Thread(target=self._accept, args=(self._listener,), name="meshnode-forks", daemon=True).start()

    def _enter(self) -> None:
        for inherited in (self._listener, self._socket):
            if inherited is not None:
                os.close(inherited.detach())
        self._listener = self._socket = None
        self.forked = True
        self._writing = threading.RLock()
        shares.name = shares.child_name(self._worker)
        Link.__init__(self, self._send_to_worker, shares.inline)

    def _send_to_worker(self, part: bytes) -> None:
        with self._writing:
            if self._socket is None:
                self._socket = self._connect()
            self._socket.sendall(frames.frame(frames.MESSAGE, part))

    def _connect(self) -> socket.socket:
        import socket

        assert self._address is not None
        mine, theirs = _socket_pair()
        with theirs:
            socket.send_fds(self._address, [b"."], [theirs.fileno()])
        mine.sendall(frames.frame(frames.STARTED, shares.name.encode()))
        self._reader = threading.Thread(target=_read, args=(mine, self), name="meshnode-reader", daemon=True)
        self._reader.start()
        return mine

    def _accept(self, listener: socket.socket) -> None:
        import socket

        handlers: dict[str, Callable[..., None]] = {
            **shares.inline,
            "forward": lambda link, respond, kind, args: self.request(respond, kind, *args),
            "forward_post": self._forward_post,
            "flush": lambda link, respond: respond(True, None),
        }
        while True:
            _, descriptors, _, _ = socket.recv_fds(listener, 1, 1)
            for descriptor in descriptors:
                os.set_inheritable(descriptor, False)
                connection = socket.socket(fileno=descriptor)
                connection.settimeout(None)
                link = Link(functools.partial(_write, connection, threading.RLock()), handlers)
                threading.Thread(target=_read, args=(connection, link), name="meshnode-fork", daemon=True).start()

    def _forward_post(self, link: Link, respond: Respond, kind: str, args: Any) -> None:
        try:
            if kind in shares.inline:
                shares.inline[kind](link, *args)
            else:
                self.post(kind, *args)
        finally:
            respond(True, None)


def _socket_pair() -> tuple[socket.socket, socket.socket]:
    """Returns sockets that ignore the program's default timeout."""
    import socket

    pair = socket.socketpair()
    for end in pair:
        end.settimeout(None)
    return pair


def _write(connection: socket.socket, lock: Any, part: bytes) -> None:
    with lock:
        connection.sendall(frames.frame(frames.MESSAGE, part))


def _read(connection: socket.socket, link: Link) -> None:
    stream, name = frames.Unbuffered(connection.fileno()), ""
    with contextlib.suppress(OSError):  # the other side has exited
        while (got := frames.read(stream)) is not None:
            if got[0] == frames.STARTED:
                name = got[1].decode()
                _forks[name] = connection
                shares.add_child(name, link)
            else:
                link.received(got[1])
    _forks.pop(name, None)
    link.close()
    connection.close()


def _is_open(connection: socket.socket) -> bool:
    """Reports whether the other side still has a socket, whatever its reader thread has seen so far."""
    poller = select.poll()
    with contextlib.suppress(ValueError):  # the reader thread has closed it
        poller.register(connection, select.POLLIN)
        return not any(events & (select.POLLHUP | select.POLLNVAL) for _, events in poller.poll(0))
    return False


def call(func: Callable[..., Any], args: Any, kwds: Any) -> Any:
    """Runs a task, which fails if it has changed a copy of shared memory.

    A fork that returns from the function exits, since only the worker may reply.
    """
    process, status = os.getpid(), 1
    try:
        value = func(*args, **kwds)
        shared_copies.check()
        status = 0
        return value
    except Exit as e:
        status = e.args[0]
        raise
    except SystemExit as e:
        status = e.code if isinstance(e.code, int) else int(e.code is not None)
        raise
    finally:
        if os.getpid() != process:
            _exit(status)


def _exit(status: int) -> None:
    error = sys.exc_info()[1]
    try:
        if error is not None and not isinstance(error, (SystemExit, Exit)):
            sys.excepthook(type(error), error, error.__traceback__)
        sys.stdout.flush()
        sys.stderr.flush()
    finally:
        os._exit(status & 0xFF)
