"""Replaces Dask's disk shuffles, which are wrong on machines that share no disk.

In such a shuffle, writer tasks append to a partd store on the local disk, and reader tasks get one
part each after a barrier. Here both still run Dask's code, but get an exchange in place of the
store. What a writer appends becomes pieces, which are ordinary results, and a reader depends on its
pieces instead of the barrier. Pieces therefore spill, move and are recomputed like other results.
"""

from __future__ import annotations

import functools
import math
from collections.abc import Iterator
from typing import Any, Callable, NamedTuple

from dask._task_spec import Alias, GraphNode, Task, TaskRef

from ..errors import MeshError
from .exchanges import FrameExchange, ListExchange, append_frame
from .steps import USE_TASK_SHUFFLE, Key, Outputs, Step

# A shuffle with more pairs of a writer and a reader goes through relays, so that the number of
# pieces grows with n * sqrt(n) instead of n * n.
MAX_DIRECT = 1 << 14

# Dask's functions. A reader's second argument is its part, and its last one is the barrier.
_BAG_WRITER = "dask.bag.core", "partition"
_FRAME_WRITER = "dask.dataframe.dask_expr._shuffle", "_shuffle_group"
_READERS = ("dask.bag.core", "collect"), ("dask.dataframe.shuffle", "collect")


class Piece(NamedTuple):
    """The key of a piece, or with a negative bundle that of a relay."""

    name: str
    store: Key
    source: int
    bundle: int


class _Exchanging(NamedTuple):
    """Runs a step with an exchange as the value of the store's key."""

    step: Step | None  # None for a relay
    open_exchange: Callable[[list[Any]], Any]
    store: Key
    barriers: list[Key]
    incoming: list[Key]
    bundles: list[list[int]]

    def run(self, values: dict[Key, Any]) -> Any:
        exchange = self.open_exchange([values.pop(key) for key in self.incoming])
        outputs = [None]
        if self.step is not None:
            value = self.step.run({**values, **dict.fromkeys(self.barriers), self.store: exchange})
            outputs = value if self.step.pieces else [value]
        outputs = [None if output is exchange else output for output in outputs] + exchange.split(self.bundles)
        if len(outputs) == 1:
            return outputs[0]
        return Outputs(outputs, exchange.division ^ (value.division if self.step and self.step.pieces else 0))


class _Shuffle:
    """Rewrites the steps that use one store."""

    def __init__(self, store: Key, steps: dict[Key, Step], priorities: dict[Key, int], producers: dict[Key, Key]):
        self._store = store
        self._steps = steps
        self._priorities = priorities
        self._producers = producers
        self._open_exchange: Callable[[list[Any]], Any] = ListExchange
        self._writers: list[Key] = []
        self._readers: dict[Key, list[int]] = {}
        self._barriers: dict[Key, None] = {}

    def add_user(self, key: Key, node: Any) -> None:
        """Records what a task does with the store. Dask may have fused it with other tasks."""
        writes = False
        for call in _calls(node):
            if any(_target(argument) == self._store for argument in call.args):
                name = getattr(call.func, "__module__", ""), getattr(call.func, "__name__", "")
                writes = writes or name in (_BAG_WRITER, _FRAME_WRITER)
                if name == _FRAME_WRITER:
                    self._open_exchange = functools.partial(FrameExchange, call.args[1])
                    if call is node:
                        self._steps[key] = self._steps[key]._replace(run=Task(key, append_frame, *call.args))
                if name in _READERS:
                    self._readers.setdefault(key, []).append(int(call.args[1]))
                    self._barriers[_target(call.args[-1])] = None
        if key in self._readers:
            return  # if it writes too, it contains the barrier, and so is the only reader
        if not writes:
            raise MeshError(f"the task {key!r} uses a store on its local disk: {USE_TASK_SHUFFLE}")
        self._writers.append(key)

    def rewrite(self) -> None:
        sources = sorted(self._writers, key=_partition_index)
        parts = sorted({part for parts in self._readers.values() for part in parts})
        if len(sources) * len(parts) <= MAX_DIRECT:
            pieces = self._scatter("piece", [(key, []) for key in sources], [[part] for part in parts])
        else:
            pieces = self._relay(sources, parts)
        by_part = dict(zip(parts, pieces))
        for key, wanted in self._readers.items():
            self._wrap(key, [piece for part in dict.fromkeys(wanted) for piece in by_part[part]], [], [])

    def _relay(self, sources: list[Key], parts: list[int]) -> list[list[Key]]:
        """Connects writers to relays, each of which regroups a range of parts from a range of writers."""
        bundles, pieces = _ranges(parts), []
        priority = min(self._priorities[key] for key in self._readers)
        for index, bundled in enumerate(self._scatter("bundle", [(key, []) for key in sources], bundles)):
            relays: list[tuple[Key, list[Key]]] = [
                (Piece("relay", self._store, number, -1 - index), incoming)
                for number, incoming in enumerate(_ranges(bundled))
            ]
            self._priorities.update((key, priority) for key, _ in relays)
            pieces += self._scatter(f"piece-{index}", relays, [[part] for part in bundles[index]])
        return pieces

    def _scatter(self, name: str, sources: list[tuple[Key, list[Key]]], bundles: list[list[int]]) -> list[list[Key]]:
        """Makes each source, given with its incoming pieces, produce every bundle. Returns the pieces by bundle."""
        pieces: list[list[Key]] = [
            [Piece(name, self._store, source, index) for source in range(len(sources))] for index in range(len(bundles))
        ]
        for source, (key, incoming) in enumerate(sources):
            self._wrap(key, incoming, bundles, [column[source] for column in pieces])
        return pieces

    def _wrap(self, key: Key, incoming: list[Key], bundles: list[list[int]], outgoing: list[Key]) -> None:
        step = self._steps.get(key)
        inputs, pieces = (step.inputs, step.pieces) if step else ((), ())
        barriers = [other for other in inputs if other in self._barriers]
        kept = [other for other in inputs if other != self._store and other not in self._barriers]
        run = _Exchanging(step, self._open_exchange, self._store, barriers, incoming, bundles).run
        self._steps[key] = Step(run, (*kept, *incoming), (*pieces, *outgoing))
        self._producers.update(dict.fromkeys(outgoing, key))


def rewrite(steps: dict[Key, Step], priorities: dict[Key, int]) -> dict[Key, Key]:
    """Rewrites the disk shuffles among steps, and returns the key of the step that produces each piece."""
    if any(type(step.run).__name__ == "P2PBarrierTask" for step in steps.values()):
        raise NotImplementedError(
            'the method "p2p" needs a cluster of distributed: use the default, or "tasks". '
            "To run distributed itself on the mesh, see docs/recipes/dask.md"
        )
    producers: dict[Key, Key] = {}
    shuffles = {key: _Shuffle(key, steps, priorities, producers) for key, step in steps.items() if _is_store(step)}
    for key, step in steps.items() if shuffles else ():
        for other in step.inputs:
            if other in shuffles:
                shuffles[other].add_user(key, step.run)
    for shuffle in shuffles.values():
        shuffle.rewrite()
    return producers


def _is_store(step: Step) -> bool:
    if step.inputs or not isinstance(step.run, Task):
        return False
    create = step.run.func
    create = create.func if isinstance(create, functools.partial) else create
    module = str(getattr(create, "__module__", ""))
    return module.partition(".")[0] == "partd" or type(create).__name__ == "maybe_buffered_partd"


def _calls(node: Any) -> Iterator[Task]:
    """Yields a task and those that are nested or fused in it."""
    if isinstance(node, Task):
        yield node
        for inner in node.args[0].values() if node.has_subgraph() else node.args:
            if isinstance(inner, GraphNode):
                yield from _calls(inner)


def _target(argument: Any) -> Any:
    if isinstance(argument, Alias):
        return argument.target
    return argument.key if isinstance(argument, TaskRef) else None


def _partition_index(key: Key) -> int:
    """Orders writers, so that rows keep their order within a part."""
    return key[-1] if isinstance(key, tuple) and isinstance(key[-1], int) else 0


def _ranges(items: list[Any]) -> list[list[Any]]:
    """Cuts n items into about sqrt(n) lists."""
    size = math.isqrt(len(items))
    return [items[start : start + size] for start in range(0, len(items), size)]
