"""Moves results between workers, over pipes that connect their nodes.

The worker that needs a result offers a pipe on its node. The program passes only the pipe's name to
the holder, which joins the pipe and answers requests on it until it closes.
"""

from __future__ import annotations

import contextlib
import functools
import pickle
import re
import threading
import urllib.parse
from typing import Any, Callable, NoReturn

from .._client import node
from .._client.connection import Connection
from .._pickling.parcels import Parcel
from .._system.machine import node_name
from .._wire import frames
from .._wire.link import Respond
from ..errors import MeshError
from .store import Store

# The most pipes that a worker, and all workers of a node, keep open for fetching. Two nodes allow
# each other 1,024 streams, and need some themselves.
_MAX_PIPES = 32
_MAX_NODE_PIPES = 256

# The most holders that prepare their answers at once.
_PARALLEL = 8

_BUFFER = 64 << 10

# What a broken pipe raises, or a node or a program that cannot connect one.
_BROKEN = (OSError, EOFError, MeshError)

Loader = Callable[[], Any]


class _Pipe:
    """One end of a pipe. Without a name, it offers a new pipe."""

    def __init__(self, folder: str, name: str = "") -> None:
        connection = Connection(folder or node.folder())
        path = "/v1/pipes/join?" + urllib.parse.urlencode({"name": name}) if name else "/v1/pipes"
        try:
            head = connection.upgrade(path, "meshnode-pipe/1", "connect workers")
        except BaseException:
            connection.socket.close()
            raise
        offered = re.search(r"(?im)^meshnode-pipe: (\S+)", head.decode())
        self.name = offered[1] if offered else name
        self._socket = connection.socket
        self._in: Any = self._socket.makefile("rb", _BUFFER)

    def send(self, message: Any) -> None:
        self._socket.sendall(frames.frame(frames.MESSAGE, pickle.dumps(message, pickle.HIGHEST_PROTOCOL)))

    def send_parcel(self, parcel: Parcel) -> None:
        parcel = parcel._replace(stream=memoryview(parcel.stream))
        self.send(parcel.map(len))
        for part in parcel.references():
            self._socket.sendall(part)

    def receive(self) -> Any:
        frame = frames.read(self._in)
        if frame is None:
            raise EOFError("the pipe was closed")
        message = pickle.loads(frame[1])
        return message.map(self._read) if isinstance(message, Parcel) else message

    def close(self) -> None:
        self._in.close()
        self._socket.close()

    def _read(self, size: int) -> memoryview:
        data = bytearray(size)
        if self._in.readinto(data) != size:
            raise EOFError("the pipe was closed")
        return memoryview(data)


class Fetcher:
    """Fetches results from their holders. It is thread-safe.

    connect makes a holder join a pipe, and returns the number of workers on this node. folder is the
    directory of this process's node, if it is not the usual one.
    """

    def __init__(self, connect: Callable[[int, str], int], folder: str = "") -> None:
        self._connect = connect
        self._folder = folder
        self._lock = threading.Lock()
        self._pipes: dict[int, _Pipe] = {}  # by holder, least recently used first
        self._limit = 1  # of those; it rises once the number of workers on this node is known

    def fetch(self, wanted: dict[int, list[int]]) -> dict[int, Loader]:
        """Requests results from their holders, and returns functions that unpickle those that have arrived."""
        with self._lock:
            try:
                return self._fetch(wanted)
            except BaseException:  # after Ctrl-C, answers may be half read
                self.close()
                raise

    def close(self) -> None:
        for holder in list(self._pipes):
            self._close(holder)

    def _fetch(self, wanted: dict[int, list[int]]) -> dict[int, Loader]:
        found: dict[int, Loader] = {}
        holders = sorted(wanted, key=self._pipes.__contains__)  # the open pipes are used before they are evicted
        while holders:
            batch = [holders.pop() for _ in range(min(len(holders), self._limit, _PARALLEL))]
            old = [holder for holder in batch if holder in self._pipes]
            idle = [holder for holder in self._pipes if holder not in batch]
            for holder in idle[: max(0, len(idle) + len(batch) - self._limit)]:
                self._close(holder)
            self._exchange({holder: wanted[holder] for holder in batch}, found)
            # An old pipe may have broken with a connection that the nodes have since replaced.
            self._exchange({holder: wanted[holder] for holder in old if holder not in self._pipes}, found)
        return found

    def _exchange(self, wanted: dict[int, list[int]], found: dict[int, Loader]) -> None:
        for holder, numbers in wanted.items():
            try:
                self._pipe(holder).send(numbers)
            except _BROKEN:
                self._close(holder)
        for holder, numbers in wanted.items():
            try:
                for number in numbers if holder in self._pipes else ():
                    answer = self._pipes[holder].receive()
                    if answer is not None:
                        found[number] = answer.load if isinstance(answer, Parcel) else functools.partial(_fail, answer)
            except _BROKEN:
                self._close(holder)

    def _pipe(self, holder: int) -> _Pipe:
        known = self._pipes.pop(holder, None)
        pipe = self._pipes[holder] = known or _Pipe(self._folder)
        if known is None:
            neighbors = self._connect(holder, pipe.name)
            self._limit = max(1, min(_MAX_PIPES, _MAX_NODE_PIPES // neighbors))
        return pipe

    def _close(self, holder: int) -> None:
        if (pipe := self._pipes.pop(holder, None)) is not None:
            pipe.close()


def join(store: Store, folder: str, respond: Respond, name: str) -> None:
    """Handles the program's request to serve results on a pipe."""
    threading.Thread(target=_serve, args=(store, folder, respond, name), name="meshnode-peer", daemon=True).start()


def _serve(store: Store, folder: str, respond: Respond, name: str) -> None:
    try:
        pipe = _Pipe(folder, name)
    except _BROKEN as e:
        respond(False, e)
        return
    respond(True, None)
    with contextlib.closing(pipe), contextlib.suppress(*_BROKEN):
        while True:
            for number in pipe.receive():
                _answer(store, pipe, number)


def _answer(store: Store, pipe: _Pipe, number: int) -> None:
    """Sends a result, None if the worker lacks it, or the reason why it cannot be pickled."""
    try:
        parcel = store.encoded(number)
    except Exception as e:
        pipe.send(f"{node_name()} ({type(e).__name__}: {e})")
        return
    if parcel is None:
        pipe.send(None)
    else:
        pipe.send_parcel(parcel)


def _fail(reason: str) -> NoReturn:
    raise pickle.PicklingError(
        f"an input of this task cannot be sent from {reason}: tasks must return picklable values"
    )
