"""Queues between processes on any machines.

The process that created a queue stores its items as pickled bytes. Unlike in multiprocessing, put
raises if an item cannot be pickled, and lambdas can be items.
"""

from __future__ import annotations

import collections
import contextlib
import pickle
import queue
import sys
import types
from typing import Any

from ._pickling import messages
from ._sync import shares
from ._sync.hosted import WAIT, ExpiredError, Hosted, Request, descends
from ._wire.link import LinkClosedError


class _Items(Hosted):
    def __init__(self, maxsize: int) -> None:
        super().__init__()
        self._maxsize = maxsize
        self._items: collections.deque[bytes] = collections.deque()
        self._unfinished = 0
        self._is_shut_down = False
        # Items on their way to a reader that had been waiting, by its name and request number. Its
        # machine may have failed during the wait, so they are kept until it confirms them.
        self._unconfirmed: dict[tuple[str, int], bytes] = {}

    def do_put(self, request: Request, item: bytes) -> Any:
        self._check_open()
        if 0 < self._maxsize <= len(self._items):
            return WAIT
        self._items.append(item)
        self._unfinished += 1
        return None

    def do_get(self, request: Request) -> Any:
        """Returns the next item, and the number with which the reader must confirm it, or 0."""
        if not self._items:
            self._check_open()
            request.state = WAIT
            return WAIT
        item = self._items.popleft()
        if request.state is not WAIT or request.client == shares.name:
            return item, 0
        self._unconfirmed[request.client, request.number] = item
        return item, request.number

    def do_confirm(self, request: Request, number: int) -> None:
        self._unconfirmed.pop((request.client, number), None)

    def client_exited(self, process: str, dropped: list[Request]) -> None:
        for key in reversed(list(self._unconfirmed)):
            if descends(key[0], process):
                self._items.appendleft(self._unconfirmed.pop(key))

    def do_restore(self, request: Request, item: bytes) -> None:
        self._items.appendleft(item)

    def do_qsize(self, request: Request) -> int:
        return len(self._items)

    def do_task_done(self, request: Request) -> None:
        if self._unfinished == 0:
            raise ValueError("task_done() called too many times")
        self._unfinished -= 1

    def do_join(self, request: Request) -> Any:
        return WAIT if self._unfinished else None

    def do_shutdown(self, request: Request, immediate: bool) -> None:
        self._is_shut_down = True
        if immediate:
            self._unfinished = max(0, self._unfinished - len(self._items))
            self._items.clear()

    def _check_open(self) -> None:
        if sys.version_info >= (3, 13) and self._is_shut_down:
            raise queue.ShutDown


class Queue:
    """multiprocessing.Queue for processes on any machines.

        results = Queue()
        Process(target=results.put, args=(42,)).start()
        print(results.get(timeout=10))

    The process that creates a queue stores its items, so the queue lasts as long as that process.
    Pass it to others as an argument, a result or a global. If maxsize is positive, the queue holds at
    most that many items.
    """

    __class_getitem__: Any = classmethod(types.GenericAlias)

    def __init__(self, maxsize: int = 0) -> None:
        self._ref = shares.Ref.host(_Items(maxsize))
        self._maxsize = maxsize
        self._closed = False

    def put(self, obj: Any, block: bool = True, timeout: float | None = None) -> None:
        """Adds a copy of obj, or raises the pickler's error.

        If the queue is full, it waits for up to timeout seconds, or not at all without block, and then
        raises queue.Full.
        """
        self._check()
        item = messages.dumps(obj)
        try:
            self._add(item, timeout if block else 0)
        except ExpiredError:
            raise queue.Full from None

    def get(self, block: bool = True, timeout: float | None = None) -> Any:
        """Removes and returns the oldest item.

        If the queue is empty, it waits for up to timeout seconds, or not at all without block, and then
        raises queue.Empty.
        """
        self._check()
        try:
            reply = self._ref.call("get", timeout=timeout if block else 0, undo=self._restore)
        except ExpiredError:
            raise queue.Empty from None
        return pickle.loads(self._accept(reply))

    def put_nowait(self, obj: Any) -> None:
        """Adds a copy of obj, or raises queue.Full."""
        self.put(obj, False)

    def get_nowait(self) -> Any:
        """Removes and returns the oldest item, or raises queue.Empty."""
        return self.get(False)

    def qsize(self) -> int:
        """Returns the number of items, which another process may change at any time."""
        return int(self._ref.call("qsize"))

    def empty(self) -> bool:
        """Reports whether the queue has no items at the moment."""
        self._check()
        return self.qsize() == 0

    def full(self) -> bool:
        """Reports whether the queue has maxsize items at the moment."""
        return 0 < self._maxsize <= self.qsize()

    def close(self) -> None:
        """Closes the queue for this process."""
        self._closed = True

    def join_thread(self) -> None:
        """Returns immediately, since put does not buffer items."""
        if not self._closed:
            raise AssertionError(f"Queue {self!r} not closed")

    def cancel_join_thread(self) -> None:
        """Does nothing, since put does not buffer items."""

    def _add(self, item: bytes, timeout: float | None) -> None:
        if self._maxsize <= 0:
            self._ref.post("put", item)
        else:
            self._ref.call("put", item, timeout=timeout)

    def _accept(self, reply: tuple[bytes, int]) -> bytes:
        """Returns the item in a reply to get, and confirms it if the host asks for that."""
        item, number = reply
        if number:
            with contextlib.suppress(OSError, LinkClosedError):  # the host has exited
                self._ref.post("confirm", number)
        return item

    def _restore(self, reply: tuple[bytes, int]) -> None:
        self._ref.post("restore", self._accept(reply))

    def _check(self) -> None:
        if self._closed:
            raise ValueError(f"Queue {self!r} is closed")

    def __reduce__(self) -> Any:
        """Pickles a reference to the same items. The receiver's queue is open even if this one is closed."""
        return object.__new__, (type(self),), {**self.__dict__, "_closed": False}


class JoinableQueue(Queue):
    """A queue whose consumers report when they have finished an item.

    A consumer calls task_done once for each item that it gets, and a producer waits for all of them
    with join.
    """

    def task_done(self) -> None:
        """Marks one item as finished. It raises ValueError if all already are."""
        self._ref.call("task_done")

    def join(self) -> None:
        """Waits until task_done has been called for every item that was put."""
        self._ref.call("join")


class SimpleQueue(Queue):
    """A Queue without a size limit.

    Unlike multiprocessing's, it has all the methods of Queue.
    """

    def __init__(self) -> None:
        super().__init__()
