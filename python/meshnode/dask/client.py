"""compute and persist, on workers that stay until the program exits."""

from __future__ import annotations

import functools
import multiprocessing.util
import os
import threading
import weakref
from collections.abc import Mapping
from typing import Any

import dask
from dask._task_spec import convert_legacy_graph
from dask.callbacks import local_callbacks
from dask.core import flatten
from dask.local import nested_get

from .._graph.tasks import Task
from .._wire.link import WorkQueue
from ..errors import MeshError
from . import options
from .callbacks import Callbacks
from .cluster import Cluster, Generation
from .computation import Computation, DividedDifferentlyError
from .graph import Plan
from .persisted import Partition, Persisted
from .steps import Key

# How often a graph is computed if the loss of a worker has made one of its shuffles inconsistent.
_MAX_ATTEMPTS = 3


class _Client:
    """The workers of this process. Computations from several threads take turns."""

    def __init__(self) -> None:
        self._lock = threading.RLock()
        self._computing = False
        self._cluster: Cluster | None = None
        self._finalizers = WorkQueue()
        multiprocessing.util.Finalize(None, self._stop, exitpriority=15)  # as a pool, before the private node

    def run(self, graph: Any, keys: Any, persist: bool, callbacks: Any, num_workers: int | None) -> Any:
        # Building the graph may itself compute something, such as the divisions of a sort.
        graph = convert_legacy_graph(dict(graph if isinstance(graph, Mapping) else graph.__dask_graph__()))
        wanted = list(dict.fromkeys(flatten(keys) if isinstance(keys, list) else [keys]))
        chosen = options.current(num_workers)
        with self._lock, local_callbacks(callbacks) as active:
            if self._computing:
                raise MeshError("a Dask callback must not start a computation on the mesh")
            hooks, failed = Callbacks(active, graph), True
            try:
                self._computing = True
                hooks.start()
                values = self._compute(convert_legacy_graph(graph), wanted, persist, hooks, chosen)
                failed = False
            finally:
                self._computing = False
                hooks.finish(failed)
        return nested_get(keys, values)

    def close(self) -> None:
        with self._lock:
            self._stop()

    def _compute(
        self, graph: dict[Key, Any], keys: list[Key], persist: bool, hooks: Callbacks, chosen: options.Options
    ) -> dict[Key, Any]:
        generation = Generation(chosen.settings.secrets)
        plan = Plan(graph, keys, generation)
        fetchers = {} if persist else {key: plan.fetcher(key) for key in keys}
        partitions = self._partitions(plan, keys) if persist else {}
        hooks.planned(plan)
        try:
            for _ in range(_MAX_ATTEMPTS):
                computation = self._attempt(plan, fetchers, partitions, hooks, chosen)
                failure = computation.failure
                if not isinstance(failure, DividedDifferentlyError) or failure.generation is not generation:
                    break
                for task in plan.tasks.values():  # no result of this graph is left, so all readers run again
                    task.step.division = None
        finally:
            generation.version = None  # its globals may include the persisted collections that keep it alive
        if failure is not None:
            raise failure
        if persist:
            return {key: Persisted(key, partition) for key, partition in partitions.items()}
        return {key: computation.values[task] for key, task in fetchers.items()}

    def _attempt(
        self,
        plan: Plan,
        fetchers: dict[Key, Task],
        partitions: dict[Key, Partition],
        hooks: Callbacks,
        chosen: options.Options,
    ) -> Computation:
        cluster = self._open(chosen)
        computation, reusable = Computation(cluster, hooks, lasting=bool(partitions)), False
        try:
            cluster.definitions = plan.generation.definitions
            for partition in (*plan.partitions.values(), *partitions.values()):
                cluster.scheduler.keep(partition.result)
            for earlier in {partition.result.producer.step.generation for partition in plan.partitions.values()}:
                cluster.files.allow(earlier.files)  # a partition may hold results of fsspec.open
            reusable = computation.run(fetchers.values(), (partition.result for partition in partitions.values()))
        finally:
            cluster.files.reset()
            cluster.program.report_stray_files()  # the workers stay, so their exit would be too late
            if not reusable:  # after Ctrl-C, this stops the tasks and drops a state that may be half updated
                self._stop()
        if computation.failure is not None:
            # The error's traceback keeps the new partitions alive, for example in a notebook.
            for partition in set(partitions.values()) - set(plan.partitions.values()):
                self._discard(partition.result.number)
        return computation

    def _partitions(self, plan: Plan, keys: list[Key]) -> dict[Key, Partition]:
        """Returns one partition for each result, even if several keys are aliases of it."""
        by_number = {partition.result.number: partition for partition in plan.partitions.values()}
        for key in keys:
            result = plan.results[key]
            if result.number not in by_number:
                partition = by_number[result.number] = Partition(result, compute)
                discard = functools.partial(self._discard, result.number)
                weakref.finalize(partition, self._finalizers.do, discard).atexit = False
        return {key: by_number[plan.results[key].number] for key in keys}

    def _discard(self, number: int) -> None:
        with self._lock:
            if self._cluster is not None:
                self._cluster.scheduler.discard(number)
                self._cluster.send_releases()

    def _open(self, chosen: options.Options) -> Cluster:
        if self._cluster is not None and (self._cluster.options != chosen or self._cluster.session.error is not None):
            self._stop()
        if self._cluster is None:
            self._cluster = Cluster(chosen)
        return self._cluster

    def _stop(self) -> None:
        cluster, self._cluster = self._cluster, None
        if cluster is not None:
            cluster.session.close()  # kills the workers


_clients: dict[int, _Client] = {}  # by process ID, because a fork needs its own workers


def _client() -> _Client:
    return _clients.get(os.getpid()) or _clients.setdefault(os.getpid(), _Client())


def compute(graph: Any, keys: Any, *, callbacks: Any = None, num_workers: int | None = None, **ignored: Any) -> Any:
    """Returns the values of keys. Dask also passes the keywords that are meant for its optimizers."""
    return _client().run(graph, keys, False, callbacks, num_workers)


def persist(collections: Any, **keywords: Any) -> Any:
    """Returns collections whose partitions are on the workers."""

    def schedule(graph: Any, keys: Any, *, callbacks: Any = None, num_workers: int | None = None, **_: Any) -> Any:
        return _client().run(graph, keys, True, callbacks, num_workers)

    return dask.persist(*collections, traverse=False, scheduler=schedule, **keywords)


def close() -> None:
    _client().close()
