"""Calls Dask's callbacks, such as ProgressBar and Profiler, with the state that its own schedulers keep."""

from __future__ import annotations

import sys
from collections.abc import Iterable
from typing import Any

from dask.callbacks import normalize_callback

from .graph import Plan
from .steps import Key

_START, _START_STATE, _PRETASK, _POSTTASK, _FINISH = range(5)


class Remote:
    """What a callback receives in place of a result that stays on a worker."""

    def __init__(self, nbytes: int) -> None:
        self.nbytes = nbytes

    def __sizeof__(self) -> int:
        return self.nbytes


class Callbacks:
    """The callbacks of one graph. They see each of its tasks start and finish once, even if it is recomputed."""

    def __init__(self, callbacks: Iterable[Any], graph: dict[Key, Any]) -> None:
        self._callbacks = [normalize_callback(callback) for callback in callbacks]
        self._started: list[Any] = []
        self._graph = graph
        self._state: dict[str, Any] = {}
        cache = getattr(sys.modules.get("dask.cache"), "Cache", ())
        if any(isinstance(getattr(callback[_POSTTASK], "__self__", None), cache) for callback in self._callbacks):
            raise NotImplementedError("dask.cache.Cache cannot see results that stay on the workers: use persist")

    def start(self) -> None:
        for callback in self._callbacks:
            if callback[_START]:
                callback[_START](self._graph)
            self._started.append(callback)

    def planned(self, plan: Plan) -> None:
        if not self._started:
            return
        dependents: dict[Key, set[Key]] = {key: set() for key in self._graph}
        for key, node in self._graph.items():
            for dependency in node.dependencies:
                dependents.setdefault(dependency, set()).add(key)
        self._state.update(
            dependencies={key: set(node.dependencies) for key, node in self._graph.items()},
            dependents=dependents,
            waiting={key: set(self._graph[key].dependencies) for key in plan.tasks if key in self._graph},
            waiting_data={key: set(users) for key, users in dependents.items()},
            cache={},
            ready=[],
            running=set(),
            finished=set(),
            released=set(),
        )
        self._call(_START_STATE, self._graph, self._state)

    def sent(self, key: Key) -> None:
        if self._started and key in self._state["waiting"]:
            self._state["running"].add(key)
            del self._state["waiting"][key]
            self._call(_PRETASK, key, self._graph, self._state)

    def finished(self, key: Key, value: Any, worker: str) -> None:
        if self._started and key in self._state["running"]:
            self._state["finished"].add(key)
            self._state["running"].remove(key)
            for dependency in self._state["dependencies"][key]:
                self._state["waiting_data"][dependency].discard(key)
                if not self._state["waiting_data"][dependency]:
                    self._state["released"].add(dependency)
            self._call(_POSTTASK, key, value, self._graph, self._state, worker)

    def finish(self, failed: bool) -> None:
        self._call(_FINISH, self._graph, self._state, failed)

    def _call(self, hook: int, *args: Any) -> None:
        for callback in self._started:
            if callback[hook]:
                callback[hook](*args)
