"""multiprocessing.Pool, with workers on the machines of a mesh.

Chunking, callbacks, iterators and result objects are multiprocessing's own. Only the transport
differs: one thread sends tasks to the local node, and the session's thread delivers their results.
"""

from __future__ import annotations

import functools
import multiprocessing.pool
import multiprocessing.util
import operator
import queue
import threading
import traceback
from collections.abc import Iterable, Mapping
from typing import Any, Callable

from ._caller.program import Program, Settings, check_options
from ._caller.worker_group import WorkerGroup
from ._client import placement
from ._client.progress import Counts, Failures, counts, expect
from ._files import project_files
from ._pickling import unpickling
from ._pickling.versions import Version

_stdlib: Any = multiprocessing.pool  # untyped, for access to its private names

Callback = Callable[[Any], object]


class _Results(dict[int, Any]):
    """The pending result objects, by job. The condition empty is notified when none remain."""

    def __init__(self, failures: Failures) -> None:
        super().__init__()
        self._failures = failures
        self.empty = threading.Condition()
        self._setting = threading.RLock()
        self._done = 0

    def counts(self) -> Counts:
        """Returns the number of tasks that are done, and of all tasks."""
        with self._setting:
            return counts(self._done, self)

    def set(self, job: int, index: int, ok: bool, value: Any) -> None:
        """Delivers the outcome of one task."""
        with self._setting:
            result = self.get(job)
            if result is None:  # the job has already failed
                return
            if not ok and isinstance(value, StopIteration) and isinstance(result, _stdlib.IMapIterator):
                cause, value = value, RuntimeError("the function raised StopIteration")
                value.__cause__ = cause  # raised as it is, it would end the caller's loop without an error
            self._done += 1
            if not ok:
                self._failures.add(value)
            result._set(index, (ok, value))

    def fail(self, job: int, index: int, error: BaseException) -> None:
        """Fails a job whose remaining tasks will never be sent, so that its waiters do not hang."""
        with self._setting:
            result: Any = self.get(job)
            while job in self:
                result._set(index, (False, error))
                if not isinstance(result, _stdlib.MapResult):
                    break

    def __delitem__(self, key: int) -> None:
        with self.empty:
            super().__delitem__(key)
            if not self:
                self.empty.notify_all()


class Pool(multiprocessing.pool.Pool):
    """A pool of worker processes on the machines of the mesh, with the methods of multiprocessing.Pool.

        with Pool() as pool:
            squares = pool.map(lambda x: x * x, range(100))

    Functions, lambdas, the globals that they use and the program's own modules are sent to the
    workers. A task is rerun if its worker dies, so it should be safe to repeat. Files that a task
    writes below its working directory come back before its result.

    Args:
        processes: The most workers. The default, and the limit, is the number of slots in the mesh.
        initializer: A function that each worker calls with initargs before its first task.
        maxtasksperchild: The number of tasks after which a worker is replaced.
        context: Ignored.
        env: With "caller", workers use this program's installed packages, which are copied to the
            nodes that lack them. With "node", they use only the packages of their nodes.
        files: Files, directories and patterns, which workers get at the same relative paths.
        cpus: The slots that each worker reserves.
        memory: The memory that each worker reserves, in bytes or as a size such as "8GiB".
        require: Labels that a worker's node must have.
        nodes: The names or IDs of the nodes to choose from.
        gpus: The GPUs that each worker reserves: a whole number, or a fraction of one.
        gpu_memory: The memory that it reserves on each GPU.
        resources: Amounts of the resources that a node's owner has declared, by name.
        network: Whether a worker in a sandbox may use the network.
        secrets: Names of secrets of the local node, which workers find in os.environ.
        mounts: Live directories of the shared tree that workers see, each as "mesh:/PATH:/TARGET".
            They are read-only unless ":rw" follows.
        variables: Which of this program's environment variables workers on other machines get. By default, those
            that its code names or a task looks up, and evident settings such as numbers. With True, all but
            credentials and those that describe a machine. With False, only those that the program sets.

    Raises:
        MeshError: No node qualifies. The message gives the reason.
        NotRunningError: No node is running on this machine, and none could be started.
    """

    _settings = Settings()

    def __init__(
        self,
        processes: int | None = None,
        initializer: Callable[..., object] | None = None,
        initargs: Iterable[Any] = (),
        maxtasksperchild: int | None = None,
        context: object = None,
        *,
        env: str = "caller",
        files: project_files.Paths = (),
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
        self._pool: Any = ()
        self._state = _stdlib.INIT
        if processes is not None and operator.index(processes) < 1:
            raise ValueError("Number of processes must be at least 1")
        if maxtasksperchild is not None and (not isinstance(maxtasksperchild, int) or maxtasksperchild <= 0):
            raise ValueError("maxtasksperchild must be a positive int or None")
        if initializer is not None and not callable(initializer):
            raise TypeError("initializer must be a callable")
        settings = self._settings._replace(**check_options(**placement.options_in(locals())))
        self._group = WorkerGroup(Program(initializer, initargs, maxtasksperchild, settings), processes)
        self._cache = _Results(self._group.failures)
        self._taskqueue = _Submissions(self._group.program)
        self._pool = range(self._group.size)  # multiprocessing derives the chunk size from its length
        self._feeder = threading.Thread(
            target=_feed, args=(self._taskqueue, self._group, self._cache), name="meshnode-pool", daemon=True
        )
        self._feeder.start()
        self._group.report_progress(self._cache.counts)
        self._terminate: Any = multiprocessing.util.Finalize(
            self, _end, args=(self._taskqueue, self._group), exitpriority=15
        )
        self._state = _stdlib.RUN

    def apply_async(
        self,
        func: Callable[..., Any],
        args: Iterable[Any] = (),
        kwds: Mapping[str, Any] = {},
        callback: Callback | None = None,
        error_callback: Callback | None = None,
    ) -> multiprocessing.pool.AsyncResult[Any]:
        self._taskqueue.announce(func)
        return super().apply_async(func, args, kwds, _guarded(callback), _guarded(error_callback))

    def imap(self, func: Callable[[Any], Any], iterable: Iterable[Any], chunksize: int | None = 1) -> Any:
        self._taskqueue.announce(func)
        return super().imap(func, iterable, chunksize)

    def imap_unordered(self, func: Callable[[Any], Any], iterable: Iterable[Any], chunksize: int | None = 1) -> Any:
        self._taskqueue.announce(func)
        return super().imap_unordered(func, iterable, chunksize)

    def _map_async(
        self,
        func: Callable[..., Any],
        iterable: Iterable[Any],
        mapper: Callable[..., Any],
        chunksize: int | None = None,
        callback: Callback | None = None,
        error_callback: Callback | None = None,
    ) -> Any:
        if chunksize is not None and chunksize < 1:
            iterable = list(iterable)
            if iterable:  # multiprocessing would return a list of None
                raise ValueError(f"Chunksize must be 1+, not {chunksize}")
        self._pool = range(self._group.size)
        self._taskqueue.announce(func)
        begin = _stdlib.Pool._map_async
        return begin(self, func, iterable, mapper, chunksize, _guarded(callback), _guarded(error_callback))

    def _guarded_task_generation(self, job: int, func: Callable[..., Any], iterable: Iterable[Any]) -> Any:
        expect(self._cache.get(job), iterable)
        return _stdlib.Pool._guarded_task_generation(self, job, func, iterable)

    @property
    def _processes(self) -> int:
        return self._group.size

    def close(self) -> None:
        """Rejects new tasks. The workers exit once all tasks are done."""
        if self._state == _stdlib.RUN:
            self._state = _stdlib.CLOSE
            self._taskqueue.put(None)

    def terminate(self) -> None:
        """Stops the workers immediately. Unfinished tasks raise ClosedError."""
        self._state = _stdlib.TERMINATE
        self._terminate()

    def join(self) -> None:
        """Waits for the workers to exit. Call close or terminate first.

        After close, it raises MeshError if a worker could not save a file in a mount while it exited.
        """
        if self._state == _stdlib.RUN:
            raise ValueError("Pool is still running")
        if self._state not in (_stdlib.CLOSE, _stdlib.TERMINATE):
            raise ValueError("In unknown state")
        self._feeder.join()
        with self._cache.empty:
            self._cache.empty.wait_for(lambda: not self._cache)
        self._group.join()


class _Submissions:
    """The sequences of tasks that wait for the feeder, each with the program's version when it was submitted."""

    def __init__(self, program: Program) -> None:
        self._definitions = program.definitions
        self._queue: queue.SimpleQueue[Any] = queue.SimpleQueue()
        self._upcoming = threading.local()
        self.get = self._queue.get

    def announce(self, func: Callable[..., Any]) -> None:
        """Names the function of this thread's next submission, which multiprocessing hides in a generator."""
        self._upcoming.func = func

    def put(self, submission: Any) -> None:
        self._queue.put(submission and (*submission, self._definitions.anchor(vars(self._upcoming).pop("func", None))))

    def put_at(self, version: Version, tasks: Iterable[Any]) -> None:
        """Queues tasks for a version that the caller has taken."""
        self._queue.put((tasks, None, version))


def _feed(tasks: _Submissions, group: WorkerGroup, results: _Results) -> None:
    """Sends tasks until it receives None."""
    for sequence, set_length, version in iter(tasks.get, None):
        index = -1
        for task in sequence:
            job, index, func, args, kwds = task
            if func is _stdlib._helper_reraises_exception:  # the iterable raised an exception
                results.fail(job, index, args[0])
                break
            if func is _stdlib.mapstar:  # it would make every worker import multiprocessing
                func = unpickling.mapped
            elif func is _stdlib.starmapstar:
                func = unpickling.star_mapped
            try:
                group.call(func, args, kwds, version, functools.partial(results.set, job, index))
            except Exception as e:
                if group.error is not None:
                    results.fail(job, index, group.error)
                    break
                results.set(job, index, False, e)
            del func, args, kwds, task
        if set_length:
            set_length(index + 1)
        del sequence, set_length, version
    group.finish()


def _guarded(callback: Callback | None) -> Callback | None:
    """Wraps a callback so that its exceptions are printed. Otherwise they would stop all results."""
    if callback is None:
        return None

    def guarded(value: Any) -> None:
        try:
            callback(value)
        except Exception:
            traceback.print_exc()

    return guarded


def _end(tasks: _Submissions, group: WorkerGroup) -> None:
    group.close()
    tasks.put(None)
