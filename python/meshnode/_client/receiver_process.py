"""The process of the meshnode program that writes the files which tasks return. All pools and jobs share it."""

from __future__ import annotations

import contextlib
import errno
import json
import os
import threading
from collections.abc import Iterator
from typing import Any

from .._system.streams import write_all
from .plain_receiver import PlainReceiver

_GREETING = b"meshnode receiver 1\n"

# The process is not a child, so that a program which waits for all its children ends. It exits with its input.
_DETACH = 'exec 3<&0; "$0" _receive <&3 3<&- &'

# The sessions that have ended since the last request. A finalizer adds them, and must not take the lock.
closed: list[Any] = []

_lock = threading.RLock()
_is_asking = False  # a finalizer or a signal handler may interrupt the thread that holds the lock
_process: _Process | PlainReceiver | None = None


class _Process:
    """The pipes to one process. It raises OSError if the program is too old to receive files."""

    def __init__(self, program: str) -> None:
        import subprocess

        theirs, self._requests = os.pipe()
        self._responses, output = os.pipe()
        try:
            try:
                command = ["/bin/sh", "-c", _DETACH, os.path.abspath(program)]
                subprocess.run(command, stdin=theirs, stdout=output, stderr=subprocess.DEVNULL, cwd="/", check=False)
            finally:
                os.close(theirs)
                os.close(output)
            if self._read_line() != _GREETING:
                raise OSError(f"{program} cannot receive files")
        except BaseException:
            self.close()
            raise

    def ask(self, request: dict[str, Any], data: bytes) -> dict[str, Any]:
        write_all(self._requests, json.dumps({**request, "size": len(data)}).encode() + b"\n" + data)
        if not (line := self._read_line()).endswith(b"\n"):
            raise OSError(errno.EPIPE, "the meshnode program that receives files has exited")
        response: dict[str, Any] = json.loads(line)
        return response

    def _read_line(self) -> bytes:
        """Nothing follows a line until the next request."""
        line = b""
        while not line.endswith(b"\n") and (piece := os.read(self._responses, 1 << 16)):
            line += piece
        return line

    def close(self) -> None:
        os.close(self._requests)
        os.close(self._responses)


def ask(request: dict[str, Any], data: bytes) -> dict[str, Any]:
    """Returns the response to a request.

    After an interruption, the next request starts another process. That knows no earlier versions, so it
    makes more backups, and it refuses the rest of an incomplete file.
    """
    global _process, _is_asking
    with _lock:
        if _is_asking:
            raise OSError(errno.EDEADLK, "this thread is already receiving a file")
        try:
            _is_asking = True
            _process = _process or _start()
            return _process.ask({**request, "closed": [closed.pop() for _ in range(len(closed))]}, data)
        except BaseException:
            process, _process = _process, None
            if process is not None:
                process.close()
            raise
        finally:
            _is_asking = False


def _start() -> _Process | PlainReceiver:
    for program in _programs():
        with contextlib.suppress(OSError):  # it is from an earlier release
            return _Process(program)
    return PlainReceiver()


def _programs() -> Iterator[str]:
    """Yields the installed program, that of the running node, and last one that is built from a checkout."""
    from ..errors import MeshError
    from . import binary, node

    with contextlib.suppress(MeshError):
        if program := binary.installed():
            yield program
    if program := os.environ.get("MESHNODE_PROGRAM"):  # in a task, which may not see its node's directory
        yield program
    with contextlib.suppress(OSError, ValueError), open(os.path.join(node.directory(), "process.json")) as file:
        is_trusted = os.fstat(file.fileno()).st_uid in (0, os.getuid())
        if is_trusted and (program := json.load(file).get("program")):
            yield program
    with contextlib.suppress(MeshError):
        yield binary.find()


def _forget() -> None:
    """Leaves the process to the parent of a fork."""
    global _lock, _process, _is_asking
    if _process is not None:
        with contextlib.suppress(OSError):
            _process.close()
    _lock, _process, _is_asking = threading.RLock(), None, False


os.register_at_fork(after_in_child=_forget)
