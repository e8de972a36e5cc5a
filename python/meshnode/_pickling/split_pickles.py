"""Pickles whose large parts are kept apart, so that they can travel without being copied.

Arrays offer their memory as out-of-band buffers of pickle protocol 5. Bytes and strings do not, but
the pickler passes a large one to its file in a write of its own, which a Writer sets aside.
"""

from __future__ import annotations

import io
import pickle
from typing import Any, Callable, NamedTuple

from .._system.streams import Joined

# Smaller parts stay in the pickle.
LARGE = 1 << 20


class SplitPickle(NamedTuple):
    """A pickle in parts. Each large part is a reference, whose type is up to the sender."""

    stream: Any  # the pickle without its inserts, as bytes or as a reference
    inserts: list[tuple[int, Any]]  # what belongs at offsets of the stream
    buffers: list[Any]  # the out-of-band buffers

    def references(self) -> list[Any]:
        own = [] if isinstance(self.stream, bytes) else [self.stream]
        return [*own, *(reference for _, reference in self.inserts), *self.buffers]

    def map(self, convert: Callable[[Any], Any]) -> SplitPickle:
        """Returns a split pickle in which each reference is converted."""
        stream = self.stream if isinstance(self.stream, bytes) else convert(self.stream)
        inserts = [(offset, convert(reference)) for offset, reference in self.inserts]
        return SplitPickle(stream, inserts, [convert(reference) for reference in self.buffers])

    def load(self) -> Any:
        """Unpickles a split pickle whose references are memoryviews. The value keeps the buffers."""
        if self.inserts:
            return pickle.load(self.open(), buffers=self.buffers)
        return pickle.loads(self.stream, buffers=self.buffers)

    def open(self) -> io.BufferedReader:
        """Returns the whole pickle, whose references must be memoryviews, as a file."""
        stream, parts, start = memoryview(self.stream), [], 0
        for offset, insert in self.inserts:
            parts += [stream[start:offset], insert]
            start = offset
        return io.BufferedReader(Joined([*parts, stream[start:]]))


Parcel = SplitPickle  # its name in the pickles of earlier releases


class Writer:
    """A pickler's file and buffer callback. keep returns the reference for a large part.

    If keep is None, everything stays in the pickle.
    """

    def __init__(self, keep: Callable[[memoryview], Any] | None) -> None:
        self._keep = keep
        self._stream = io.BytesIO()
        self._inserts: list[tuple[int, Any]] = []
        self._buffers: list[Any] = []

    def write(self, data: Any) -> None:
        view = data.raw() if type(data) is pickle.PickleBuffer else data
        if len(view) < LARGE or self._keep is None:
            self._stream.write(view)
        else:
            self._inserts.append((self._stream.tell(), self._keep(memoryview(view))))

    def buffer(self, buffer: pickle.PickleBuffer) -> bool:
        """Sets a large buffer aside. It returns True for one that should stay in the pickle."""
        view = buffer.raw()
        if len(view) < LARGE or self._keep is None:
            return True
        self._buffers.append(self._keep(view))
        return False

    def finish(self, large: int = LARGE) -> bytes | SplitPickle:
        """Returns the pickle, or a split pickle if it has large parts or at least large bytes."""
        data = self._stream.getvalue()
        if len(data) >= large and self._keep is not None:
            return SplitPickle(self._keep(memoryview(data)), self._inserts, self._buffers)
        return SplitPickle(data, self._inserts, self._buffers) if self._inserts or self._buffers else data


class Call:
    """Pickles as the result of calling a function."""

    def __init__(self, function: Callable[..., Any], *args: Any) -> None:
        self._reduced = function, args

    def __reduce__(self) -> Any:
        return self._reduced
