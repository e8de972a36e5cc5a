"""Futures as the arguments of a call: directly, or as the items of a list, tuple or dict."""

from __future__ import annotations

import collections
import threading
from concurrent.futures import Future
from typing import Any, Callable, NoReturn

from .._pickling import messages

_CONTAINERS = (list, tuple, dict)

# The callbacks that this thread has yet to run, while it runs one.
_local = threading.local()


def among(args: tuple[Any, ...], kwds: dict[str, Any]) -> list[Future[Any]]:
    """Returns the futures in the arguments."""
    return [future for value in (*args, *kwds.values()) for future in _within(value)]


def resolve(args: tuple[Any, ...], kwds: dict[str, Any]) -> tuple[tuple[Any, ...], dict[str, Any]]:
    """Replaces the futures in the arguments, which must be done, or raises the exception of the first that failed."""
    return tuple(map(_resolved, args)), {name: _resolved(value) for name, value in kwds.items()}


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


def _within(value: Any) -> list[Future[Any]]:
    if type(value) not in _CONTAINERS:
        return [value] if type(value) is Future else []
    items = value.values() if type(value) is dict else value
    return [item for item in items if type(item) is Future] if Future in map(type, items) else []


def _resolved(value: Any) -> Any:
    def result(item: Any) -> Any:
        return item.result() if type(item) is Future else item

    if type(value) not in _CONTAINERS or not _within(value):
        return result(value)
    return (
        {key: result(item) for key, item in value.items()} if type(value) is dict else type(value)(map(result, value))
    )


def _refuse(packer: Any, future: Future[Any]) -> NoReturn:
    raise TypeError("a future can be sent only as an argument of Executor.submit, or directly in a list, tuple or dict")


messages.carriers[Future] = _refuse
