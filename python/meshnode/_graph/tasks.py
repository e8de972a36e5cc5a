"""Tasks and their results, and what the program and its workers tell each other about them.

A task refers only to its inputs, so a result keeps its own lineage alive, and nothing else.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, NamedTuple

# The number of the program, which can hold results as a worker does.
PROGRAM = 0


class Task:
    """A unit of work. Its results are numbered consecutively, and the first number identifies it."""

    __slots__ = ("group", "inputs", "number", "outputs", "placement", "priority", "step")

    def __init__(self, outputs: range, inputs: tuple[Result, ...], priority: int, group: str, step: Any = None) -> None:
        self.number = outputs[0]
        self.outputs = outputs
        self.inputs = inputs
        self.priority = priority  # lower runs first
        self.group = group  # tasks of one group probably take equally long
        self.step = step  # what a worker runs, which the scheduler ignores
        self.placement: Any = None  # the Placement of the workers that can run it, if it is not the default one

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


class Order(NamedTuple):
    """Tells a worker to run a task."""

    number: int  # of the task and its first result
    inputs: list[Input]
    generation: int  # identifies the version of the program's globals that the task uses
    call: bytes  # a packed call
    values: Mapping[int, Any] = {}  # the inputs that are small enough to come with the order


class Report(NamedTuple):
    """Tells the program that a task has run."""

    number: int
    seconds: float
    sizes: list[int]  # of its results; empty if it has failed
    copies: list[int]  # the inputs that the worker has fetched and stored
    division: int = 0  # of its pieces
