"""Sends consecutive tiny tasks in one call, since a call costs much more than such a task.

A group's call is sent with its first task, and carries only a number. Tasks join the group until it
is full or a worker claims it, so no task waits for a group to fill. Each task keeps its own pickle
and reply. Tasks that the worker gives back (see group_runner), or that it had not answered when it
died, are sent again as single calls.

Pipelining calls into the worker instead would leave the cost of a call in the program and both nodes.
"""

from __future__ import annotations

import functools
import itertools
import pickle
import threading
from collections.abc import Hashable
from typing import Callable

from .._client.session import Answered, Session
from .._wire.frames import GROUP, INLINE, NUMBER, SECONDS
from .._wire.link import Link, Respond

# A group has as many tasks as are expected to take this long.
_GROUP_SECONDS = 0.005
MAX_TASKS = 128

# A task with a larger pickle is never grouped.
MAX_TASK_BYTES = 4 << 10

_Task = tuple[bytes, Answered]


class _Group:
    def __init__(self, session: Session, kind: Hashable, first: _Task) -> None:
        self.session = session
        self.kind = kind
        self.tasks = [first]  # those that are neither answered nor sent again
        self.claimed = False


class Grouper:
    """Groups the tasks of one pool. Only one thread may call send."""

    def __init__(self) -> None:
        self._changed = threading.Condition()
        self._numbers = itertools.count()
        self._groups: dict[int, _Group] = {}
        self._open: _Group | None = None  # the group that tasks may still join
        self._kind: Hashable = None  # of the latest task
        self._seconds: float | None = None  # the moving average of the durations of that kind
        self._size = 0  # of a full group

    def inline(self) -> dict[str, Callable[..., None]]:
        return {"group_claim": self._claim, "group_split": self._split}

    def send(self, session: Session, kind: Hashable, data: bytes, answered: Answered) -> None:
        """Sends a task. Tasks of an equal kind are expected to take equally long."""
        with self._changed:
            if kind != self._kind:
                self._kind, self._seconds, self._size, self._open = kind, None, 0, None
            group, small = self._open, len(data) <= MAX_TASK_BYTES
            if small and group is not None:
                has_room = len(group.tasks) < self._size
                if has_room and group.session is session:
                    group.tasks.append((data, answered))
                    return
            self._open = None
            number = next(self._numbers)
            grouped = small and self._size > 1 and session.busy
            if grouped:
                self._open = self._groups[number] = _Group(session, kind, (data, answered))
        if not grouped:
            session.call(INLINE + data, functools.partial(self._answered_single, kind, answered))
            return
        try:
            session.call(GROUP + NUMBER.pack(number), functools.partial(self._answered, number))
        except BaseException:
            self._take(number)
            self._remove(number)
            raise

    def wait(self) -> None:
        """Waits until no task can need another call."""
        with self._changed:
            self._changed.wait_for(lambda: not self._groups)

    def _claim(self, link: Link, respond: Respond, number: int) -> None:
        with self._changed:
            group = self._groups.get(number)
            if self._open is group:
                self._open = None
            tasks = []
            if group is not None and not group.claimed:
                group.claimed, tasks = True, [data for data, _ in group.tasks]
        if group is not None and not tasks:  # the first worker died, and one of the tasks may be the cause
            self._resend(group, self._take(number))
        respond(True, tasks)

    def _split(self, link: Link, number: int, replies: list[bytes]) -> None:
        """Handles the replies that precede a slow task, and moves the tasks that follow it."""
        with self._changed:
            if (group := self._groups.get(number)) is None:
                return
            tasks, slow = group.tasks, len(replies)
            group.tasks = tasks[slow : slow + 1]
            self._measured(group.kind, _GROUP_SECONDS * MAX_TASKS)
        self._resend(group, tasks[slow + 1 :])
        for (_, answered), reply in zip(tasks, replies):
            answered(reply, None)

    def _answered(self, number: int, reply: bytes, error: BaseException | None) -> None:
        group, tasks = self._groups[number], self._take(number)
        replies: list[bytes] = pickle.loads(reply) if error is None else []
        if replies:
            self._measured(group.kind, sum(SECONDS.unpack_from(one)[0] for one in replies) / len(replies))
        self._resend(group, tasks[len(replies) :])
        self._remove(number)
        for (_, answered), one in zip(tasks, replies):
            answered(one, None)

    def _answered_single(self, kind: Hashable, answered: Answered, reply: bytes, error: BaseException | None) -> None:
        if error is None:
            self._measured(kind, SECONDS.unpack_from(reply)[0])
        answered(reply, error)

    def _measured(self, kind: Hashable, seconds: float) -> None:
        with self._changed:
            if kind == self._kind:
                # The average falls quickly, because a worker's first task includes loading the function.
                self._seconds = seconds if self._seconds is None else (self._seconds + seconds) / 2
                self._size = int(_GROUP_SECONDS / max(self._seconds, _GROUP_SECONDS / MAX_TASKS))

    def _take(self, number: int) -> list[_Task]:
        with self._changed:
            group = self._groups.get(number)
            if group is None:
                return []
            if self._open is group:
                self._open = None
            tasks, group.tasks = group.tasks, []
            return tasks

    def _remove(self, number: int) -> None:
        with self._changed:
            del self._groups[number]
            self._changed.notify_all()

    def _resend(self, group: _Group, tasks: list[_Task]) -> None:
        for data, answered in tasks:
            try:
                single = functools.partial(self._answered_single, group.kind, answered)
                group.session.call(INLINE + data, single, wait=False)  # only this thread can make room
            except Exception as e:  # the session has ended
                answered(b"", e)
