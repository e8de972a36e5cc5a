"""The interface of multiprocessing, with workers on the machines of a mesh.

    from meshnode import Pool

    with Pool() as pool:
        print(pool.map(f, items))

If no node is running on this machine, the package starts a private one that exits with the program.
"""

from __future__ import annotations

import importlib
import sys
from typing import TYPE_CHECKING, Any

from . import _aliases

if TYPE_CHECKING:
    from multiprocessing import (
        AuthenticationError,
        BufferTooShort,
        ProcessError,
        TimeoutError,
        active_children,
        current_process,
        freeze_support,
        get_all_start_methods,
        get_logger,
        get_start_method,
        log_to_stderr,
        parent_process,
        set_start_method,
    )

    from . import shared_memory
    from .caching import cache, clear_cache
    from .context import cpu_count, get_context
    from .errors import (
        ClosedError,
        HolderDiedError,
        JobError,
        MeshError,
        NotRunningError,
        UnknownJobError,
        WorkerDiedError,
    )
    from .executor import Executor
    from .handles import put
    from .jobs import Job, attach, submit
    from .managers import Manager
    from .pipes import Pipe
    from .pool import Pool
    from .process import Process
    from .queues import JoinableQueue, Queue, SimpleQueue
    from .sharedctypes import Array, RawArray, RawValue, Value
    from .synchronize import Barrier, BoundedSemaphore, Condition, Event, Lock, RLock, Semaphore

__version__ = "0.2.0"

__all__ = [
    "Array",
    "AuthenticationError",
    "Barrier",
    "BoundedSemaphore",
    "BufferTooShort",
    "ClosedError",
    "Condition",
    "Event",
    "Executor",
    "HolderDiedError",
    "Job",
    "JobError",
    "JoinableQueue",
    "Lock",
    "Manager",
    "MeshError",
    "NotRunningError",
    "Pipe",
    "Pool",
    "Process",
    "ProcessError",
    "Queue",
    "RLock",
    "RawArray",
    "RawValue",
    "Semaphore",
    "SimpleQueue",
    "TimeoutError",
    "UnknownJobError",
    "Value",
    "WorkerDiedError",
    "active_children",
    "attach",
    "cache",
    "clear_cache",
    "cpu_count",
    "current_process",
    "freeze_support",
    "get_all_start_methods",
    "get_context",
    "get_logger",
    "get_start_method",
    "log_to_stderr",
    "parent_process",
    "put",
    "set_start_method",
    "shared_memory",
    "submit",
]

# Names are imported on first use, which halves the time that a worker takes to start.
_EXPORTS = {
    ".caching": "cache clear_cache",
    ".errors": "ClosedError HolderDiedError JobError MeshError NotRunningError UnknownJobError WorkerDiedError",
    ".context": "cpu_count get_context",
    ".executor": "Executor",
    ".handles": "put",
    ".jobs": "Job attach submit",
    ".managers": "Manager",
    ".pipes": "Pipe",
    ".pool": "Pool",
    ".process": "Process",
    ".queues": "JoinableQueue Queue SimpleQueue",
    ".sharedctypes": "Array RawArray RawValue Value",
    ".synchronize": "Barrier BoundedSemaphore Condition Event Lock RLock Semaphore",
    "multiprocessing": (
        "AuthenticationError BufferTooShort ProcessError TimeoutError active_children "
        "current_process freeze_support get_all_start_methods get_logger get_start_method "
        "log_to_stderr parent_process set_start_method"
    ),
}
_HOMES = {name: module for module, names in _EXPORTS.items() for name in names.split()}
_SUBMODULES = (
    "connection",
    "dask",
    "managers",
    "pool",
    "queues",
    "shared_memory",
    "sharedctypes",
    "spark",
    "synchronize",
)

sys.meta_path.append(_aliases.Finder())


def __getattr__(name: str) -> Any:
    if name in _SUBMODULES:
        return importlib.import_module("." + name, __name__)
    if name not in _HOMES:
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    value = globals()[name] = getattr(importlib.import_module(_HOMES[name], __name__), name)
    return value


def __dir__() -> list[str]:
    return sorted(set(globals()) | set(__all__))
