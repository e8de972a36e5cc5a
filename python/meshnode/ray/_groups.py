"""The workers of a runtime: a group for each kind of task, and one for each actor."""

from __future__ import annotations

import json
import weakref
from typing import Any

from .._graph.cluster import WorkerPool
from .._graph.placement import Placement
from .._graph.tasks import Task
from .._system.output import report_once
from ._messages import Submission
from ._objects import Object
from ._refs import Sealed

# How long tasks wait for a worker before the user is told.
STARVED_SECONDS = 15


class Group:
    """The workers for the tasks with the same needs. Its session opens when it has tasks."""

    def __init__(self, placement: Placement, submission: Submission) -> None:
        self.placement, self.reserve, self.here = placement, json.loads(submission.reserve), submission.here
        self.pool: WorkerPool | None = None
        self.pools: dict[int, WorkerPool] = {}  # of each worker that has joined, including the extra workers
        self.submitted = self.done = 0
        self.name = submission.name
        self.starved = 0  # for how many seconds it has waited for a worker

    def counts(self, pool: WorkerPool) -> tuple[int, int]:
        """Returns the progress, and tells the user of a long wait. Another thread calls it every second."""
        self.starved = self.starved + 1 if pool.shifts and not pool.on_shift else 0
        if self.starved == STARVED_SECONDS:
            report_once(("starved", self.name), f"{self.name} waits for a free slot or resources: see meshnode top")
        return self.done, self.submitted


class Actor(Group):
    """A group of one worker, which first serves the placement of the constructor, and then that of the calls.

    The scheduler orders the calls. Those that are ready run in the order of their submission, and a call
    that may have to wait for an argument puts a gate, as a further input, before its caller's later ones.
    """

    def __init__(self, creation: Submission, restarts: int) -> None:
        super().__init__(Placement(lambda task: {}), creation)  # a call must not overtake because its input is near
        self.birth, self.creation = Placement(lambda task: {}), creation
        self.restarts = restarts  # that are left; negative for any number
        self.arguments: list[Object] = []  # of the constructor
        self.handle: weakref.ref[Object] | None = None  # the actor ends with this object
        self.description: Any = None  # what get_actor needs
        self.gates: dict[int, Object] = {}  # the latest of each calling process
        self.death: Sealed | None = None  # the error for all further calls


class Call:
    """The step of a task that a worker runs. The step of a task that the program settles is its value."""

    __slots__ = (
        "children",
        "data",
        "depth",
        "group",
        "held",
        "lineage",
        "name",
        "objects",
        "retries",
        "size",
        "worker",
    )

    def __init__(self, submission: Submission, group: Group, objects: list[Object], parent: Call | None) -> None:
        self.name, self.retries, self.group = submission.name, submission.retries, group
        self.data: bytes = submission.data
        self.held: Any = submission.held
        self.objects = objects  # that it needs, starting with its inputs
        self.depth: int = parent.depth + 1 if parent else 0
        self.size = len(submission.data) + submission.blob_bytes
        self.lineage = 0  # the bytes that it and the tasks before it keep in order to run again
        self.children: list[Task] = []
        self.worker: int | None = None  # to which it has been sent
