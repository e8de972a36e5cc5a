"""The base class of objects that live in one process and serve requests from others."""

from __future__ import annotations

import threading
from typing import Any

from .._wire.link import Respond

# An operation returns WAIT if it cannot complete yet.
WAIT: Any = object()


class ExpiredError(Exception):
    """A request could not complete within its timeout."""


class Request:
    """One operation on a hosted object. client is the name of the requesting process."""

    def __init__(
        self, client: str, number: int, method: str, args: tuple[Any, ...], block: bool, respond: Respond
    ) -> None:
        self.client = client
        self.number = number
        self.method = method
        self.args = args
        self.block = block
        self.respond = respond
        self.state: Any = None  # for the operation's own use between attempts


def descends(process: str, ancestor: str) -> bool:
    """Reports whether a process is ancestor itself or was started by it, directly or not."""
    return process == ancestor or process.startswith(ancestor + "/")


class Hosted:
    """An object whose operations are the methods named do_NAME(request, *args).

    Operations run under the object's lock and never block. One that returns WAIT is parked and
    retried, in order of arrival, after each change. A waiting client therefore costs no thread.
    """

    def __init__(self) -> None:
        self.lock = threading.RLock()
        self.parked: list[Request] = []

    def serve(self, request: Request) -> None:
        with self.lock:
            if self._attempt(request):
                self.retry()
            elif request.block:
                self.parked.append(request)
            else:
                request.respond(False, ExpiredError())

    def retry(self) -> None:
        """Completes the parked requests that can complete now."""
        with self.lock:
            progress = True
            while progress:
                progress = False
                for request in list(self.parked):
                    if request in self.parked and self._attempt(request):
                        progress = True

    def do_cancel(self, request: Request, number: int) -> None:
        for parked in self.parked:
            if (parked.client, parked.number) == (request.client, number):
                self.parked.remove(parked)
                parked.respond(False, ExpiredError())
                return

    def disconnect(self, process: str) -> None:
        """Forgets a process that has exited, and its descendants."""
        with self.lock:
            dropped = [r for r in self.parked if descends(r.client, process)]
            self.parked = [r for r in self.parked if not descends(r.client, process)]
            for request in dropped:
                request.respond(False, ExpiredError())  # frees the processes that forwarded it
            self.client_exited(process, dropped)
            self.retry()

    def client_exited(self, process: str, dropped: list[Request]) -> None:
        """Lets a subclass release what the process held. dropped were its parked requests."""

    def successor(self) -> Hosted | None:
        """Returns an object that takes over in the parent process when this process exits."""
        return None

    def _attempt(self, request: Request) -> bool:
        try:
            ok, value = True, getattr(self, "do_" + request.method)(request, *request.args)
        except Exception as e:
            ok, value = False, e.with_traceback(None)
        if value is WAIT:
            return False
        if request in self.parked:
            self.parked.remove(request)
        request.respond(ok, value)
        return True
