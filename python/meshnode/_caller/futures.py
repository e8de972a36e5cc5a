"""Futures as the arguments of a call: directly, or as the items of a list, tuple or dict."""

from __future__ import annotations

import collections
import threading
from concurrent.futures import Future
from typing import TYPE_CHECKING, Any, Callable, NamedTuple, NoReturn

from .._pickling import messages, unpickling

if TYPE_CHECKING:  # a worker imports this module for run
    from .._pickling.definitions import Definitions
    from .._pickling.versions import Version

_CONTAINERS = (list, tuple, dict)

# The callbacks that this thread has yet to run, while it runs one.
_local = threading.local()


class _Result(NamedTuple):
    """Takes the place of a future in a pickled call."""

    position: int


class Deferred:
    """A call that waits for futures. It is pickled at once, with its arguments and the globals that it uses."""

    def __init__(self, definitions: Definitions, version: Version, func: Any, args: Any, kwds: Any) -> None:
        self.needed: list[Future[Any]] = []
        self.packed = definitions.pack((func, *_replace(args, kwds, Future, self._add)), version)
        self.version = version._replace(anchor=self.packed.prepared)  # for the call of run

    def arguments(self) -> tuple[Deferred, list[Any]]:
        """Returns those of run, or raises the exception of the first future that failed. All must be done."""
        return self, [future.result() for future in self.needed]

    def _add(self, future: Future[Any]) -> _Result:
        self.needed.append(future)
        return _Result(len(self.needed) - 1)


def run(call: Any, results: list[Any]) -> Any:
    """Runs a deferred call in a worker."""
    func, args, kwds = call
    args, kwds = _replace(args, kwds, _Result, lambda result: results[result.position])
    return func(*args, **kwds)


def any_among(args: tuple[Any, ...], kwds: dict[str, Any]) -> bool:
    """Reports whether the arguments have a future."""
    return any(_has(value, Future) for value in (*args, *kwds.values()))


def once(work: Callable[[], None]) -> Callable[[], None]:
    """Returns a function whose first call runs work."""
    pending = collections.deque([work])  # a future keeps its callbacks, which must not keep the arguments

    def run() -> None:
        try:
            first = pending.pop()
        except IndexError:
            return
        _run(first)

    return run


def when_done(call: Future[Any], needed: list[Future[Any]], work: Callable[[], None]) -> None:
    """Calls work when all needed futures are done, and when call is."""
    lacking = set(needed)

    def done(future: Future[Any]) -> None:
        lacking.discard(future)
        if future is call or not lacking:
            work()

    for future in (*lacking, call):
        future.add_done_callback(done)


def _run(work: Callable[[], None]) -> None:
    """Runs work without recursion, although a failure may pass along a chain of any length."""
    if (queue := getattr(_local, "queue", None)) is not None:
        queue.append(work)
        return
    queue = _local.queue = collections.deque([work])
    try:
        while queue:
            queue.popleft()()
    finally:
        _local.queue = None


def _has(value: Any, kind: type) -> bool:
    if type(value) not in _CONTAINERS:
        return type(value) is kind
    return kind in map(type, value.values() if type(value) is dict else value)


def _replace(args: Any, kwds: Any, kind: type, substitute: Callable[[Any], Any]) -> tuple[Any, dict[str, Any]]:
    """Returns the arguments with a substitute for each object of a type."""

    def item(value: Any) -> Any:
        return substitute(value) if type(value) is kind else value

    def argument(value: Any) -> Any:
        if type(value) not in _CONTAINERS or not _has(value, kind):
            return item(value)
        if type(value) is dict:
            return {key: item(part) for key, part in value.items()}
        return type(value)(map(item, value))

    return tuple(map(argument, args)), {name: argument(value) for name, value in kwds.items()}


def _reduce_deferred(packer: Any, call: Deferred) -> Any:
    packed = call.packed
    packer.held += [*packed.held, packed.prepared]
    packer.blobs += packed.blobs
    packer.here = packer.here or packed.here
    return unpickling.unpack, (packed.data,)


def _refuse(packer: Any, future: Future[Any]) -> NoReturn:
    raise TypeError("a future can be sent only as an argument of Executor.submit, or directly in a list, tuple or dict")


messages.resource_reducers[Deferred] = _reduce_deferred
messages.resource_reducers[Future] = _refuse
