"""Starts and stops the workers of a runtime's groups."""

from __future__ import annotations

import functools

from .._caller import uv_command
from .._caller.program import Settings
from .._client import progress
from .._graph.cluster import Cluster, WorkerPool
from .._graph.tasks import Task
from . import _worker
from ._groups import Actor, Call, Group
from ._refs import failure
from ._tasks import Tasks
from .exceptions import ObjectLostError


class WorkerPools:
    """The open sessions. settings apply to all workers, and workers limits those of each group."""

    def __init__(self, cluster: Cluster, tasks: Tasks, settings: Settings, workers: int) -> None:
        self._cluster, self._scheduler, self._tasks = cluster, cluster.scheduler, tasks
        self._settings, self._workers = settings, workers
        self.groups: dict[WorkerPool, Group] = {}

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
            pool = WorkerPool(self._cluster, group.birth, settings, serve, 1, **options)
            pool.call()
        else:
            pool = WorkerPool(self._cluster, group.placement, settings, _worker.shift, self._workers, **options)
        group.pool, self.groups[pool] = pool, group
        progress.report(functools.partial(group.counts, pool), pool.session.send_progress, pool.session.ended)

    def open_extra_worker(self, group: Group, node: str) -> WorkerPool:
        """Starts one more worker for a group's tasks, which takes no slot. It raises if the node refuses it."""
        environment = {"MESHNODE_UV": "1"} if uv_command.available() else {}  # as for the group's other workers
        reserve = {**group.reserve, "nodes": [node]}
        settings = self._settings._replace(reserve=reserve, process=True, environment=environment)
        options = {"here": group.here, "slots": self._workers}
        pool = WorkerPool(self._cluster, group.placement, settings, _worker.serve_extra_worker, 1, **options)
        pool.call()
        self.groups[pool] = group
        return pool

    def close(self, group: Group) -> list[tuple[Task, Call]]:
        """Stops a group's workers, and returns the tasks that they may have started."""
        group.pool = None
        pools = [pool for pool, owner in self.groups.items() if owner is group]
        return [sent for pool in pools for sent in self.close_pool(pool)]

    def close_pool(self, pool: WorkerPool) -> list[tuple[Task, Call]]:
        pool.session.close()
        started = [sent for worker in list(pool.members) for sent in self.remove(pool, worker, True)]
        del self.groups[pool]
        return started

    def remove(self, pool: WorkerPool, worker: int, silent: bool) -> list[tuple[Task, Call]]:
        """Returns the tasks that a worker may have started. With silent, its last reports may be missing."""
        pool.members.discard(worker)
        pool.on_shift.discard(worker)
        pool.covering.discard(worker)
        self.groups[pool].pools.pop(worker, None)
        started = self._scheduler.started(worker)
        numbers = [number for number, (_, call) in self._tasks.sent.items() if call.worker == worker]
        taken = [sent for number in numbers if (sent := self._tasks.take(worker, number))]
        self._scheduler.left(worker, False)
        self._tasks.objects.forget(worker)
        for task in self._tasks.promised_by(worker):
            self._tasks.settle(task, failure(ObjectLostError("the worker that was to provide an object has exited")))
        return [sent for sent in taken if silent or sent[0] is started]
