"""The state of semaphores, events, conditions and barriers, in the process that created them."""

from __future__ import annotations

from threading import BrokenBarrierError
from typing import Any

from ..errors import HolderDiedError
from .hosted import WAIT, Hosted, Request, descends


class Permits(Hosted):
    """A semaphore, or a lock if it has one permit.

    A permit that a process held when it exited is lost. Once all are lost, acquire raises.
    """

    def __init__(self, value: int, bound: int | None) -> None:
        super().__init__()
        self._value = value
        self._bound = bound
        self._holders: list[str] = []
        self._lost = 0

    def do_acquire(self, request: Request, owned: bool) -> Any:
        """owned says that this client will release the permit. Otherwise it may be a signal."""
        if self._value:
            self._value -= 1
            if owned:
                self._holders.append(request.client)
            return True
        if self._lost and not self._holders:
            raise HolderDiedError("a process exited while it held this lock, so what it guards may be inconsistent")
        return WAIT

    def do_release(self, request: Request) -> None:
        if self._bound is not None and self._value >= self._bound:
            raise ValueError("semaphore or lock released too many times")
        self._value += 1
        if request.client in self._holders:
            self._holders.remove(request.client)
        elif self._lost:
            self._lost -= 1
        elif self._bound is not None and len(self._holders) + self._value > self._bound:
            self._holders.pop(0)  # released on behalf of another process

    def do_value(self, request: Request) -> int:
        return self._value

    def client_exited(self, process: str, dropped: list[Request]) -> None:
        living = [holder for holder in self._holders if not descends(holder, process)]
        self._lost += len(self._holders) - len(living)
        self._holders = living


class Flag(Hosted):
    """An event."""

    def __init__(self) -> None:
        super().__init__()
        self._set = False

    def do_store(self, request: Request, value: bool) -> None:
        self._set = value

    def do_wait(self, request: Request) -> Any:
        return True if self._set else WAIT


class Sleepers(Hosted):
    """The waiters of a condition."""

    def do_wait(self, request: Request) -> Any:
        return True if request.state else WAIT

    def do_notify(self, request: Request, count: int | None) -> None:
        for sleeper in self.parked[:count]:
            sleeper.state = True


class Parties(Hosted):
    """A barrier. The last party to arrive runs the action, if any, and then releases the others."""

    def __init__(self, parties: int, has_action: bool) -> None:
        super().__init__()
        self.parties = parties
        self._has_action = has_action
        self._arrived: list[Request] = []
        self._acting: str | None = None  # the client that runs the action
        self._broken = False

    def do_arrive(self, request: Request) -> Any:
        if isinstance(request.state, int):
            return request.state
        if request.state is BrokenBarrierError or self._broken:
            raise BrokenBarrierError
        if self._acting is not None or request in self._arrived:
            return WAIT
        if len(self._arrived) < self.parties - 1:
            self._arrived.append(request)
            return WAIT
        if self._has_action:
            self._acting = request.client
        else:
            self.do_release(request)
        return self.parties - 1

    def do_release(self, request: Request) -> None:
        for index, party in enumerate(self._arrived):
            party.state = index
        self._arrived, self._acting = [], None

    def do_cancel(self, request: Request, number: int) -> None:
        if any((party.client, party.number) == (request.client, number) for party in self.parked):
            self._break()

    def do_abort(self, request: Request) -> None:
        self._break()

    def do_reset(self, request: Request) -> None:
        self._break()
        self._broken = False

    def do_status(self, request: Request) -> tuple[int, bool]:
        return len(self._arrived), self._broken

    def client_exited(self, process: str, dropped: list[Request]) -> None:
        if dropped or (self._acting is not None and descends(self._acting, process)):
            self._break()

    def _break(self) -> None:
        for party in self.parked:
            party.state = BrokenBarrierError
        self._arrived, self._acting, self._broken = [], None, True
