"""The workers of a pool."""

from __future__ import annotations

import functools
import threading
import traceback
import types
from collections.abc import Hashable
from typing import Any, Callable

from .._client import progress
from .._client.session import Session
from .._pickling import unpickling
from .._pickling.definitions import Packed
from .._pickling.versions import Version
from .._system.output import report
from ..errors import ClosedError, MeshError
from .program import Done, Program


class WorkerGroup:
    """A session for tasks that can run anywhere, and one for tasks that need this machine."""

    def __init__(self, program: Program, processes: int | None) -> None:
        self.program = program
        self._processes = processes or 0
        self._closed = False
        self._used = False
        self._warned = self._told_preempted = False
        self._opening = threading.Lock()
        self._anywhere = program.open(self._processes)
        self.failures = self._anywhere.failures  # which report_progress includes
        self._here: Session | None = self._anywhere if program.needs_here else None
        self._warming = self.size if program.warms_up else 0
        self._failure: BaseException | None = None  # of the initializer
        self._warmed = threading.Event()
        with self._anywhere.exclusive():  # or the first worker could start and answer all of these
            for _ in range(self._warming):
                program.warm_up(self._anywhere, self._warmed_up)

    @property
    def size(self) -> int:
        """The number of tasks that can currently run at once."""
        return max(1, self._anywhere.workers)

    @property
    def error(self) -> BaseException | None:
        """The reason why no more tasks can run, if any."""
        return self._anywhere.error

    def call(self, func: Callable[..., Any], args: Any, kwds: Any, version: Version, done: Done) -> None:
        self._used = True
        packed = self.program.definitions.pack((func, args, kwds), version)
        session = self._session(packed.here)
        if session.workers < self._processes and not self._warned:
            self._check_barriers(packed, session.workers)
        if session.preempted and not self._told_preempted:
            self._told_preempted = True
            report(
                f"warning: {session.preempted} has stopped a worker to free its resources for other work, so what "
                "tasks kept in that worker's memory is gone: to keep state between calls, use a Process"
            )
        self.program.call(session, packed, done, _kind(func, args), version.number)

    def report_progress(self, current: Callable[[], progress.Counts]) -> None:
        """Keeps the node informed of the pool's counts until the workers have stopped."""
        progress.report(current, self._anywhere.send_progress, self._anywhere.ended)

    def finish(self) -> None:
        """Stops the workers once they have run their initializers and all tasks."""
        if self._warming:
            self._warmed.wait()
            self.program.wait_for_initializers(self._warming, self._anywhere)
            if self._failure is not None and not self._used:  # no task has reported it
                traceback.print_exception(type(self._failure), self._failure, None)
        self.program.wait_for_groups()
        for session in self._sessions():
            session.drain()
        self.program.retire_workers()
        for session in self._sessions():
            session.finish()

    def close(self) -> None:
        with self._opening:
            self._closed = True
        for session in self._sessions():
            session.close(ClosedError("the pool was terminated before this task was done"))

    def join(self) -> None:
        """Waits for the workers. Unless they were terminated, it raises MeshError if their last saves have failed."""
        for session in self._sessions():
            session.ended.wait()
        if self.program.unsaved is not None and not self._closed:
            raise self.program.unsaved

    def _check_barriers(self, call: Packed, workers: int) -> None:
        """Warns if a barrier would fill up under multiprocessing, but may not with fewer workers."""
        parties = self.program.largest_barrier(call)
        if parties > workers:
            self._warned = True
            report(
                f"warning: tasks may wait forever at a barrier of {parties} parties, because the mesh has slots "
                f"for only {workers} of the pool's {self._processes} workers: add slots, or use Process"
            )

    def _warmed_up(self, ok: bool, value: Any) -> None:
        if not ok and not (self._closed and isinstance(value, MeshError)):
            self._failure = value
        self._warmed.set()

    def _session(self, here: str) -> Session:
        if not here:
            return self._anywhere
        with self._opening:
            if self._closed:
                raise ClosedError("the pool was terminated")
            if self._here is None:
                self._here = self.program.open(self._processes, here=here)
            return self._here

    def _sessions(self) -> list[Session]:
        with self._opening:
            return list(dict.fromkeys(s for s in (self._anywhere, self._here) if s is not None))


def _kind(func: Callable[..., Any], args: Any) -> Hashable:
    """Returns a value that is equal for tasks that probably take equally long."""
    items = 1
    if func is unpickling.mapped or func is unpickling.star_mapped:
        func, items = args[0][0], len(args[0][1])
    if isinstance(func, functools.partial):
        func = func.func
    if isinstance(func, types.MethodType):
        func = func.__func__
    # The code is the same for all closures of a function. Its ID keeps nothing alive.
    return id(func.__code__ if isinstance(func, types.FunctionType) else func), items
