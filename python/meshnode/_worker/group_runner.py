"""Runs a group of tiny tasks in a worker (see groups), and gives it up if one turns out to be slow."""

from __future__ import annotations

import pickle
import queue
import threading
from time import monotonic
from typing import Callable

from .._wire.link import Link

# After this long, the finished tasks are answered and the waiting ones go back to the program. A
# node recalls the calls behind a slow one after the same time.
_SLOW_SECONDS = 0.04

# No more tasks start once the replies have this many bytes.
_MAX_REPLY_BYTES = 4 << 20


class _Run:
    def __init__(self, number: int) -> None:
        self.number = number
        self.replies: list[bytes] = []  # those that have not been sent
        self.stopped = False  # whether no more tasks may start
        self.lock = threading.Lock()  # guards replies and stopped
        self.finished = threading.Event()


class Runner:
    """Runs groups. run_task returns a task's reply, and flush precedes replies that are sent early."""

    def __init__(self, link: Link, run_task: Callable[[bytes], bytes], flush: Callable[[], None]) -> None:
        self._link = link
        self._run_task = run_task
        self._flush = flush
        self._runs: queue.SimpleQueue[_Run] = queue.SimpleQueue()
        threading.Thread(target=self._watch, name="meshnode-groups", daemon=True).start()

    def run(self, number: int) -> bytes:
        """Runs a group's tasks in order, and returns the reply to its call."""
        tasks: list[bytes] = self._link.ask("group_claim", number)
        run, size, deadline = _Run(number), 0, monotonic() + _SLOW_SECONDS
        if tasks:
            self._runs.put(run)
        for count, task in enumerate(tasks, 1):
            reply = self._run_task(task)
            size += len(reply)
            with run.lock:
                run.replies.append(reply)
                # The other thread misses the deadline if a task holds the interpreter lock.
                must_reply = size > _MAX_REPLY_BYTES or monotonic() > deadline
                if run.stopped or count == len(tasks) or must_reply:
                    run.stopped = True
                    break
        run.finished.set()
        return pickle.dumps(run.replies, pickle.HIGHEST_PROTOCOL)

    def _watch(self) -> None:
        try:
            while True:
                self._split_if_slow(self._runs.get())
        except OSError:
            pass  # the node has closed the worker's pipes

    def _split_if_slow(self, run: _Run) -> None:
        if run.finished.wait(_SLOW_SECONDS):
            return
        with run.lock:
            if not run.stopped:  # exactly one more task will finish
                self._flush()
                self._link.post("group_split", run.number, run.replies)
                run.replies, run.stopped = [], True
