"""Queue: a first-in, first-out queue that tasks and actors share.

An actor holds the items. It runs one call at a time, so no call may block. One that cannot proceed
returns a reference that becomes ready at the next change, and the caller then tries again.
"""

from __future__ import annotations

import collections
import operator
import queue
import time
from collections.abc import Iterable
from typing import Any, NoReturn

from .. import _remote, _session, _unsupported
from .._refs import ObjectRef, seal

__all__ = ["Empty", "Full", "Queue"]


class Empty(queue.Empty):
    """The queue has too few items."""


class Full(queue.Full):
    """The queue has too little room."""


class _Items:
    """The actor. put and take return a result and None, or else None and the reference to wait for."""

    def __init__(self, maxsize: int) -> None:
        self._maxsize = maxsize
        self._items: collections.deque[Any] = collections.deque()
        self._change: ObjectRef | None = None

    def size(self) -> int:
        return len(self._items)

    def put(self, item: Any) -> tuple[None, ObjectRef | None]:
        return self.extend([item])

    def extend(self, items: list[Any]) -> tuple[None, ObjectRef | None]:
        if 0 < self._maxsize < len(self._items) + len(items):
            return None, self._next_change()
        self._items += items
        self._announce()
        return None, None

    def take(self, count: int) -> tuple[list[Any] | None, ObjectRef | None]:
        if count > len(self._items):
            return None, self._next_change()
        self._announce()
        return [self._items.popleft() for _ in range(count)], None

    def _next_change(self) -> ObjectRef:
        if self._change is None:
            self._change = _session.client().promise()
        return self._change

    def _announce(self) -> None:
        if self._change is not None:
            _session.client().fulfill(self._change, *seal(None))
            self._change = None


class Queue:
    """Has the methods of queue.Queue, except task_done and join. It can be passed to tasks and actors.

    With a positive maxsize, put waits while the queue has that many items. A task gives up its slot while it
    waits. actor_options are those of the actor that holds the items, which cannot be durable.
    """

    def __init__(self, maxsize: int = 0, actor_options: dict[str, Any] | None = None) -> None:
        options = {name: value for name, value in (actor_options or {}).items() if name != "max_concurrency"}
        if options.get("lifetime") == "detached":
            _unsupported.refuse('lifetime="detached" for a Queue')
        self.maxsize = maxsize
        self.actor: Any = _remote.decorate(_Items, options).remote(maxsize)

    def __len__(self) -> int:
        return self.size()

    def size(self) -> int:
        return int(_get(self.actor.size.remote()))

    def qsize(self) -> int:
        return self.size()

    def empty(self) -> bool:
        return self.size() == 0

    def full(self) -> bool:
        return 0 < self.maxsize <= self.size()

    def put(self, item: Any, block: bool = True, timeout: float | None = None) -> None:
        """Adds an item, or the value of a reference. It raises Full if there is no room within the timeout."""
        _repeat(self.actor.put, item, timeout if block else 0, Full())

    def get(self, block: bool = True, timeout: float | None = None) -> Any:
        """Removes and returns the oldest item. It raises Empty if no item arrives within the timeout."""
        return _repeat(self.actor.take, 1, timeout if block else 0, Empty())[0]

    def put_nowait(self, item: Any) -> None:
        self.put(item, block=False)

    def get_nowait(self) -> Any:
        return self.get(block=False)

    def put_nowait_batch(self, items: Iterable[Any]) -> None:
        """Adds all items, or none and raises Full."""
        batch = list(items)
        _repeat(self.actor.extend, batch, 0, Full(f"the queue has no room for {len(batch):,} items"))

    def get_nowait_batch(self, num_items: int) -> list[Any]:
        """Removes and returns that many items, or none and raises Empty."""
        if operator.index(num_items) < 0:
            raise ValueError(f"num_items must not be negative, but is {num_items}")
        return list(_repeat(self.actor.take, num_items, 0, Empty(f"the queue has fewer than {num_items:,} items")))

    def put_async(self, *args: Any, **kwargs: Any) -> NoReturn:
        _unsupported.refuse("await")

    get_async = put_async

    def shutdown(self, force: bool = False, grace_period_s: float = 5) -> None:
        """Stops the actor, so that all calls raise RayActorError. Without force, it first answers earlier calls."""
        if self.actor is None:
            return
        if not force:
            _session.client().wait([self.actor.size.remote()], 1, grace_period_s)
        _remote.kill(self.actor, no_restart=True)
        self.actor = None


def _get(ref: ObjectRef) -> Any:
    return _session.client().get([ref], None)[0]


def _repeat(method: Any, argument: Any, timeout: float | None, expired: Exception) -> Any:
    """Calls a method of the actor until it has a result."""
    if timeout is not None and timeout < 0:
        raise ValueError(f"timeout must not be negative, but is {timeout}")
    deadline = None if timeout is None else time.monotonic() + timeout
    while True:
        result, change = _get(method.remote(argument))
        if change is None:
            return result
        left = None if deadline is None else deadline - time.monotonic()
        if (left is not None and left <= 0) or not _session.client().wait([change], 1, left):
            raise expired
