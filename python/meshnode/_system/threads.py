"""Runs a few calls at once. concurrent.futures is slow to import, and its threads delay an interrupted program."""

from __future__ import annotations

import collections
import contextvars
import queue
import threading
from collections.abc import Iterator, Sequence
from typing import Any, Callable, TypeVar

T = TypeVar("T")
R = TypeVar("R")

# Enough to keep a disk, a link and a few cores busy.
_THREADS = 4


def concurrently(function: Callable[[T], R], items: Sequence[T]) -> Iterator[R]:
    """Is like map, in several threads. Calls start in order, until one fails or the iteration ends."""
    outcomes: list[queue.SimpleQueue[tuple[bool, Any]]] = [queue.SimpleQueue() for _ in items]
    waiting = collections.deque(zip(items, outcomes))

    def work() -> None:
        while True:
            try:
                item, outcome = waiting.popleft()
            except IndexError:
                return
            try:
                outcome.put((True, function(item)))
            except BaseException as e:
                waiting.clear()  # the iteration ends at this item, and all earlier ones have started
                outcome.put((False, e))

    for _ in items[:_THREADS]:
        try:
            threading.Thread(target=contextvars.copy_context().run, args=(work,), daemon=True).start()
        except RuntimeError:  # Python 3.12 starts no thread while the program exits
            work()
    try:
        for outcome in outcomes:
            succeeded, value = outcome.get()
            if not succeeded:
                raise value
            yield value
    finally:
        waiting.clear()
