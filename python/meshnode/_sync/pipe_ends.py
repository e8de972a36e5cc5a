"""The ends of pipes between processes on any machines.

A pipe is an operating system pipe in the process that created it. Any other process that receives
an end gets a RemoteConnection, whose reads and writes the creator performs (see pipe_host).
"""

from __future__ import annotations

import collections
import contextlib
import functools
import io
import multiprocessing
import multiprocessing.connection
import os
import threading
import weakref
from multiprocessing import reduction
from typing import Any, Callable

from .._wire.link import LinkClosedError, WorkQueue
from . import shares
from .hosted import ExpiredError
from .pipe_host import ORPHANED, PipeHost
from .shares import Pending, Ref

# A sender waits, as on a full pipe, while this many messages or bytes are not yet written.
WINDOW_MESSAGES = 64
WINDOW = 1 << 20

# Pickles a message. An end receives it as an argument, because that pickler must know how to send ends.
Dumps = Callable[[Any], bytes]

_Connection: Any = multiprocessing.connection.Connection

_hosts: weakref.WeakKeyDictionary[Any, Ref] = weakref.WeakKeyDictionary()
_remote: weakref.WeakSet[RemoteConnection] = weakref.WeakSet()
_sharing: weakref.WeakValueDictionary[tuple[int, int], threading.Event] = weakref.WeakValueDictionary()  # by inode
_forking = threading.local()  # its attribute opened is the pipe on which a new fork reports that it holds its ends


class LocalConnection(_Connection):  # type: ignore[misc]
    """An end in the process that created the pipe. It can send whatever a queue can."""

    def __init__(self, end: Any, shared: threading.Event, dumps: Dumps) -> None:
        with end:
            super().__init__(os.dup(end.fileno()), end.readable, end.writable)
        self._dumps = dumps
        self.shared = shared  # set once either end has been sent to a meshnode process
        self._creator = os.getpid()
        _sharing[_inode(self.fileno())] = shared

    def send(self, obj: Any) -> None:
        if os.getpid() != self._creator or (not self.shared.is_set() and _has_standard_children()):
            super().send(obj)  # the reader may be a child of multiprocessing, which has no link
        else:
            self.send_bytes(self._dumps(obj))

    def _recv_bytes(self, maxsize: int | None = None) -> io.BytesIO | None:
        buffer = super()._recv_bytes(None if maxsize is None else max(maxsize, len(ORPHANED)))
        return None if buffer is None else _checked(buffer, maxsize)


class RemoteConnection(_Connection):  # type: ignore[misc]
    """An end of a pipe that another process created.

    Its descriptor carries no data. It is readable when a message is, for select and wait.
    """

    def __init__(self, ref: Ref, readable: bool, writable: bool, replaces: str, dumps: Dumps) -> None:
        ready, self._signal = os.pipe()
        super().__init__(ready, readable, writable)
        os.set_blocking(ready, False)
        self.ref = ref
        self._dumps = dumps
        self._signaling = threading.RLock()
        self._watched = self._watching = False
        self._open_handle(replaces)
        _remote.add(self)

    def _open_handle(self, replaces: str) -> None:
        """Registers this process with the host as a holder of the end."""
        self._name = os.urandom(8).hex()
        self._creator = os.getpid()
        self._closer = _closer(self._creator)
        self._unconfirmed: collections.deque[tuple[Pending, int]] = collections.deque()
        self._sending = threading.RLock()
        _post(self.ref, "open", self._name, replaces)

    def send(self, obj: Any) -> None:
        self._check_closed()
        self._check_writable()
        self.send_bytes(self._dumps(obj))

    def fileno(self) -> int:
        descriptor: int = super().fileno()
        if self.readable:
            self._watched = True
            self._watch()
        return descriptor

    def close(self) -> None:
        if not self.closed and os.getpid() == self._creator:
            _post(self.ref, "close", self._name)
        self._creator = 0
        with self._signaling:
            super().close()

    def flush(self) -> None:
        """Waits until the messages sent so far are in the pipe, or have failed."""
        for pending, _ in list(self._unconfirmed)[-1:]:
            while not pending.wait(0.05):  # another thread may be waiting for it too
                pass

    def _close(self) -> None:
        if os.getpid() == self._creator:  # called by the garbage collector, which must not send
            self._closer.do(functools.partial(_post, self.ref, "close", self._name))
        os.close(self._handle)
        os.close(self._signal)

    def _send_bytes(self, buffer: Any) -> None:
        with self._sending:
            sent = self._unconfirmed
            while sent:
                window_is_full = len(sent) >= WINDOW_MESSAGES or sum(size for _, size in sent) > WINDOW
                if not sent[0][0].done and not window_is_full:
                    break
                while not sent[0][0].wait(0.05):
                    pass
                _confirm(sent.popleft()[0])
            pending = self.ref.start("send", bytes(buffer))
            if shares.parent is not None:
                shares.parent.flush()  # this process may exit as soon as send returns
            if pending.done:
                _confirm(pending)
            else:
                sent.append((pending, len(buffer)))

    def _recv_bytes(self, maxsize: int | None = None) -> io.BytesIO | None:
        try:
            data = self._call("recv", undo=lambda data: self.ref.post("restore", data))
        finally:
            if self._watched:
                self._watch()
        buffer = io.BytesIO(data)
        buffer.seek(0, io.SEEK_END)
        return _checked(buffer, maxsize)

    def _poll(self, timeout: float | None) -> bool:
        try:
            return bool(self._call("poll", timeout=timeout))
        except ExpiredError:
            return False
        except ConnectionResetError:
            return True  # so that recv reports it

    def _call(self, method: str, **options: Any) -> Any:
        for _ in range(2):  # the second attempt reaches the successor of a creator that has exited
            try:
                return self.ref.call(method, **options)
            except (LinkClosedError, ReferenceError):
                continue
        # EOFError would claim that all messages have arrived.
        raise ConnectionResetError("the process that created this pipe has died")

    def _watch(self) -> None:
        """Makes the descriptor readable now if a message is available, or else when one arrives."""
        with contextlib.suppress(BlockingIOError):  # it was not readable
            os.read(self._handle, 1 << 10)
        if self._poll(0):
            self._set_readable()
        elif not self._watching:
            self._watching = True
            self.ref.notify(functools.partial(_became_readable, weakref.ref(self)), "poll")

    def _set_readable(self) -> None:
        with self._signaling:
            if not self.closed:
                os.write(self._signal, b".")


class _Ticket:
    """Keeps an end open while it is on its way to another process."""

    def __init__(self, ref: Ref) -> None:
        self.ref = ref
        self.name = os.urandom(8).hex()
        ref.call("open", self.name)
        close = functools.partial(_post, ref, "close", self.name)
        self._finalizer = weakref.finalize(self, _closer(os.getpid()).do, close)

    def detach(self) -> None:
        """Leaves the end open until the receiver takes it, even if this process exits."""
        self._finalizer.detach()
        self.ref.post("detach", self.name)


def flush() -> None:
    """Waits until everything that this process has sent to remote ends is in its pipe."""
    for connection in list(_remote):
        connection.flush()


def reduce(dumps: Dumps, packer: Any, connection: Any) -> Any:
    """Pickles an end of a meshnode or multiprocessing pipe."""
    connection._check_closed()
    ticket = _Ticket(connection.ref) if isinstance(connection, RemoteConnection) else _host(connection)
    packer.held.append(ticket)
    replaces = ticket.name if packer.single_use else ""
    return _rebuild, (ticket.ref.address, connection.readable, connection.writable, replaces, dumps)


def _host(connection: Any) -> _Ticket:
    if isinstance(connection, LocalConnection):
        connection.shared.set()
    if connection in _hosts:
        with contextlib.suppress(BrokenPipeError, RuntimeError):  # its last handle was closed, or this is a fork
            return _Ticket(_hosts[connection])
    ref = _hosts[connection] = Ref.host(PipeHost(connection, isinstance(connection, LocalConnection)))
    return _Ticket(ref)


def _rebuild(address: tuple[str, int], readable: bool, writable: bool, replaces: str, dumps: Dumps) -> RemoteConnection:
    return RemoteConnection(Ref(*address), readable, writable, replaces, dumps)


def _checked(message: io.BytesIO, maxsize: int | None) -> io.BytesIO | None:
    """Returns a received message, which is positioned at its end, or None if it is too long."""
    if message.tell() == len(ORPHANED) and message.getvalue() == ORPHANED:
        raise ConnectionResetError("a process that held the other end of this pipe was killed because its parent died")
    return None if maxsize is not None and message.tell() > maxsize else message


def _inode(descriptor: int) -> tuple[int, int]:
    status = os.fstat(descriptor)
    return status.st_dev, status.st_ino


def _refusing_shared_pipes(transfer: Callable[..., Any]) -> Callable[..., Any]:
    """Wraps sendfds or recvfds, which would otherwise lose a descriptor or wait forever for one."""

    @functools.wraps(transfer)
    def checked(sock: Any, *args: Any, **kwargs: Any) -> Any:
        shared = _sharing.get(_inode(sock.fileno()))
        if shared is not None and shared.is_set():
            raise RuntimeError("cannot pass a file descriptor through a pipe to a meshnode process: send a file name")
        return transfer(sock, *args, **kwargs)

    return checked


def _confirm(sent: Pending) -> None:
    try:
        sent.result()
    except (LinkClosedError, ReferenceError):
        raise BrokenPipeError("the process that created this pipe has exited") from None


def _post(ref: Ref, method: str, *args: Any) -> None:
    # If the host is unreachable, the next read or write reports that.
    with contextlib.suppress(OSError, LinkClosedError, ReferenceError, RuntimeError):
        ref.post(method, *args)


def _became_readable(reference: weakref.ref[RemoteConnection], ok: bool, value: Any) -> None:
    connection = reference()
    if connection is not None:
        connection._watching = False
        connection._set_readable()


def _has_standard_children() -> bool:
    children = list(multiprocessing.process._children)  # type: ignore[attr-defined]
    return any(type(child._popen).__module__.startswith("multiprocessing.") for child in children)


@functools.cache
def _closer(pid: int) -> WorkQueue:
    """Returns the thread that closes the handles of collected objects. A fork needs its own."""
    return WorkQueue()


def _before_fork() -> None:
    _forking.opened = None
    if any(not connection.closed for connection in list(_remote)):
        _forking.opened = os.pipe()


def _wait_for_fork() -> None:
    """Waits until the fork holds its ends, so that they stay open if this process closes them or exits."""
    if _forking.opened is not None:
        reader, writer = _forking.opened
        os.close(writer)
        with open(reader, "rb", buffering=0) as opened:
            opened.read(1)


def _inherit() -> None:
    """Makes a new fork a holder of every open end, as it is of its parent's descriptors."""
    try:
        for connection in list(_remote):
            connection._unconfirmed.clear()  # only the parent receives the answers
            if not connection.closed:
                connection._open_handle("")
    finally:
        if _forking.opened is not None:
            os.write(_forking.opened[1], b".")
            for descriptor in _forking.opened:
                os.close(descriptor)


# A worker registers its link's hooks before it imports this module, so the fork has a link by then.
os.register_at_fork(before=_before_fork, after_in_parent=_wait_for_fork, after_in_child=_inherit)

reduction.ForkingPickler.register(LocalConnection, multiprocessing.connection.reduce_connection)  # type: ignore[attr-defined]

# send_handle and recv_handle use a connection's socket directly, so its methods cannot refuse them.
reduction.sendfds = _refusing_shared_pipes(reduction.sendfds)
reduction.recvfds = _refusing_shared_pipes(reduction.recvfds)
