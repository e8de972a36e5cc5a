"""The program's connection to its Dask workers.

The session's threads only turn the workers' messages into events. The thread that runs a
computation takes the events and calls all other methods.
"""

from __future__ import annotations

import contextlib
import functools
import itertools
import pickle
import queue
import weakref
from typing import Any, NamedTuple

from .._caller.program import Program, load_reply
from .._pickling import versions
from .._pickling.definitions import Definitions, Packed
from .._pickling.unpickling import BUNDLE
from .._wire.frames import UNAVAILABLE
from .._wire.link import Link, LinkClosedError, Respond
from ..errors import MeshError
from . import executor, local_files, locks, named_files
from .file_server import FileServer
from .options import Options
from .persisted import Persisted
from .reruns import Reruns
from .scheduler import Scheduler
from .steps import Report

_generations: weakref.WeakValueDictionary[int, Generation] = weakref.WeakValueDictionary()
_generation_numbers = itertools.count(1)


class Generation:
    """The program's globals as one computation saw them. Persisted results keep theirs for recomputation."""

    def __init__(self, secrets: tuple[str, ...]) -> None:
        self.number = next(_generation_numbers)
        self.found: list[Any] = []  # the filesystems and files that pickling has met, until the caller clears it
        reducer = functools.partial(_reduce, self.found, {})
        self.definitions = Definitions(reducer=reducer, replace=True, apart=True, secrets=secrets)
        self.version: versions.Version | None = versions.current()
        self.reruns = Reruns()
        self.files: set[named_files.Named] = set()  # that its tasks and globals name
        _generations[self.number] = self


class Exit(NamedTuple):
    """How a worker has exited."""

    node: str
    status: int | None  # or the negated signal; None if its node was lost
    log: str

    @property
    def crashed(self) -> bool:
        return self.status not in (0, UNAVAILABLE)


class Cluster:
    """A pool session, and the state of the scheduler whose results its workers hold.

    An event is the name of a method of Computation, followed by its arguments.
    """

    def __init__(self, options: Options) -> None:
        self.options = options
        self.scheduler = Scheduler()
        self.files = FileServer()
        self.events: queue.SimpleQueue[tuple[Any, ...]] = queue.SimpleQueue()
        self.nodes: dict[int, str] = {}  # of each worker
        self.on_shift: set[int] = set()
        self.shifts = 0  # the unanswered calls
        self.definitions = Definitions()  # answers a worker that asks for a global by name
        self._links: dict[int, Link] = {}
        self._numbers = itertools.count(1)
        self._closed: int | None = None  # the worker whose exit the session is about to report
        settings = options.settings._replace(
            requests={
                **self.files.requests,
                "bundle": functools.partial(_find, Definitions.bundle),
                "snapshot": functools.partial(_find, Definitions.snapshot),
                "define": lambda link, names: self.definitions.define(names),
            },
            inline={
                "dask_hello": self._hello,
                "dask_connect": self._connect,
                "dask_finished": self._finished,
                "dask_shift": lambda link, *args: self.events.put(("shift_began", *args)),
                "dask_missed": lambda link, *args: self.events.put(("missed", *args)),
                "dask_stalled": lambda link, *args: self.events.put(("stalled", *args)),
            },
        )
        self.program = Program(settings=settings)
        # Each task names its own version of the program, which a shift must not undo.
        self._shift = Packed(BUNDLE.pack(0) + pickle.dumps((executor.shift, (), {})), [], False)
        self.session = self.program.open(options.workers, gone=self._gone)

    def post(self, worker: int, kind: str, *args: Any) -> None:
        """Sends a message. If the worker or the session is gone, an event says so."""
        if (link := self._links.get(worker)) is not None:
            with contextlib.suppress(OSError):
                link.post(kind, *args)

    def send_releases(self) -> None:
        for worker, numbers in self.scheduler.releases().items():
            self.post(worker, "dask_release", numbers)

    def request_shifts(self) -> None:
        """Asks the node for slots while tasks wait. Every worker gets a call, since calls cannot be directed."""
        placement = self.scheduler.placement
        if placement.queued or not self.on_shift.issuperset(placement.busy()):
            while self.shifts < max(1, min(self.session.workers, placement.workers + placement.queued)):
                self.shifts += 1
                self.program.call(self.session, self._shift, lambda *args: self.events.put(("shift_ended", *args)))

    def _hello(self, link: Link, respond: Respond, node: str) -> None:
        worker = next(self._numbers)
        self._links[worker], self.nodes[worker] = link, node
        link.on_close(functools.partial(self._link_closed, worker))
        respond(True, worker)

    def _connect(self, link: Link, respond: Respond, worker: int, holder: int, pipe: str) -> None:
        """Makes a holder join a worker's pipe. The answer is the number of workers on that worker's node."""
        if (other := self._links.get(holder)) is not None:
            neighbors = sum(self.nodes[number] == self.nodes[worker] for number in self._links)
            other.request(lambda ok, error: respond(ok, neighbors if ok else error), "dask_join", pipe)
        else:
            respond(False, LinkClosedError("the holder has exited"))

    def _finished(self, link: Link, worker: int, report: Report, reply: bytes) -> None:
        self.events.put(("finished", worker, report, *load_reply(reply)))

    def _link_closed(self, worker: int) -> None:
        del self._links[worker]
        self._closed = worker

    def _gone(self, status: int | None, log: str) -> None:
        worker, self._closed = self._closed, None
        if worker is not None:
            self.events.put(("left", worker, Exit(self.nodes[worker], status, log)))


def _reduce(found: list[Any], spanning: dict[str, locks.SpanningLock], packer: Any, obj: Any) -> Any:
    if type(obj) is Persisted:  # fetching its value would wait for the computation that is pickling it
        raise TypeError("a task's function cannot refer to a persisted collection: pass it as an argument")
    if named_files.is_relevant(obj):
        found.append(obj)
    reduced = locks.reduce(spanning, obj)
    return local_files.reduce(packer, obj) if reduced is NotImplemented else reduced


def _find(get: Any, link: Link, *args: int) -> Any:
    for reference in _generations.valuerefs():  # a copy, since another thread adds to it
        if (generation := reference()) is not None and (found := get(generation.definitions, *args)) is not None:
            return found
    raise MeshError("the computation of this task has ended")
