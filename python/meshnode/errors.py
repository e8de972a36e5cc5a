"""The exceptions of this package.

An exception that a task raises reaches the caller unchanged, with the worker's traceback as its
cause, as in multiprocessing.
"""

from __future__ import annotations

import multiprocessing
from concurrent.futures.process import BrokenProcessPool


class MeshError(multiprocessing.ProcessError):
    """The mesh cannot carry out a request. The message gives the reason and a remedy."""


class NotRunningError(MeshError, ConnectionError):
    """No local node answers, and none could be started."""


class WorkerDiedError(MeshError, BrokenProcessPool):
    """A call failed because every worker that ran it died."""


class HolderDiedError(MeshError):
    """A lock cannot be acquired because a process exited while holding it."""


class ClosedError(MeshError):
    """The pool or process was terminated before the task finished."""


class JobError(MeshError):
    """Items of a durable job have failed. The cause is the exception of the first."""


class QueryError(MeshError):
    """An SQL query is not valid, or has failed."""


class UnknownJobError(MeshError, LookupError):
    """No durable job has the given name or ID."""
