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
        """Returns a permit, and wakes a process that waits for one."""
        self._release(confirm=True)

    def locked(self) -> bool:
        """Reports whether acquire would have to wait at the moment."""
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
    """A counter of permits, which limits how many processes do something at once.

        downloads = Semaphore(4)
        with downloads:  # in any process
            fetch(url)

    A permit that a process takes in a with block is lost if the process dies. Once all are lost,
    acquire raises HolderDiedError.
    """

    def __init__(self, value: int = 1) -> None:
        super().__init__(value, None)

    def acquire(self, block: bool = True, timeout: float | None = None) -> bool:
        """Takes a permit. It returns False if none is free within timeout seconds, or at once without block."""
        return self._acquire(block, timeout, owned=False)

    def __enter__(self) -> bool:
        return self._acquire(True, None, owned=True)

    def get_value(self) -> int:
        """Returns the number of free permits."""
        return int(self._ref.call("value"))


class BoundedSemaphore(Semaphore):
    """A Semaphore that detects a release without an acquire.

    release raises ValueError if it would exceed the initial value.
    """

    def __init__(self, value: int = 1) -> None:
        _Permits.__init__(self, value, value)


class Lock(_Permits):
    """A lock for processes on any machines. It lasts as long as the process that created it.

        lock = Lock()
        with lock:  # in any process, including a pool's task
            update()

    If a process exits while holding it, acquire raises HolderDiedError until some process releases it.
    """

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
        """Takes the lock. It returns False if that fails within timeout seconds, or at once without block."""
        if not self._acquire(block, timeout, owned=True):
            return False
        self._owner.thread, self._owner.count = _this_thread(), 1
        return True

    def release(self) -> None:
        """Frees the lock, which any process may do. It raises ValueError if the lock is not held."""
        mine = self._is_mine()
        self._owner.thread = None
        self._release(confirm=not mine)  # the holder's release cannot fail

    def _is_mine(self) -> bool:
        return self._owner.thread == _this_thread()


class RLock(Lock):
    """A Lock that the thread which holds it can acquire again.

    It is free once that thread has released it as often as it has acquired it.
    """

    def acquire(self, block: bool = True, timeout: float | None = None) -> bool:
        if not self._is_mine():
            return super().acquire(block, timeout)
        self._owner.count += 1
        return True

    def release(self) -> None:
        """Undoes one acquire. It raises AssertionError if this thread does not hold the lock."""
        if not self._is_mine():
            raise AssertionError("attempt to release recursive lock not owned by thread")
        self._owner.count -= 1
        if not self._owner.count:
            super().release()


class Event:
    """A flag that processes on any machines can wait for. It starts cleared.

    stop = Event()
    Process(target=stop.wait).start()
    stop.set()
    """

    def __init__(self) -> None:
        self._ref = Ref.host(sync_hosts.Flag())

    def is_set(self) -> bool:
        """Reports whether the flag is set."""
        return self.wait(0)

    def set(self) -> None:
        """Sets the flag, and wakes every process that waits for it."""
        self._ref.call("store", True)

    def clear(self) -> None:
        """Clears the flag, so that wait blocks again."""
        self._ref.call("store", False)

    def wait(self, timeout: float | None = None) -> bool:
        """Waits until the flag is set. It returns False if timeout seconds pass first."""
        try:
            return bool(self._ref.call("wait", timeout=timeout))
        except ExpiredError:
            return False

    def __repr__(self) -> str:
        return f"<{type(self).__qualname__} at {id(self):#x} {'set' if self.is_set() else 'unset'}>"


class Condition:
    """A condition variable, with which processes wait until another one has changed something.

        with changed:  # in one process
            changed.wait_for(lambda: count.value > 0)

        with changed:  # in another
            count.value += 1
            changed.notify_all()

    lock must be a Lock or RLock of meshnode, and defaults to a new RLock. A thread must hold it to
    wait or notify.
    """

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
        """Takes the lock; see Lock.acquire."""
        return self._lock.acquire(block, timeout)

    def release(self) -> None:
        """Frees the lock."""
        self._lock.release()

    def locked(self) -> bool:
        """Reports whether any thread holds the lock."""
        return self._lock.locked()

    def wait(self, timeout: float | None = None) -> bool:
        """Frees the lock until it is notified, and takes it again. It returns False if timeout seconds pass first."""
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
        """Waits until predicate returns a true value or timeout seconds pass, and returns its last value."""
        deadline = None if timeout is None else time.monotonic() + timeout
        while not (result := predicate()):
            left = None if deadline is None else deadline - time.monotonic()
            if left is not None and left <= 0:
                break
            self.wait(left)
        return result

    def notify(self, n: int = 1) -> None:
        """Wakes up to n waiting threads, which continue once the lock is free."""
        self._check_owned("lock is not owned")
        self._ref.call("notify", max(n, 0))

    def notify_all(self) -> None:
        """Wakes all waiting threads, which continue once the lock is free."""
        self._check_owned("lock is not owned")
        self._ref.call("notify", None)

    def _check_owned(self, message: str) -> None:
        if not self._lock._is_mine():
            raise AssertionError(message)


class Barrier:
    """A point at which processes wait until a given number of them, parties, have arrived.

    The last to arrive calls action before the others continue. timeout is the default for wait. The
    barrier breaks if a waiting process dies or a wait times out.

    Use it with Process. A Pool may have fewer workers than parties, and its tasks then wait forever.
    """

    def __init__(self, parties: int, action: Callable[[], object] | None = None, timeout: float | None = None) -> None:
        if parties < 1:
            raise ValueError("parties must be >= 1")
        self._parties = parties
        self._action = action
        self._timeout = timeout
        self._ref = Ref.host(sync_hosts.Parties(parties, action is not None))

    def wait(self, timeout: float | None = None) -> int:
        """Waits for the other parties, and returns a number below parties that differs for each.

        It raises threading.BrokenBarrierError if the barrier is broken or breaks.
        """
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
        """Breaks the barrier, so that current and later waits raise."""
        self._ref.call("abort")

    def reset(self) -> None:
        """Makes current waits raise, and the barrier usable again."""
        self._ref.call("reset")

    @property
    def parties(self) -> int:
        """The number of processes that must arrive."""
        return self._parties

    @property
    def n_waiting(self) -> int:
        """The number of processes that are waiting."""
        return int(self._ref.call("status")[0])

    @property
    def broken(self) -> bool:
        """Whether wait would raise."""
        return bool(self._ref.call("status")[1])
