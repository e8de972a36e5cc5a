"""References to hosted objects, and the routing of requests to them.

A program and its workers form a tree whose edges are links. A process's name is its path from the
root, so each process can tell whether a request goes down to a child or up to its parent.
"""

from __future__ import annotations

import contextlib
import itertools
import os
import weakref
from typing import Any, Callable

from .._wire.link import Answer, Link, LinkClosedError, Respond
from .hosted import Hosted, Request, descends

# Seconds that an interrupted request waits to learn whether it took effect.
_CANCEL_SECONDS = 5

_numbers = itertools.count(1)
_hosted: weakref.WeakValueDictionary[tuple[str, int], Hosted] = weakref.WeakValueDictionary()
_adopted: list[Hosted] = []
_children: dict[str, Link] = {}
# The links to which each link's requests were forwarded. They must learn when a requester exits.
_forwarded: weakref.WeakKeyDictionary[Link, weakref.WeakSet[Link]] = weakref.WeakKeyDictionary()

name = os.urandom(8).hex()  # of this process
parent: Link | None = None  # to the program that this process works for, if it is a worker


def child_name(of: str) -> str:
    """Returns a new name for a child of a process."""
    return f"{of}/{os.urandom(8).hex()}"


def add_child(child: str, link: Link) -> None:
    """Routes requests for a child over a link until it closes."""

    def closed() -> None:
        _exited(link, child)
        _children.pop(child, None)  # only now, or hand_over could miss a child whose exit is not yet reported

    _children[child] = link
    link.on_close(closed)


def hand_over(orphans: list[str]) -> None:
    """Prepares for an orderly exit: sends the parent the objects that must outlive this process.

    orphans are the children that still run. The hosts of their objects learn that they were cut off,
    and that the other children have exited.
    """
    for child, link in list(_children.items()):
        if child not in orphans:
            _exited(link, child)
    for address, hosted in list(_hosted.items()):
        successor = hosted.successor()
        if successor is not None and parent is not None:
            parent.post("adopt", address, successor)


class Ref:
    """A reference to a hosted object. In the object's own process it keeps the object alive."""

    def __init__(self, owner: str, key: int) -> None:
        self.address = owner, key
        self.local = _hosted.get(self.address)
        self.keeps: Any = None  # anything else that must live as long as this reference

    @classmethod
    def host(cls, hosted: Hosted) -> Ref:
        """Makes an object of this process available to others."""
        key = next(_numbers)
        _hosted[name, key] = hosted
        return cls(name, key)

    def call(
        self, method: str, *args: Any, timeout: float | None = None, undo: Callable[[Any], None] | None = None
    ) -> Any:
        """Runs an operation and returns its result. See Pending.result for timeout and undo."""
        return self.start(method, *args, block=timeout is None or timeout > 0).result(timeout, undo)

    def start(self, method: str, *args: Any, block: bool = True) -> Pending:
        """Starts an operation. Operations of one thread on one object arrive in order."""
        pending = Pending(self, next(_numbers))
        _route(None, pending.set, self.address, name, pending.number, method, args, block)
        return pending

    def notify(self, respond: Respond, method: str, *args: Any) -> None:
        """Starts an operation whose outcome goes to a function that must not block."""
        _route(None, respond, self.address, name, next(_numbers), method, args, True)

    def post(self, method: str, *args: Any) -> None:
        """Runs an operation without waiting for it. It raises only if there is no route."""
        _route(None, None, self.address, name, 0, method, args, True)

    def __reduce__(self) -> Any:
        raise RuntimeError(
            "queues, locks and other shared objects of meshnode can only be sent to a meshnode process, "
            "as an argument, a result, a global, or through a queue or pipe"
        )


class Pending(Answer):
    """An operation in progress."""

    def __init__(self, ref: Ref, number: int) -> None:
        super().__init__()
        self._ref = ref
        self.number = number

    def result(self, timeout: float | None = None, undo: Callable[[Any], None] | None = None) -> Any:
        """Returns the result, or raises ExpiredError after timeout seconds.

        The host decides whether the operation or its cancellation came first, so an expired
        operation never takes effect. If the wait is interrupted, as by Ctrl-C, and the operation
        took effect anyway, undo receives its result.
        """
        try:
            if timeout is not None and timeout > 0 and not self.wait(timeout):
                self._cancel()
            self.wait()
        except BaseException:
            self._cancel()
            if self.wait(_CANCEL_SECONDS) and self.ok and undo is not None:
                undo(self.value)
            raise
        return super().result()

    def _cancel(self) -> None:
        with contextlib.suppress(OSError, LinkClosedError):  # the closed link fails the operation
            self._ref.post("cancel", self.number)


def reduce_ref(packer: Any, ref: Ref) -> Any:
    packer.held.append(ref)
    return Ref, ref.address


def _next_link(owner: str, source: Link | None) -> Link:
    if owner == name:
        raise ReferenceError("the process that created this object has dropped it")
    if descends(owner, name):
        link = _children.get(f"{name}/{owner[len(name) + 1 :].partition('/')[0]}")
    elif parent is None:
        raise RuntimeError(
            "this object belongs to a process that cannot be reached from here. If this is a child of "
            "multiprocessing, start it as a meshnode.Process, or use multiprocessing's own queues and locks"
        )
    else:
        link = parent
    if link is None or link is source:
        raise LinkClosedError("the process that created this object has exited")
    return link


def _route(
    source: Link | None,
    respond: Respond | None,
    address: tuple[str, int],
    client: str,
    number: int,
    method: str,
    args: tuple[Any, ...],
    block: bool,
) -> None:
    """Serves a request here or forwards it. source is None if this process made the request."""
    hosted = _hosted.get(address)
    if hosted is not None:
        hosted.serve(Request(client, number, method, args, block, respond or _discard))
        return
    try:
        link = _next_link(address[0], source)
        if source is not None:
            _forwarded.setdefault(source, weakref.WeakSet()).add(link)
        if respond is None:
            link.post("tell", address, client, number, method, args, block)
    except (OSError, LinkClosedError, ReferenceError, RuntimeError) as e:
        if respond is not None:
            respond(False, e)
        elif source is None:
            raise
        return
    if respond is not None:
        link.request(respond, "use", address, client, number, method, args, block)


def _discard(ok: bool, value: Any) -> None:
    """Receives the outcome of an operation that was posted."""


def _exited(source: Link, process: str) -> None:
    for hosted in list(_hosted.values()):
        hosted.disconnect(process)
    for link in list(_forwarded.get(source, ())):
        with contextlib.suppress(OSError, LinkClosedError):  # that process has exited too
            link.post("exited", process)


def _adopt(link: Link, address: tuple[str, int], hosted: Hosted) -> None:
    _adopted.append(hosted)
    _hosted[address] = hosted


def _after_fork() -> None:
    """Gives a fork its own identity. The objects that it inherited still belong to the original."""
    global name
    name = os.urandom(8).hex()
    _hosted.clear()
    _children.clear()


os.register_at_fork(after_in_child=_after_fork)

inline: dict[str, Callable[..., None]] = {
    "use": _route,
    "tell": lambda link, *request: _route(link, None, *request),
    "exited": _exited,
    "adopt": _adopt,
}
