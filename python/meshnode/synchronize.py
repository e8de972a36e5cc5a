"""multiprocessing's locks, semaphores, events, conditions and barriers, across machines.

The process that creates an object keeps its state (see sync_hosts), and others send it requests.
"""

from __future__ import annotations

import os
import sys
import threading
import time
import weakref
from typing import Any, Callable, TypeVar

from ._sync import sync_hosts
from ._sync.hosted import ExpiredError
from ._sync.shares import Ref

T = TypeVar("T")


class _Owner:
    """The thread of this process that holds a lock, and how many times."""

    def __init__(self) -> None:
        self.thread: tuple[int, int] | None = None
        self.count = 0


# A process can receive the same lock several times, and all copies must agree on its owner.
_owners: weakref.WeakValueDictionary[tuple[str, int], _Owner] = weakref.WeakValueDictionary()


def _this_thread() -> tuple[int, int]:
    return os.getpid(), threading.get_ident()


class _Permits:
    def __init__(self, value: int, bound: int | None) -> None:
        if value < 0:
            raise ValueError("semaphore initial value must be >= 0")
        self._ref = Ref.host(sync_hosts.Permits(value, bound))

    def __exit__(self, *exception: object) -> None:
        self.release()

    def release(self) -> None:
        self._release(confirm=True)

    def locked(self) -> bool:
        return bool(self._ref.call("value") == 0)

    def _acquire(self, block: bool, timeout: float | None, owned: bool) -> bool:
        try:
            self._ref.call("acquire", owned, timeout=timeout if block else 0, undo=lambda _: self._release(False))
        except ExpiredError:
            return False
        return True

    def _release(self, confirm: bool) -> None:
        pipe_ends = sys.modules.get("meshnode._sync.pipe_ends")
        if pipe_ends is not None:
            pipe_ends.flush()  # the next holder's messages must come after this one's
        if confirm:
            self._ref.call("release")
        else:
            self._ref.post("release")


class Semaphore(_Permits):
    """A counter of permits. One that a process takes in a with block is lost if the process dies."""

    def __init__(self, value: int = 1) -> None:
        super().__init__(value, None)

    def acquire(self, block: bool = True, timeout: float | None = None) -> bool:
        return self._acquire(block, timeout, owned=False)

    def __enter__(self) -> bool:
        return self._acquire(True, None, owned=True)

    def get_value(self) -> int:
        return int(self._ref.call("value"))


class BoundedSemaphore(Semaphore):
    """A semaphore whose release raises ValueError if it would exceed the initial value."""

    def __init__(self, value: int = 1) -> None:
        _Permits.__init__(self, value, value)


class Lock(_Permits):
    """A lock. If a process exits while holding it, acquire raises HolderDiedError until it is released."""

    def __init__(self) -> None:
        super().__init__(1, 1)
        self.__setstate__({})

    def __getstate__(self) -> dict[str, Any]:
        return {name: value for name, value in vars(self).items() if name != "_owner"}

    def __setstate__(self, state: dict[str, Any]) -> None:
        vars(self).update(state)
        self._owner = _owners.setdefault(self._ref.address, _Owner())

    def __enter__(self) -> bool:
        return self.acquire()

    def acquire(self, block: bool = True, timeout: float | None = None) -> bool:
        if not self._acquire(block, timeout, owned=True):
            return False
        self._owner.thread, self._owner.count = _this_thread(), 1
        return True

    def release(self) -> None:
        mine = self._is_mine()
        self._owner.thread = None
        self._release(confirm=not mine)  # the holder's release cannot fail

    def _is_mine(self) -> bool:
        return self._owner.thread == _this_thread()


class RLock(Lock):
    """A lock that its holder can acquire again."""

    def acquire(self, block: bool = True, timeout: float | None = None) -> bool:
        if not self._is_mine():
            return super().acquire(block, timeout)
        self._owner.count += 1
        return True

    def release(self) -> None:
        if not self._is_mine():
            raise AssertionError("attempt to release recursive lock not owned by thread")
        self._owner.count -= 1
        if not self._owner.count:
            super().release()


class Event:
    """A flag that processes can wait for."""

    def __init__(self) -> None:
        self._ref = Ref.host(sync_hosts.Flag())

    def is_set(self) -> bool:
        return self.wait(0)

    def set(self) -> None:
        self._ref.call("store", True)

    def clear(self) -> None:
        self._ref.call("store", False)

    def wait(self, timeout: float | None = None) -> bool:
        try:
            return bool(self._ref.call("wait", timeout=timeout))
        except ExpiredError:
            return False

    def __repr__(self) -> str:
        return f"<{type(self).__qualname__} at {id(self):#x} {'set' if self.is_set() else 'unset'}>"


class Condition:
    """A condition variable. lock must be a Lock or RLock of meshnode."""

    def __init__(self, lock: Lock | None = None) -> None:
        if lock is not None and not isinstance(lock, Lock):
            raise TypeError("the lock of a Condition must be a meshnode.Lock or meshnode.RLock")
        self._lock = lock or RLock()
        self._ref = Ref.host(sync_hosts.Sleepers())

    def __enter__(self) -> bool:
        return self.acquire()

    def __exit__(self, kind: Any, *exception: object) -> None:
        if kind is None or self._lock._is_mine():  # wait may have failed to get the lock back
            self.release()

    def acquire(self, block: bool = True, timeout: float | None = None) -> bool:
        return self._lock.acquire(block, timeout)

    def release(self) -> None:
        self._lock.release()

    def wait(self, timeout: float | None = None) -> bool:
        self._check_owned("must acquire() condition before using wait()")
        pending = self._ref.start("wait", block=timeout is None or timeout > 0)
        if self._ref.address[0] != self._lock._ref.address[0]:
            self._ref.call("notify", 0)  # the wait must arrive before the release, which takes another route
        count = self._lock._owner.count
        Lock.release(self._lock)
        try:
            return bool(pending.result(timeout))
        except ExpiredError:
            return False
        finally:
            self._lock.acquire()
            self._lock._owner.count = count

    def wait_for(self, predicate: Callable[[], T], timeout: float | None = None) -> T:
        deadline = None if timeout is None else time.monotonic() + timeout
        while not (result := predicate()):
            left = None if deadline is None else deadline - time.monotonic()
            if left is not None and left <= 0:
                break
            self.wait(left)
        return result

    def notify(self, n: int = 1) -> None:
        self._check_owned("lock is not owned")
        self._ref.call("notify", max(n, 0))

    def notify_all(self) -> None:
        self._check_owned("lock is not owned")
        self._ref.call("notify", None)

    def _check_owned(self, message: str) -> None:
        if not self._lock._is_mine():
            raise AssertionError(message)


class Barrier:
    """A barrier. It breaks if a waiting process dies."""

    def __init__(self, parties: int, action: Callable[[], object] | None = None, timeout: float | None = None) -> None:
        if parties < 1:
            raise ValueError("parties must be >= 1")
        self._parties = parties
        self._action = action
        self._timeout = timeout
        self._ref = Ref.host(sync_hosts.Parties(parties, action is not None))

    def wait(self, timeout: float | None = None) -> int:
        timeout = self._timeout if timeout is None else timeout
        # A timeout breaks the barrier, so even one of zero must register and then cancel.
        index: int = self._ref.call("arrive", timeout=None if timeout is None else max(timeout, 1e-6))
        if self._action is not None and index == self._parties - 1:
            try:
                self._action()
            except BaseException:
                self.abort()
                raise
            self._ref.call("release")
        return index

    def abort(self) -> None:
        self._ref.call("abort")

    def reset(self) -> None:
        self._ref.call("reset")

    @property
    def parties(self) -> int:
        return self._parties

    @property
    def n_waiting(self) -> int:
        return int(self._ref.call("status")[0])

    @property
    def broken(self) -> bool:
        return bool(self._ref.call("status")[1])
