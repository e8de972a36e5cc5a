"""The exceptions of Ray's interface."""

from __future__ import annotations

import contextlib
import functools
import re
from typing import Any

from ..errors import MeshError

_OWN_FRAMES = re.compile(r'(?m)^  File "(.*/)?meshnode/(_worker|ray)/.*\n(    .*\n)*')


class RayError(MeshError):
    """An object has no value. get raises it, and so do the tasks that have the object as an argument."""


class RayTaskError(RayError):
    """A task has raised cause. The error that get raises is also an instance of the cause's class."""

    def __init__(self, function_name: str, traceback_str: str, cause: BaseException) -> None:
        self.function_name, self.traceback_str, self.cause = function_name, traceback_str, cause

    def __str__(self) -> str:
        return f"{self.function_name}() has failed\n{self.traceback_str}"

    def __reduce__(self) -> Any:
        return _task_error, (self.function_name, self.traceback_str, self.cause)

    def as_instanceof_cause(self) -> RayTaskError:
        return self


class WorkerCrashedError(RayError):
    """A task's worker has died, and the task has no retries left."""


class RayActorError(RayError):
    """A call has failed because its actor has died."""


class ActorDiedError(RayActorError):
    """The same; the message says how."""


class TaskCancelledError(RayError):
    """The task was canceled."""


class ObjectLostError(RayError):
    """An object was lost with its worker, and cannot be computed again."""


class GetTimeoutError(RayError, TimeoutError):
    """get has timed out. The tasks continue."""


def raised(name: str, error: BaseException) -> RayTaskError:
    """Returns the error of a task that has raised an exception, whose __cause__ is the worker's traceback."""
    text = _OWN_FRAMES.sub("", str(error.__cause__ or repr(error)).strip('\n"'))
    return _task_error(name, text, error.cause if isinstance(error, RayTaskError) else error)


def _task_error(name: str, traceback: str, cause: BaseException) -> RayTaskError:
    """Returns a RayTaskError that is also an instance of the class of its cause, if that is possible."""
    try:
        kind = _combined(type(cause))  # type: ignore[arg-type]
        error = kind.__new__(kind)
        vars(error).update(vars(cause))
        for attribute in ("args", "errno", "strerror", "filename", "name", "value"):  # of the built-in exceptions
            with contextlib.suppress(AttributeError):
                setattr(error, attribute, getattr(cause, attribute))
        RayTaskError.__init__(error, name, traceback, cause)
    except Exception:  # the class cannot be extended, needs arguments or guards its attributes
        return RayTaskError(name, traceback, cause)
    return error


@functools.lru_cache
def _combined(cause: type[BaseException]) -> type[RayTaskError]:
    if not issubclass(cause, Exception):
        return RayTaskError
    return type(f"RayTaskError({cause.__name__})", (RayTaskError, cause), {})
