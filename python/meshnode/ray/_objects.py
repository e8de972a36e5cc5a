"""The runtime's record of objects: who refers to them, and who waits for them.

An Object lives as long as a process, a pending task or another value refers to it. Python's own
reference counts decide that, within the runtime's thread.
"""

from __future__ import annotations

import collections
import weakref
from collections.abc import Iterable
from typing import Any, Callable

from .._graph.scheduler import Scheduler
from .._graph.store import Store
from .._graph.tasks import PROGRAM, Result
from .._wire.link import Respond
from ._messages import Output
from ._refs import SMALL
from ._unread import Unread


class Object:
    __slots__ = ("__weakref__", "_freed", "contained", "durable", "ready", "result", "size", "waiters")

    def __init__(self, result: Result, freed: collections.deque[int]) -> None:
        self.result = result
        self.size = 0
        self.ready = False  # whether it has had a value, which may have been lost since
        self.durable = True  # whether a later task needs this very value, and not that of a new run
        self.contained: list[Any] = []  # the objects that its value refers to, and the actor that holds it
        self.waiters: list[_Waiter] = []
        self._freed = freed

    def __del__(self) -> None:
        self._freed.append(self.result.number)


class _Waiter:
    def __init__(self, key: tuple[int, int], objects: list[Object], values: bool, respond: Respond) -> None:
        self.key, self.objects, self.values, self.respond = key, objects, values, respond
        self.lacking = 0


class Objects:
    """unknown returns the stand-in for an object that has been freed, and store holds the program's values."""

    def __init__(self, scheduler: Scheduler, store: Store, unknown: Callable[[int], Object]) -> None:
        self._scheduler, self._store, self._unknown = scheduler, store, unknown
        self._objects: weakref.WeakValueDictionary[int, Object] = weakref.WeakValueDictionary()
        self._held: dict[int, dict[int, list[Object]]] = {}  # by process and number, one item for each reference
        self._waiters: dict[tuple[int, int], _Waiter] = {}  # by process and ticket
        self._freed: collections.deque[int] = collections.deque()
        self.unread = Unread()

    def __getitem__(self, number: int) -> Object:
        return self._objects.get(number) or self._unknown(number)

    def get(self, number: int) -> Object | None:
        return self._objects.get(number)

    def add(self, result: Result, process: int | None = None) -> Object:
        """Returns a new object, to which a process may have one reference."""
        self.free()  # an earlier object may have had its number
        found = self._objects[result.number] = Object(result, self._freed)
        self._scheduler.keep(result)
        if process is not None:
            self._held.setdefault(process, {})[result.number] = [found]
        return found

    def count(self, process: int, changes: Iterable[int]) -> None:
        """Applies the changes to a process's references; see Holdings."""
        held = self._held.setdefault(process, {})
        for number in changes:
            if number > 0:
                held.setdefault(number, []).append(self[number])
            elif references := held.get(-number):
                references.pop()
                if not references:
                    del held[-number]

    def forget(self, process: int) -> None:
        """Drops the references and waits of a process that has exited."""
        self._held.pop(process, None)
        for key in [key for key in self._waiters if key[0] == process]:
            self.answer(key)

    def free(self) -> None:
        """Releases the values of the objects that have lost their last reference."""
        while self._freed:
            number = self._freed.popleft()
            self._scheduler.discard(number)
            self.unread.freed(number)

    def produced(self, number: int, output: Output, name: str, also: Any = None) -> None:
        """Records an object's value, of which the scheduler knows already.

        name is that of the function which has made it, or "" if its failure would not concern the user.
        """
        if output.small is not None:
            self._store.add(number, output.small, output.size)
            if output.size >= SMALL:
                self._store.make_room()
            if output.small.failed and name:
                self.unread.add(number, name, output.small)
        self._scheduler.unwant(number)
        if (found := self._objects.get(number)) is None:
            self.unread.freed(number)
            return
        found.ready, found.contained = True, [*map(self.__getitem__, output.contained), also]
        found.size = output.size
        waiters, found.waiters = found.waiters, []
        for waiter in waiters:
            waiter.lacking -= 1
            failed = output.small is not None and output.small.failed
            if waiter.lacking == 0 or (waiter.values and failed):
                self.answer(waiter.key)

    def wait(self, key: tuple[int, int], numbers: list[int], count: int, values: bool, respond: Respond) -> None:
        """Answers once count objects are ready. With values, they must have holders, and an error ends the wait."""
        waiter = self._waiters[key] = _Waiter(key, [self[number] for number in numbers], values, respond)
        lacking = [found for found in waiter.objects if not self._is_ready(found, values)]
        for found in lacking:
            if found.ready:
                self._scheduler.want(found.result)
        waiter.lacking = count - len(numbers) + len(lacking)
        if waiter.lacking <= 0 or (values and any(small.failed for small in map(self.small, numbers) if small)):
            self.answer(key)
            return
        for found in lacking:
            found.waiters.append(waiter)

    def answer(self, key: tuple[int, int]) -> None:
        """Ends a wait with the objects that are ready now."""
        if (waiter := self._waiters.pop(key, None)) is None:
            return
        ready = {}
        for found in waiter.objects:
            if waiter in found.waiters:
                found.waiters.remove(waiter)
            if self._is_ready(found, waiter.values):
                ready[found.result.number] = waiter.values and self._place(found.result.number, key[0])
                if waiter.values:
                    self.unread.read(found.result.number)
        waiter.respond(True, ready)

    def fail_waits(self, error: BaseException) -> None:
        while self._waiters:
            self._waiters.popitem()[1].respond(False, error)

    def small(self, number: int) -> Any:
        """Returns a value that can travel in a message, or None."""
        loader = self._store.loader(number)
        return sealed if loader is not None and ((sealed := loader()).size < SMALL or sealed.failed) else None

    def _is_ready(self, found: Object, values: bool) -> bool:
        return found.ready and (not values or bool(self._scheduler.holders(found.result.number)))

    def _place(self, number: int, process: int) -> Any:
        holders = self._scheduler.holders(number)
        return (PROGRAM in holders and self.small(number)) or (process if process in holders else holders[0])
