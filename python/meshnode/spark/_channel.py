"""A worker's side of the protocol of resident commands; see docs/reference/programs.md."""

from __future__ import annotations

import json
import os
import struct
import sys
import threading
from collections.abc import Iterator
from typing import Any

from .._system.streams import take_standard_streams, text_stream, write_all
from .._wire import frames
from . import _batches

TASK, DATA, READ, OUTPUT, LOG, DONE, LAST, FAILED = b"T", b"D", b"R", b"O", b"L", b"E", b"X", b"F"
KEEP = b"W"

_INPUT_NUMBER = struct.Struct(">I")

# The most bytes in one frame of output.
_MAX_OUTPUT = 16 << 20


class Channel:
    """Takes over the standard streams, so that the user's code cannot disturb the frames.

    It is safe for concurrent use, because a user's function may read its input in another thread.
    """

    def __init__(self) -> None:
        incoming, self._out = take_standard_streams()
        self._in = frames.Unbuffered(incoming)
        self._sending, self._reading = threading.Lock(), threading.Lock()
        self._task = 0
        self._pid = os.getpid()
        self.log = sys.stdout = sys.stderr = text_stream(2, self._log)

    def next_task(self) -> dict[str, Any] | None:
        """Returns the header of the next task, or None if the node has no more."""
        frame = frames.read(self._in)
        if frame is None:
            return None
        if frame[0] != TASK:
            raise RuntimeError("this node does not support resident commands: update it")
        header: dict[str, Any] = json.loads(frame[1])
        return header

    def input(self, number: int) -> Input:
        return Input(self._chunks(number, self._task))

    def write(self, data: bytes) -> None:
        for start in range(0, len(data), _MAX_OUTPUT):
            self.send(OUTPUT, data[start : start + _MAX_OUTPUT])

    def end_task(self, kind: bytes, payload: bytes = b"") -> None:
        self.log.flush()
        with self._reading:
            self._task += 1
            self.send(kind, payload)

    def send(self, kind: bytes, payload: bytes) -> None:
        data = frames.frame(kind, payload)
        with self._sending:
            write_all(self._out, data)

    def _log(self, data: bytes) -> None:
        """Sends printed text in a frame. Unlike standard error, frames arrive before the end of their task."""
        if os.getpid() == self._pid:
            self.send(LOG, data)
        else:  # a fork does not share the channel's lock
            write_all(2, data)

    def _chunks(self, number: int, task: int) -> Iterator[bytes]:
        while True:
            with self._reading:
                if task != self._task:
                    raise RuntimeError("a partition cannot be read after its task has ended")
                self.send(READ, _INPUT_NUMBER.pack(number))
                frame = frames.read(self._in)
            if frame is None:  # the node is gone, and an exception could be taken for the end of the input
                os._exit(1)
            if not frame[1]:
                return
            yield frame[1]


class Input:
    """One input of a task, which can be read once: as chunks of bytes, or as the elements of batches."""

    def __init__(self, chunks: Iterator[bytes]) -> None:
        self.chunks = chunks

    def __iter__(self) -> Iterator[Any]:
        return _batches.elements(self.chunks)
