"""The item of an actor's job, which has the instance and runs its calls.

A job's item can run on two nodes at once. Each write to the register names the version that the
holder last wrote, so a holder that has been replaced cannot store a call, and does not answer it.
"""

from __future__ import annotations

import contextlib
import copyreg
import inspect
import mmap
import os
import queue
import struct
import time
from typing import Any, Callable

from .._client.pipe import BROKEN
from .._jobs import supervisor, task
from ..errors import MeshError, WorkerDiedError
from . import channel, record
from .record import DeadError, Outcome

# The largest state as a pickle, the most clients whose last call is remembered, and the most bytes of
# their replies. Together they fit in a register.
MAX_STATE, MAX_CLIENTS, MAX_REPLIES = 1 << 20, 1024, 256 << 10

# Seconds between an idle holder's checks that it still holds the actor, and between attempts to take it.
_CHECK_SECONDS, _RETRY_SECONDS = 5, 1

# How long a new job waits for its creator to enter it in the register.
_CREATE_SECONDS = 60

# The share of the item's memory at which the holder is restarted, before the item itself is killed.
_MEMORY_SHARE = 0.9

# The client and the number of the running call.
_CALL = struct.Struct("24sQ")

_instance: Any = None


def hold(target: Any, register: str, max_restarts: int, item: tuple[Any, ...]) -> None:
    """Runs the holder in a child process, and restarts that after a crash, until the actor is dead."""
    holder = _Holder(target.__wrapped__, register, *item[:2])
    try:
        record.read(register)
    except MeshError as e:
        if getattr(e, "code", None) in ("", "old_node", "sandboxed"):
            raise task.Unavailable(f"it cannot run durable actors: {e}") from None
    memory, remedy = task.memory_limit()
    while True:
        end = supervisor.run(lambda report: holder.run(), int(memory * _MEMORY_SHARE), remedy)
        if supervisor.FINISHED in end.reports:
            return
        time.sleep(_RETRY_SECONDS)  # if the node is stopping the whole task, this is no crash
        holder.crashed(f"the actor's process {end.reason}", max_restarts)


def _current() -> Any:
    return _instance


class _Holder:
    def __init__(self, cls: Any, register: str, args: tuple[Any, ...], kwargs: dict[str, Any]) -> None:
        self._cls, self._register, self._args, self._kwargs = cls, register, args, kwargs
        self._job = os.environ["MESHNODE_JOB"]
        self._deadline = time.monotonic() + _CREATE_SECONDS
        self._running = mmap.mmap(-1, _CALL.size)  # shared with the parent, which reads it after a crash
        self._fatal = b"", ""  # the call that was running at the last crash, and the reason
        self._version, self._record = "", record.Record()

    def run(self) -> None:
        while self._attempt(self._take):
            time.sleep(_RETRY_SECONDS)

    def crashed(self, reason: str, max_restarts: int) -> None:
        self._fatal = self._running[:], reason
        self._running[:] = bytes(_CALL.size)

        def count() -> None:
            used_up = 0 <= max_restarts <= self._record.crashes or not self._record.started
            self._store(crashes=self._record.crashes + 1, ended=reason if used_up else "")
            raise DeadError(reason)

        while self._attempt(count):
            time.sleep(_RETRY_SECONDS)

    def _attempt(self, action: Callable[[], None]) -> bool:
        """Reads the register and runs action. Returns False if the actor is dead, or belongs to another job."""
        try:
            self._version, self._record = record.read(self._register)
            if self._record.job != self._job:
                return time.monotonic() < self._deadline
            if self._record.ended:
                return False
            action()
        except DeadError:
            return False
        except BROKEN as e:
            print(f"meshnode: the actor is not served here for now: {e}", flush=True)
        return True

    def _store(self, **changes: Any) -> None:
        changed = self._record._replace(**changes)
        self._version, self._record = record.swap(self._register, self._version, changed), changed

    def _take(self) -> None:
        """Serves calls until this holder is replaced. It leaves the actor to another that still answers."""
        global _instance
        if self._record.pipe and (other := channel.connect(self._record.pipe)):
            return other.close()
        with contextlib.closing(channel.Listener()) as listener:
            self._store(epoch=self._record.epoch + 1, pipe=listener.name)
            try:
                if self._record.state:
                    self._restore()
                else:
                    _instance = self._cls(*self._args, **self._kwargs)
                state = self._record.state or self._save()
            except Exception as e:
                return self._store(ended=f"the actor failed to start: {e!r:.1000}", failure=record.failed(e))
            self._store(started=True, state=state)
            while True:
                try:
                    request, answers = listener.calls.get(timeout=_CHECK_SECONDS)
                except queue.Empty:
                    if record.read(self._register)[0] != self._version:
                        return None
                else:
                    answers.put(self._answer(*request))

    def _answer(self, client: str, number: int, method: str, arguments: bytes) -> Outcome:
        """Runs a call unless it has already taken effect, and returns once its effect is stored."""
        for known, last, reply in self._record.replies:
            if known == client and number <= last:
                lost = "the call took effect, but its result was lost in a failover, since it was too large to keep"
                return reply or record.failed(MeshError(lost))
        call = _CALL.pack(client.encode(), number)
        if call == self._fatal[0]:  # it would probably crash again
            outcome, state = record.failed(WorkerDiedError(f"{self._fatal[1]} during the call")), self._record.state
        else:
            self._running[:] = call
            outcome, state = self._run(method, arguments)
            self._running[:] = bytes(_CALL.size)
        others = [entry for entry in self._record.replies if entry[0] != client]
        replies, room = [], MAX_REPLIES
        for known, last, reply in reversed([*others, (client, number, outcome)][-MAX_CLIENTS:]):
            size = len(reply[0]) + len(reply[1].encode(errors="replace")) if reply else 0
            replies.append((known, last, reply if size <= room else None))
            room -= size if size <= room else 0
        self._store(state=state, replies=tuple(reversed(replies)))
        return outcome

    def _run(self, method: str, arguments: bytes) -> tuple[Outcome, bytes]:
        """Returns the outcome of a call, and the state after it."""
        try:
            args, kwargs = record.unpack(arguments)
            value = getattr(_instance, method)(*args, **kwargs)
            if inspect.iscoroutine(value):
                import asyncio

                value = asyncio.run(value)
            outcome = record.pack(value), ""
        except Exception as e:
            outcome = record.failed(e)
        try:
            return outcome, self._save()
        except MeshError as e:
            self._restore()
            return record.failed(MeshError(f"the call was rolled back, because {e}")), self._record.state

    def _save(self) -> bytes:
        # A state that refers to its instance, as a bound method does, must not restore a second one.
        copyreg.pickle(self._cls, lambda obj: (_current, ()) if obj is _instance else obj.__reduce_ex__(4))
        try:
            state = record.pack(_instance.__getstate__() if hasattr(_instance, "__getstate__") else vars(_instance))
        except Exception as e:
            raise MeshError(f"the actor's state cannot be pickled ({e}): leave that part out in __getstate__") from e
        finally:
            del copyreg.dispatch_table[self._cls]
        if (size := len(state) * 3 // 4) > MAX_STATE:  # a pickle is in Base64
            raise MeshError(f"the actor's state has {size:,} bytes, but the limit is {MAX_STATE:,}: keep data in files")
        return state

    def _restore(self) -> None:
        global _instance
        _instance = self._cls.__new__(self._cls)
        state = record.unpack(self._record.state)
        if hasattr(_instance, "__setstate__"):
            _instance.__setstate__(state)
            return
        for attributes in state if isinstance(state, tuple) else (state,):  # the second part has the slots
            for name, value in (attributes or {}).items():
                object.__setattr__(_instance, name, value)
