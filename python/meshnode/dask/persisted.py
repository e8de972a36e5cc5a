"""The graph nodes that stand for persisted partitions."""

from __future__ import annotations

import os
from typing import Any, Callable

from dask._task_spec import DataNode, GraphNode

from .._graph.tasks import Result
from .steps import Key


class Partition:
    """A result that the workers keep as long as this object is alive. compute is the scheduler."""

    def __init__(self, result: Result, compute: Callable[..., Any]) -> None:
        self.result = result
        self.compute = compute
        self.token = os.urandom(16).hex()


class Persisted(GraphNode):  # type: ignore[misc]
    """A partition in a graph. Other schedulers, and pickle, get its value from the mesh."""

    def __init__(self, key: Any, partition: Partition) -> None:
        self.key = key
        self.partition = partition
        self._dependencies: frozenset[Key] = frozenset()

    @property
    def block_fusion(self) -> bool:
        return True  # the scheduler would not find it inside another task

    def copy(self) -> Persisted:
        return Persisted(self.key, self.partition)

    def substitute(self, subs: Any, key: Key = None) -> Persisted:
        return Persisted(self.key if key is None else key, self.partition)

    def __call__(self, values: Any = ()) -> Any:
        return self.partition.compute({"partition": self}, "partition", callbacks=())

    def result(self) -> Any:
        """Returns the value, as a future of dask.distributed does. Dask's assert_eq calls it."""
        return self()

    def __reduce__(self) -> Any:
        return DataNode, (self.key, self())

    def __dask_tokenize__(self) -> str:
        return self.partition.token

    def __repr__(self) -> str:
        return f"Persisted({self.key!r})"
