"""The operations on objects, which are the same in the program and in its workers."""

from __future__ import annotations

import contextlib
import itertools
import math
import threading
import time
from collections.abc import Iterable, Sequence
from typing import Any, Callable

from .._graph.peers import Fetcher
from .._graph.scheduler import MAX_MISSES
from .._graph.store import Store
from .._wire.link import Answer, Respond
from ._messages import Input, Output, Setup, Submission
from ._refs import SMALL, Holdings, ObjectRef, Sealed, seal
from .exceptions import GetTimeoutError, ObjectLostError, RayError

# How often a process that sends nothing else reports its dropped references.
_REPORT_SECONDS = 0.2

# How often a task that waits checks whether it has been canceled.
_CANCEL_SECONDS = 1

# The numbers of a process's objects start with its own number, followed by this many bits.
_COUNTER_BITS = 40


class Client(Holdings):
    """One process's connection to the runtime. All methods are thread-safe."""

    def __init__(self, setup: Setup, number: int, store: Store, fetcher: Fetcher) -> None:
        super().__init__(setup.token)
        self.setup = setup
        self.number, self.store, self.fetcher = number, store, fetcher
        self.closed = threading.Event()
        self._lock = threading.RLock()
        self._last = number << _COUNTER_BITS
        self._tickets = itertools.count()
        threading.Thread(target=self._report, name="meshnode-references", daemon=True).start()

    def deliver(self, respond: Respond | None, changes: list[int], kind: str, args: tuple[Any, ...]) -> None:
        """Passes a message to the runtime's method of that name."""
        raise NotImplementedError

    def pack(self, call: Any, target: Any) -> tuple[list[ObjectRef], dict[str, Any]]:
        """Returns the references in a call of target, and the fields of its Submission that depend on the process."""
        raise NotImplementedError

    def waiting(self) -> contextlib.AbstractContextManager[None] | None:
        """Returns a context manager for the time in which this thread waits, if it has a slot to give up."""
        return None

    def is_canceled(self) -> bool:
        """Reports whether this thread runs a task that has been canceled."""
        return False

    def send(self, kind: str, *args: Any, respond: Respond | None = None) -> None:
        with self._lock:
            self.deliver(respond, [self.changes.popleft() for _ in range(len(self.changes))], kind, args)

    def ask(self, kind: str, *args: Any) -> Any:
        answer = Answer()
        self.send(kind, *args, respond=answer.set)
        return answer.result()

    def flush(self) -> None:
        """Returns once all earlier changes to this process's references have been sent."""
        with self._lock:
            if self.changes:
                self.send("nothing")

    def allocate(self, count: int) -> int:
        """Returns the first of some new numbers."""
        with self._lock:
            self._last += count
            return self._last - count + 1

    def prepare(
        self, function: Callable[..., Any], target: Any, args: Any, kwargs: Any, returns: int, **fields: Any
    ) -> tuple[Submission, list[ObjectRef]]:
        """Describes function(target, returns, args, kwargs). The references must live until it has been sent."""
        inputs: list[ObjectRef] = []

        def replace(value: Any) -> Any:
            if not isinstance(value, ObjectRef):
                return value
            inputs.append(value)
            return Input(value._number)

        arguments = target, returns, tuple(map(replace, args)), {name: replace(v) for name, v in kwargs.items()}
        contained, packed = self.pack((function, arguments, {}), target)
        fields.update(packed, inputs=self.numbers(inputs), contained=self.numbers(contained))
        return Submission(self.allocate(returns), returns, **fields), contained

    def promise(self, name: str = "") -> ObjectRef:
        """Returns a reference whose value this process will give to fulfill. name is that of a call that it makes."""
        self.send("promise", number := self.allocate(1), name)
        return ObjectRef(self, number)

    def fulfill(self, ref: ObjectRef, sealed: Sealed, contained: list[ObjectRef]) -> None:
        self.send("fulfill", ref._number, self.output(ref._number, sealed, contained))

    def put(self, value: Any) -> ObjectRef:
        sealed, contained = seal(value)
        self.fulfill(ref := self.promise(), sealed, contained)
        return ref

    def output(self, number: int, sealed: Sealed, contained: list[ObjectRef], keep: bool = True) -> Output:
        """Describes a new value. With keep, this process stores it if it is large."""
        size = sealed.size
        if size < SMALL or sealed.failed or not keep:
            return Output(sealed, size, self.numbers(contained))
        self.store.add(number, sealed, size)
        self.store.make_room()
        return Output(None, size, self.numbers(contained))

    def get(self, refs: Sequence[ObjectRef], timeout: float | None) -> list[Any]:
        numbers, found = self.numbers(refs), {}
        deadline = _deadline(timeout)
        misses = 0
        while lacking := [number for number in dict.fromkeys(numbers) if number not in found]:
            places = self._wait(lacking, len(lacking), deadline, True)
            for place in places.values():
                if isinstance(place, Sealed) and place.failed:  # the others need not be waited for
                    place.load()
            if len(places) < len(lacking) and time.monotonic() >= deadline:
                raise GetTimeoutError(f"{len(lacking) - len(places):,} objects are not ready after {timeout} seconds")
            found.update(self._fetch(places))
            if lost := [(number, holder) for number, holder in places.items() if number not in found]:
                if (misses := misses + 1) == MAX_MISSES:
                    raise ObjectLostError(f"an object could not be fetched {misses} times: see meshnode doctor")
                self.send("lost", lost)
        return [found[number].load() for number in numbers]

    def wait(self, refs: Sequence[ObjectRef], count: int, timeout: float | None) -> set[ObjectRef]:
        """Returns those that are ready once count are, or at the timeout."""
        ready = self._wait(self.numbers(refs), count, _deadline(timeout), False)
        return {ref for ref in refs if ref._number in ready}

    def numbers(self, refs: Iterable[ObjectRef]) -> list[int]:
        numbers = []
        for ref in refs:
            if not isinstance(ref, ObjectRef):
                raise TypeError(f"expected an ObjectRef, as remote and put return, but got {type(ref).__name__}")
            if ref._holdings is not self:
                raise RayError("a reference or an actor from before shutdown is no longer valid")
            numbers.append(ref._number)
        return numbers

    def _wait(self, numbers: list[int], count: int, deadline: float, values: bool) -> dict[int, Any]:
        """Returns the objects that are ready. With values, each has its value if that is small, or else a holder."""
        pause, expired = self.waiting(), time.monotonic() >= deadline
        if pause is not None or expired:  # a task keeps its slot if it need not wait
            ready: dict[int, Any] = self.ask("wait", next(self._tickets), numbers, 0, values)
            if expired or len(ready) >= count:
                return ready
        answer, ticket = Answer(), next(self._tickets)
        with pause or contextlib.nullcontext():
            self.send("wait", ticket, numbers, count, values, respond=answer.set)
            try:
                while (left := deadline - time.monotonic()) > 0 and not self.is_canceled():
                    if answer.wait(min(left, _CANCEL_SECONDS)):
                        break
            finally:
                if not answer.done:
                    self.send("stop_waiting", ticket)
            return dict(answer.result())

    def _fetch(self, places: dict[int, Any]) -> dict[int, Sealed]:
        found = {}
        remote: dict[int, list[int]] = {}
        for number, place in places.items():
            if isinstance(place, Sealed):
                found[number] = place
            elif (loader := self.store.loader(number)) is not None:
                found[number] = loader()
            elif place != self.number:
                remote.setdefault(place, []).append(number)
        return {**found, **{number: load() for number, load in self.fetcher.fetch(remote).items()}} if remote else found

    def _report(self) -> None:
        with contextlib.suppress(OSError, RayError):  # the runtime has ended
            while not self.closed.wait(_REPORT_SECONDS):
                self.flush()


def _deadline(timeout: float | None) -> float:
    return math.inf if timeout is None else time.monotonic() + timeout
