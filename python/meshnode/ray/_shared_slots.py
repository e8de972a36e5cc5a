"""Lets other tasks use the slot of a task that waits in get, without sharing its process.

A worker whose task has waited shares its slot with extra workers on the same node, which have no
slot of their own. The worker's shifts cover their tasks. At most one process of a shared slot gets
tasks at a time, and never one whose task waits. A task that stops waiting continues at once, as in
Ray, so a shared slot may briefly run several.

The clock decides only when processes start and stop. Only the runtime's thread uses this module.
"""

from __future__ import annotations

from collections.abc import Iterator
from time import monotonic
from typing import Any

from .._graph.cluster import Cluster, WorkerPool
from .._graph.runner import SHIFT_SECONDS
from .._system.output import report_once
from ..errors import MeshError
from . import _resources
from ._groups import STARVED_SECONDS, Group
from ._pools import WorkerPools
from ._tasks import Tasks

# A shared slot gets this many extra workers at once, and one for each level of nested tasks. Further ones start
# one by one while no task finishes, or tasks that all wait for one slow actor would each get a process.
_EAGER_EXTRAS = 3
_STUCK_SECONDS = 1.0

# An extra worker stops after it has had no task for this long, unless a result would be lost with it.
_IDLE_SECONDS = 5.0

# How often the shared slots are examined when nothing happens.
_TICK_SECONDS = 0.25


class _SharedSlot:
    def __init__(self, group: Group, worker: int) -> None:
        now = monotonic()
        self.group = group
        self.worker = worker  # it has the slot, but may have exited
        self.extras: dict[WorkerPool, float] = {}  # with the time at which each last had a task
        self.shift_end = now + SHIFT_SECONDS  # extra workers then get no tasks until the next shift
        self.done = group.done
        self.progressed = now  # when that count last changed
        self.attempted = now  # when an extra worker was last asked for or starting, or progressed if that is later
        self.eager = not group.reserve.keys() & _resources.KEPT  # whether an extra worker may start without that pause

    @property
    def pool(self) -> WorkerPool | None:
        """The worker's pool, until the worker exits."""
        return self.group.pools.get(self.worker)

    def joined(self) -> list[int]:
        """Returns the extra workers that can run tasks."""
        return [number for pool in self.extras for number in pool.members if number in self.group.pools]

    def has_task(self, number: int) -> bool:
        return self.group.placement.started(number) is not None

    def is_running(self, number: int) -> bool:
        return self.has_task(number) and not self.group.placement.is_waiting(number)

    def is_waiting(self) -> bool:
        """Reports whether the worker's own task waits."""
        return self.pool is not None and self.group.placement.is_waiting(self.worker)

    def choose(self, now: float) -> int | None:
        """Returns the process that may get tasks now."""
        if self.pool is None:
            return None
        processes = [self.worker, *self.joined()]
        running = [number for number in processes if self.is_running(number)]
        if len(running) > 1:
            return None
        idle = [number for number in processes if not self.has_task(number)]
        chosen = next(iter(running or idle), None)
        has_slot = self.worker in self.pool.on_shift and now < self.shift_end
        return chosen if has_slot or chosen == self.worker else None

    def is_growing(self) -> bool:
        """Reports whether an extra worker is starting."""
        return len(self.joined()) < len(self.extras)

    def is_blocked(self) -> bool:
        """Reports whether tasks are queued while all its processes wait, and no extra worker is starting."""
        if self.pool is None or not self.group.placement.queued or self.is_growing():
            return False
        return all(map(self.group.placement.is_waiting, [self.worker, *self.joined()]))


class SharedSlots:
    """The shared slots of all groups. directory is that of the program's node."""

    def __init__(self, cluster: Cluster, tasks: Tasks, pools: WorkerPools, directory: str) -> None:
        self._cluster, self._tasks, self._pools, self._directory = cluster, tasks, pools, directory
        self._slots: dict[int, _SharedSlot] = {}  # by worker

    @property
    def timeout(self) -> float | None:
        """The longest time until update must be called again."""
        return _TICK_SECONDS if self._slots else None

    def waiting(self, group: Group, worker: int, waiting: bool) -> None:
        """Records that a worker's task has begun or ceased to wait."""
        group.placement.wait(worker, waiting)
        if worker not in self._slots and group.pools[worker] is group.pool:
            self._slots[worker] = _SharedSlot(group, worker)

    def shift_began(self, worker: int) -> None:
        if (slot := self._slots.get(worker)) is not None:
            slot.shift_end = monotonic() + SHIFT_SECONDS
            for extra in slot.joined():
                slot.group.placement.stall(extra, 0.0)

    def failed(self, pool: WorkerPool, error: BaseException) -> None:
        """Gives up an extra worker that could not start."""
        for slot in self._slots.values():
            if pool in slot.extras and pool.members.isdisjoint(slot.joined()):
                self._pools.close_pool(pool)
                self._back_off(slot, error)

    def choose_workers(self) -> None:
        """Opens one process of each shared slot for tasks, and closes the others. It must precede each assignment."""
        now = monotonic()
        for slot in self._slots.values():
            chosen = slot.choose(now)
            for number in (slot.worker, *slot.joined()):
                if number in slot.group.pools:
                    slot.group.placement.set_open(number, number == chosen)

    def update(self) -> None:
        """Starts and stops extra workers, and keeps their shifts from ending. It follows each assignment."""
        now = monotonic()
        for slot in list(self._slots.values()):
            if slot.done != slot.group.done:
                slot.done = slot.group.done
                slot.progressed = slot.attempted = now
            if slot.is_growing():
                slot.attempted = now
            self._stop_idle(slot, now)
            self._cover(slot)
            if slot.is_blocked() and self._may_grow(slot, now):
                self._grow(slot, now)
            if not slot.extras and not slot.is_waiting():
                del self._slots[slot.worker]

    def _cover(self, slot: _SharedSlot) -> None:
        covers = any(map(slot.is_running, slot.joined()))
        if slot.pool is None or covers == (slot.worker in slot.pool.covering):
            return
        if covers:
            slot.pool.covering.add(slot.worker)
        else:
            slot.pool.covering.remove(slot.worker)
        self._cluster.post(slot.worker, "graph_cover", covers)

    def _may_grow(self, slot: _SharedSlot, now: float) -> bool:
        if now >= slot.attempted + _STUCK_SECONDS:
            return True
        return slot.eager and (len(slot.extras) < _EAGER_EXTRAS or self._is_next_deeper(slot))

    def _is_next_deeper(self, slot: _SharedSlot) -> bool:
        """Reports whether the next task is nested more deeply than all that wait in a shared slot."""
        placement = slot.group.placement
        waiting = filter(None, map(placement.started, (slot.worker, *slot.joined())))
        depth = max(self._tasks.sent[task.number][1].depth for task in waiting)
        task = placement.next_shared()
        return task is not None and task.step.depth > depth

    def _grow(self, slot: _SharedSlot, now: float) -> None:
        group, node = slot.group, self._cluster.nodes[slot.worker]
        slot.attempted = now
        try:
            if self._has_room(group, node):
                slot.extras[self._pools.open_extra_worker(group, node)] = now
            elif now >= slot.progressed + STARVED_SECONDS:
                text = f"{group.name} waits for memory, GPUs or resources, which tasks keep while they wait in get"
                report_once(("kept", group.name), f"{text}: see meshnode top")
        except (MeshError, OSError, RuntimeError) as e:  # the last is for a thread that cannot start
            self._back_off(slot, e)

    def _has_room(self, group: Group, node: str) -> bool:
        """An extra worker must not queue for resources: the node would free them by stopping a worker that waits.

        A node's report of its free resources may predate any worker, so the program also adds up its own.
        """
        if not group.reserve.keys() & _resources.KEPT:
            return True
        peer = next((peer for peer in _resources.peers(self._directory) if peer["name"] == node), None)
        if peer is None or not _resources.has_room(peer, group.reserve):
            return False
        return _resources.adds_up(peer, [group.reserve, *self._reserved_on(node)])

    def _reserved_on(self, node: str) -> Iterator[dict[str, Any]]:
        """Yields the reservation of each of the program's workers on a node, including those that are starting."""
        for pool, group in self._pools.groups.items():
            yield from (group.reserve for worker in list(pool.members) if self._cluster.nodes[worker] == node)
        for slot in self._slots.values():
            if self._cluster.nodes[slot.worker] == node:
                starting = (pool for pool in slot.extras if pool in self._pools.groups and not pool.members)
                yield from (slot.group.reserve for _ in starting)

    def _back_off(self, slot: _SharedSlot, error: BaseException) -> None:
        slot.eager = False
        node = self._cluster.nodes[slot.worker]
        report_once(
            ("extra worker", node), f"warning: tasks wait in get on {node}, where no further worker starts: {error}"
        )

    def _stop_idle(self, slot: _SharedSlot, now: float) -> None:
        for pool, used in list(slot.extras.items()):
            joined = [number for number in pool.members if number in slot.group.pools]
            if pool not in self._pools.groups:  # it has exited
                del slot.extras[pool]
            elif any(map(slot.has_task, joined)) or (not joined and slot.is_waiting()):
                slot.extras[pool] = now
            elif now >= used + _IDLE_SECONDS:
                slot.extras[pool] = now  # the search for its results is slow
                if not any(self._is_needed(slot.group, number) for number in joined):
                    self._pools.close_pool(pool)
                    del slot.extras[pool]

    def _is_needed(self, group: Group, extra: int) -> bool:
        """Like any idle worker, an extra worker gives up its results if other work waits for its resources."""
        if self._tasks.promised_by(extra):
            return True
        others_wait = any(other.starved for other in self._pools.groups.values())
        if others_wait and group.reserve.keys() & _resources.KEPT:
            return False
        return self._cluster.scheduler.holds_last_copy(extra)
