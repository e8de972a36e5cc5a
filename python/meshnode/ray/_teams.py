"""Starts and stops the workers of a runtime's groups."""

from __future__ import annotations

import functools

from .._caller import uv_builds
from .._caller.program import Settings
from .._client import progress
from .._graph.cluster import Cluster, Team
from .._graph.tasks import Task
from . import _worker
from ._groups import Actor, Call, Group
from ._refs import failure
from ._tasks import Tasks
from .exceptions import ObjectLostError


class Teams:
    """The open sessions. settings apply to all workers, and workers limits those of each group."""

    def __init__(self, cluster: Cluster, tasks: Tasks, settings: Settings, workers: int) -> None:
        self._cluster, self._scheduler, self._tasks = cluster, cluster.scheduler, tasks
        self._settings, self._workers = settings, workers
        self.groups: dict[Team, Group] = {}

    def open(self, group: Group) -> None:
        """Opens a session for a group. It raises if the node refuses it."""
        ended = functools.partial(self._cluster.events.put, ("ended", group))
        settings = self._settings._replace(reserve=group.reserve, on_end=ended)
        options = {"here": group.here, "slots": self._workers}
        if isinstance(group, Actor):
            name = f"actor {group.creation.name} of {progress.program_name()}"
            # A process waits for no slot.
            settings = settings._replace(process=group.reserve.get("cores") != 1, name=name)
            serve = functools.partial(_worker.serve_actor, bool(group.reserve.keys() - {"labels", "nodes", "network"}))
            team = Team(self._cluster, group.birth, settings, serve, 1, **options)
            team.call()
        else:
            team = Team(self._cluster, group.placement, settings, _worker.shift, self._workers, **options)
        group.team, self.groups[team] = team, group
        progress.report(functools.partial(group.counts, team), team.session.send_progress, team.session.ended)

    def open_deputy(self, group: Group, node: str) -> Team:
        """Starts one more worker for a group's tasks, which takes no slot. It raises if the node refuses it."""
        environment = {"MESHNODE_UV": "1"} if uv_builds.available() else {}  # as for the group's other workers
        reserve = {**group.reserve, "nodes": [node]}
        settings = self._settings._replace(reserve=reserve, process=True, environment=environment)
        options = {"here": group.here, "slots": self._workers}
        team = Team(self._cluster, group.placement, settings, _worker.serve_deputy, 1, **options)
        team.call()
        self.groups[team] = group
        return team

    def close(self, group: Group) -> list[tuple[Task, Call]]:
        """Stops a group's workers, and returns the tasks that they may have started."""
        group.team = None
        teams = [team for team, owner in self.groups.items() if owner is group]
        return [sent for team in teams for sent in self.close_team(team)]

    def close_team(self, team: Team) -> list[tuple[Task, Call]]:
        team.session.close()
        started = [sent for worker in list(team.members) for sent in self.remove(team, worker, True)]
        del self.groups[team]
        return started

    def remove(self, team: Team, worker: int, silent: bool) -> list[tuple[Task, Call]]:
        """Returns the tasks that a worker may have started. With silent, its last reports may be missing."""
        team.members.discard(worker)
        team.on_shift.discard(worker)
        team.covering.discard(worker)
        self.groups[team].teams.pop(worker, None)
        started = self._scheduler.started(worker)
        numbers = [number for number, (_, call) in self._tasks.sent.items() if call.worker == worker]
        taken = [sent for number in numbers if (sent := self._tasks.take(worker, number))]
        self._scheduler.left(worker, False)
        self._tasks.objects.forget(worker)
        for task in self._tasks.promised_by(worker):
            self._tasks.settle(task, failure(ObjectLostError("the worker that was to provide an object has exited")))
        return [sent for sent in taken if silent or sent[0] is started]
