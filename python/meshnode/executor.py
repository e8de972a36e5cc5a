"""Executor: concurrent.futures' interface to a pool of workers on the machines of the mesh."""

from __future__ import annotations

import collections
import concurrent.futures
import contextlib
import itertools
import multiprocessing.pool
import operator
import threading
import time
import weakref
from collections.abc import Iterable, Iterator, Mapping
from concurrent.futures import Future
from typing import Any, Callable, TypeVar

from ._caller import futures
from ._caller.program import Settings
from ._caller.worker_group import WorkerGroup
from ._client import placement
from ._client.session import MAX_CALLS
from ._files.project_files import Paths
from ._pickling import unpickling, versions
from .errors import ClosedError
from .pool import Pool
from .process import interrupted

T = TypeVar("T")


# An executor sends ahead as many calls as it has completed within this many seconds.
_AHEAD_SECONDS = 0.01


class _Window:
    """Holds calls back until a worker will soon be free, because a sent call cannot be canceled."""

    def __init__(self, group: WorkerGroup) -> None:
        self._group = group
        self._changed = threading.Condition()
        self._running = 0
        self._completed: collections.deque[float] = collections.deque(maxlen=MAX_CALLS)

    def admit(self, future: Future[Any]) -> bool:
        """Waits for the future's turn and marks it as running. Returns False if it was canceled."""
        with self._changed:
            self._changed.wait_for(lambda: future.cancelled() or self._has_room())
            if not future.set_running_or_notify_cancel():
                return False
            self._running += 1
            return True

    def done(self, future: Future[Any]) -> None:
        with self._changed:
            if not future.cancelled():
                self._running -= 1
                self._completed.append(time.monotonic())
            self._changed.notify()

    def _has_room(self) -> bool:
        while self._completed and self._completed[0] < time.monotonic() - _AHEAD_SECONDS:
            self._completed.popleft()
        return self._running <= self._group.size + len(self._completed)


class _FuturePool(Pool):
    """A pool whose results go to futures."""

    def __init__(self, settings: Settings, *args: Any, **options: Any) -> None:
        self._settings = settings
        super().__init__(*args, **options)
        self._window = _Window(self._group)
        self._deferring = threading.Condition()
        self._deferred: dict[Future[Any], Callable[[], None]] = {}  # ends each call's wait for its arguments
        self.closing = False

    def submit(self, future: Future[Any], func: Callable[..., Any], args: Any, kwds: Any) -> None:
        """Queues a call once the futures among its arguments are done."""
        definitions = self._group.program.definitions
        if not futures.any_among(args, kwds):
            mapped = args[0][0] if func is unpickling.star_mapped else func
            self._queue(future, func, args, kwds, definitions.anchor(mapped))
            return
        try:
            call = futures.Deferred(definitions, versions.current(), func, args, kwds)
        except Exception as e:  # it cannot be pickled
            future.set_exception(e)
            return
        with self._deferring:
            resume = self._deferred[future] = futures.once(lambda: self._resume(future, call))
        futures.when_done(future, call.needed, resume)

    def terminate(self) -> None:
        super().terminate()
        for resume in list(self._deferred.values()):
            resume()

    def close(self) -> None:
        with self._deferring:
            self.closing = True
            if not self._deferred:
                super().close()

    def join(self) -> None:
        with self._deferring:
            self._deferring.wait_for(lambda: not (self._deferred and self.closing))
        super().join()

    def _resume(self, future: Future[Any], call: futures.Deferred) -> None:
        try:
            if self._state == multiprocessing.pool.TERMINATE:
                raise ClosedError("the pool was terminated before this task was done")
            if future.cancelled():
                raise concurrent.futures.CancelledError
            self._queue(future, futures.run, call.arguments(), {}, call.version)
        except BaseException as e:
            if future.set_running_or_notify_cancel():
                future.set_exception(e)
        with self._deferring:
            del self._deferred[future]
            if self.closing:
                self.close()
            self._deferring.notify_all()

    def _queue(self, future: Future[Any], func: Any, args: Any, kwds: Any, version: versions.Version) -> None:
        result: Any = multiprocessing.pool.ApplyResult(self, future.set_result, future.set_exception)
        future.add_done_callback(self._window.done)
        self._taskqueue.put_at(version, self._unless_canceled(future, (result._job, 0, func, args, kwds)))

    def _unless_canceled(self, future: Future[Any], task: Any) -> Iterator[Any]:
        if self._window.admit(future):
            yield task
        else:
            del self._cache[task[0]]


class Executor(concurrent.futures.Executor):
    """concurrent.futures.ProcessPoolExecutor, with workers on the machines of the mesh.

        with Executor() as executor:
            futures = [executor.submit(int, text) for text in ["4", "2"]]
            numbers = [future.result() for future in futures]

    A function's exception is raised by result, with the worker's traceback as its cause. A call is
    rerun if its worker dies, and raises WorkerDiedError after the third crash or the fifth lost
    node. It can be canceled only until it has been sent, shortly before a worker is free.

    An argument that is a future, or a list, tuple or dict of them, is replaced by its result. The
    call waits for that without occupying a worker, and fails with the future's exception. It
    still sees the globals and its other arguments as they were at its submission.

    max_workers is the most calls that run at once, and defaults to the slots in the mesh. mp_context
    is ignored. env and the keywords after it have the same meaning as for Pool.
    """

    _settings = Settings(title="MeshProcess", warm_up=False)

    def __init__(
        self,
        max_workers: int | None = None,
        initializer: Callable[..., object] | None = None,
        initargs: tuple[Any, ...] = (),
        *,
        max_tasks_per_child: int | None = None,
        mp_context: object = None,
        env: str = "caller",
        files: Paths = (),
        cpus: int | None = None,
        memory: placement.Size | None = None,
        require: placement.Names = (),
        nodes: placement.Names | None = None,
        gpus: float | None = None,
        gpu_memory: placement.Size | None = None,
        resources: Mapping[str, int] | None = None,
        network: bool = False,
        secrets: placement.Names = (),
        mounts: placement.Names = (),
        variables: bool | None = None,
    ) -> None:
        if max_workers is not None and operator.index(max_workers) <= 0:
            raise ValueError("max_workers must be greater than 0")
        options = placement.options_in(locals())
        self._pool = _FuturePool(self._settings, max_workers, initializer, initargs, max_tasks_per_child, **options)
        _finish_at_exit(self._pool)
        self._lock = threading.Lock()
        self._futures: set[Future[Any]] = set()
        self._shut_down = False

    def submit(self, fn: Callable[..., T], /, *args: Any, **kwargs: Any) -> Future[T]:
        future: Future[T] = Future()
        with self._lock:
            if (
                self._shut_down or self._pool.closing or self._pool._state != multiprocessing.pool.RUN
            ):  # the program is exiting
                raise RuntimeError("cannot schedule new futures after shutdown")
            self._futures.add(future)
            future.add_done_callback(self._futures.discard)
            self._pool.submit(future, fn, args, kwargs)
        return future

    def map(
        self,
        fn: Callable[..., T],
        *iterables: Iterable[Any],
        timeout: float | None = None,
        chunksize: int = 1,
        **more: Any,
    ) -> Iterator[T]:
        """Returns an iterator like map(fn, *iterables). Each call handles chunksize items."""
        if chunksize < 1:
            raise ValueError("chunksize must be >= 1.")
        if chunksize == 1:
            return super().map(fn, *iterables, timeout=timeout, **more)
        items = zip(*iterables)
        tasks = ((fn, chunk) for chunk in iter(lambda: list(itertools.islice(items, chunksize)), []))
        return itertools.chain.from_iterable(super().map(unpickling.star_mapped, tasks, timeout=timeout, **more))

    @property
    def workers(self) -> int:
        """The number of calls that can currently run at once."""
        return self._pool._group.size

    def terminate(self) -> None:
        """Stops the workers immediately. Unfinished calls raise ClosedError."""
        with self._lock:
            self._shut_down = True
        self._pool.terminate()
        self._pool.join()

    def terminate_workers(self) -> None:
        """Cancels the pending calls and stops the workers immediately."""
        self.shutdown(wait=False, cancel_futures=True)
        self.terminate()

    kill_workers = terminate_workers

    def __exit__(self, kind: Any, value: Any, traceback: Any) -> bool | None:
        if isinstance(value, KeyboardInterrupt):  # Ctrl-C would stop local workers too
            self.terminate()
        return super().__exit__(kind, value, traceback)

    def shutdown(self, wait: bool = True, *, cancel_futures: bool = False) -> None:
        with self._lock:
            self._shut_down = True
            waiting = list(self._futures) if cancel_futures else []
        for future in waiting:
            future.cancel()
        self._pool.close()
        if wait:
            self._pool.join()


def _finish_at_exit(pool: Pool) -> None:
    """Makes the program finish the submitted calls before it exits, unless it was interrupted."""
    global _finisher
    with _finishing:
        _pools.add(pool)
        if _finisher is None or not _finisher.is_alive():  # as after a fork
            _finisher = threading.Thread(target=_finish, name="meshnode-finisher", daemon=False)
            _finisher.start()


def _finish() -> None:
    threading.main_thread().join()
    pools = list(_pools)
    for pool in pools:
        if interrupted():
            pool.terminate()
        pool.close()
    with contextlib.ExitStack() as joins:  # an error of one pool must not cut off the others
        for pool in pools:
            joins.callback(pool.join)


_finishing = threading.Lock()
_finisher: threading.Thread | None = None
_pools: weakref.WeakSet[Pool] = weakref.WeakSet()
