"""The item of an actor's job, which has the instance and runs its calls.

A job's item can run on two nodes at once. Each write to the register names the version that the
holder last wrote, so a holder that has been replaced cannot store a call, and does not answer it.
"""

from __future__ import annotations

import contextlib
import inspect
import mmap
import os
import queue
import struct
import time
from typing import Any, Callable

from .._client.pipe import BROKEN
from .._jobs import environment, supervisor, task
from ..errors import MeshError, WorkerDiedError
from . import channel, instance, record
from .record import MAX_CLIENTS, DeadError, Outcome

# The most bytes of the replies that are remembered. They fit in a register together with the state.
MAX_REPLIES = 256 << 10

# Seconds between an idle holder's checks that it still holds the actor, and between attempts to take it.
_CHECK_SECONDS, _RETRY_SECONDS = 5, 1

# How long a new job waits for its creator to enter it in the register.
_CREATE_SECONDS = 60

# The share of the item's memory at which the holder is restarted, before the item itself is killed.
_MEMORY_SHARE = 0.9

# The client and the number of the running call.
_CALL = struct.Struct("24sQ")

# States that earlier releases have stored name this function.
_current = instance.current


def hold(target: Any, register: str, max_restarts: int, takes_slots: bool, item: tuple[Any, ...]) -> None:
    """Runs the holder in a child process, and restarts that after a crash, until the actor is dead."""
    holder = _Holder(instance.Instance(target), register, *item[:2])
    try:
        record.read(register)
    except MeshError as e:
        if getattr(e, "code", None) == "sandboxed":
            raise task.Unavailable(f"it cannot run durable actors: {e}") from None
    if not takes_slots:
        environment.yield_slots()
    memory, remedy = task.memory_limit()
    while True:
        end = supervisor.run(lambda report: holder.run(), int(memory * _MEMORY_SHARE), remedy)
        if supervisor.FINISHED in end.reports:
            return
        time.sleep(_RETRY_SECONDS)  # if the node is stopping the whole task, this is no crash
        holder.crashed(f"the actor's process {end.reason}", max_restarts)


class _Holder:
    def __init__(self, actor: instance.Instance, register: str, args: tuple[Any, ...], kwargs: dict[str, Any]) -> None:
        self._instance, self._register, self._args, self._kwargs = actor, register, args, kwargs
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
        if self._record.pipe and (other := channel.connect(self._record.pipe)):
            return other.close()
        with contextlib.closing(channel.Listener()) as listener:
            self._store(epoch=self._record.epoch + 1, pipe=listener.name)
            try:
                if self._record.state:
                    self._instance.restore(self._record.state)
                else:
                    self._instance.construct(self._args, self._kwargs)
                state = self._record.state or self._instance.save()
            except Exception as e:
                failure = record.without_definitions(record.failed(e))
                return self._store(ended=f"the actor failed to start: {e!r:.1000}", failure=failure)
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
                why = "it was too large to keep" if reply is None else "another job's key has sealed it"
                lost = f"the call took effect, but its result was lost in a failover, since {why}"
                return record.open_reply(reply) or record.failed(MeshError(lost))
        call = _CALL.pack(client.encode(), number)
        if call == self._fatal[0]:  # it would probably crash again
            outcome, state = record.failed(WorkerDiedError(f"{self._fatal[1]} during the call")), self._record.state
        else:
            self._running[:] = call
            outcome, state = self._run(method, arguments)
            self._running[:] = bytes(_CALL.size)
        others = [entry for entry in self._record.replies if entry[0] != client]
        replies, room = [], MAX_REPLIES
        for known, last, reply in reversed([*others, (client, number, record.seal_reply(outcome))][-MAX_CLIENTS:]):
            size = len(reply[0]) + len(reply[1].encode(errors="replace")) if reply else 0
            replies.append((known, last, reply if size <= room else None))
            room -= size if size <= room else 0
        self._store(state=state, replies=tuple(reversed(replies)))
        return outcome

    def _run(self, method: str, arguments: bytes) -> tuple[Outcome, bytes]:
        """Returns the outcome of a call, and the state after it."""
        try:
            args, kwargs = record.unpack(arguments)
            value = self._instance.method(method)(*args, **kwargs)
            if inspect.iscoroutine(value):
                import asyncio

                value = asyncio.run(value)
            outcome = record.pack(value), ""
        except Exception as e:
            outcome = record.failed(e)
        try:
            return outcome, self._instance.save()
        except MeshError as e:
            self._instance.restore(self._record.state)
            return record.failed(MeshError(f"the call was rolled back, because {e}")), self._record.state
