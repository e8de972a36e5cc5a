"""Read-only values that each worker loads once."""

from __future__ import annotations

import pickle
from typing import Any, Generic, TypeVar

from .taskcontext import TaskContext

T = TypeVar("T")


class Broadcast(Generic[T]):
    """A value as it was when SparkContext.broadcast was called. Functions carry only its ID.

    names = sc.broadcast({1: "one", 2: "two"})
    numbers.map(lambda n: names.value[n])
    """

    def __init__(self, key: str, path: str | None = None, contents: Any = None) -> None:
        self.key = key
        self.path = path  # of the pickled value, in the driver
        self.contents = contents  # what the pickle needs; see closures.Needs
        self.destroyed = False

    def __reduce__(self) -> Any:
        self._check()
        return Broadcast, (self.key,)

    @property
    def value(self) -> T:
        """The value. Tasks of one worker share it, so they must not modify it."""
        # Caching the value in the object makes later reads cheap, and functions read it for each element.
        try:
            return self._value
        except AttributeError:
            pass
        self._check()
        task = TaskContext.get()
        if task is not None:
            self._value: T = task.broadcast(self.key)
        elif self.path is not None:
            with open(self.path, "rb") as file:
                self._value = pickle.load(file)
        else:
            raise RuntimeError("this copy of a broadcast variable has no value outside of its job's tasks")
        return self._value

    def unpersist(self, blocking: bool = False) -> None:
        """Does nothing: a worker drops the value when it starts a job that does not use it."""

    def destroy(self, blocking: bool = False) -> None:
        """Makes any further use of the variable raise RuntimeError."""
        self.destroyed = True
        vars(self).pop("_value", None)

    def _check(self) -> None:
        if self.destroyed:
            raise RuntimeError("the broadcast variable has been destroyed")
