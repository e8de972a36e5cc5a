"""The part of a pool worker that runs the tasks of a graph.

The node gives a call to any worker, but a task must go to a certain one. Tasks therefore arrive as
messages, and a call is a shift: a short time for which the worker holds a slot and runs its queue.
Between shifts, the node can give the slot to other work, and the worker only serves its results.

Tasks run one at a time in the main thread, and another thread answers the calls. A task has the
process to itself until it ends, also while it waits for others. The worker then returns its queue,
and the shift can end, unless the program lets another process use the slot (see _cover).

Between shifts, the node may stop the worker. It closes the link, which fails all requests, but
still forwards messages. What a task does after that is no outcome of its own, and is not reported.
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
from .._wire.link import Link
from .._worker import loop
from . import peers
from .store import Store
from .tasks import Order, Report

# A shift ends at the first break between tasks after this time, or when the queue stays empty.
SHIFT_SECONDS = 1.0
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
    """Runs a worker's tasks. Without shifts, it needs no slot. With ordered, it never returns its queue."""

    def __init__(self, shifts: bool = True, ordered: bool = False) -> None:
        link, host = shares.parent, loop.current
        assert link is not None and host is not None
        self.link, self.host, self.ordered = link, host, ordered
        self.store = Store(int(os.environ["MESHNODE_WORKER_MEMORY"]), host.directory)
        self.local = _Local()
        self._generation = 0
        lock = threading.Lock()  # guards all below
        self._changed = threading.Condition(lock)
        self._paused = threading.Condition(lock)  # for the shift alone, which need not see every task
        self._queue: collections.deque[Order] = collections.deque()
        self._blocked_since: float | None = None  # when the task started, or the wait for a shift
        self._stall_limit = _STALL_SECONDS
        self._end = 0.0 if shifts else math.inf  # of the shift; 0 between shifts
        self._active = False  # whether a task runs and does not wait
        self._waits = False  # whether a task waits; the queue is then empty
        self._covers = False  # whether another process uses the slot
        self._rested = 0.0  # when the slot was last in use
        self.fetcher = peers.Fetcher(lambda holder, pipe: link.ask("graph_connect", self.number, holder, pipe))
        link.handle(
            {
                "graph_run": self._enqueue,
                "graph_recall": self._recall,
                "graph_cover": self._cover,
                "graph_release": lambda link, numbers: self.store.drop(numbers),
                "graph_lost": lambda link, holder: self.fetcher.give_up(holder),
                "graph_join": lambda link, respond, name: peers.join(self.store, "", respond, name),
            }
        )
        link.on_close(lambda: self._enqueue(link, []))
        self.number: int = link.ask("graph_hello", node_name())
        if not ordered:
            threading.Thread(target=self._watch, name="meshnode-graph-watch", daemon=True).start()

    def shift(self) -> int:
        """Lets tasks run for a while, and returns the worker's number. The first call only frees the main thread."""
        if threading.current_thread() is threading.main_thread():
            self.host.move_calls(self.work)
            return self.number
        self.link.post("graph_shift", self.number)
        with self._paused:
            self._rested = monotonic()
            self._end = self._rested + SHIFT_SECONDS
            if not self._active:
                self._blocked_since = None
            self._changed.notify_all()
            while (left := self._time_left()) > 0 or self._active or self._covers:
                self._paused.wait(left if left > 0 else _IDLE_SECONDS)
            self._end, self._blocked_since = 0.0, monotonic() if self._queue else None
        return self.number

    def work(self) -> None:
        """Runs tasks until the link closes."""
        while (order := self._next()) is not None:
            try:
                self._run(order)
            finally:
                with self._changed:
                    self._deactivate()

    @contextlib.contextmanager
    def waiting(self) -> Iterator[None]:
        """Gives up the slot of this thread's task for the duration of the block.

        The task then continues at once, even if the slot is in use, and the program asks for a shift.
        """
        if self.local.running is None or self.ordered:
            yield
            return
        with self._changed:
            self._waits = True
            self._deactivate()
        self.link.post("graph_waiting", self.number, True)
        if self._queue:
            self._recall(self.link)
        try:
            yield
        finally:
            self.report("graph_waiting", self.number, False)
            with self._changed:
                self._waits = False
                self._activate()

    def finish(self, running: Running, reply: bytes) -> None:
        """Reports a task to the program."""
        self.report("graph_finished", self.number, running.report, reply)

    def report(self, kind: str, *args: Any) -> None:
        """Sends a message on behalf of a task, unless the worker is being stopped. The task then counts as lost."""
        if not self.link.closed:
            self.link.post(kind, *args)

    def _next(self) -> Order | None:
        with self._changed:
            while not self.link.closed:
                if self._queue and monotonic() < self._end:
                    self._activate()
                    return self._queue.popleft()
                self._changed.wait()
            return None

    # The next four methods require the lock.

    def _time_left(self) -> float:
        return min(self._end, self._rested + _IDLE_SECONDS) - monotonic()

    def _activate(self) -> None:
        self._active = True
        self._blocked_since = monotonic()

    def _deactivate(self) -> None:
        self._active = False
        self._blocked_since, self._stall_limit = None, _STALL_SECONDS
        if self._queue and not self._end:  # a task that had waited has ended between shifts
            self._blocked_since = monotonic()
        self._rest()

    def _rest(self) -> None:
        self._rested = monotonic()
        if self._rested >= self._end:
            self._paused.notify()

    def _cover(self, link: Link, covers: bool) -> None:
        """Keeps the shift from ending while another process runs a task in this worker's slot."""
        with self._changed:
            self._covers = covers
            self._rest()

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
            self.report("graph_missed", self.number, order.number, missing)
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
            waits = self._waits
            if not (self._end or waits) and self._blocked_since is None:
                self._blocked_since = monotonic()
            self._changed.notify_all()
        if waits and orders:  # the program sent them before it knew, and the task may be waiting for one of them
            self._recall(link)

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
