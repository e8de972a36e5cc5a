"""Runs one graph: it feeds the workers' events to the scheduler, and carries out its decisions."""

from __future__ import annotations

import sys
import time
from collections.abc import Iterable
from typing import Any, Callable

from .._graph.cluster import Exit, WorkerPool
from .._graph.scheduler import MAX_DEATHS, MAX_LOST_NODES, MAX_MISSES
from .._graph.tasks import Input, Order, Report, Result, Task
from .._pickling.blob_store import store
from ..errors import MeshError, WorkerDiedError
from . import executor, named_files, options
from .callbacks import Callbacks, Remote
from .cluster import Cluster
from .graph import Work

# After a failure, the running tasks have this long to end before their workers are killed.
_GRACE_SECONDS = 2.0

# How often the node is told the progress, which it shows on its web page and in top.
_PROGRESS_SECONDS = 0.5


class DividedDifferentlyError(MeshError):
    """A task of a shuffle ran again and put its rows into other pieces, so its readers saw a mix of both runs."""

    def __init__(self, work: Work) -> None:
        super().__init__(
            f"the Dask task {work.key!r} ran again after a worker was lost, and divided its rows differently, so "
            "the shuffle would lose some and repeat others: compute it again, or shuffle by a key that is not random"
        )
        self.generation = work.generation


class Computation:
    """One call of compute or persist. With lasting, its tasks can be run again after it has ended."""

    def __init__(self, cluster: Cluster, callbacks: Callbacks, lasting: bool) -> None:
        self.values: dict[Task, Any] = {}  # of the tasks that were to be delivered
        self.failure: BaseException | None = None
        self._cluster = cluster
        self._files_version = cluster.program.files_version(idle=True)
        self._scheduler = cluster.scheduler
        self._callbacks = callbacks
        self._lasting = lasting
        self._undelivered: set[Task] = set()
        self._sent: dict[int, Task] = {}
        self._config = options.for_tasks()
        self._configured: set[int] = set()
        self._done = 0
        cluster.pool.abandoned = 0

    def run(self, deliver: Iterable[Task], hold: Iterable[Result]) -> bool:
        """Sets values or failure, and returns whether the workers are idle and can be used again."""
        while not self._cluster.events.empty():  # those since the last computation
            self._handle_events(0)
        self.failure = None
        self._undelivered.update(deliver)
        for result in (*(task.result() for task in self._undelivered), *hold):
            self._scheduler.want(result)
        next_progress = 0.0
        while self._scheduler.active and self.failure is None:
            self._dispatch()
            if self.failure is not None:
                break
            if time.monotonic() >= next_progress:
                next_progress = time.monotonic() + _PROGRESS_SECONDS
                self._cluster.session.send_progress(self._done, self._done + self._scheduler.active)
            self._handle_events(_PROGRESS_SECONDS)
            if self._cluster.session.error is not None:
                raise self._cluster.session.error
        self._cluster.session.send_progress(self._done, self._done)
        return self._wind_down()

    def _wind_down(self) -> bool:
        self._scheduler.cancel()
        for worker in self._scheduler.placement.busy():
            self._cluster.post(worker, "graph_recall")
        deadline = time.monotonic() + _GRACE_SECONDS
        while self._scheduler.placement.busy() and (left := deadline - time.monotonic()) > 0:
            self._handle_events(left)
        self._cluster.send_releases()
        return not self._scheduler.placement.busy()

    def _dispatch(self) -> None:
        self._cluster.send_releases()
        orders: dict[int, list[Order]] = {}
        for worker, task, inputs in self._scheduler.assign():
            if self.failure is None:
                try:
                    call = self._files_version + self._pack(task)
                except Exception as e:
                    self._fail(e, f"while pickling the Dask task {task.step.key!r}")
                else:
                    self._admit(task)
            if self.failure is not None:
                self._scheduler.stalled(worker, 0, [task])
                continue
            self._sent[task.number] = task
            orders.setdefault(worker, []).append(Order(task.number, inputs, task.step.generation.number, call))
            self._callbacks.sent(task.step.key)
        for worker, batch in orders.items():
            if worker not in self._configured:
                self._configured.add(worker)
                self._cluster.post(worker, "dask_configure", self._config)
            self._cluster.post(worker, "graph_run", batch)
        self._cluster.pool.request_shifts()

    def _pack(self, task: Task) -> bytes:
        work: Work = task.step
        if work.packed is None:
            arguments = work.step, task in self._undelivered
            work.packed = work.generation.definitions.pack((executor.run_step, arguments, {}), work.generation.version)
            if found := work.generation.found:
                work.files = frozenset(named_files.find(work.step) | named_files.find(found))
                work.generation.files |= work.files
                found.clear()
            if self._lasting:  # a recomputation must not see later changes to the task's arguments or files
                work.generation.reruns.remember_sources(work.files)
                work.step = None
        return work.packed.data

    def _admit(self, task: Task) -> None:
        """Gives workers access to a task's files, or fails if running it again would give a wrong result."""
        work: Work = task.step
        try:
            if work.sent:
                work.generation.reruns.check_sources(work.files)
            work.generation.reruns.sending(task.number, work.files)
        except (MeshError, OSError) as e:
            self._fail(e)
            return
        work.sent = True
        self._cluster.files.allow(work.files)

    def _take_back(self, number: int) -> Task:
        """Returns a task that was sent but not started."""
        task = self._sent.pop(number)
        task.step.generation.reruns.returned(number, task.step.files)
        return task

    def _handle_events(self, timeout: float) -> None:
        handlers: dict[str, Callable[..., None]] = {
            "shift_began": self._on_shift_began,
            "shift_ended": self._on_shift_ended,
            "finished": self._on_finished,
            "stalled": self._on_stalled,
            "missed": self._on_missed,
            "left": self._on_left,
        }
        for name, *args in self._cluster.take_events(timeout):
            handlers[name](*args)

    def _fail(self, error: BaseException, note: str = "") -> None:
        if self.failure is None:
            self.failure = error
            if note and sys.version_info >= (3, 11):
                error.add_note(note)
        self._scheduler.cancel()

    def _on_shift_began(self, pool: WorkerPool, worker: int) -> None:
        pool.on_shift.add(worker)
        self._scheduler.joined(worker)

    def _on_shift_ended(self, pool: WorkerPool, ok: bool, value: Any) -> None:
        if not pool.end_shift(ok, value):
            self._fail(value)

    def _on_finished(self, worker: int, report: Report, ok: bool, value: Any) -> None:
        task = self._sent.pop(report.number)
        work: Work = task.step
        node = self._cluster.nodes[worker]
        if not ok:
            self._fail(value, f"in the Dask task {work.key!r} on {node}")
        elif work.division not in (None, report.division):
            self._fail(DividedDifferentlyError(work))
        else:
            work.division = report.division
        self._scheduler.finished(worker, task, report.seconds, report.sizes, report.copies)
        if self.failure is not None:
            return
        self._done, self._cluster.pool.abandoned = self._done + 1, 0
        if work.step is not None and work.packed is not None:
            if work.packed.blobs:
                store.linger(work.packed.blobs)
            work.packed = None
        if task in self._undelivered:
            self._undelivered.remove(task)
            self.values[task] = value
            self._scheduler.unwant(task.number)
        else:
            value = Remote(report.sizes[0])
        self._callbacks.finished(work.key, value, f"{node}-{worker}")

    def _on_stalled(self, worker: int, seconds: float, returned: list[int]) -> None:
        self._scheduler.stalled(worker, seconds, [self._take_back(number) for number in returned])

    def _on_missed(self, worker: int, number: int, inputs: list[Input]) -> None:
        task, nodes = self._take_back(number), self._cluster.nodes
        if self._scheduler.missed(worker, task, inputs):
            self._fail(
                MeshError(
                    f"the Dask task {task.step.key!r} could not fetch its inputs {MAX_MISSES} times, the last time "
                    f"from {nodes[inputs[0].holder]} to {nodes[worker]}: check their connection with meshnode doctor"
                )
            )

    def _on_left(self, pool: WorkerPool, worker: int, end: Exit) -> None:
        pool.on_shift.discard(worker)
        node_lost = end.status is None
        if (task := self._scheduler.left(worker, end.crashed, node_lost)) is not None:
            deaths = MAX_LOST_NODES if node_lost else MAX_DEATHS
            text = (
                f"{deaths} workers died while running the Dask task {task.step.key!r}. The last one, "
                f"on {end.node}, {end.how}. If it lacks memory, use smaller partitions or set meshnode.memory"
            )
            self._fail(WorkerDiedError(f"{text}\n{end.log}".strip()))
