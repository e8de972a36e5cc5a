"""The program's connection to the workers of a graph.

The sessions' threads only turn the workers' messages into events. One thread takes the events and
calls all other methods.
"""

from __future__ import annotations

import contextlib
import functools
import itertools
import pickle
import queue
from collections.abc import Iterator
from typing import Any, Callable, NamedTuple

from .._caller.program import Program, Settings, load_reply
from .._pickling.definitions import Packed
from .._pickling.unpickling import BUNDLE
from .._wire.frames import UNAVAILABLE
from .._wire.link import Link, LinkClosedError, Respond
from ..errors import WorkerDiedError
from .placement import Placement
from .scheduler import Scheduler
from .tasks import PROGRAM, Report

# The most events that are handled before idle workers get tasks again.
_MAX_EVENTS = 64


class Exit(NamedTuple):
    """How a worker has exited."""

    node: str
    status: int | None  # or the negated signal; None if its node was lost
    log: str
    evicted: bool = False  # whether its node has stopped it between shifts, for the sake of its resources

    @property
    def crashed(self) -> bool:
        return self.status not in (None, 0, UNAVAILABLE)

    @property
    def how(self) -> str:
        """Completes "the worker ..."."""
        if self.status is None:
            return "was lost with its node"
        if self.evicted:
            return "was stopped to free its memory, GPUs or resources for other work"
        return f"was killed by signal {-self.status}" if self.status < 0 else f"exited with status {self.status}"


class Cluster:
    """Workers, and the state of the scheduler whose results they hold.

    An event is a name followed by arguments. serve joins a pipe on which the program is to send its own results.
    """

    def __init__(self, serve: Callable[[Respond, str], None] | None = None) -> None:
        self.scheduler = Scheduler()
        self.events: queue.SimpleQueue[tuple[Any, ...]] = queue.SimpleQueue()
        self.nodes: dict[int, str] = {}  # of each worker
        self._serve = serve
        self._links: dict[int, Link] = {}
        self._numbers = itertools.count(PROGRAM + 1)

    def take_events(self, timeout: float | None) -> Iterator[tuple[Any, ...]]:
        """Yields a batch of events. It waits up to timeout seconds for the first."""
        with contextlib.suppress(queue.Empty):
            for count in range(_MAX_EVENTS):
                yield self.events.get(not count, timeout)

    def post(self, worker: int, kind: str, *args: Any) -> None:
        """Sends a message. If the worker or the session is gone, an event says so."""
        if (link := self._links.get(worker)) is not None:
            with contextlib.suppress(OSError):
                link.post(kind, *args)

    def send_releases(self) -> list[int]:
        """Tells the workers which results to drop, and returns those that the program should."""
        releases = self.scheduler.releases()
        for worker, numbers in releases.items():
            self.post(worker, "graph_release", numbers)
        return releases.get(PROGRAM, [])

    def announce_loss(self, holder: int) -> None:
        """Keeps the other workers from waiting for the results of one whose node is out of reach."""
        for worker in list(self._links):
            self.post(worker, "graph_lost", holder)

    def add(self, link: Link, node: str) -> int:
        """Returns the number of a new worker. Any thread may call it."""
        worker = next(self._numbers)
        self._links[worker], self.nodes[worker] = link, node
        link.on_close(functools.partial(self._links.pop, worker))  # type: ignore[arg-type]
        return worker

    def connect(self, respond: Respond, worker: int, holder: int, pipe: str) -> None:
        """Makes a holder join a worker's pipe. The answer is the number of workers on that worker's node."""
        neighbors = max(1, sum(self.nodes[number] == self.nodes.get(worker) for number in list(self._links)))

        def joined(ok: bool, error: Any) -> None:
            respond(ok, neighbors if ok else error)

        if holder == PROGRAM and self._serve is not None:
            self._serve(joined, pipe)
        elif (link := self._links.get(holder)) is not None:
            link.request(joined, "graph_join", pipe)
        else:
            respond(False, LinkClosedError("the holder has exited"))


class WorkerPool:
    """One pool session of a cluster. Its workers serve a placement, and each call of theirs is shift."""

    def __init__(
        self,
        cluster: Cluster,
        placement: Placement,
        settings: Settings,
        shift: Callable[[], int],
        workers: int,
        **options: Any,
    ) -> None:
        """workers and options are arguments of Program.open."""
        self.placement = placement
        self.members: set[int] = set()  # the workers whose exit has not been reported
        self.on_shift: set[int] = set()
        self.covering: set[int] = set()  # those in whose slot a worker of another pool runs a task
        self.shifts = 0  # the unanswered calls
        self.abandoned = 0  # the shifts that the node has given up since a task last finished
        self._cluster = cluster
        self._closed: int | None = None  # the worker whose exit the session is about to report
        inline: dict[str, Callable[..., None]] = {
            **settings.inline,
            "graph_hello": self._hello,
            "graph_connect": lambda link, *args: cluster.connect(*args),
            "graph_finished": self._finished,
            "graph_shift": self.relay("shift_began", self),
            **{f"graph_{name}": self.relay(name) for name in ("missed", "stalled", "waiting")},
        }
        self.program = Program(settings=settings._replace(inline=inline))
        # Each task names its own version of the program, which a shift must not undo.
        self._shift = Packed(BUNDLE.pack(0) + pickle.dumps((shift, (), {})), [], "")
        self.session = self.program.open(workers, gone=self._gone, **options)

    def relay(self, *start: Any) -> Callable[..., None]:
        """Returns a handler that turns a message into an event."""
        return lambda link, *args: self._cluster.events.put((*start, *args))

    def request_shifts(self) -> None:
        """Asks the node for slots while tasks wait. Every worker gets a call, since calls cannot be directed."""
        placement = self.placement
        busy = self.members.intersection(placement.busy()) | self.covering
        if placement.queued or not busy <= self.on_shift:
            while self.shifts < max(1, min(self.session.workers, placement.workers + placement.queued)):
                self.call()

    def call(self) -> None:
        self.shifts += 1
        self.program.call(self.session, self._shift, functools.partial(self.relay("shift_ended", self), None))

    def end_shift(self, ok: bool, value: Any) -> bool:
        """Records the answer to a call. Returns False if that is an error with which the pool cannot continue."""
        self.shifts -= 1
        if ok:
            self.on_shift.discard(value)
            return True
        # The node abandons a call after several deaths, which need not have one cause.
        self.abandoned += 1
        return isinstance(value, WorkerDiedError) and self.abandoned <= self.session.workers + 1

    def _hello(self, link: Link, respond: Respond, node: str) -> None:
        worker = self._cluster.add(link, node)
        self.members.add(worker)
        link.on_close(functools.partial(setattr, self, "_closed", worker))
        respond(True, worker)

    def _finished(self, link: Link, worker: int, report: Report, reply: bytes) -> None:
        self._cluster.events.put(("finished", worker, report, *load_reply(reply)))

    def _gone(self, status: int | None, log: str) -> None:
        worker, self._closed = self._closed, None
        if worker is not None:
            node = self._cluster.nodes[worker]
            if status is None:
                self._cluster.announce_loss(worker)
            evicted = status == 0 and self.session.preempted == node
            self._cluster.events.put(("left", self, worker, Exit(node, status, log, evicted)))
