"""ActorPool: spreads calls over a fixed set of actors."""

from __future__ import annotations

import collections
from collections.abc import Iterable, Iterator
from typing import Any, Callable

from .. import _remote, _session
from .._refs import ObjectRef
from ..exceptions import RayActorError

# Receives an actor and a value, and calls a method.
Submit = Callable[[Any, Any], ObjectRef]


class ActorPool:
    """Gives each value to an idle actor. It is not safe for concurrent use.

    An actor that has died leaves the pool with its first error, unless it is the last one.
    For example, ActorPool(actors).map(lambda actor, x: actor.predict.remote(x), batches) yields the results.
    """

    def __init__(self, actors: Iterable[Any]) -> None:
        self._idle = collections.deque(actors)
        self._queued: collections.deque[tuple[Submit, Any]] = collections.deque()
        self._running: dict[ObjectRef, Any] = {}  # with their actors
        self._results: collections.OrderedDict[ObjectRef, None] = collections.OrderedDict()  # not yet returned

    def map(self, fn: Submit, values: Iterable[Any]) -> Iterator[Any]:
        """Submits all values, and yields the results in order. Earlier results are discarded."""
        return self._map(fn, values, self.get_next)

    def map_unordered(self, fn: Submit, values: Iterable[Any]) -> Iterator[Any]:
        """Is like map, but yields each result when it is ready."""
        return self._map(fn, values, self.get_next_unordered)

    def submit(self, fn: Submit, value: Any) -> None:
        self._queued.append((fn, value))
        self._start()

    def has_next(self) -> bool:
        return bool(self._results or self._queued)

    def get_next(self, timeout: float | None = None, ignore_if_timedout: bool = False) -> Any:
        """Returns the result of the earliest submission. With ignore_if_timedout, a timeout discards it."""
        first = next(iter(self._pending()))
        if not self._wait([first], timeout):
            if ignore_if_timedout:
                del self._results[first]
            raise TimeoutError(f"no result is ready after {timeout} seconds")
        return self._take(first)

    def get_next_unordered(self, timeout: float | None = None, ignore_if_timedout: bool = False) -> Any:
        """Returns any result that is ready."""
        if not (ready := self._wait(list(self._pending()), timeout)):
            raise TimeoutError(f"no result is ready after {timeout} seconds")
        return self._take(ready[0])

    def has_free(self) -> bool:
        return bool(self._idle) and not self._queued

    def pop_idle(self) -> Any:
        """Removes an idle actor from the pool and returns it, or returns None."""
        return self._idle.pop() if self.has_free() else None

    def push(self, actor: Any) -> None:
        if actor in self._idle or actor in self._running.values():
            raise ValueError("the actor is in the pool already")
        self._idle.append(actor)
        self._start()

    def _map(self, fn: Submit, values: Iterable[Any], take: Callable[[], Any]) -> Iterator[Any]:
        self._results.clear()
        self._queued.clear()
        for value in values:
            self.submit(fn, value)
        return (take() for _ in iter(self.has_next, False))

    def _pending(self) -> Iterable[ObjectRef]:
        while self._queued and self._running and not self._results:  # discarded calls occupy all actors
            self._wait(list(self._running), None)
        if not self._results:
            raise ValueError("the pool has no actors") if self._queued else StopIteration("no more results")
        return self._results

    def _wait(self, refs: list[ObjectRef], timeout: float | None) -> list[ObjectRef]:
        """Returns those that are ready. The actors of discarded calls among them get further values."""
        ready = _session.client().wait(refs, 1, timeout)
        self._idle += [self._running.pop(ref) for ref in ready if ref not in self._results]
        self._start()
        return [ref for ref in refs if ref in ready]

    def _take(self, ref: ObjectRef) -> Any:
        del self._results[ref]
        actor, leaves = self._running.pop(ref), False
        try:
            return _session.client().get([ref], None)[0]
        except RayActorError:
            has_others = bool(self._idle or self._running)
            leaves = has_others and isinstance(actor, _remote.ActorHandle) and _remote.is_dead(actor)
            raise
        finally:
            if not leaves:
                self._idle.append(actor)
            self._start()

    def _start(self) -> None:
        while self._idle and self._queued:
            fn, value = self._queued.popleft()
            ref = fn(self._idle[0], value)
            self._running[ref], self._results[ref] = self._idle.popleft(), None
