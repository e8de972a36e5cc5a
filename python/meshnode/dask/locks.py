"""Gives Dask and xarray locks that span the workers. They would take this scheduler for one with threads."""

from __future__ import annotations

import functools
import sys
import weakref
from types import ModuleType
from typing import Any, Callable

from .._pickling.unpickling import same
from .._worker.importer import AfterImport
from ..synchronize import Lock

_locks: weakref.WeakValueDictionary[str, Lock] = weakref.WeakValueDictionary()  # of files, by path


class SpanningLock:
    """A lock of the mesh with the interface of threading.Lock."""

    def __init__(self) -> None:
        self._lock = Lock()

    def acquire(self, blocking: bool = True, timeout: float = -1) -> bool:
        return self._lock.acquire(blocking, None if timeout < 0 else timeout)

    def release(self) -> None:
        self._lock.release()

    def locked(self) -> bool:
        if free := self.acquire(False):
            self.release()
        return not free

    def __enter__(self) -> None:
        self.acquire()

    def __exit__(self, *error: object) -> None:
        self.release()


def reduce(known: dict[str, SpanningLock], obj: Any) -> Any:
    """Reduces a lock of Dask, which is local to each process, to the one in known that has its token."""
    if type(obj) is not sys.modules["dask.utils"].SerializableLock:
        return NotImplemented
    if obj.token not in known:
        known[obj.token] = SpanningLock()
    return same, (known[obj.token],)


def teach_xarray(scheduler: object) -> None:
    """Makes xarray lock a file across the workers, and close it after each write, as it does for distributed."""

    def is_ours() -> bool:
        return "dask.base" in sys.modules and sys.modules["dask.base"].get_scheduler() is scheduler

    def write_lock(original: Callable[[str], Any], key: str) -> Any:
        return _FileLock(key) if is_ours() else original(key)

    def name(original: Callable[..., Any], *args: Any, **options: Any) -> Any:
        return "multiprocessing" if is_ours() else original(*args, **options)

    def patch(xarray: ModuleType) -> None:
        for module in [module for key, module in list(sys.modules.items()) if key.startswith("xarray.backends.")]:
            for attribute, wrapper in (
                ("get_write_lock", write_lock),
                ("get_dask_scheduler", name),
                ("_get_scheduler", name),
            ):
                if attribute in vars(module):
                    setattr(module, attribute, functools.partial(wrapper, vars(module)[attribute]))

    AfterImport("xarray", patch).install()


class _FileLock(SpanningLock):
    """Workers may write a file in place only if they share the program's disk."""

    def __init__(self, path: str) -> None:
        self._path, self._lock = path, _locks.setdefault(path, Lock())

    def acquire(self, blocking: bool = True, timeout: float = -1) -> bool:
        from . import local_files

        local_files.check_shared(f"write {self._path}", "call load first, or use to_zarr with a mesh:// URL")
        return super().acquire(blocking, timeout)
