"""A worker's results, in memory up to a limit and on disk beyond it."""

from __future__ import annotations

import collections
import functools
import mmap
import threading
import weakref
from collections.abc import Iterable
from typing import Any, Callable, NamedTuple

from .._pickling import messages
from .._pickling.split_pickles import SplitPickle
from .._system.machine import node_name
from .._system.streams import ScratchFile

# The shares of a worker's memory that its results, and the whole process, may fill. The rest is for
# the running task.
_RESULTS_SHARE = 0.3
_PROCESS_SHARE = 0.7

# The process is measured whenever this many bytes have been added.
_MEASURE_BYTES = 1 << 20

# A spill file takes no more results once it has this size, or this share of all spilled bytes.
_FILE_BYTES = 64 << 20
_FILE_SHARE = 1 / 128


def encode(value: Any) -> SplitPickle:
    """Pickles a value. The split pickle's references are views of the value's memory."""
    data = messages.dumps_apart(value)
    return SplitPickle(data, [], []) if isinstance(data, bytes) else data


class _Spilled(NamedTuple):
    file: ScratchFile
    extents: SplitPickle

    def read(self) -> SplitPickle:
        return self.extents.map(self.file.read)


class Store:
    """The results of a worker with memory bytes. All methods are thread-safe."""

    def __init__(self, memory: int, directory: str) -> None:
        self._memory = memory
        self._directory = directory
        self._lock = threading.Lock()
        self._writing = threading.Lock()
        self._values: collections.OrderedDict[int, tuple[Any, int]] = collections.OrderedDict()  # oldest use first
        self._unpicklable: dict[int, tuple[Any, int]] = {}
        self._spilled: dict[int, _Spilled] = {}
        self._bytes = 0  # in _values
        self._unmeasured = 0
        self._files: weakref.WeakSet[ScratchFile] = weakref.WeakSet()
        self._file: Callable[[], ScratchFile | None] = lambda: None

    def add(self, number: int, value: Any, size: int) -> None:
        self.drop([number])
        with self._lock:
            self._values[number] = value, size
            self._bytes += size
        self._unmeasured += size

    def loader(self, number: int) -> Callable[[], Any] | None:
        """Returns a function that returns a result, or None if there is no such result."""
        with self._lock:
            if number in self._values:
                self._values.move_to_end(number)
            held = self._values.get(number) or self._unpicklable.get(number)
            spilled = self._spilled.get(number)
        if held is not None:
            return lambda: held[0]
        return None if spilled is None else functools.partial(self._load, number, spilled)

    def encoded(self, number: int) -> SplitPickle | None:
        """Returns the pickle of a result, or None if there is no such result."""
        with self._lock:
            held = self._values.get(number) or self._unpicklable.get(number)
            spilled = self._spilled.get(number)
        if held is not None:
            return encode(held[0])
        return None if spilled is None else spilled.read()

    def drop(self, numbers: Iterable[int]) -> None:
        with self._lock:
            # The values are freed after the lock is released, since they may have finalizers.
            dropped = [
                (self._remove(number), self._unpicklable.pop(number, None), self._spilled.pop(number, None))
                for number in numbers
            ]
        del dropped

    def make_room(self) -> None:
        """Spills the least recently used results until the rest fit in memory."""
        limit = _RESULTS_SHARE * self._memory
        if self._unmeasured >= _MEASURE_BYTES:  # Dask underestimates the sizes of some values
            self._unmeasured = 0
            limit = min(limit, self._bytes - (_resident_bytes() - _PROCESS_SHARE * self._memory))
        while True:
            with self._lock:
                if self._bytes <= limit or not self._values:
                    return
                number, held = next(iter(self._values.items()))
                spilled = self._spilled.get(number)
            with self._writing:
                spilled = spilled or self._write(held[0])
            with self._lock:
                if self._remove(number) is None:
                    continue  # it was dropped meanwhile
                if spilled is None:
                    self._unpicklable[number] = held
                else:
                    self._spilled[number] = spilled

    def _remove(self, number: int) -> tuple[Any, int] | None:
        held = self._values.pop(number, None)
        self._bytes -= held[1] if held else 0
        return held

    def _load(self, number: int, spilled: _Spilled) -> Any:
        split = spilled.read()
        value, size = split.load(), sum(map(len, split.references()))
        with self._lock:
            if number in self._spilled and number not in self._values:  # later tasks may need it too
                self._values[number] = value, size
                self._bytes += size
        return value

    def _write(self, value: Any) -> _Spilled | None:
        """Returns None if the value cannot be pickled. It can still serve the tasks of this worker."""
        try:
            split = encode(value)
        except Exception:
            return None
        file = self._file()
        try:
            if file is None or file.size >= max(_FILE_BYTES, _FILE_SHARE * sum(other.size for other in self._files)):
                file = ScratchFile(self._directory)
                self._files.add(file)
                self._file = weakref.ref(file)
            return _Spilled(file, split._replace(stream=memoryview(split.stream)).map(file.append))
        except OSError as e:
            place = f"{self._directory} on {node_name()}"
            raise OSError(e.errno, f"cannot spill results to {place}: {e.strerror}; free space, or add nodes") from e


def _resident_bytes() -> int:
    """Returns the memory of this process without its mapped files, or 0 if that is unknown."""
    try:
        with open("/proc/self/statm", "rb") as file:
            _, resident, shared, *_ = map(int, file.read().split())
    except OSError:
        return 0
    return (resident - shared) * mmap.PAGESIZE
