"""The main loop of a worker, which runs the calls of a program one after another."""

from __future__ import annotations

import atexit
import contextlib
import os
import pickle
import queue
import sys
import threading
from time import perf_counter, sleep  # a task may patch the module
from typing import Any, Callable, NoReturn

from .._files import file_return, lookups, stray_files
from .._pickling import blob_cache, large_results, messages, unpickling
from .._pickling.split_pickles import Call
from .._pickling.unpickling import Exit
from .._sync import shares
from .._system import sandbox
from .._system.machine import executable, machine, node_name
from .._system.output import first_few
from .._system.streams import take_standard_streams, write_all
from .._wire import frames
from .._wire.frames import GROUP, NUMBER, SECONDS, WARM_UP
from .._wire.link import Link, LinkClosedError, Respond
from .._wire.welcome import Welcome
from . import changes, forks, group_runner, importer, signals, startup, variables
from .output import Output

# Tasks run in this subdirectory, so that what libraries write to HOME does not go to the program.
_WORK = "work"

# Seconds after which an idle worker sends what the threads and subprocesses of its tasks have written.
_IDLE_SECONDS = 0.5

# How far a chain of exceptions is followed.
_MAX_CAUSES = 10

# The worker of this process, for a call that runs many tasks.
current: Worker | None = None


class Parent:
    """The program that this process works for, at the other end of two pipes."""

    def __init__(self, incoming: int, outgoing: int) -> None:
        self._in = frames.Unbuffered(incoming)
        self._out = outgoing
        self._writing = threading.RLock()  # a signal handler may print while its thread is writing
        self._only: int | None = None  # the one thread that may still write
        self.calls: queue.SimpleQueue[bytes | None] = queue.SimpleQueue()
        handlers: dict[str, Callable[..., None]] = {**shares.inline, **blob_cache.inline, "signal": _deliver_signal}
        handlers["retire"] = lambda link: self.calls.put(None)
        self.link = forks.WorkerLink(lambda part: self._write(frames.MESSAGE, part), handlers)
        self.link.follow_forks()
        if os.environ.pop("MESHNODE_WORKER", "") != frames.RESTARTED:
            self._write(frames.STARTED)
        elif os.path.exists(frames.FIRST_CALL):
            with open(frames.FIRST_CALL, "rb") as file:
                self.calls.put(file.read())
        threading.Thread(target=self._read, name="meshnode-reader", daemon=True).start()

    def reply(self, data: bytes) -> None:
        self._write(frames.REPLY, data)

    def silence_other_threads(self) -> None:
        """Prepares for exit, when Python freezes daemon threads even if they hold the write lock."""
        with self._writing:
            self._only = threading.get_ident()
        self.link.close()  # no answer could be read any more

    def _write(self, kind: bytes, *parts: bytes) -> None:
        if self._only not in (None, threading.get_ident()):
            return
        data = frames.frame(kind, *parts)
        with self._writing:
            write_all(self._out, data)

    def _read(self) -> None:
        while (got := frames.read(self._in)) is not None:
            kind, body = got
            if kind == frames.CALL:
                self.calls.put(body)
            elif kind == frames.MESSAGE:
                self.link.received(body)
        self.link.close()
        self.calls.put(None)


class Worker:
    """The state of this process between calls."""

    def __init__(self, parent: Parent) -> None:
        self._parent = parent
        self._link = link = shares.parent = parent.link
        self.directory = os.getcwd()  # this worker's directory on the node's disk
        self._mirror = importer.Mirror(os.path.join(self.directory, ".modules"), link.ask)
        os.mkdir(_WORK)
        os.chdir(_WORK)
        self._watcher = stray_files.Watcher(self.directory, os.getcwd(), self._mirror.root, self._mirror.copied)
        self._files: file_return.Sender | None = None  # set if the tasks run in this worker's own directory
        self._lookups: lookups.Lookups | None = None  # likewise
        self._place: Callable[[set[str]], set[str]] = set  # copies the paths of the files argument
        self._version = 0  # of those
        self._from_tree: set[str] = set()  # their entries that come from the shared tree
        self._output = Output(link)
        atexit.register(self._at_exit)  # registered first, so it runs last
        self._welcome: Welcome = link.ask("hello", os.getpid(), machine(), sys.prefix)
        self._local = self._welcome.local is not None
        self._failure: bytes | None = None  # the reply for every task, if this worker could not be prepared
        self._groups: group_runner.Runner | None = None
        self._save_mounts: Callable[[], None] = lambda: None
        if self._welcome.writable_mounts:
            from .mount_files import MountFiles

            self._save_mounts = MountFiles(self._welcome.writable_mounts).save
        self._work: Callable[[], None] | None = None  # see move_calls
        self._sending = threading.RLock()  # for files, since tasks may then run in several threads
        if self._welcome.files:
            from .._files import project_files

            self._watcher.working = project_files.create_home(os.getcwd(), self._welcome.files)
            copies = project_files.Copies(self._watcher.working, link.ask)
            self._place, self._from_tree = copies.update, copies.from_tree
            os.chdir(self._watcher.working)
        startup.apply(link, self._welcome, self._mirror)

    def run_task(self, body: bytes) -> bytes:
        """Runs a packed task within the current call, sends its files and output, and returns its reply."""
        reply = self._task(body)
        self._flush()
        return reply

    def run(self) -> None:
        reply, ok = _reply(self._prepare)
        failure = None if ok else reply
        if self._welcome.initial:
            failure = self._return_files(ok) or failure
            self._flush()
        self._link.post("initialized")
        self._failure = failure
        self._serve()
        if self._welcome.writable_mounts:
            self._link.ask("exiting")  # no call could report that a later save has failed

    def move_calls(self, work: Callable[[], None]) -> None:
        """Makes another thread answer all calls after the current one. The main thread then runs work, and exits."""
        self._work = work

    def _serve(self) -> None:
        done = 0
        while done != self._welcome.limit and (data := self._next_call()) is not None:
            if data == WARM_UP:
                self._parent.reply(self._timed(self._failure or messages.dumps((True, None)), 0))
                continue
            reply = self._group(NUMBER.unpack(data[1:])[0]) if data[:1] == GROUP else self._task(data[1:])
            del data
            self._flush()
            self._parent.reply(reply)
            done += 1
            if (work := self._work) is not None:
                self._work = None
                threading.Thread(target=self._serve, name="meshnode-calls", daemon=True).start()
                return work()

    def _next_call(self) -> bytes | None:
        while (data := self._parent.calls.get()) == b"":
            self._return_files(False)
            self._flush()
        return data

    def _tick(self) -> None:
        """Wakes an idle worker with an empty call. Waiting for calls with a timeout would slow each of them."""
        while True:
            sleep(_IDLE_SECONDS)
            if self._parent.calls.empty():
                self._parent.calls.put(b"")

    def _group(self, number: int) -> bytes:
        self._groups = self._groups or group_runner.Runner(self._link, self._task, self._flush_group)
        return self._groups.run(number)

    def _flush_group(self) -> None:
        """Precedes the results of a group's first tasks, while a later one still runs."""
        self._save_mounts()
        self._output.flush()

    def _task(self, body: bytes) -> bytes:
        began = perf_counter()
        reply = self._failure or self._run(body)
        return self._timed(reply, perf_counter() - began)

    def _timed(self, reply: bytes, seconds: float) -> bytes:
        return SECONDS.pack(seconds) + large_results.shrink(reply, self._local)  # an exception can be large too

    def _prepare(self) -> None:
        """Fetches the paths in the pool's files argument, and runs the pool's initializer."""
        if (home := startup.home) is not None:
            self._files = file_return.Sender(home, os.path.join(self.directory, _WORK))
            self._lookups = lookups.Lookups(self.directory, home, self._mirror.root)
            self._lookups.opened = self._opened
            lookups.confirm = lambda paths: self._link.ask("files_confirm", paths)
            self._update_files(0)
            threading.Thread(target=self._tick, name="meshnode-idle", daemon=True).start()
        if self._welcome.initial:
            initializer, args = unpickling.unpack(self._welcome.initial)
            with changes.follower.pinning():
                initializer(*args)

    def _update_files(self, version: int) -> None:
        if self._files is not None and self._lookups is not None:
            touched: set[str] = set()
            try:
                self._lookups.placed, self._version = self._place(touched), version
            finally:
                self._files.accept(touched, self._from_tree)  # an incomplete copy must not go back to the program

    def _opened(self, path: str, flags: int) -> None:
        if self._files is not None and not path.startswith(("/", "~/", "../")):
            self._files.opened(path, flags, self._link.ask)

    def _run(self, body: bytes) -> bytes:
        def call() -> Any:
            versioned = body[:1] == frames.VERSIONED
            if versioned and (version := NUMBER.unpack_from(body, 1)[0]) > self._version:
                self._update_files(version)
            func, args, kwds = unpickling.unpack(memoryview(body)[1 + NUMBER.size :] if versioned else body)
            return forks.call(func, args, kwds)

        try:
            reply, ok = _reply(call, self._local)
        except Exit as e:  # a Process has ended
            if self._return_files(False) is not None:
                raise Exit(e.args[0] or 1) from None
            raise
        failure = self._return_files(ok)
        return failure if ok and failure else reply

    def _return_files(self, raises: bool) -> bytes | None:
        """Sends the files that have changed. If that fails, returns a reply, and prints it unless raises is set."""
        if (
            self._lookups is not None and lookups.collectors[self._lookups]
        ):  # before the program gets the task's version
            self._link.post("files_missed", self._lookups.take())
        with self._sending:
            failures = self._files.send(self._link.ask) if self._files is not None else []
        if not failures:
            return None
        from ..errors import MeshError

        text = f"cannot bring back files that a task wrote on {node_name()}: {first_few(failures, separator='; ')}"
        if not raises:
            print(f"meshnode: {text}", file=sys.stderr)
        return _failed(MeshError(f"{text}: correct that, or let the task return the data"))

    def _flush(self) -> None:
        """Sends what a call printed and the names of the files it left, and saves its mounts, ahead of its reply."""
        self._output.flush()
        self._save_mounts()
        with self._sending:
            strays = self._watcher.changes()
        if strays is not None:
            self._link.post("stray", node_name(), *strays)
        if self._lookups is not None and (left := self._lookups.take_left()):
            self._link.post("stray", node_name(), left, [])

    def _at_exit(self) -> None:
        if self._link.forked:
            return
        if self._files is not None:
            file_return.flush_open_files()
        if self._link.closed:  # only standard error may still reach the program
            lost = (self._files.pending() if self._files else []) + (self._watcher.changes() or [[]])[0]
            if lost:
                text = f"files that were written on {node_name()} after the last task are lost"
                os.write(2, os.fsencode(f"meshnode: warning: {text}: {first_few(lost)}\n"))
            return
        self._output.flush_c_streams()
        with contextlib.suppress(LinkClosedError):
            self._return_files(False)
        self._flush()
        shares.hand_over(self._link.running_forks())
        self._parent.silence_other_threads()


def work() -> NoReturn:
    """Serves standard input and output until the calls end."""
    global current
    try:
        current = Worker(Parent(*take_standard_streams()))
        current.run()
    except Exit as e:
        sys.exit(e.args[0])
    except LinkClosedError:
        pass  # the session ended before this worker was needed
    sys.exit(0)


def _deliver_signal(link: Link, respond: Respond, number: int) -> None:
    """Runs in the reader thread, which must not import: a task may hold the import lock until it reads an answer."""
    respond(True, None)
    signals.deliver(number)


def _reply(call: Callable[[], Any], local: bool = False) -> tuple[bytes, bool]:
    """Runs a call, and returns its reply and whether it succeeded. See large_results.dumps for local."""
    try:
        with unpickling.explained():
            value = call()
    except Exception as e:
        _leave_if_unfit(e)
        return _failed(_located(e)), False
    except SystemExit as e:
        from ..errors import WorkerDiedError

        return _failed(WorkerDiedError(f"the function called sys.exit({e.code!r})"), e), False
    except Exit:
        raise
    except BaseException as e:  # such as a KeyboardInterrupt that the function raised
        return _failed(e), False
    try:
        return large_results.dumps((True, value), local), True
    except Exception as e:
        return _unsendable(e, value), False


def _failed(error: BaseException, origin: BaseException | None = None) -> bytes:
    """Pickles an exception with its traceback as its cause, as multiprocessing does."""
    from multiprocessing.pool import ExceptionWithTraceback  # type: ignore[attr-defined]

    origin = origin or error
    wrapped = ExceptionWithTraceback(error, origin.__traceback__)
    try:
        data = messages.dumps((False, wrapped))
        pickle.loads(data)  # many exception classes cannot be rebuilt from their arguments
        return data
    except Exception as e:
        return _unsendable(e, error, wrapped.tb)


def _unsendable(reason: Exception, value: Any, traceback: str = "") -> bytes:
    from multiprocessing.pool import MaybeEncodingError, rebuild_exc  # type: ignore[attr-defined]

    error = MaybeEncodingError(reason, value)
    return messages.dumps((False, Call(rebuild_exc, error, traceback) if traceback else error))


def _leave_if_unfit(error: BaseException | None) -> None:
    """Exits if a call failed for lack of a package that cannot be copied here, and other nodes can take it."""
    for _ in range(_MAX_CAUSES):  # libraries raise their own ImportError for a missing dependency
        if not isinstance(error, ImportError) or startup.packages is None or shares.parent is None:
            return
        if error.name and (reason := startup.packages.explain(error.name)):
            if shares.parent.ask(
                "leave_out", node_name(), f"{reason}. To use the node, install it there for {executable()}"
            ):
                os._exit(frames.UNAVAILABLE)
            return
        error = error.__cause__ or error.__context__


def _located(error: Exception) -> Exception:
    """Adds the name of the node to an error about a missing module or file."""
    sandbox.add_hint(error)
    variables.add_hint(error)
    if isinstance(error, OSError):
        startup.add_file_hint(error)
    if not isinstance(error, ModuleNotFoundError) or error.name is None:
        return error
    node = node_name()
    reason = startup.packages.explain(error.name) if startup.packages else ""
    where = f"{node} ({reason})" if reason else node
    remedy = f"{error} on {where}: install it there for {executable()}, or use only nodes that have it"
    located = ModuleNotFoundError(remedy, name=error.name, path=error.path)
    return located.with_traceback(error.__traceback__)
