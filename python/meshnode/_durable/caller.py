"""Calls a durable actor, and resends a call until some holder has answered it."""

from __future__ import annotations

import os
import random
import time
from typing import Any, NamedTuple

from .._client.pipe import BROKEN, Pipe
from .._system.output import report
from ..errors import MeshError, NotRunningError
from . import channel, record

# Seconds without a holder before the user is told, and before the loss of the local node is an error.
_WARN_SECONDS, _NODE_SECONDS = 5, 60

# The bounds of the pause between two attempts, in seconds.
_MIN_PAUSE, _MAX_PAUSE = 0.005, 0.5


class Descriptor(NamedTuple):
    """Identifies an actor. It stays valid until the actor is killed."""

    name: str
    methods: Any
    register: str


class Wait:
    """Paces the attempts to reach an actor."""

    def __init__(self, actor: Descriptor) -> None:
        self._actor = actor
        self._start = self._asked = self._seen = time.monotonic()
        self._warned = False

    def look(self) -> record.Record | None:
        """Returns the actor's record, or None if its replicas do not answer. It raises DeadError if its job is over."""
        now = time.monotonic()
        try:
            _, found = record.read(self._actor.register)
        except MeshError as e:
            if not record.is_transient(e) or (isinstance(e, NotRunningError) and now > self._seen + _NODE_SECONDS):
                raise
            self._seen = self._seen if isinstance(e, NotRunningError) else time.monotonic()
            self.pause(str(e))
            return None
        self._seen = now
        if found.ended:
            raise record.DeadError(found.ended) from (found.failure and record.open_outcome(found.failure)[1])
        if now > self._asked + 1:
            if reason := record.job_end(found.job):
                raise record.DeadError(reason)
            self._asked = time.monotonic()
        return found

    def pause(self, reason: str) -> None:
        waited = time.monotonic() - self._start
        if waited > _WARN_SECONDS and not self._warned:
            self._warned = True
            report(f"waiting for the actor {self._actor.name!r}: {reason}")
        time.sleep(min(_MAX_PAUSE, _MIN_PAUSE + waited / 4) * _jitter.uniform(0.5, 1))


_jitter = random.SystemRandom()  # the program's own sequence of random numbers must not change


class Caller:
    """One client of an actor. It is not thread-safe."""

    def __init__(self, actor: Descriptor) -> None:
        self._actor = actor
        self._client = os.urandom(12).hex()
        self._number = 0
        self._pipe: Pipe | None = None
        self._remembered: set[tuple[str, int]] = set()  # the calls in the record when the pipe was connected

    def call(self, method: str, args: tuple[Any, ...], kwargs: dict[str, Any]) -> tuple[bool, Any]:
        """Returns True and the method's value, or False and its exception. It raises DeadError."""
        self._number += 1
        request = self._client, self._number, method, record.pack((args, kwargs))
        earlier: set[tuple[str, int]] | None = None  # calls that preceded this one; None until it has been sent
        while True:
            pipe = self._pipe = self._pipe or self._connect()
            if earlier is None:
                earlier = self._remembered
            elif self._may_be_forgotten(earlier):
                return False, MeshError(
                    f"the call may or may not have taken effect, because {record.MAX_CLIENTS:,} other clients have "
                    "called the actor while its answer was lost: check the actor's state before you repeat the call"
                )
            try:
                pipe.send(request)
                outcome = pipe.receive()
            except BROKEN:
                self.close()
            except BaseException:
                self.close()  # a late answer must not be taken for the next call's
                raise
            else:
                return record.open_outcome(outcome)

    def close(self) -> None:
        pipe, self._pipe = self._pipe, None
        if pipe is not None:
            pipe.close()

    def _may_be_forgotten(self, earlier: set[tuple[str, int]]) -> bool:
        """Reports whether the actor could run the present call a second time. It forgets the oldest calls first."""
        if len(self._remembered) < record.MAX_CLIENTS or not self._remembered.isdisjoint(earlier):
            return False
        return all(client != self._client for client, _ in self._remembered)

    def _connect(self) -> Pipe:
        wait = Wait(self._actor)
        while True:
            if (found := wait.look()) is not None:
                if found.pipe and (pipe := channel.connect(found.pipe)):
                    self._remembered = {(client, number) for client, number, _ in found.replies}
                    return pipe
                wait.pause("its job is starting, or needs a free slot")
