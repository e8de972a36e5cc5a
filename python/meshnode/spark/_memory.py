"""Tells an operation when to spill, and stores what it spills."""

from __future__ import annotations

import io
import itertools
import pickle
import resource
import time
import types
from collections.abc import Iterable, Iterator
from typing import Any

import cloudpickle

from .._system.streams import Extent, ScratchFile
from . import _batches, taskcontext

# A gauge checks the memory about this often, and at least once per _MAX_RUN elements.
_RUN_SECONDS = 0.002
_MAX_RUN = 1 << 14

# After a spill, a process may exceed its size by this share of the limit.
_SLACK = 8


# Classes and functions that spilled data refers to, by their IDs.
_definitions: dict[int, Any] = {}


def resident() -> int:
    """Returns the memory of this process in bytes. Without /proc, it returns the peak."""
    try:
        with open("/proc/self/statm", "rb", buffering=0) as file:
            return int(file.read(64).split()[1]) * resource.getpagesize()
    except FileNotFoundError:
        return resource.getrusage(resource.RUSAGE_SELF).ru_maxrss


class Gauge:
    """Watches how much the process grows while one operation holds elements.

    Python may keep the memory that a spill has freed, so growth says little afterward. The gauge
    then also limits the operation to as many elements as it held before.
    """

    def __init__(self) -> None:
        self._task = taskcontext.current()
        self._ceiling = 0
        self._held = 0
        self._quota = float("inf")

    def runs(self, elements: Iterable[Any]) -> Iterator[Iterator[Any]]:
        """Yields consecutive runs of elements. The caller must exhaust each, and should then call full."""
        elements, length = iter(elements), 4
        for first in elements:  # an earlier operation has filled its own memory by now
            self._ceiling = self._ceiling or resident() + self._task.memory
            self._held += length
            start = time.monotonic()
            yield itertools.chain((first,), itertools.islice(elements, length - 1))
            length = min(2 * length, _MAX_RUN) if time.monotonic() < start + _RUN_SECONDS else max(length // 2, 1)

    def full(self) -> bool:
        return self._held >= self._quota or resident() > self._ceiling

    def emptied(self) -> None:
        """Records that the operation has released its elements."""
        self._task.spilled = True
        if self._held < self._quota:  # memory, and not the quota, was the cause
            self._quota = self._held if self._quota == float("inf") else max(self._held, self._quota // 2)
        self._held = 0
        self._ceiling = max(self._ceiling, resident() + self._task.memory // _SLACK)


class Spill(ScratchFile):
    """Pickled batches in a scratch file of the running task."""

    def __init__(self) -> None:
        super().__init__(taskcontext.current().directory)

    def write(self, elements: Iterable[Any], size: int = _batches.BATCH_BYTES) -> list[Extent]:
        return [self.append(data) for data in _batches.in_batches(dumps, elements, size)]

    def load(self, extent: Extent) -> Any:
        return pickle.loads(self.read(extent))

    def elements(self, extents: Iterable[Extent]) -> Iterator[Any]:
        return itertools.chain.from_iterable(self.load(extent) for extent in extents)


def dumps(value: Any) -> bytes:
    """Pickles a value for this process, which need not copy the classes of the main module."""
    try:
        return pickle.dumps(value, pickle.HIGHEST_PROTOCOL)
    except (pickle.PicklingError, AttributeError, TypeError):
        pass
    file = io.BytesIO()
    _LocalPickler(file, pickle.HIGHEST_PROTOCOL).dump(value)
    return file.getvalue()


class _LocalPickler(cloudpickle.Pickler):  # type: ignore[misc]
    def reducer_override(self, obj: Any) -> Any:
        if isinstance(obj, (type, types.FunctionType)) and obj is not _definition:
            _definitions[id(obj)] = obj  # a worker exits after a task that has spilled
            return _definition, (id(obj),)
        return NotImplemented


def _definition(number: int) -> Any:
    return _definitions[number]
