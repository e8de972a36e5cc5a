"""Runs tasks and the methods of an actor in a worker."""

from __future__ import annotations

import contextlib
import os
import signal
import sys
import threading
import time
from collections.abc import Iterator
from typing import Any, Callable

from .. import _durable
from .._graph.runner import Runner, Running
from .._pickling.unpickling import Exit
from .._wire.frames import UNAVAILABLE
from .._wire.link import Link, Respond
from .._worker import signals
from ._client import Client
from ._messages import Input, Output
from ._refs import Holdings, ObjectRef, Sealed, seal
from .exceptions import RayError

# It makes the main thread check whether its task has been canceled.
_CANCEL_SIGNAL = signal.SIGUSR2


class _Runner(Runner):
    def work(self) -> None:
        try:
            super().work()
        except Exit as e:  # an orderly exit would wait for the threads that tasks have started
            for stream in (sys.stdout, sys.stderr):
                with contextlib.suppress(Exception):  # the task has closed it
                    stream.flush()
            os._exit(e.args[0])

    def finish(self, running: Running, reply: bytes) -> None:
        _client().flush()  # the program then releases the task's arguments
        super().finish(running, reply)


class WorkerClient(Client):
    def __init__(self, shifts: bool, ordered: bool) -> None:
        self.runner = runner = _Runner(shifts, ordered)
        super().__init__(runner.link.ask("ray_setup"), runner.number, runner.store, runner.fetcher)
        self.instance: Any = None  # of the actor
        self._pid = os.getpid()
        self.canceled: dict[int, bool] = {}  # has the task whose function runs
        self._interruptible = 0  # the main thread's task, while that runs its own code
        runner.link.handle({"ray_cancel": self._cancel})
        signals.prepare()
        signal.signal(_CANCEL_SIGNAL, self._interrupt)

    def deliver(self, respond: Respond | None, changes: list[int], kind: str, args: tuple[Any, ...]) -> None:
        with self._running_own_code(0):  # an interrupt could leave half a message
            if respond is None:
                self.runner.report("ray_post", None, self.number, changes, kind, args)
            else:
                self.runner.link.request(respond, "ray_post", self.number, changes, kind, args)

    def pack(self, call: Any, target: Any) -> tuple[list[ObjectRef], dict[str, Any]]:
        sealed, contained = seal(call, apart=False)
        running = self.runner.local.running
        return contained, {"data": sealed.data, "parent": running.order.number if running else 0}

    def waiting(self) -> contextlib.AbstractContextManager[None] | None:
        return None if self.runner.ordered or self.runner.local.running is None else self._waiting()

    def is_canceled(self) -> bool:
        return (running := self.runner.local.running) is not None and self.canceled.get(running.order.number, False)

    def call(
        self, function: Callable[..., Any], returns: int, args: Any, kwargs: Any, keep: bool = True
    ) -> tuple[float, list[Output]]:
        """Runs the current task, and returns its duration and results. If an input is an error, so are they."""
        running = self.runner.local.running
        assert running is not None
        first, began = running.order.number, time.monotonic()
        inputs: dict[int, Sealed] = {number: load() for number, load in running.loaders.items()}
        if failed := next((sealed for sealed in inputs.values() if sealed.failed), None):
            return 0.0, [Output(failed, failed.size, [])] * returns
        for number, holder, _ in dict.fromkeys(running.order.inputs):
            if holder != self.number and number not in running.order.values:  # a later task may need it too
                self.store.add(number, inputs[number], inputs[number].size)
                running.report.copies.append(number)
        self.store.make_room()

        def resolve(value: Any) -> Any:
            return inputs[value.number].load() if type(value) is Input else value

        self.canceled[first] = False
        try:
            with self._running_own_code(first):
                value = function(*map(resolve, args), **{name: resolve(v) for name, v in kwargs.items()})
        except SystemExit as e:
            raise self._exit(first, e.code) from None
        finally:
            del self.canceled[first]
        values = [value] if returns == 1 else list(value)
        if len(values) != returns:
            raise ValueError(f"the task has returned {len(values)} values, but num_returns is {returns}")
        results = [seal(value) for value in values]
        running.held += [contained for _, contained in results]
        outputs = [self.output(number, *result, keep=keep) for number, result in enumerate(results, first)]
        return time.monotonic() - began, outputs

    def _exit(self, task: int, code: object) -> Exit:
        """Handles sys.exit, which counts as a crash, except that an actor does not restart after status 0."""
        if code is not None and not isinstance(code, int):
            print(code, file=sys.stderr)
            return Exit(1)
        if not code and self.runner.ordered and os.getpid() == self._pid:
            self.send("quit", task)
        return Exit(1 if code == UNAVAILABLE else (code or 0) & 0xFF)  # that status would rule out the node

    @contextlib.contextmanager
    def _waiting(self) -> Iterator[None]:
        with self._running_own_code(0), self.runner.waiting():
            yield

    @contextlib.contextmanager
    def _running_own_code(self, task: int) -> Iterator[None]:
        """Lets a signal interrupt the block only for that task. A cancellation that it has missed follows it."""
        is_main, outer = threading.current_thread() is threading.main_thread(), self._interruptible
        if is_main:
            self._interruptible = task
        try:
            yield
        finally:
            if is_main:
                self._interruptible = outer
        if not task and outer and self.is_canceled():
            raise KeyboardInterrupt

    def _cancel(self, link: Link, task: int, force: bool) -> None:
        if task in self.canceled:
            if force:
                os.kill(os.getpid(), signal.SIGKILL)
            self.canceled[task] = True
            signals.deliver(_CANCEL_SIGNAL)

    def _interrupt(self, number: int, frame: object) -> None:
        if self.canceled.get(self._interruptible):
            self._interruptible = 0
            raise KeyboardInterrupt


def _client(shifts: bool = True, ordered: bool = False) -> WorkerClient:
    if Holdings.current is None:
        Holdings.current = WorkerClient(shifts, ordered)
    if not isinstance(Holdings.current, WorkerClient):
        raise RayError("a module that workers import must not call init: use if __name__ == '__main__'")
    return Holdings.current


# The program calls the following functions.


def shift() -> int:
    return _client().runner.shift()


def serve_extra_worker() -> int:
    """Starts to run tasks in the slot of another worker; see _shared_slots."""
    runner = _client(shifts=False).runner
    runner.link.post("graph_shift", runner.number)
    runner.host.move_calls(runner.work)
    return runner.number


def serve_actor(reserved: bool) -> int:
    """Starts to run an actor's calls. Its node keeps resources for a worker only during a call, so that lasts."""
    runner = _client(shifts=False, ordered=True).runner
    runner.link.post("graph_shift", runner.number)
    if reserved:
        runner.work()
    else:
        runner.host.move_calls(runner.work)
    return runner.number


def run_function(target: Any, *call: Any) -> tuple[float, list[Output]]:
    return _client().call(target.__wrapped__, *call)


def construct(target: Any, *call: Any) -> tuple[float, list[Output]]:
    client = _client()

    def create(*args: Any, **kwargs: Any) -> None:
        client.instance = target.__wrapped__(*args, **kwargs)

    return client.call(create, *call)


def run_method(name: str, *call: Any) -> tuple[float, list[Output]]:
    client = _client()
    return client.call(_durable.method_of(client.instance, name), *call)


def run_retried_method(name: str, returns: int, args: Any, kwargs: Any) -> tuple[float, list[Output]]:
    """Its results must survive the actor, and a new run could give others, so the program holds them."""
    client = _client()
    return client.call(_durable.method_of(client.instance, name), returns, args, kwargs, keep=False)
