"""multiprocessing.Manager, across machines.

A manager has no process of its own. Its objects live in the process that created it, where one
thread runs the method calls of all proxies in turn.
"""

from __future__ import annotations

import array
import copy
import functools
import pickle
import sys
import types
import weakref
from collections.abc import Iterable, Iterator
from typing import Any, Callable

from . import queues, synchronize
from ._pickling import messages
from ._sync.hosted import Hosted, Request
from ._sync.shares import Ref
from ._wire.link import WorkQueue


class Namespace(types.SimpleNamespace):
    """The object behind SyncManager.Namespace."""

    def __repr__(self) -> str:
        shown = sorted(f"{name}={value!r}" for name, value in vars(self).items() if not name.startswith("_"))
        return f"Namespace({', '.join(shown)})"


class _Server:
    """The thread of a manager."""

    def __init__(self) -> None:
        self.work_queue = WorkQueue()
        self.running = True


class _Referent(Hosted):
    """A managed object. Unpickling arguments can block, so the manager's thread runs its methods."""

    def __init__(self, server: _Server, value: Any) -> None:
        super().__init__()
        self._server = server
        self._value = value

    def serve(self, request: Request) -> None:
        if request.method == "cancel":
            return  # a call never waits
        if self._server.running:
            self._server.work_queue.do(functools.partial(self._run, request))
        else:
            request.respond(False, BrokenPipeError("the manager has been shut down"))

    def _run(self, request: Request) -> None:
        try:
            args, kwds = pickle.loads(request.args[0])
            special = _SPECIAL.get(request.method)
            value = special(self._value, *args) if special else getattr(self._value, request.method)(*args, **kwds)
            reply = messages.dumps((True, list(value) if isinstance(value, _VIEWS) else value))
        except BaseException as e:
            try:
                reply = messages.dumps((False, e))
            except Exception:
                reply = messages.dumps((False, RuntimeError(repr(e))))
        request.respond(True, reply)


_VIEWS: tuple[type[Iterable[Any]], ...] = (type({}.keys()), type({}.values()), type({}.items()))
_SPECIAL: dict[str, Callable[..., Any]] = {"#value": lambda value: value, "#getattr": getattr}


class Proxy:
    """A reference to a managed object. Arguments and results of its methods are copies."""

    __class_getitem__: Any = classmethod(types.GenericAlias)
    _ref: Ref

    def __init__(self, ref: Ref) -> None:
        vars(self)["_ref"] = ref

    def _callmethod(self, name: str, args: Any = (), kwds: Any = None) -> Any:
        ok, value = pickle.loads(self._ref.call(name, messages.dumps((args, kwds or {}))))
        if ok:
            return value
        raise value

    def _getvalue(self) -> Any:
        return self._callmethod("#value")

    def __str__(self) -> str:
        return str(self._callmethod("__repr__"))

    def __deepcopy__(self, memo: dict[int, Any]) -> Any:
        return copy.deepcopy(self._getvalue(), memo)

    def __reduce__(self) -> Any:
        return type(self), (self._ref,)


def _forwarding(names: str, in_place: str = "") -> Callable[[type], type]:
    """Adds methods to a proxy class. Those in in_place return the proxy, as operators like += must."""

    def method(name: str, returns_proxy: bool) -> Callable[..., Any]:
        def call(self: Proxy, /, *args: Any, **kwds: Any) -> Any:
            result = self._callmethod(name, args, kwds)
            return self if returns_proxy else result

        return call

    def decorate(cls: type) -> type:
        for name in (*names.split(), *in_place.split()):
            setattr(cls, name, method(name, name in in_place.split()))
        return cls

    return decorate


class _Container(Proxy):
    def __iter__(self) -> Iterator[Any]:
        yield from self._getvalue()


@_forwarding("__len__ __getitem__ __setitem__")
class ArrayProxy(_Container):
    """A managed array.array."""


@_forwarding(
    "__len__ __getitem__ __setitem__ __delitem__ __contains__ __add__ __mul__ __rmul__ "
    "append clear copy count extend index insert pop remove reverse sort",
    in_place="__iadd__ __imul__",
)
class ListProxy(_Container):
    """A managed list."""

    def __reversed__(self) -> Iterator[Any]:
        yield from reversed(self._getvalue())


@_forwarding(
    "__len__ __getitem__ __setitem__ __delitem__ __contains__ __or__ __ror__ "
    "clear copy fromkeys get items keys pop popitem setdefault update values",
    in_place="__ior__",
)
class DictProxy(_Container):
    """A managed dictionary."""

    def __iter__(self) -> Iterator[Any]:
        yield from self._callmethod("keys")

    def __reversed__(self) -> Iterator[Any]:
        yield from reversed(self._callmethod("keys"))


@_forwarding(
    "__len__ __contains__ __and__ __or__ __sub__ __xor__ __rand__ __ror__ __rsub__ __rxor__ "
    "__le__ __lt__ __ge__ __gt__ add clear copy difference "
    "difference_update discard intersection intersection_update isdisjoint issubset issuperset pop remove "
    "symmetric_difference symmetric_difference_update union update",
    in_place="__iand__ __ior__ __isub__ __ixor__",
)
class SetProxy(_Container):
    """A managed set."""


class NamespaceProxy(Proxy):
    """A managed namespace. Attributes that start with an underscore stay in the proxy."""

    def __getattr__(self, name: str) -> Any:
        if name.startswith("_"):
            raise AttributeError(name)
        return self._callmethod("#getattr", (name,))

    def __setattr__(self, name: str, value: Any) -> None:
        if name.startswith("_"):
            vars(self)[name] = value
        else:
            self._callmethod("__setattr__", (name, value))

    def __delattr__(self, name: str) -> None:
        if name.startswith("_"):
            del vars(self)[name]
        else:
            self._callmethod("__delattr__", (name,))


class ValueProxy(NamespaceProxy):
    """A managed value, in the attribute value."""

    def get(self) -> Any:
        return self.value

    def set(self, value: Any) -> None:
        self.value = value


class _ThreadingStyle:
    """A manager's locks take the arguments of threading's: blocking, and -1 for no timeout."""

    def acquire(self, blocking: bool = True, timeout: float | None = None) -> bool:
        acquire: Any = super().acquire  # type: ignore[misc]
        return bool(acquire(blocking, None if timeout == -1 else timeout))


class _Lock(_ThreadingStyle, synchronize.Lock):
    pass


class _RLock(_ThreadingStyle, synchronize.RLock):
    pass


class _Semaphore(_ThreadingStyle, synchronize.Semaphore):
    pass


class _BoundedSemaphore(_ThreadingStyle, synchronize.BoundedSemaphore):
    pass


class _Queue(queues.JoinableQueue):
    """A manager's queue is a queue.Queue, which can be shut down since Python 3.13."""

    def shutdown(self, immediate: bool = False) -> None:
        """Makes put raise queue.ShutDown, and get too once the queue is empty. immediate discards the items."""
        if sys.version_info < (3, 13):
            raise NotImplementedError("shutting down a queue needs Python 3.13")
        self._ref.call("shutdown", immediate)

    def _add(self, item: bytes, timeout: float | None) -> None:
        self._ref.call("put", item, timeout=timeout)  # even without a size limit, the host may refuse it


class SyncManager:
    """Creates objects that processes on any machines can share."""

    Queue = JoinableQueue = _Queue
    Lock, RLock, Semaphore, BoundedSemaphore = _Lock, _RLock, _Semaphore, _BoundedSemaphore
    Event, Condition, Barrier = synchronize.Event, synchronize.Condition, synchronize.Barrier

    def __init__(self) -> None:
        self._server = _Server()
        weakref.finalize(self._server, self._server.work_queue.close).atexit = False  # once no object is left

    def __enter__(self) -> SyncManager:
        return self

    def __exit__(self, *exception: object) -> None:
        self.shutdown()

    def shutdown(self) -> None:
        """Makes further use of the manager's containers, namespaces and values raise BrokenPipeError."""
        self._server.running = False

    def join(self, timeout: float | None = None) -> None:
        """Returns immediately, since a manager has no process to wait for."""

    def Pool(self, *args: Any, **options: Any) -> Any:
        """Returns a meshnode.Pool with the given arguments."""
        from .pool import Pool

        return Pool(*args, **options)

    def Namespace(self, /, **attributes: Any) -> Any:
        """Returns a proxy for an object whose attributes are shared."""
        return self._manage(NamespaceProxy, Namespace(**attributes))

    def Value(self, typecode: Any, value: Any, lock: bool = True) -> Any:
        """Returns a proxy whose attribute value is shared. It is not converted to typecode, and lock is ignored."""
        return self._manage(ValueProxy, _Value(typecode=typecode, value=value))

    def Array(self, typecode: str, sequence: Iterable[Any], lock: bool = True) -> Any:
        """Returns a proxy for a shared array.array. lock is ignored."""
        return self._manage(ArrayProxy, array.array(typecode, sequence))

    def list(self, items: Iterable[Any] = (), /) -> Any:
        """Returns a proxy for a shared list, which starts with copies of the items."""
        return self._manage(ListProxy, [*items])

    def dict(self, /, *args: Any, **items: Any) -> Any:
        """Returns a proxy for a shared dictionary. The arguments are those of dict."""
        return self._manage(DictProxy, dict(*args, **items))

    def set(self, items: Iterable[Any] = (), /) -> Any:
        """Returns a proxy for a shared set, which starts with copies of the items."""
        return self._manage(SetProxy, {*items})

    def _manage(self, proxy: type[Proxy], value: Any) -> Any:
        if not self._server.running:
            raise BrokenPipeError("the manager has been shut down")
        return proxy(Ref.host(_Referent(self._server, pickle.loads(messages.dumps(value)))))


class _Value(types.SimpleNamespace):
    def __repr__(self) -> str:
        return f"Value({self.typecode!r}, {self.value!r})"


def Manager() -> SyncManager:
    """Returns a running manager, which creates containers that processes on any machines can share.

        with Manager() as manager, Pool() as pool:
            seen = manager.dict()
            pool.map(lambda n: seen.update({n: n * n}), range(10))
            print(seen.copy())

    The objects live in this process, and others use them through proxies. An item that a proxy
    returns is a copy, so assign it again after you change it.
    """
    return SyncManager()
