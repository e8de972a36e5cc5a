"""Lets other tasks use the slot of a task that waits in get, without sharing its process.

A seat is a worker whose task has waited, and its deputies: further workers on the same node, which
have no slot of their own. The worker's shifts cover the tasks of its deputies. At most one process
of a seat gets tasks at a time, and never one whose task waits. A task that stops waiting continues
at once, as in Ray, so a seat may briefly run several.

The clock decides only when processes start and stop. Only the runtime's thread uses this module.
"""

from __future__ import annotations

from collections.abc import Iterator
from time import monotonic
from typing import Any

from .._graph.cluster import Cluster, Team
from .._graph.runner import SHIFT_SECONDS
from .._system.output import report_once
from ..errors import MeshError
from . import _resources
from ._groups import STARVED_SECONDS, Group
from ._tasks import Tasks
from ._teams import Teams

# A seat gets this many deputies at once, and one for each level of nested tasks. Further ones start
# one by one while no task finishes, or tasks that all wait for one slow actor would each get a process.
_EAGER_DEPUTIES = 3
_STUCK_SECONDS = 1.0

# A deputy stops after it has had no task for this long, unless a result would be lost with it.
_IDLE_SECONDS = 5.0

# How often the seats are examined when nothing happens.
_TICK_SECONDS = 0.25


class _Seat:
    def __init__(self, group: Group, worker: int) -> None:
        now = monotonic()
        self.group = group
        self.worker = worker  # it has the slot, but may have exited
        self.deputies: dict[Team, float] = {}  # with the time at which each last had a task
        self.shift_end = now + SHIFT_SECONDS  # deputies then get no tasks until the next shift
        self.done = group.done
        self.progressed = now  # when that count last changed
        self.attempted = now  # when a deputy was last asked for or starting, or progressed if that is later
        self.eager = not group.reserve.keys() & _resources.KEPT  # whether a deputy may start without that pause

    @property
    def team(self) -> Team | None:
        """The worker's team, until the worker exits."""
        return self.group.teams.get(self.worker)

    def joined(self) -> list[int]:
        """Returns the deputies that can run tasks."""
        return [number for team in self.deputies for number in team.members if number in self.group.teams]

    def has_task(self, number: int) -> bool:
        return self.group.placement.started(number) is not None

    def is_running(self, number: int) -> bool:
        return self.has_task(number) and not self.group.placement.is_waiting(number)

    def is_waiting(self) -> bool:
        """Reports whether the worker's own task waits."""
        return self.team is not None and self.group.placement.is_waiting(self.worker)

    def choose(self, now: float) -> int | None:
        """Returns the process that may get tasks now."""
        if self.team is None:
            return None
        processes = [self.worker, *self.joined()]
        running = [number for number in processes if self.is_running(number)]
        if len(running) > 1:
            return None
        idle = [number for number in processes if not self.has_task(number)]
        chosen = next(iter(running or idle), None)
        has_slot = self.worker in self.team.on_shift and now < self.shift_end
        return chosen if has_slot or chosen == self.worker else None

    def is_growing(self) -> bool:
        """Reports whether a deputy is starting."""
        return len(self.joined()) < len(self.deputies)

    def is_blocked(self) -> bool:
        """Reports whether tasks are queued while all its processes wait, and no deputy is starting."""
        if self.team is None or not self.group.placement.queued or self.is_growing():
            return False
        return all(map(self.group.placement.is_waiting, [self.worker, *self.joined()]))


class Seats:
    """The seats of all groups. folder is the directory of the program's node."""

    def __init__(self, cluster: Cluster, tasks: Tasks, teams: Teams, folder: str) -> None:
        self._cluster, self._tasks, self._teams, self._folder = cluster, tasks, teams, folder
        self._seats: dict[int, _Seat] = {}  # by worker

    @property
    def timeout(self) -> float | None:
        """The longest time until update must be called again."""
        return _TICK_SECONDS if self._seats else None

    def waiting(self, group: Group, worker: int, waiting: bool) -> None:
        """Records that a worker's task has begun or ceased to wait."""
        group.placement.wait(worker, waiting)
        if worker not in self._seats and group.teams[worker] is group.team:
            self._seats[worker] = _Seat(group, worker)

    def shift_began(self, worker: int) -> None:
        if (seat := self._seats.get(worker)) is not None:
            seat.shift_end = monotonic() + SHIFT_SECONDS
            for deputy in seat.joined():
                seat.group.placement.stall(deputy, 0.0)

    def failed(self, team: Team, error: BaseException) -> None:
        """Gives up a deputy that could not start."""
        for seat in self._seats.values():
            if team in seat.deputies and team.members.isdisjoint(seat.joined()):
                self._teams.close_team(team)
                self._back_off(seat, error)

    def choose_workers(self) -> None:
        """Opens one process of each seat for tasks, and closes the others. It must precede each assignment."""
        now = monotonic()
        for seat in self._seats.values():
            chosen = seat.choose(now)
            for number in (seat.worker, *seat.joined()):
                if number in seat.group.teams:
                    seat.group.placement.set_open(number, number == chosen)

    def update(self) -> None:
        """Starts and stops deputies, and keeps the shifts that they use from ending. It follows each assignment."""
        now = monotonic()
        for seat in list(self._seats.values()):
            if seat.done != seat.group.done:
                seat.done = seat.group.done
                seat.progressed = seat.attempted = now
            if seat.is_growing():
                seat.attempted = now
            self._stop_idle(seat, now)
            self._cover(seat)
            if seat.is_blocked() and self._may_grow(seat, now):
                self._grow(seat, now)
            if not seat.deputies and not seat.is_waiting():
                del self._seats[seat.worker]

    def _cover(self, seat: _Seat) -> None:
        covers = any(map(seat.is_running, seat.joined()))
        if seat.team is None or covers == (seat.worker in seat.team.covering):
            return
        if covers:
            seat.team.covering.add(seat.worker)
        else:
            seat.team.covering.remove(seat.worker)
        self._cluster.post(seat.worker, "graph_cover", covers)

    def _may_grow(self, seat: _Seat, now: float) -> bool:
        if now >= seat.attempted + _STUCK_SECONDS:
            return True
        return seat.eager and (len(seat.deputies) < _EAGER_DEPUTIES or self._is_next_deeper(seat))

    def _is_next_deeper(self, seat: _Seat) -> bool:
        """Reports whether the next task is nested more deeply than all that wait in a seat."""
        placement = seat.group.placement
        waiting = filter(None, map(placement.started, (seat.worker, *seat.joined())))
        depth = max(self._tasks.sent[task.number][1].depth for task in waiting)
        task = placement.next_shared()
        return task is not None and task.step.depth > depth

    def _grow(self, seat: _Seat, now: float) -> None:
        group, node = seat.group, self._cluster.nodes[seat.worker]
        seat.attempted = now
        try:
            if self._has_room(group, node):
                seat.deputies[self._teams.open_deputy(group, node)] = now
            elif now >= seat.progressed + STARVED_SECONDS:
                text = f"{group.name} waits for memory, GPUs or resources, which tasks keep while they wait in get"
                report_once(("kept", group.name), f"{text}: see meshnode top")
        except (MeshError, OSError, RuntimeError) as e:  # the last is for a thread that cannot start
            self._back_off(seat, e)

    def _has_room(self, group: Group, node: str) -> bool:
        """A deputy must not queue for resources, because the node would free them by stopping a worker that waits.

        A node's report of its free resources may predate any worker, so the program also adds up its own.
        """
        if not group.reserve.keys() & _resources.KEPT:
            return True
        peer = next((peer for peer in _resources.peers(self._folder) if peer["name"] == node), None)
        if peer is None or not _resources.has_room(peer, group.reserve):
            return False
        return _resources.adds_up(peer, [group.reserve, *self._reserved_on(node)])

    def _reserved_on(self, node: str) -> Iterator[dict[str, Any]]:
        """Yields the reservation of each of the program's workers on a node, including deputies that are starting."""
        for team, group in self._teams.groups.items():
            yield from (group.reserve for worker in list(team.members) if self._cluster.nodes[worker] == node)
        for seat in self._seats.values():
            if self._cluster.nodes[seat.worker] == node:
                starting = (team for team in seat.deputies if team in self._teams.groups and not team.members)
                yield from (seat.group.reserve for _ in starting)

    def _back_off(self, seat: _Seat, error: BaseException) -> None:
        seat.eager = False
        node = self._cluster.nodes[seat.worker]
        report_once(("deputy", node), f"warning: tasks wait in get on {node}, where no further worker starts: {error}")

    def _stop_idle(self, seat: _Seat, now: float) -> None:
        for team, used in list(seat.deputies.items()):
            joined = [number for number in team.members if number in seat.group.teams]
            if team not in self._teams.groups:  # it has exited
                del seat.deputies[team]
            elif any(map(seat.has_task, joined)) or (not joined and seat.is_waiting()):
                seat.deputies[team] = now
            elif now >= used + _IDLE_SECONDS:
                seat.deputies[team] = now  # the search for its results is slow
                if not any(self._is_needed(seat.group, number) for number in joined):
                    self._teams.close_team(team)
                    del seat.deputies[team]

    def _is_needed(self, group: Group, deputy: int) -> bool:
        """Like any idle worker, a deputy gives up its results if other work waits for its resources."""
        if self._tasks.promised_by(deputy):
            return True
        others_wait = any(other.starved for other in self._teams.groups.values())
        if others_wait and group.reserve.keys() & _resources.KEPT:
            return False
        return self._cluster.scheduler.holds_last_copy(deputy)
