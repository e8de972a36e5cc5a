"""The part of a pool worker that runs the tasks of a graph.

The node gives a call to any worker, but a task must go to a certain one. Tasks therefore arrive as
messages, and a call is a shift: a short time for which the worker holds a slot and runs its queue.
Between shifts, the node can give the slot to other work, and the worker only serves its results.

Tasks run in the main thread, and another thread answers the calls. While a task waits for others,
a further thread takes over the queue, and the shift can end.
"""

from __future__ import annotations

import collections
import contextlib
import functools
import math
import os
import threading
from collections.abc import Iterator
from time import monotonic, sleep
from typing import Any

from .._pickling import unpickling
from .._sync import shares
from .._system.machine import node_name
from .._wire import frames
from .._wire.link import Link
from .._worker import loop
from ..errors import MeshError
from . import peers
from .store import Store
from .tasks import Order, Report

# A shift ends at the first break between tasks after this time, or when the queue stays empty.
_SHIFT_SECONDS = 1.0
_IDLE_SECONDS = 0.1

# A worker that cannot start a task for this long returns its queue. It reports again whenever the time has doubled.
_STALL_SECONDS = 0.2


class Running:
    """A task that has started."""

    def __init__(self, order: Order, loaders: dict[int, peers.Loader]) -> None:
        self.order = order
        self.loaders = loaders  # of its inputs
        self.report = Report(order.number, 0, [], [])
        self.held: list[Any] = []  # until the report has been sent


class _Local(threading.local):
    running: Running | None = None


class Runner:
    """Runs a worker's tasks. With ordered, it needs no shifts, keeps its queue, and runs one task at a time."""

    def __init__(self, ordered: bool = False) -> None:
        link, host = shares.parent, loop.current
        assert link is not None and host is not None
        if "MESHNODE_WORKER_MEMORY" not in os.environ:  # the release that sets it is the first with pipes for workers
            name, reason = node_name(), "it is too old to run the tasks of a graph: update it"
            if link.ask("leave_out", name, reason):
                os._exit(frames.UNAVAILABLE)
            raise MeshError(f"cannot use {name}, because {reason}")
        self.link, self.host, self.ordered = link, host, ordered
        self.store = Store(int(os.environ["MESHNODE_WORKER_MEMORY"]), host.directory)
        self.local = _Local()
        self.unreported: set[int] = set()  # the tasks that have started, until the program has been told their end
        self._generation = 0
        lock = threading.Lock()  # guards all below
        self._changed = threading.Condition(lock)
        self._paused = threading.Condition(lock)  # for the shift alone, which need not see every task
        self._queue: collections.deque[Order] = collections.deque()
        self._blocked_since: float | None = None  # when the task started, or the wait for a shift
        self._stall_limit = _STALL_SECONDS
        self._end = math.inf if ordered else 0.0  # of the shift; 0 between shifts
        self._active = 0  # the tasks that run and do not wait
        self._rested = 0.0  # when the last of those stopped
        self._takers: list[threading.Thread] = []  # the threads that wait for a task
        link.handle(
            {
                "graph_run": self._enqueue,
                "graph_recall": self._recall,
                "graph_release": lambda link, numbers: self.store.drop(numbers),
                "graph_join": lambda link, respond, name: peers.join(self.store, "", respond, name),
            }
        )
        link.on_close(lambda: self._enqueue(link, []))
        self.number: int = link.ask("graph_hello", node_name())
        self.fetcher = peers.Fetcher(functools.partial(link.ask, "graph_connect", self.number))
        if not ordered:
            threading.Thread(target=self._watch, name="meshnode-graph-watch", daemon=True).start()

    def shift(self) -> int:
        """Lets tasks run for a while, and returns the worker's number. The first call only frees the main thread."""
        if threading.current_thread() is threading.main_thread():
            self.host.move_calls(self.work)
            return self.number
        self.link.post("graph_shift", self.number)
        with self._paused:
            self._rested, self._blocked_since = monotonic(), None
            self._end = self._rested + _SHIFT_SECONDS
            self._changed.notify_all()
            while (left := min(self._end, self._rested + _IDLE_SECONDS) - monotonic()) > 0 or self._active:
                self._paused.wait(left if left > 0 else _IDLE_SECONDS)
            self._end, self._blocked_since = 0.0, monotonic() if self._queue else None
        return self.number

    def work(self) -> None:
        """Runs tasks until the link closes, or another thread can do that."""
        while (order := self._next()) is not None:
            self.unreported.add(order.number)
            try:
                self._run(order)
            finally:
                self.unreported.discard(order.number)
                self._stop()

    @contextlib.contextmanager
    def waiting(self) -> Iterator[None]:
        """Gives up the slot of this thread's task, if it has one, for the duration of the block."""
        if (running := self.local.running) is None or self.ordered:
            yield
            return
        if not self._takers:
            threading.Thread(target=self.work, name="meshnode-task", daemon=True).start()
        self.link.post("graph_waiting", self.number, running.order.number, True)
        self._stop()
        try:
            yield
        finally:
            self.link.post("graph_waiting", self.number, running.order.number, False)
            with self._changed:
                self._changed.wait_for(lambda: self._end)
                self._active, self._blocked_since = self._active + 1, monotonic()

    def finish(self, running: Running, reply: bytes) -> None:
        """Reports a task to the program."""
        self.link.post("graph_finished", self.number, running.report, reply)

    def _next(self) -> Order | None:
        thread, main = threading.current_thread(), threading.main_thread()
        with self._changed:
            if self._takers and thread is not main:
                return None
            self._takers.append(thread)
            try:
                while not self.link.closed and (thread is main or main not in self._takers):
                    if self._queue and not self._active and monotonic() < self._end:
                        self._active, self._blocked_since = 1, monotonic()
                        return self._queue.popleft()
                    self._changed.wait()
                return None
            finally:
                self._takers.remove(thread)

    def _stop(self) -> None:
        """Records that a task has ended or waits."""
        with self._changed:
            self._active -= 1
            if not self._active:
                self._rested, self._blocked_since, self._stall_limit = monotonic(), None, _STALL_SECONDS
                if self._takers:
                    self._changed.notify_all()
                if self._rested >= self._end:
                    self._paused.notify()

    def _run(self, order: Order) -> None:
        remote: dict[int, list[int]] = {}
        loaders: dict[int, peers.Loader] = {
            number: functools.partial(unpickling.same, value) for number, value in order.values.items()
        }
        for number, holder, _ in dict.fromkeys(order.inputs):
            if (loader := loaders.get(number) or self.store.loader(number)) is not None:
                loaders[number] = loader
            elif holder != self.number:
                remote.setdefault(holder, []).append(number)
        loader = None
        if remote:
            loaders.update(self.fetcher.fetch(remote))
        if missing := [source for source in order.inputs if source.number not in loaders]:
            self.link.post("graph_missed", self.number, order.number, missing)
            return
        if order.generation != self._generation:
            self._generation = order.generation
            unpickling.received.forget()
        running = self.local.running = Running(order, loaders)
        reply = self.host.run_task(order.call)
        self.local.running = None
        loaders.clear()
        self.finish(running, reply)

    def _enqueue(self, link: Link, orders: list[Order]) -> None:
        with self._changed:
            self._queue += orders
            if not self._end and self._blocked_since is None:
                self._blocked_since = monotonic()
            self._changed.notify_all()

    def _recall(self, link: Link, seconds: float = 0.0) -> None:
        with self._changed:
            returned = [order.number for order in self._queue]
            self._queue.clear()
        link.post("graph_stalled", self.number, seconds, returned)

    def _watch(self) -> None:
        """Lets other workers take the tasks that wait behind a long one, or for a slot."""
        while not self.link.closed:
            sleep(_STALL_SECONDS / 2)
            with self._changed:
                seconds = 0.0 if self._blocked_since is None else monotonic() - self._blocked_since
                if seconds < self._stall_limit:
                    continue
                self._stall_limit = 2 * seconds
            try:
                self._recall(self.link, seconds)
            except OSError:
                return  # the worker is exiting
