"""Moves results between workers, over pipes that connect their nodes.

The worker that needs a result offers a pipe on its node. The program passes only the pipe's name to
the holder, which joins the pipe and answers requests on it until it closes. A worker therefore needs
no open port, and can run in a sandbox.
"""

from __future__ import annotations

import contextlib
import functools
import pickle
import threading
from typing import Any, Callable, NoReturn

from .._client.pipe import BROKEN, Pipe
from .._pickling.split_pickles import SplitPickle
from .._system.machine import node_name
from .._wire.link import Respond
from .store import Store

# The most pipes that a worker, and all workers of a node, keep open for fetching. Two nodes allow
# each other 1,024 streams, and need some themselves.
_MAX_PIPES = 32
_MAX_NODE_PIPES = 256

# The most holders that prepare their answers at once.
_PARALLEL = 8

Loader = Callable[[], Any]


class Fetcher:
    """Fetches results from their holders. It is thread-safe.

    connect makes a holder join a pipe, and returns the number of workers on this node. directory is the
    directory of this process's node, if it is not the usual one.
    """

    def __init__(self, connect: Callable[[int, str], int], directory: str = "") -> None:
        self._connect = connect
        self._directory = directory
        self._lock = threading.Lock()
        self._pipes: dict[int, Pipe] = {}  # by holder, least recently used first
        self._limit = 1  # of those; it rises once the number of workers on this node is known

    def fetch(self, wanted: dict[int, list[int]]) -> dict[int, Loader]:
        """Requests results from their holders, and returns functions that unpickle those that have arrived."""
        with self._lock:
            try:
                return self._fetch(wanted)
            except BaseException:  # after Ctrl-C, answers may be half read
                self.close()
                raise

    def give_up(self, holder: int) -> None:
        """Ends any wait for a holder that the pool has lost. The pipe itself would wait for its node to return."""
        if (pipe := self._pipes.get(holder)) is not None:  # without the lock, which the waiting thread holds
            pipe.interrupt()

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
            except BROKEN:
                self._close(holder)
        for holder, numbers in wanted.items():
            try:
                for number in numbers if holder in self._pipes else ():
                    answer = self._pipes[holder].receive()
                    if isinstance(answer, SplitPickle):
                        found[number] = answer.map(self._pipes[holder].read).load
                    elif answer is not None:
                        found[number] = functools.partial(_fail, answer)
            except BROKEN:
                self._close(holder)

    def _pipe(self, holder: int) -> Pipe:
        known = self._pipes.pop(holder, None)
        pipe = self._pipes[holder] = known or Pipe(directory=self._directory)
        if known is None:
            neighbors = self._connect(holder, pipe.name)
            self._limit = max(1, min(_MAX_PIPES, _MAX_NODE_PIPES // neighbors))
        return pipe

    def _close(self, holder: int) -> None:
        if (pipe := self._pipes.pop(holder, None)) is not None:
            pipe.close()


def join(store: Store, directory: str, respond: Respond, name: str) -> None:
    """Handles the program's request to serve results on a pipe."""
    threading.Thread(target=_serve, args=(store, directory, respond, name), name="meshnode-peer", daemon=True).start()


def _serve(store: Store, directory: str, respond: Respond, name: str) -> None:
    try:
        pipe = Pipe(name, True, directory)
    except BROKEN as e:
        respond(False, e)
        return
    respond(True, None)
    with contextlib.closing(pipe), contextlib.suppress(*BROKEN):
        while True:
            for number in pipe.receive():
                _answer(store, pipe, number)


def _answer(store: Store, pipe: Pipe, number: int) -> None:
    """Sends a result, None if the worker lacks it, or the reason why it cannot be pickled."""
    try:
        split = store.encoded(number)
    except Exception as e:
        pipe.send(f"{node_name()} ({type(e).__name__}: {e})")
        return
    if split is None:
        pipe.send(None)
        return
    split = split._replace(stream=memoryview(split.stream))
    pipe.send(split.map(len))
    for part in split.references():
        pipe.write(part)


def _fail(reason: str) -> NoReturn:
    raise pickle.PicklingError(
        f"an input of this task cannot be sent from {reason}: tasks must return picklable values"
    )
