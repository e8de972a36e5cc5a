"""The immutable description of tasks and their results.

A task refers only to its inputs, so a result keeps its own lineage alive, and nothing else.
"""

from __future__ import annotations

from typing import Any, NamedTuple


class Task:
    """A unit of work. Its results are numbered consecutively, and the first number identifies it."""

    __slots__ = ("group", "inputs", "number", "outputs", "priority", "step")

    def __init__(self, outputs: range, inputs: tuple[Result, ...], priority: int, group: str, step: Any = None) -> None:
        self.number = outputs[0]
        self.outputs = outputs
        self.inputs = inputs
        self.priority = priority  # lower runs first
        self.group = group  # tasks of one group probably take equally long
        self.step = step  # what a worker runs, which the scheduler ignores

    def result(self, index: int = 0) -> Result:
        return Result(self.outputs[index], self)


class Result(NamedTuple):
    """One output of a task."""

    number: int
    producer: Task


class Input(NamedTuple):
    """Tells a worker where to get one input of a task."""

    number: int
    holder: int
    keep: bool  # whether other tasks need it too, so that a fetched copy is worth storing
