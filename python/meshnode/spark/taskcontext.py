"""The state of the task that a worker is running."""

from __future__ import annotations

from typing import Any, Callable

_current: TaskContext | None = None


class TaskContext:
    """Describes the running task. The methods are PySpark's, and the attributes are this package's own."""

    def __init__(
        self,
        header: dict[str, Any],
        memory: int,
        directory: str,
        broadcast: Callable[[str], Any],
        data: dict[str, str] | None = None,
    ) -> None:
        self.index: int = header["index"]
        self.tasks: int = header["tasks"]
        self.slots: int = header["slots"]  # of the node
        self.memory = memory  # the bytes that one operation may hold before it spills
        self.directory = directory
        self.broadcast = broadcast  # returns the value with an ID
        self.data = data or {}  # the CID of each file of the driver that the job reads in place, by path
        self.updates: dict[str, Any] = {}  # what the task has added to each accumulator
        self.spilled = False
        self._stage = int(header["variables"]["MESHNODE_TASK"].partition("/")[0])

    @classmethod
    def get(cls) -> TaskContext | None:
        """Returns the running task, or None in the driver."""
        return _current

    def partitionId(self) -> int:
        return self.index

    def numPartitions(self) -> int:
        return self.tasks

    def stageId(self) -> int:
        return self._stage

    def attemptNumber(self) -> int:
        raise NotImplementedError("a task does not know its attempt, because all runs of it must be interchangeable")

    taskAttemptId = attemptNumber


def current() -> TaskContext:
    if _current is None:
        raise RuntimeError("no task is running in this process")
    return _current


def enter(task: TaskContext | None) -> None:
    global _current
    _current = task
