"""The program's connection to its Dask workers."""

from __future__ import annotations

import functools
import itertools
import weakref
from typing import Any

from .._graph import cluster
from .._pickling import versions
from .._pickling.definitions import Definitions
from .._wire.link import Link
from ..errors import MeshError
from . import executor, local_files, locks, named_files
from .file_server import FileServer
from .options import Options
from .persisted import Persisted
from .reruns import Reruns

_generations: weakref.WeakValueDictionary[int, Generation] = weakref.WeakValueDictionary()
_generation_numbers = itertools.count(1)


class Generation:
    """The program's globals as one computation saw them. Persisted results keep theirs for recomputation."""

    def __init__(self, secrets: tuple[str, ...]) -> None:
        self.number = next(_generation_numbers)
        self.found: list[Any] = []  # the filesystems and files that pickling has met, until the caller clears it
        reducer = functools.partial(_reduce, self.found, {})
        self.definitions = Definitions(reducer=reducer, replace=True, apart=True, secrets=secrets)
        self.version: versions.Version | None = versions.current()
        self.reruns = Reruns()
        self.files: set[named_files.Named] = set()  # that its tasks and globals name
        _generations[self.number] = self


class Cluster(cluster.Cluster):
    """A cluster of one pool. Computation handles its events."""

    def __init__(self, options: Options) -> None:
        super().__init__()
        self.options = options
        self.files = FileServer()
        self.definitions = Definitions()  # answers a worker that asks for a global by name
        requests: dict[str, Any] = {
            **self.files.requests,
            "bundle": functools.partial(_find, Definitions.bundle),
            "snapshot": functools.partial(_find, Definitions.snapshot),
            "define": lambda link, names: self.definitions.define(names),
        }
        settings = options.settings._replace(requests=requests)
        self.pool = cluster.WorkerPool(self, self.scheduler.placement, settings, executor.shift, options.workers)
        self.program, self.session = self.pool.program, self.pool.session


def _reduce(found: list[Any], spanning: dict[str, locks.SpanningLock], packer: Any, obj: Any) -> Any:
    if type(obj) is Persisted:  # fetching its value would wait for the computation that is pickling it
        raise TypeError("a task's function cannot refer to a persisted collection: pass it as an argument")
    if named_files.is_relevant(obj):
        found.append(obj)
    reduced = locks.reduce(spanning, obj)
    return local_files.reduce(packer, obj) if reduced is NotImplemented else reduced


def _find(get: Any, link: Link, *args: int) -> Any:
    for reference in _generations.valuerefs():  # a copy, since another thread adds to it
        if (generation := reference()) is not None and (found := get(generation.definitions, *args)) is not None:
            return found
    raise MeshError("the computation of this task has ended")
