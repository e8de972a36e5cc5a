"""Gives the durable actors of the package _durable the interface of the others.

Their calls block, so each process has a thread for each actor that it is calling. That thread
resolves the arguments, makes the calls in order, and fulfills their references.
"""

from __future__ import annotations

import collections
import contextlib
import threading
from typing import Any

from .. import _durable
from .._durable import Descriptor as Descriptor
from ..errors import MeshError, NotRunningError
from . import _options, _session, _unsupported
from ._client import Client
from ._refs import ObjectRef, failure, seal
from ._worker import WorkerClient
from .exceptions import ActorDiedError, RayError, raised

# How often a durable actor restarts after a crash of its own process, unless max_restarts is set.
_DEFAULT_RESTARTS = 3

# A thread that has had no call for this long closes its connection.
_IDLE_SECONDS = 10

_durable.transient.add(ObjectRef)

_changed = threading.Condition()
_queues: dict[tuple[Client, str], collections.deque[Any]] = {}


def create(target: Any, args: Any, kwargs: Any, options: dict[str, Any], methods: Any) -> Descriptor:
    if not options.get("name"):
        raise ValueError('an actor with lifetime="detached" needs a name, by which get_actor finds it')
    client = _session.client()
    args, kwargs = _resolved(client, args, kwargs)
    inherited = {name: client.setup.options[name] for name in ("env", "files", "variables")}
    if not isinstance(client, WorkerClient):  # only the program's node has them
        inherited["secrets"] = client.setup.options["secrets"]
    with client.waiting() or contextlib.nullcontext():  # the actor may need this task's slot to start
        return _durable.create(
            options["name"],
            target,
            args,
            kwargs,
            needs={**inherited, **_options.needs(options, True)},
            max_restarts=options.get("max_restarts", _DEFAULT_RESTARTS),
            methods=methods,
            get_if_exists=options.get("get_if_exists", False),
        )


def find(name: str) -> Descriptor | None:
    try:
        if isinstance(client := _session.client(), WorkerClient):  # a sandbox would refuse it
            found: Descriptor | None = client.runner.link.ask("ray_find_durable", name)
            return found
        return _durable.find(name)
    except NotRunningError:  # a private node has no durable actors
        return None


def kill(descriptor: Descriptor, no_restart: bool) -> None:
    if not no_restart:
        _unsupported.refuse("no_restart=False for a durable actor")
    _durable.kill(descriptor)


def call(descriptor: Descriptor, method: str, args: Any, kwargs: Any, options: dict[str, Any]) -> Any:
    client = _session.client()
    arguments, held = seal((args, kwargs))  # the caller may change them meanwhile
    refs = [client.promise(options["name"]) for _ in range(options.get("num_returns", 1))]
    key = client, repr(descriptor)
    with _changed:
        if key not in _queues:
            _queues[key] = collections.deque()
            threading.Thread(target=_forward, args=(key, descriptor), name="meshnode-durable", daemon=True).start()
        _queues[key].append((refs, method, arguments, held))
        _changed.notify_all()
    return list(refs) if len(refs) > 1 else refs[0]


def _forward(key: tuple[Client, str], descriptor: Descriptor) -> None:
    client, queue, caller = key[0], _queues[key], _durable.Caller(descriptor)
    try:
        while not client.closed.is_set():
            with _changed:
                if not _changed.wait_for(lambda: queue, _IDLE_SECONDS):
                    del _queues[key]
                    return
            _call(client, caller, descriptor.name, *queue.popleft())
    except MeshError:
        if not client.closed.is_set():
            raise
    finally:
        caller.close()


def _call(client: Client, caller: Any, name: str, refs: list[ObjectRef], method: str, arguments: Any, _: Any) -> None:
    try:
        ok, value = caller.call(method, *_resolved(client, *arguments.load()))
        if not ok:
            raise raised(f"{name}.{method}", value)
        results = [seal(item) for item in ([value] if len(refs) == 1 else value)]
        if len(results) != len(refs):
            raise ValueError(f"the call has returned {len(results)} values, but num_returns is {len(refs)}")
    except _durable.DeadError as e:
        results = [(failure(ActorDiedError(str(e))), [])] * len(refs)
    except Exception as e:
        results = [(failure(e if isinstance(e, RayError) else raised(f"{name}.{method}", e)), [])] * len(refs)
    for ref, result in zip(refs, results):
        client.fulfill(ref, *result)


def _resolved(client: Client, args: Any, kwargs: Any) -> tuple[tuple[Any, ...], dict[str, Any]]:
    def resolve(value: Any) -> Any:
        return client.get([value], None)[0] if isinstance(value, ObjectRef) else value

    return tuple(map(resolve, args)), {name: resolve(value) for name, value in kwargs.items()}
