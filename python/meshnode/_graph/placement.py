"""Decides which worker runs each ready task. Like scheduler, it does no I/O and reads no clock.

A task queues for the worker that holds most of its input, or for any worker if it has no input that
matters. A worker empties its own queue first, which frees memory before new data is loaded. It
takes another worker's task only if moving the input is faster than waiting.
"""

from __future__ import annotations

import heapq
import itertools
from typing import Callable

from .tasks import Task

# A worker gets further tasks while it has less work than this, so that it does not wait for the next.
_PIPELINE_SECONDS = 0.01
MAX_PIPELINED = 32

# The assumed duration of a task until one of its group has finished.
_UNKNOWN_SECONDS = 0.5

# The assumed cost of fetching input from another worker.
_BYTES_PER_SECOND = 100e6
_FETCH_SECONDS = 0.001

_Queue = list[tuple[int, int, Task]]  # a heap of priorities, tickets and tasks


class _Worker:
    def __init__(self, number: int) -> None:
        self.number = number
        self.queue: _Queue = []
        self.assigned: dict[Task, float] = {}  # with their estimated durations, in the order in which they run
        self.load = 0.0  # the sum of those
        self.waiting = False  # whether its first task has given up the slot
        self.closed = False  # whether it gets no tasks; its queue is then empty
        self.stalled = 0.0  # for how many seconds it has been unable to start a task

    def has_room(self) -> bool:
        if self.stalled or self.closed:
            return False
        return not self.assigned or (self.load < _PIPELINE_SECONDS and len(self.assigned) < MAX_PIPELINED)


class Placement:
    """The workers and their queues. held returns how many bytes of a task's input each worker holds."""

    def __init__(self, held: Callable[[Task], dict[int, int]]) -> None:
        self._held = held
        self._workers: dict[int, _Worker] = {}
        self._shared: _Queue = []
        self._tickets: dict[Task, int] = {}  # of the queued tasks; an entry with another ticket is obsolete
        self._next_ticket = itertools.count()
        self._durations: dict[str, float] = {}

    @property
    def queued(self) -> int:
        return len(self._tickets)

    @property
    def workers(self) -> int:
        return len(self._workers)

    def busy(self) -> list[int]:
        """Returns the workers that have assigned tasks, and do not wait."""
        return [worker.number for worker in self._workers.values() if worker.assigned and not worker.waiting]

    def started(self, number: int) -> Task | None:
        """Returns the task that a worker runs or starts next."""
        return next(iter(self._workers[number].assigned), None)

    def is_waiting(self, number: int) -> bool:
        return self._workers[number].waiting

    def next_shared(self) -> Task | None:
        """Returns the first of the tasks that are queued for no particular worker."""
        return self._first(self._shared)

    def add_worker(self, number: int) -> None:
        self._workers.setdefault(number, _Worker(number)).stalled = 0.0

    def remove_worker(self, number: int) -> tuple[list[Task], list[Task]]:
        """Returns the tasks that were assigned to a worker, in order, and those that were queued for it."""
        worker = self._workers.pop(number, _Worker(number))  # it may have exited before its first shift
        queued = [task for _, ticket, task in worker.queue if self._tickets.get(task) == ticket]
        return list(worker.assigned), queued

    def stall(self, number: int, seconds: float) -> None:
        self._workers[number].stalled = seconds

    def wait(self, number: int, waiting: bool) -> None:
        """Records that a worker's task has given up the slot, or continues."""
        self._workers[number].waiting = waiting

    def set_open(self, number: int, is_open: bool) -> None:
        """Decides whether a worker gets tasks. Those that were queued for a closed one go to any other."""
        worker = self._workers[number]
        worker.closed = not is_open
        while worker.closed and worker.queue:
            heapq.heappush(self._shared, worker.queue.pop())

    def enqueue(self, task: Task) -> None:
        held = {number: size for number, size in self._held(task).items() if self._is_open(number)}
        best = max(held, key=lambda number: (held[number], -len(self._workers[number].queue)), default=None)
        ticket = self._tickets[task] = next(self._next_ticket)
        heapq.heappush(self._shared if best is None else self._workers[best].queue, (task.priority, ticket, task))

    def dequeue(self, task: Task) -> None:
        if self._tickets.pop(task, None) is not None and not self._tickets:
            self._shared.clear()  # there may be no worker to discard its obsolete entries

    def unassign(self, number: int, task: Task, seconds: float | None = None) -> None:
        """Takes a task off its worker. seconds is its duration if it has run."""
        worker = self._workers[number]
        estimate = worker.assigned.pop(task)
        worker.load = worker.load - estimate if worker.assigned else 0.0
        if seconds is not None:
            worker.stalled = 0.0
            self._durations[task.group] = (self._durations.get(task.group, seconds) + seconds) / 2

    def clear(self) -> None:
        """Empties the queues, and forgets the durations, since another graph may reuse the names of groups."""
        for queue in (self._shared, *(worker.queue for worker in self._workers.values())):
            queue.clear()
        self._tickets.clear()
        self._durations.clear()

    def assign(self) -> list[tuple[int, Task]]:
        """Assigns queued tasks to the workers that have room, one to each in turn."""
        assignments = []
        for choose in (self._own_or_shared, self._steal):
            takers = sorted(filter(_Worker.has_room, self._workers.values()), key=lambda worker: worker.load)
            while takers and self._tickets:
                served = []
                for worker in takers:
                    if (queue := choose(worker)) is not None:
                        task = heapq.heappop(queue)[2]
                        del self._tickets[task]
                        worker.assigned[task] = estimate = self._estimate(task)
                        worker.load += estimate
                        assignments.append((worker.number, task))
                        served.append(worker)
                takers = list(filter(_Worker.has_room, served))
        return assignments

    def _is_open(self, number: int) -> bool:
        return number in self._workers and not self._workers[number].closed

    def _own_or_shared(self, worker: _Worker) -> _Queue | None:
        return next((queue for queue in (worker.queue, self._shared) if self._first(queue)), None)

    def _steal(self, thief: _Worker) -> _Queue | None:
        victims = [(worker, task) for worker in self._workers.values() if (task := self._first(worker.queue))]
        if not victims:
            return None
        victim, task = max(victims, key=lambda pair: self._wait(*pair))
        held = self._held(task)
        extra = held.get(victim.number, 0) - held.get(thief.number, 0)
        cost = thief.load + _FETCH_SECONDS + extra / _BYTES_PER_SECOND
        return victim.queue if cost < self._wait(victim, task) else None

    def _wait(self, worker: _Worker, first: Task) -> float:
        """Estimates when a worker would start the last task of its queue. A stall is expected to last as long again."""
        return max(worker.stalled, worker.load) + (len(worker.queue) - 1) * self._estimate(first)

    def _estimate(self, task: Task) -> float:
        return self._durations.get(task.group, _UNKNOWN_SECONDS)

    def _first(self, queue: _Queue) -> Task | None:
        while queue and self._tickets.get(queue[0][2]) != queue[0][1]:
            heapq.heappop(queue)
        return queue[0][2] if queue else None
