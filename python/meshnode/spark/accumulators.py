"""Variables that tasks add to, and that only the driver reads."""

from __future__ import annotations

import copy
import os
import threading
import weakref
from typing import Any, Generic, TypeVar

from .taskcontext import TaskContext

T = TypeVar("T")

_registry: weakref.WeakValueDictionary[str, Accumulator[Any]] = weakref.WeakValueDictionary()
_lock = threading.RLock()


class AccumulatorParam(Generic[T]):
    """Defines how to add the values of one type."""

    def zero(self, value: T) -> T:
        """Returns the neutral element that has the shape of value."""
        raise NotImplementedError("a subclass of AccumulatorParam must define zero")

    def addInPlace(self, value1: T, value2: T) -> T:
        """Returns the sum of two values. It may modify the first."""
        raise NotImplementedError("a subclass of AccumulatorParam must define addInPlace")


class AddingAccumulatorParam(AccumulatorParam[Any]):
    """Adds values with the operator +=."""

    def __init__(self, zero_value: Any) -> None:
        self.zero_value = zero_value

    def zero(self, value: Any) -> Any:
        return copy.deepcopy(self.zero_value)

    def addInPlace(self, value1: Any, value2: Any) -> Any:
        value1 += value2
        return value1


class Accumulator(Generic[T]):
    """A sum over tasks. Create one with SparkContext.accumulator.

        blank = sc.accumulator(0)
        lines.foreach(lambda line: blank.add(not line))
        print(blank.value)

    A task counts once, however often it runs. The value changes when an action returns.
    """

    def __init__(self, value: T, accum_param: AccumulatorParam[T], aid: str | None = None) -> None:
        self.aid = aid or os.urandom(8).hex()
        self.accum_param = accum_param
        self._value = value  # in a task, the neutral element
        if aid is None:
            _registry[self.aid] = self

    def __reduce__(self) -> Any:
        return Accumulator, (self.accum_param.zero(self._value), self.accum_param, self.aid)

    @property
    def value(self) -> T:
        """The sum so far. Only the driver can read or set it."""
        _check_driver()
        return self._value

    @value.setter
    def value(self, value: T) -> None:
        _check_driver()
        self._value = value

    def add(self, term: T) -> None:
        """Adds a term, in a task or in the driver."""
        task = TaskContext.get()
        with _lock:
            if task is None:
                self._value = self.accum_param.addInPlace(self._value, term)
                return
            if self.aid not in task.updates:
                task.updates[self.aid] = copy.deepcopy(self._value)
            task.updates[self.aid] = self.accum_param.addInPlace(task.updates[self.aid], term)

    def __iadd__(self, term: T) -> Accumulator[T]:
        self.add(term)
        return self

    def __str__(self) -> str:
        return str(self.value)

    def __repr__(self) -> str:
        return f"Accumulator<id={self.aid}, value={self._value}>"


def apply(updates: dict[str, Any]) -> None:
    """Adds the updates of one task to the driver's accumulators."""
    for aid, term in updates.items():
        if (accumulator := _registry.get(aid)) is not None:
            accumulator.add(term)


def _check_driver() -> None:
    if TaskContext.get() is not None:
        raise RuntimeError("a task can only add to an accumulator: read its value in the driver")
