"""The part of a pool worker that runs Dask's tasks.

The node gives a call to any worker, but a task must go to a certain one. Tasks therefore arrive as
messages, and a call is a shift: a short time for which the worker holds a slot and runs its queue.
Between shifts, the node can give the slot to other work, and the worker only serves its results.
"""

from __future__ import annotations

import collections
import functools
import os
import threading
from time import monotonic, sleep
from typing import Any

import dask.config
from dask.sizeof import sizeof

from .._pickling import unpickling
from .._sync import shares
from .._system.machine import node_name
from .._wire import frames
from .._wire.link import Link
from .._worker import loop, startup
from ..errors import MeshError
from . import guards, local_files, peers
from .steps import USE_TASK_SHUFFLE, Order, Report, Step
from .store import Store

# A shift ends at the first break between tasks after this time, or when the queue stays empty.
_SHIFT_SECONDS = 1.0
_IDLE_SECONDS = 0.1

# A worker that cannot start a task for this long returns its queue. It reports again whenever the time has doubled.
_STALL_SECONDS = 0.2


class _Executor:
    def __init__(self, link: Link, host: loop.Worker, memory: int) -> None:
        self._link = link
        self._host = host
        self._store = Store(memory, host.directory)
        self._generation = 0
        self._loaders: dict[int, peers.Loader] = {}  # of the running task's inputs
        self._order = Order(0, [], 0, b"")
        self._report = Report(0, 0, [], [])
        self._changed = threading.Condition()  # guards all below
        self._queue: collections.deque[Order] = collections.deque()
        self._blocked_since: float | None = None  # when the task started, or the wait for a shift
        self._stall_limit = _STALL_SECONDS
        self._on_shift = False
        link.handle(
            {
                "dask_run": self._enqueue,
                "dask_recall": self._recall,
                "dask_release": lambda link, numbers: self._store.drop(numbers),
                "dask_configure": lambda link, config: dask.config.set(config),
                "dask_join": functools.partial(peers.join, self._store),
            }
        )
        self.number: int = link.ask("dask_hello", node_name())
        self._fetcher = peers.Fetcher(link, self.number)
        threading.Thread(target=self._watch, name="meshnode-dask-watch", daemon=True).start()

    def shift(self) -> None:
        end = monotonic() + _SHIFT_SECONDS
        self._link.post("dask_shift", self.number)
        while (order := self._next(end)) is not None:
            self._run(order)

    def run_step(self, step: Step, deliver: bool) -> Any:
        loaders, order, report = self._loaders, self._order, self._report
        values = {}
        for number, holder, keep in dict.fromkeys(order.inputs):
            values[number] = loaders.pop(number)()
            if keep and holder != self.number:
                self._store.add(number, values[number], sizeof(values[number]))
                report.copies.append(number)
        began = monotonic()
        value = step.run({key: values[source.number] for key, source in zip(step.inputs, order.inputs)})
        del values
        if type(value).__module__.partition(".")[0] == "partd":  # a disk shuffle that shuffles did not recognize
            raise MeshError(f"a task has created a store on its local disk: {USE_TASK_SHUFFLE}")
        outputs = value if step.pieces else [value]
        self._report = report._replace(seconds=monotonic() - began, division=value.division if step.pieces else 0)
        for number, output in enumerate(outputs, order.number):
            report.sizes.append(sizeof(output))
            self._store.add(number, output, report.sizes[-1])
        self._store.make_room()
        return outputs[0] if deliver else None

    def _next(self, end: float) -> Order | None:
        with self._changed:
            self._on_shift, self._blocked_since, self._stall_limit = True, None, _STALL_SECONDS
            if monotonic() < end and self._changed.wait_for(lambda: self._queue, _IDLE_SECONDS):
                self._blocked_since = monotonic()
                return self._queue.popleft()
            self._on_shift = False
            self._blocked_since = monotonic() if self._queue else None
            return None

    def _run(self, order: Order) -> None:
        remote: dict[int, list[int]] = {}
        loaders = {}
        for number, holder, _ in dict.fromkeys(order.inputs):
            if (loader := self._store.loader(number)) is not None:
                loaders[number] = loader
            elif holder != self.number:
                remote.setdefault(holder, []).append(number)
        loader = None
        loaders.update(self._fetcher.fetch(remote))
        if missing := [source for source in order.inputs if source.number not in loaders]:
            self._link.post("dask_missed", self.number, order.number, missing)
            return
        if order.generation != self._generation:
            self._generation = order.generation
            unpickling.received.forget()
        self._order, self._loaders, self._report = order, loaders, Report(order.number, 0, [], [])
        reply = self._host.run_task(order.call)
        loaders.clear()
        self._link.post("dask_finished", self.number, self._report, reply)

    def _enqueue(self, link: Link, orders: list[Order]) -> None:
        with self._changed:
            self._queue += orders
            if not self._on_shift and self._blocked_since is None:
                self._blocked_since = monotonic()
            self._changed.notify()

    def _recall(self, link: Link, seconds: float = 0.0) -> None:
        with self._changed:
            returned = [order.number for order in self._queue]
            self._queue.clear()
        link.post("dask_stalled", self.number, seconds, returned)

    def _watch(self) -> None:
        """Lets other workers take the tasks that wait behind a long one, or for a slot."""
        while not self._link.closed:
            sleep(_STALL_SECONDS / 2)
            with self._changed:
                seconds = 0.0 if self._blocked_since is None else monotonic() - self._blocked_since
                if seconds < self._stall_limit:
                    continue
                self._stall_limit = 2 * seconds
            try:
                self._recall(self._link, seconds)
            except OSError:
                return  # the worker is exiting


@functools.cache
def _executor() -> _Executor:
    link, host = shares.parent, loop.current
    assert link is not None and host is not None
    if "MESHNODE_WORKER_MEMORY" not in os.environ:  # the release that sets it is the first with pipes for workers
        name, reason = node_name(), "it is too old to run Dask's tasks: update it"
        if link.ask("leave_out", name, reason):
            os._exit(frames.UNAVAILABLE)
        raise MeshError(f"cannot use {name}, because {reason}")
    dask.config.set(scheduler="synchronous")  # a task that computes a collection of its own has one slot
    local_files.prepare_worker(None if startup.home is None else link)
    guards.install()
    return _Executor(link, host, int(os.environ["MESHNODE_WORKER_MEMORY"]))


def shift() -> int:
    """Runs queued tasks for a while, and returns the worker's number."""
    executor = _executor()
    executor.shift()
    return executor.number


def run_step(step: Step, deliver: bool) -> Any:
    """Runs the step of the current order. With deliver, it returns the value for the program."""
    try:
        return _executor().run_step(step, deliver)
    except FileNotFoundError as e:
        local_files.add_hint(e)
        raise
