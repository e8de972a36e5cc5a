"""The state machine that decides what to run, what to release and what to recompute.

It starts no threads, reads no clock and does no I/O. The caller reports events by calling methods,
and then carries out what assign and releases return. Each worker's reports must arrive in order.

A result is needed while it is wanted or an unfinished task has it as an input. If no worker holds
a needed result, its producer is active. That one rule starts a graph and recovers from any loss.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from .placement import Placement
from .tasks import PROGRAM, Input, Result, Task

# A task fails when this many workers have died while running it, or when its inputs had to be
# recomputed this many times because it could not fetch them.
MAX_DEATHS = 3
MAX_MISSES = 10
# A task is rarely the reason why its node is lost, so those losses are counted apart, as for a pool's call.
MAX_LOST_NODES = 5

# A smaller input that many tasks need does not attract them, since every worker can have a copy.
_SMALL = 1 << 20


class _Entry:
    """The state of a result that is needed or kept."""

    __slots__ = ("holders", "kept", "result", "size", "waiters", "wanted")

    def __init__(self, result: Result) -> None:
        self.result = result
        self.holders: list[int] = []
        self.size = 0
        self.waiters: dict[Task, None] = {}  # the active tasks that have it as an input
        self.wanted = False
        self.kept = False


class Scheduler:
    """The state of the tasks and results of one set of workers.

    Each worker and task belongs to one placement, and a worker runs only the tasks of its own.
    """

    def __init__(self) -> None:
        self.placement = self.new_placement()  # the default one
        self._placements: dict[int, Placement] = {}  # by worker
        self._entries: dict[int, _Entry] = {}
        self._active: dict[Task, set[int] | None] = {}  # the inputs that each lacks, or None if it is assigned
        self._deaths: dict[Task, int] = {}
        self._lost_nodes: dict[Task, int] = {}
        self._misses: dict[Task, int] = {}
        self._releases: dict[int, list[int]] = {}

    @property
    def active(self) -> int:
        """The number of tasks that have yet to finish."""
        return len(self._active)

    def new_placement(self) -> Placement:
        return Placement(self._held)

    def active_tasks(self) -> list[Task]:
        return list(self._active)

    def active_in(self, placement: Placement) -> list[Task]:
        return [task for task in self._active if self._placement_of(task) is placement]

    def started(self, worker: int) -> Task | None:
        """Returns the task that a worker has started, if all its reports have arrived."""
        return self._placements[worker].started(worker) if worker in self._placements else None

    def holds_last_copy(self, worker: int) -> bool:
        """Reports whether a result would be lost with a worker."""
        return any(entry.holders == [worker] for entry in self._entries.values())

    def has_joined(self, worker: int) -> bool:
        return worker in self._placements

    def is_active(self, task: Task) -> bool:
        return task in self._active

    def holders(self, number: int) -> list[int]:
        return entry.holders if (entry := self._entries.get(number)) else []

    def want(self, result: Result) -> None:
        """Makes a result available, and again after any loss, until unwant or cancel is called."""
        entry = self._entry(result)
        entry.wanted = True
        if not entry.holders and result.producer not in self._active:
            self._plan([result.producer])

    def unwant(self, number: int) -> None:
        if number in self._entries:
            self._entries[number].wanted = False
            self._release_if_unused(number)

    def keep(self, result: Result) -> None:
        """Prevents the release of a result. If it is lost, it is recomputed only when it is needed."""
        self._entry(result).kept = True

    def discard(self, number: int) -> None:
        """Undoes keep."""
        if number in self._entries:
            self._entries[number].kept = False
            self._release_if_unused(number)

    def cancel(self) -> None:
        """Drops all tasks, and all results that are not kept. Assigned tasks must still be reported."""
        self._active.clear()
        self._deaths.clear()
        self._lost_nodes.clear()
        self._misses.clear()
        self.placement.clear()
        for number, entry in list(self._entries.items()):
            entry.waiters.clear()
            self.unwant(number)

    def joined(self, worker: int, placement: Placement | None = None) -> None:
        """Records that a worker is new, can run tasks again, or moves to another placement while it has none."""
        placement = placement or self.placement
        if (former := self._placements.get(worker, placement)) is not placement:
            former.remove_worker(worker)
        self._placements[worker] = placement
        placement.add_worker(worker)

    def finished(self, worker: int, task: Task, seconds: float, sizes: Sequence[int], copies: Iterable[int]) -> None:
        """Records that a worker holds the outputs of a task, and copies of some of its inputs."""
        self._placements[worker].unassign(worker, task, seconds)
        for number in copies:
            self._store(worker, number, None)
        for number, size in zip(task.outputs, sizes):
            self._store(worker, number, size)
        self._deactivate(task)

    def settle(self, task: Task, holder: int, sizes: dict[int, int]) -> None:
        """Ends a task whose outputs have come from elsewhere. If it is assigned, it must still be reported."""
        self._placement_of(task).dequeue(task)
        for number, size in sizes.items():
            self._store(holder, number, size)
        self._deactivate(task)

    def lost(self, copies: Iterable[tuple[int, int]]) -> bool:
        """Records that results could not be fetched from holders. Returns whether any is on no other worker."""
        entries = [(self._entries[number], holder) for number, holder in copies if number in self._entries]
        for entry, holder in entries:
            if holder in entry.holders and holder != PROGRAM:
                entry.holders.remove(holder)
                self._releases.setdefault(holder, []).append(entry.result.number)
        self._recover(entry for entry, _ in entries)
        return any(set(entry.holders) <= {PROGRAM} for entry, _ in entries)

    def stalled(self, worker: int, seconds: float, returned: Iterable[Task]) -> None:
        """Records that a worker cannot start tasks at present, and takes back some that it was assigned."""
        self._placements[worker].stall(worker, seconds)
        for task in returned:
            self._placements[worker].unassign(worker, task)
            self._retry([task])

    def missed(self, worker: int, task: Task, inputs: Sequence[Input]) -> bool:
        """Records that a task could not get inputs from their holders. Returns whether the task must fail."""
        last = self.lost((source.number, source.holder) for source in inputs)
        self.stalled(worker, 0, [task])
        if task in self._active and last:
            self._misses[task] = self._misses.get(task, 0) + 1
        return self._misses.get(task, 0) >= MAX_MISSES

    def left(self, worker: int, crashed: bool, node_lost: bool = False) -> Task | None:
        """Records a worker's exit. Returns the task that it was running, if that task must fail."""
        assigned, queued = self._placements.pop(worker, self.placement).remove_worker(worker)
        self._releases.pop(worker, None)
        entries = [entry for entry in self._entries.values() if worker in entry.holders]
        for entry in entries:
            entry.holders.remove(worker)
        self._recover(entries)
        self._retry(assigned + queued)
        if not assigned or assigned[0] not in self._active:
            return None
        task = assigned[0]
        if node_lost:
            self._lost_nodes[task] = self._lost_nodes.get(task, 0) + 1
            return task if self._lost_nodes[task] >= MAX_LOST_NODES else None
        if crashed:
            self._deaths[task] = self._deaths.get(task, 0) + 1
            return task if self._deaths[task] >= MAX_DEATHS else None
        return None

    def assign(self) -> list[tuple[int, Task, list[Input]]]:
        """Returns the tasks to send now, each with its worker and the locations of its inputs."""
        assignments = []
        placements = [placement for placement in dict.fromkeys(self._placements.values()) if placement.queued]
        for worker, task in (pair for placement in placements for pair in placement.assign()):
            self._active[task] = None
            inputs = []
            for result in task.inputs:
                entry = self._entries[result.number]
                holder = worker if worker in entry.holders else entry.holders[task.number % len(entry.holders)]
                inputs.append(Input(result.number, holder, len(entry.waiters) > 1))
            assignments.append((worker, task, inputs))
        return assignments

    def releases(self) -> dict[int, list[int]]:
        """Returns the results that each worker should drop now."""
        releases, self._releases = self._releases, {}
        return releases

    def _placement_of(self, task: Task) -> Placement:
        placement: Placement = task.placement or self.placement
        return placement

    def _deactivate(self, task: Task) -> None:
        if task in self._active:
            del self._active[task]
            for number in dict.fromkeys(result.number for result in task.inputs):
                del self._entries[number].waiters[task]
                self._release_if_unused(number)

    def _entry(self, result: Result) -> _Entry:
        entry = self._entries.get(result.number)
        if entry is None:
            entry = self._entries[result.number] = _Entry(result)
        return entry

    def _plan(self, tasks: list[Task]) -> None:
        """Makes tasks wait for the inputs that no worker holds, and activates the producers of those."""
        self._active.update(dict.fromkeys(tasks))
        while tasks:
            task = tasks.pop()
            lacking = set()
            for result in task.inputs:
                entry = self._entry(result)
                entry.waiters[task] = None
                if not entry.holders:
                    lacking.add(result.number)
                    if result.producer not in self._active:
                        self._active[result.producer] = None
                        tasks.append(result.producer)
            self._active[task] = lacking
            if lacking:
                self._placement_of(task).dequeue(task)
            else:
                self._placement_of(task).enqueue(task)

    def _retry(self, tasks: list[Task]) -> None:
        self._plan([task for task in tasks if task in self._active])

    def _recover(self, entries: Iterable[_Entry]) -> None:
        """Recomputes the needed results whose last copy is gone. An assigned task may have fetched its input."""
        producers = {}
        for entry in entries:
            if entry.holders:
                continue
            needed = entry.wanted
            for task in entry.waiters:
                if (lacking := self._active[task]) is not None:
                    lacking.add(entry.result.number)
                    self._placement_of(task).dequeue(task)
                    needed = True
            if needed and entry.result.producer not in self._active:
                producers[entry.result.producer] = True
        self._plan(list(producers))

    def _store(self, worker: int, number: int, size: int | None) -> None:
        entry = self._entries.get(number)
        if entry is None:
            self._releases.setdefault(worker, []).append(number)
            return
        if size is not None:
            entry.size = size
        if worker in entry.holders:
            return
        entry.holders.append(worker)
        for task in entry.waiters if len(entry.holders) == 1 else ():
            lacking = self._active[task]
            if lacking and number in lacking:
                lacking.remove(number)
                if not lacking:
                    self._placement_of(task).enqueue(task)

    def _release_if_unused(self, number: int) -> None:
        entry = self._entries[number]
        if not (entry.waiters or entry.wanted or entry.kept):
            del self._entries[number]
            for holder in entry.holders:
                self._releases.setdefault(holder, []).append(number)

    def _held(self, task: Task) -> dict[int, int]:
        held: dict[int, int] = {}
        many = 2 * self._placement_of(task).workers
        for result in task.inputs:
            entry = self._entries[result.number]
            if entry.size >= _SMALL or len(entry.waiters) <= many:
                for holder in entry.holders:
                    held[holder] = held.get(holder, 0) + entry.size
        return held
