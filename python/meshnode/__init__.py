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
        AuthenticationError as AuthenticationError,
        BufferTooShort as BufferTooShort,
        ProcessError as ProcessError,
        TimeoutError as TimeoutError,
        active_children as active_children,
        allow_connection_pickling as allow_connection_pickling,
        current_process as current_process,
        freeze_support as freeze_support,
        get_all_start_methods as get_all_start_methods,
        get_logger as get_logger,
        get_start_method as get_start_method,
        log_to_stderr as log_to_stderr,
        parent_process as parent_process,
        set_forkserver_preload as set_forkserver_preload,
        set_start_method as set_start_method,
    )

    from . import shared_memory as shared_memory
    from ._pickling.constants import constant as constant
    from ._sql.query import Query as Query, sql as sql
    from .caching import cache as cache, clear_cache as clear_cache
    from .context import cpu_count as cpu_count, get_context as get_context
    from .errors import (
        ClosedError as ClosedError,
        HolderDiedError as HolderDiedError,
        JobError as JobError,
        MeshError as MeshError,
        NotRunningError as NotRunningError,
        QueryError as QueryError,
        UnknownJobError as UnknownJobError,
        WorkerDiedError as WorkerDiedError,
    )
    from .executor import Executor as Executor
    from .handles import put as put
    from .jobs import Job as Job, attach as attach, submit as submit
    from .managers import Manager as Manager
    from .pipes import Pipe as Pipe
    from .pool import Pool as Pool
    from .ports import dial as dial
    from .process import Process as Process
    from .queues import JoinableQueue as JoinableQueue, Queue as Queue, SimpleQueue as SimpleQueue
    from .sharedctypes import Array as Array, RawArray as RawArray, RawValue as RawValue, Value as Value
    from .synchronize import (
        Barrier as Barrier,
        BoundedSemaphore as BoundedSemaphore,
        Condition as Condition,
        Event as Event,
        Lock as Lock,
        RLock as RLock,
        Semaphore as Semaphore,
    )

__version__ = "0.7.0"

# Names are imported on first use, which halves the time that a worker takes to start.
_EXPORTS = {
    "._pickling.constants": "constant",
    ".caching": "cache clear_cache",
    ".errors": (
        "ClosedError HolderDiedError JobError MeshError NotRunningError QueryError UnknownJobError WorkerDiedError"
    ),
    ".context": "cpu_count get_context",
    ".executor": "Executor",
    ".handles": "put",
    ".jobs": "Job attach submit",
    ".managers": "Manager",
    ".pipes": "Pipe",
    ".pool": "Pool",
    ".ports": "dial",
    ".process": "Process",
    ".queues": "JoinableQueue Queue SimpleQueue",
    ".sharedctypes": "Array RawArray RawValue Value",
    ".synchronize": "Barrier BoundedSemaphore Condition Event Lock RLock Semaphore",
    "multiprocessing": (
        "AuthenticationError BufferTooShort ProcessError TimeoutError active_children allow_connection_pickling "
        "current_process freeze_support get_all_start_methods get_logger get_start_method "
        "log_to_stderr parent_process set_forkserver_preload set_start_method"
    ),
}
_HOMES = {name: module for module, names in _EXPORTS.items() for name in names.split()}
_OPTIONAL = dict.fromkeys(("Query", "sql"), "._sql.query")  # import * must not need their extra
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

if not TYPE_CHECKING:  # type checkers cannot evaluate this, and use the imports above
    __all__ = sorted([*_HOMES, "shared_memory"])

sys.meta_path.append(_aliases.Finder())

# A worker has its own importer, and the copy that the meshnode command unpacks runs no code of the user.
if not any(mark in __file__ for mark in (".pyz", ".meshnode-launcher", "/meshnode/sources-")):
    from ._pickling import origins as _origins

    _origins.watch()


def __getattr__(name: str) -> Any:
    if name in _SUBMODULES:
        return importlib.import_module("." + name, __name__)
    if (home := _HOMES.get(name) or _OPTIONAL.get(name)) is None:
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    value = globals()[name] = getattr(importlib.import_module(home, __name__), name)
    return value


def __dir__() -> list[str]:
    return sorted({*globals(), *_HOMES, "shared_memory"})
