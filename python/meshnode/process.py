"""multiprocessing.Process, on any machine of the mesh."""

from __future__ import annotations

import contextlib
import multiprocessing.process
import multiprocessing.util
import os
import signal
import sys
import threading
import time
import traceback
import weakref
from collections.abc import Iterable, Mapping
from typing import Any, Callable, NoReturn

from ._client import placement
from ._pickling import shared_copies, unpickling
from ._sync import shares
from ._wire.link import Answer, Link
from ._worker import signals, startup

# A worker delivers signals to itself. If it has not done so within this many seconds, for example
# because C code holds the interpreter lock, terminate kills it.
_SIGNAL_SECONDS = 5


class Process(multiprocessing.process.BaseProcess):
    """multiprocessing.Process, on some machine of the mesh.

        results = Queue()
        process = Process(target=results.put, args=("hello",))
        process.start()
        print(results.get())
        process.join()

    It starts immediately, even if no slot is free, and is never rerun: if its node is lost, its
    exitcode is 1. pid is valid only on the process's own machine, so stop it with terminate or kill.

    env and the keywords after it have the same meaning as for Pool.
    """

    _start_method = None
    _mesh_options: Mapping[str, Any] = {}  # fields of Settings; the prefix avoids the attributes of subclasses

    def __init__(
        self,
        group: None = None,
        target: Callable[..., object] | None = None,
        name: str | None = None,
        args: Iterable[Any] = (),
        kwargs: Mapping[str, Any] | None = None,
        *,
        daemon: bool | None = None,
        env: str = "caller",
        files: Iterable[str | os.PathLike[str]] = (),
        cpus: int | None = None,
        memory: placement.Size | None = None,
        require: placement.Names = (),
        nodes: placement.Names | None = None,
        gpus: float | None = None,
        gpu_memory: placement.Size | None = None,
        resources: Mapping[str, int] | None = None,
        network: bool = False,
        secrets: placement.Names = (),
        mounts: placement.Names = (),
        variables: bool | None = None,
    ) -> None:
        from ._caller.program import check_options  # most workers do not need this module

        super().__init__(group, target, name, args, kwargs or {}, daemon=daemon)
        self._mesh_options = check_options(**placement.options_in(locals()))

    @staticmethod
    def _Popen(process: Process) -> _Handle:
        return _Handle(process)


class _Handle:
    """The interface that multiprocessing expects of a running process."""

    def __init__(self, process: Process) -> None:
        from ._caller.program import Program, Settings  # the worker imports this module too, and needs neither

        self.returncode: int | None = None
        self._name = process.name
        self._pid = 0
        self._link: Link | None = None
        self._termination: tuple[Answer, float] | None = None  # its acknowledgment and deadline
        self._started = threading.Event()
        self._exited = threading.Event()
        self._ending = threading.Lock()
        self._program = Program(settings=Settings(process=True, on_start=self._on_start, **process._mesh_options))
        packed = self._program.definitions.pack((_bootstrap, (process,), {}), is_inherited=True)
        self.sentinel, self._end = os.pipe()
        try:
            self._session = self._program.open(workers=1, here=packed.here, gone=self._gone)
        except BaseException:
            os.close(self._end)
            os.close(self.sentinel)
            raise
        self.close = weakref.finalize(self, os.close, self.sentinel)
        self.close.atexit = False  # multiprocessing still joins the process at exit
        self._program.call(self._session, packed, self._done)

    @property
    def pid(self) -> int:
        """The process ID on its own machine. It is known once the process has started."""
        self._started.wait()
        return self._pid

    def poll(self, flag: int = 0) -> int | None:
        if self._termination is not None and self.returncode is None:
            acknowledged, deadline = self._termination
            if not acknowledged.done and time.monotonic() > deadline:
                self._stop(signal.SIGTERM)
        return self.returncode

    def wait(self, timeout: float | None = None) -> int | None:
        end = None if timeout is None else time.monotonic() + timeout
        while self.poll() is None:
            left = 1 if end is None else min(1, end - time.monotonic())
            if left <= 0:
                break
            self._exited.wait(left)
        return self.returncode

    def terminate(self) -> None:
        acknowledged = self._signal(signal.SIGTERM)
        if self._termination is None and self.returncode is None:
            self._termination = acknowledged, time.monotonic() + _SIGNAL_SECONDS
            # A program that waits for the sentinel never polls. At exit no thread can start, but join polls.
            with contextlib.suppress(RuntimeError):
                threading.Thread(target=self.wait, args=(_SIGNAL_SECONDS + 1,), daemon=True).start()

    def interrupt(self) -> None:
        self._signal(signal.SIGINT)

    def kill(self) -> None:
        self._stop(signal.SIGKILL)

    def _signal(self, number: int) -> Answer:
        acknowledged = Answer()
        if self._link is None:  # it has not run any of the program's code, so it has no handler
            self._stop(number)
        elif self.returncode is None:
            self._link.request(acknowledged.set, "signal", int(number))
        return acknowledged

    def _on_start(self, link: Link, pid: int) -> None:
        self._link, self._pid = link, pid
        self._started.set()

    def _done(self, ok: bool, error: Any) -> None:
        """Handles the end of the call, which has a result only if the process could not run."""
        if self._claim():
            print(f"Process {self._name}:", file=sys.stderr)
            traceback.print_exception(type(error), error, error.__traceback__)
            self._announce(1)
        self._session.finish()

    def _gone(self, status: int | None, log: str) -> None:
        if self._claim():
            if status is None:
                print(f"Process {self._name}: its node was lost", file=sys.stderr)
            self._announce(1 if status is None else status)

    def _stop(self, number: int) -> None:
        if self._claim():
            self._session.close()
            self._announce(-number)

    def _claim(self) -> bool:
        """Reports whether the caller is the first to learn that the process has ended."""
        return self._ending.acquire(blocking=False)

    def _announce(self, status: int) -> None:
        self._program.report_stray_files()
        self.returncode = int(status)
        os.close(self._end)
        self._started.set()
        self._exited.set()


def interrupted() -> bool:
    """Reports whether the program is exiting because of Ctrl-C, which local children would get too."""
    return isinstance(getattr(sys, "last_value", None), KeyboardInterrupt) and not hasattr(sys, "ps1")


def _interrupt() -> None:
    """Stops the processes that an interrupted program would otherwise wait for."""
    if interrupted():
        for process in multiprocessing.active_children():
            if isinstance(process, Process):
                process.kill()


def _bootstrap(process: Any) -> NoReturn:
    """Runs a process object in its worker. The worker then exits, so join returns only after that."""
    assert shares.parent is not None
    signals.prepare()

    def run() -> None:
        del process.run  # the process may pickle itself
        try:
            process.run()
        except OSError as e:
            startup.add_file_hint(e)
            raise
        finally:
            shared_copies.check()

    if "run" not in vars(process):
        process.run = run
    raise unpickling.Exit(process._bootstrap(startup.parent_sentinel(shares.parent)))


multiprocessing.util.Finalize(None, _interrupt, exitpriority=5)  # before multiprocessing joins its children
