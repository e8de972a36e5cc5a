"""Object references, and the immutable values that they stand for."""

from __future__ import annotations

import collections
import pickle
from typing import Any, NamedTuple, NoReturn

from .._pickling import messages
from .._pickling.split_pickles import SplitPickle
from . import _unsupported
from .exceptions import ObjectLostError, RayError

# The program holds smaller values itself, and sends them along with the tasks that need them.
SMALL = 100 << 10


class Holdings:
    """The references of one process to the objects of one call of init, which token identifies.

    The program counts the references of each process. It learns of every change before any later
    message, and whatever contains a reference holds it until its reader has reported its own.
    """

    current: Holdings | None = None

    def __init__(self, token: bytes) -> None:
        self.token = token
        # An object's number for a new reference, and its negation for a dropped one. Finalizers can take no lock.
        self.changes: collections.deque[int] = collections.deque()


class ObjectRef:
    """Stands for the result of a task or of put. The object is freed with its last reference in any process."""

    __slots__ = ("__weakref__", "_holdings", "_number")

    def __init__(self, holdings: Holdings, number: int) -> None:
        """Takes over a reference that has been counted."""
        self._holdings, self._number = holdings, number

    def __del__(self) -> None:
        self._holdings.changes.append(-self._number)

    def __eq__(self, other: object) -> bool:
        return isinstance(other, ObjectRef) and (self._number, self._holdings) == (other._number, other._holdings)

    def __hash__(self) -> int:
        return hash(self._number)

    def __repr__(self) -> str:
        return f"ObjectRef({self.hex()})"

    def __reduce__(self) -> Any:
        return _restore, (self._holdings.token, self._number)

    def __class_getitem__(cls, kind: Any) -> Any:
        return cls

    def future(self) -> NoReturn:
        _unsupported.refuse("await")

    __await__ = future

    def hex(self) -> str:
        return f"{self._holdings.token.hex()}{self._number:016x}"

    def detach(self) -> None:
        """Keeps the object as long as this process, because a message with an unknown reader refers to it."""
        self._holdings.changes.append(self._number)


def _restore(token: bytes, number: int) -> ObjectRef:
    holdings = Holdings.current
    if holdings is None or holdings.token != token:
        raise ObjectLostError(
            "a reference or an actor is valid only in the program that created it, and in its tasks and "
            "actors, until shutdown: pass the value instead"
        )
    holdings.changes.append(number)
    return ObjectRef(holdings, number)


def _reduce_resource(packer: Any, ref: ObjectRef) -> Any:
    packer.held.append(ref)
    return ref.__reduce__()


messages.resource_reducers[ObjectRef] = _reduce_resource


class Sealed(NamedTuple):
    """The pickle of a value or an error. It shares no memory with the original."""

    data: bytes | SplitPickle
    failed: bool = False

    @property
    def size(self) -> int:
        if isinstance(self.data, bytes):
            return len(self.data)
        return len(self.data.stream) + sum(map(len, self.data.references()))

    def load(self) -> Any:
        """Returns a copy of the value, whose large arrays are read-only, or raises the error."""
        value = pickle.loads(self.data) if isinstance(self.data, bytes) else self.data.map(memoryview).load()
        if self.failed:
            raise value
        return value


def seal(value: Any, apart: bool = True) -> tuple[Sealed, list[ObjectRef]]:
    """Returns the pickle of a value, and the references in it. Without apart, the pickle is bytes."""
    refs: list[ObjectRef] = []

    def claim(item: Any) -> bool:
        if isinstance(item, ObjectRef):
            refs.append(item)
        return isinstance(item, ObjectRef)

    return Sealed(messages.dumps_apart(value, bytes if apart else None, claim)), refs


def failure(error: BaseException) -> Sealed:
    try:
        return Sealed(messages.dumps(error), True)
    except Exception:  # only the process that raised it could pickle it
        return Sealed(messages.dumps(RayError(str(error))), True)
