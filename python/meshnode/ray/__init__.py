"""Ray's tasks, objects and actors, without a head node; see docs/reference/ray.md.

    import meshnode.ray as ray

    @ray.remote
    def double(x):
        return 2 * x

    print(ray.get(double.remote(double.remote(1))))

The program and each worker have a client (_client, _driver, _worker), which sends its calls (_remote)
to the program's runtime (_runtime, with _tasks, _actors, _pools, _shared_slots, _objects and _groups). That runs
them with the package _graph.
"""

from __future__ import annotations

import contextlib
import functools
import itertools
import math
from collections.abc import Sequence
from typing import Any, Callable

from .._files.project_files import Paths
from . import _options, _remote, _resources, _session, _unsupported, exceptions, util
from ._refs import Holdings, ObjectRef
from ._remote import ActorHandle

__all__ = [
    "ObjectRef", "available_resources", "cancel", "cluster_resources", "exceptions", "get", "get_actor", "init",
    "is_initialized", "kill", "method", "nodes", "put", "remote", "shutdown", "util", "wait",
]  # fmt: skip


def init(
    address: str | None = None,
    *,
    num_cpus: float | None = None,
    ignore_reinit_error: bool = False,
    env: str = "caller",
    files: Paths = (),
    secrets: Sequence[str] = (),
    variables: bool | None = None,
    **others: Any,
) -> contextlib.AbstractContextManager[Any]:
    """Connects to this machine's node, or starts a private one. The first use of anything else does that too.

    num_cpus limits the tasks of one kind that run at once. env, files, secrets and variables are as for Pool.
    Keywords that concern only Ray's own processes are ignored, and those that could change a result are refused.
    The result is a context manager that calls shutdown.
    """
    if address not in (None, "auto", "local"):
        raise ValueError(f"there is no head node at {address!r}: start a node here with meshnode start, and omit it")
    _options.check_init(others)
    options = {"env": env, "files": files, "secrets": secrets, "variables": variables}
    _, is_new = _session.start(math.ceil(num_cpus or 0), others.get("num_gpus") == 0, options)
    if not is_new and not ignore_reinit_error:
        raise RuntimeError("init has been called already: call shutdown first, or pass ignore_reinit_error=True")
    stack = contextlib.ExitStack()
    stack.callback(shutdown)
    return stack


def is_initialized() -> bool:
    return Holdings.current is not None


def shutdown() -> None:
    """Stops all tasks and actors, except durable ones, and frees all objects. The program's exit does that too."""
    _session.stop()


def remote(target: Any = None, /, **options: Any) -> Any:
    """Decorates a function or a class, whose attribute remote then starts a task or an actor.

    An argument that is a reference is replaced by its value, which goes directly from worker to worker. Both
    the decorator and the attribute options take keywords such as num_cpus, num_gpus and max_retries.
    """
    return functools.partial(remote, **options) if target is None else _remote.decorate(target, options)


def method(**options: Any) -> Callable[[Any], Any]:
    """Decorates an actor's method, to set its num_returns or max_task_retries."""
    checked = _options.check(options, _options.METHOD)

    def decorate(function: Any) -> Any:
        setattr(function, _remote.METHOD_OPTIONS, checked)
        return function

    return decorate


def get(object_refs: ObjectRef | Sequence[ObjectRef], *, timeout: float | None = None) -> Any:
    """Waits for an object or a list of them, and returns the values. Meanwhile, a task gives up its slot.

    It raises a RayError if one has failed, and GetTimeoutError after timeout seconds.
    """
    if isinstance(object_refs, (list, tuple)):
        return _session.client().get(object_refs, timeout)
    return _session.client().get([object_refs], timeout)[0]  # type: ignore[list-item]


def put(value: Any) -> ObjectRef:
    """Stores a copy of a value in this process. Each worker that needs it fetches it once."""
    if isinstance(value, ObjectRef):
        raise TypeError("put takes a value, not a reference: to store a reference, put it in a list")
    return _session.client().put(value)


def wait(
    object_refs: Sequence[ObjectRef], *, num_returns: int = 1, timeout: float | None = None, fetch_local: bool = True
) -> tuple[list[ObjectRef], list[ObjectRef]]:
    """Waits until num_returns objects are ready, or for timeout seconds. It returns at most that many, and the rest."""
    if isinstance(object_refs, ObjectRef):
        raise TypeError("wait takes a list of references, not a single one")
    refs = list(object_refs)
    if len(set(refs)) < len(refs):
        raise ValueError("wait must not be given the same reference twice")
    if refs and not 1 <= num_returns <= len(refs):
        raise ValueError(f"num_returns must be from 1 to the number of references, {len(refs)}, not {num_returns}")
    found = _session.client().wait(refs, num_returns, timeout) if refs else set()
    ready = dict.fromkeys(itertools.islice(filter(found.__contains__, refs), num_returns))
    return list(ready), [ref for ref in refs if ref not in ready]


def cancel(object_ref: ObjectRef, *, force: bool = False, recursive: bool = True) -> None:
    """Cancels the task of a result, and with recursive those that it has started. get raises TaskCancelledError.

    A running task gets KeyboardInterrupt, or with force its worker is killed. An actor's call is canceled
    only if it has not been sent.
    """
    client = _session.client()
    client.send("cancel", *client.numbers([object_ref]), force, recursive)


def kill(actor: ActorHandle, *, no_restart: bool = True) -> None:
    """Stops an actor at once. Its unfinished calls raise ActorDiedError, and a durable actor's state is deleted."""
    if not isinstance(actor, ActorHandle):
        raise ValueError(f"kill takes an actor, not {type(actor).__name__}: to stop a task, use cancel")
    _remote.kill(actor, no_restart)


def get_actor(name: str, namespace: str | None = None) -> ActorHandle:
    """Returns this program's actor with a name, or else the durable one. It raises ValueError if there is none."""
    if namespace is not None:
        _unsupported.refuse("namespace")
    if (found := _remote.find(name)) is None:
        causes = 'it was never created, it was killed, or it lacked lifetime="detached" and its program has ended'
        raise ValueError(f"there is no actor named {name!r}: {causes}")
    return found


def cluster_resources() -> dict[str, float]:
    """Returns what the live nodes offer: their slots as CPU, and GPU, memory and named resources if they have any."""
    return {"CPU": 0.0, **_resources.add_up(node.total for node in _describe())}


def available_resources() -> dict[str, float]:
    """Returns the part of cluster_resources that was free when the nodes last reported, without those at zero."""
    return _resources.add_up(node.free for node in _describe())


def nodes() -> list[dict[str, Any]]:
    """Returns the live nodes that run tasks, each with NodeID, NodeName, Alive, Resources and other keys of Ray's."""
    return [_resources.as_node(node) for node in _describe()]


def _describe() -> list[_resources.Description]:
    client = _session.client()
    return _resources.describe(_resources.peers(getattr(client, "directory", None)), client.setup)


def __getattr__(name: str) -> Any:
    return _unsupported.missing(__name__, name)
