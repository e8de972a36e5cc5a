"""Turns a Dask graph into tasks."""

from __future__ import annotations

import itertools
from collections.abc import Iterable, Mapping
from typing import Any

from dask._task_spec import Alias
from dask.order import order
from dask.utils import key_split

from .._graph.tasks import Result, Task
from .._pickling.definitions import Packed
from . import shuffles
from .named_files import Named
from .persisted import Partition, Persisted
from .steps import Key, Step

# Results are numbered once per process, because persisted ones outlive their graphs.
_numbers = itertools.count(1)
_NUMBERS_PER_GRAPH = 1 << 40


class Work:
    """What a worker needs to run a task."""

    __slots__ = ("division", "files", "generation", "key", "packed", "sent", "step")

    def __init__(self, key: Key, step: Step, generation: Any) -> None:
        self.key = key
        self.step: Step | None = step  # None once it has been packed for good
        self.generation = generation
        self.packed: Packed | None = None
        self.files: frozenset[Named] = frozenset()  # known once it has been packed
        self.sent = False
        self.division: int | None = None  # that its first run reported


class Plan:
    """The tasks that compute some keys of a graph. generation is stored in the work of each."""

    def __init__(self, graph: Mapping[Key, Any], keys: Iterable[Key], generation: Any) -> None:
        self.tasks: dict[Key, Task] = {}
        self.results: dict[Key, Result] = {}
        self.partitions: dict[Key, Partition] = {}  # the keys that earlier graphs have persisted
        self.generation = generation
        self._next = next(_numbers) * _NUMBERS_PER_GRAPH
        keys = list(keys)
        graph = _cull(graph, keys)
        priorities = order(graph)  # it also refuses a cycle
        steps = {key: Step(node, tuple(node.dependencies)) for key, node in graph.items()}
        producers = shuffles.rewrite(steps, priorities)
        stack = keys
        while stack:
            key = stack[-1]
            key = producers.get(key, key)
            if key in self.results:
                stack.pop()
            elif lacking := [other for other in steps[key].inputs if other not in self.results]:
                stack += lacking
            else:
                self._add(key, steps[key], priorities[key])

    def fetcher(self, key: Key) -> Task:
        """Returns a task whose value is that of a key, even if an earlier graph has computed it."""
        if key not in self.partitions:
            return self.results[key].producer
        if key not in self.tasks:
            self.tasks[key] = self._task(key, Step(Alias(key), (key,)), 0)
        return self.tasks[key]

    def _add(self, key: Key, step: Step, priority: int) -> None:
        if isinstance(step.run, Persisted):
            self.partitions[key] = step.run.partition
            self.results[key] = step.run.partition.result
        elif isinstance(step.run, Alias):
            self.results[key] = self.results[step.run.target]
            if step.run.target in self.partitions:
                self.partitions[key] = self.partitions[step.run.target]
        else:
            task = self.tasks[key] = self._task(key, step, priority)
            for index, output in enumerate((key, *step.pieces)):
                self.results[output] = task.result(index)

    def _task(self, key: Key, step: Step, priority: int) -> Task:
        outputs = range(self._next, self._next + 1 + len(step.pieces))
        self._next = outputs.stop
        inputs = tuple(self.results[other] for other in step.inputs)
        group = key_split(key[0] if isinstance(key, tuple) and key else key)
        return Task(outputs, inputs, priority, group, Work(key, step, self.generation))


def _cull(graph: Mapping[Key, Any], keys: list[Key]) -> dict[Key, Any]:
    """Returns the part of a graph that keys depend on."""
    needed, stack = {}, list(keys)
    while stack:
        key = stack.pop()
        if key not in needed:
            if key not in graph:
                raise KeyError(f"the Dask graph has no key {key!r}: was it persisted with another scheduler?")
            needed[key] = graph[key]
            stack += needed[key].dependencies
    return needed
