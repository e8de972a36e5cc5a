"""A joblib backend, which scikit-learn uses too. Importing this module registers it:

import joblib
import meshnode.joblib

with joblib.parallel_config("meshnode"):
    joblib.Parallel()(joblib.delayed(f)(x) for x in items)
"""

from __future__ import annotations

import copy
import functools
from concurrent.futures import Future
from typing import Any, Callable

from joblib._parallel_backends import FallbackToBackend
from joblib.parallel import AutoBatchingMixin, ParallelBackendBase, register_parallel_backend

from ._caller.launch import THREAD_LIMITS
from ._client import api, connection, placement
from ._pickling import memmaps
from ._system import sandbox
from .context import cpu_count
from .errors import ClosedError
from .executor import Executor


def _works_here() -> bool:
    """Reports whether this machine has workers that can open the program's files."""
    if sandbox.active():
        return False
    peers = connection.ask(api.directory(), "/v1/peers")
    if peers is None:  # a private node will run them
        return True
    return any(peer["self"] and not peer.get("sandbox") for peer in api.workers(peers))


def _reduce(works_here: Callable[[], bool], packer: Any, obj: Any) -> Any:
    """Shares a writable memmap even if it is an argument, as joblib's own backends do."""
    if not memmaps.is_writable_memmap(obj):
        return NotImplemented
    return memmaps.reduce_to_reference(packer, obj) if works_here() else memmaps.reduce_to_copy(obj)


class _Workers(Executor):
    """An executor that shares memory maps and can set thread limits."""

    def __init__(self, count: int, threads: int | None, options: dict[str, Any]) -> None:
        limits = {} if threads is None else dict.fromkeys(THREAD_LIMITS, str(threads))
        reducer = functools.partial(_reduce, functools.cache(_works_here))
        self._settings = self._settings._replace(environment=limits, reducer=reducer)
        extras = placement.options_in(options)
        extras["require"] = options.get("labels", ())  # joblib has its own keyword named require
        super().__init__(count, options.get("initializer"), options.get("initargs", ()), **extras)


class MeshBackend(AutoBatchingMixin, ParallelBackendBase):  # type: ignore[misc]
    """Runs joblib's batches on the mesh. Each Parallel has workers of its own."""

    supports_retrieve_callback = True
    supports_inner_max_num_threads = True
    default_n_jobs = -1

    def __init__(self, nesting_level: int | None = None, inner_max_num_threads: int | None = None, **options: Any):
        super().__init__(nesting_level=nesting_level, inner_max_num_threads=inner_max_num_threads)
        self.parallel: Any = None
        self._options = options
        self._n_jobs = 0
        self._executor: _Workers | None = None
        self._aborted = False

    def effective_n_jobs(self, n_jobs: int | None) -> int:
        if n_jobs == 0:
            raise ValueError("n_jobs == 0 in Parallel has no meaning")
        if n_jobs is not None and n_jobs > 0:
            return n_jobs
        return max(1, cpu_count() + 1 + (n_jobs or -1))  # -1 means all slots, -2 all but one

    def configure(self, n_jobs: int | None = 1, parallel: Any = None, **options: Any) -> int:
        if parallel is not self.parallel:
            # joblib gives one backend to every Parallel in a parallel_config block, and calls
            # terminate without saying for which. This makes it use a copy for this one.
            own = copy.copy(self)
            own.parallel, own._executor = parallel, None
            raise FallbackToBackend(own)
        self._options = {**self._options, **options}
        self._n_jobs = self.effective_n_jobs(n_jobs)
        return self._n_jobs

    def start_call(self) -> None:
        self._aborted = False
        # A Parallel that is used as a context manager keeps its workers. joblib's own get all globals again.
        if self._executor is not None:
            self._executor._pool._group.program.definitions.forget()

    def submit(self, func: Callable[[], Any], callback: Callable[[Any], Any] | None = None) -> Future[Any]:
        future = self._submit(func)
        if callback is not None:
            future.add_done_callback(callback)
        return future

    apply_async = submit  # its name before joblib 1.5

    def retrieve_result_callback(self, out: Future[Any]) -> Any:
        return out.result()

    def terminate(self) -> None:
        self._aborted = True
        executor, self._executor = self._executor, None
        if executor is not None:
            executor.terminate()
        self.reset_batch_stats()

    def abort_everything(self, ensure_ready: bool = True) -> None:
        self.terminate()

    def _submit(self, func: Callable[[], Any]) -> Future[Any]:
        if self._aborted:  # a callback can dispatch another batch while the call is being aborted
            future: Future[Any] = Future()
            future.set_exception(ClosedError("this call of Parallel was aborted"))
            return future
        if self._executor is None:
            self._executor = _Workers(self._n_jobs, self.inner_max_num_threads, self._options)
        return self._executor.submit(func)


register_parallel_backend("meshnode", MeshBackend)
