"""Creates, finds and kills actors. The key of a name holds the ID of the actor's register."""

from __future__ import annotations

import base64
import contextlib
import functools
import os
import shlex
from typing import Any, Callable

from .. import jobs
from .._client import api
from .._jobs import naming, submission
from .._jobs.attempt import Attempt
from .._system.output import first_few, report, report_once
from ..errors import MeshError, NotRunningError
from . import holder, instance, record
from .caller import Descriptor, Wait
from .record import DeadError, Record

_PREFIX = "actors/"

# The most runs of a job that its nodes may fail (protocol.MaxRetries). The loss of a node is not counted.
_RETRIES = 100


def create(
    name: str,
    target: Callable[..., Any],
    args: tuple[Any, ...],
    kwargs: dict[str, Any],
    *,
    needs: dict[str, Any],
    max_restarts: int,
    methods: Any,
    get_if_exists: bool,
) -> Descriptor:
    """Starts an actor of the class target.__wrapped__, and returns once its constructor has succeeded.

    If an earlier actor of that name has ended without a kill, this one resumes from its state. It
    raises the constructor's exception, and ValueError if the name is taken. needs has keywords of a job.
    Without cpus among them, the actor takes a slot only to start.
    """
    title, options = "actor " + naming.check_name(name), submission.Options.check(**needs)
    _check_class(target.__wrapped__)  # type: ignore[attr-defined]
    while True:
        named, version, found = _look_up(name)
        if found and _is_alive(found):
            if get_if_exists:
                return Descriptor(name, found.methods, named)
            raise ValueError(f"an actor named {name!r} already exists: use get_actor, or pass get_if_exists=True")
        actor = Descriptor(name, methods, named if found else api.retried(lambda: api.call("/v1/registers", {})["id"]))
        with contextlib.ExitStack() as undo:
            if not (found and found.state):
                undo.callback(_quietly, kill, actor)
            function = functools.partial(holder.hold, target, actor.register, max_restarts, "cpus" in needs)
            old = found or Record()
            item = submission.encode([(args, kwargs, os.urandom(16))], record.key_of_state(old.state))
            header = {"name": title, "retry": 0, "options": options.keywords()}
            job, _ = submission.submit(function, item, options, title, header, retries=_RETRIES)
            undo.callback(_quietly, api.cancel, job)
            try:
                new = Record(job, methods, old.epoch, state=old.state, replies=old.replies)
                record.swap(actor.register, version, new)
            except api.NodeError as e:
                if e.code != "changed":
                    raise
                undo.pop_all()  # another program has resumed the actor first
                _quietly(api.cancel, job)
                continue
            if found or _swap_key(name, named, actor.register):
                if old.state:
                    _await_resumption(actor, job)
                else:
                    _await_start(actor, job)
                undo.pop_all()
                return actor


def find(name: str) -> Descriptor | None:
    """Returns the actor with a name, unless it is dead."""
    register, _, found = _look_up(name)
    return Descriptor(name, found.methods, register) if found and _is_alive(found) else None


def kill(actor: Descriptor) -> None:
    """Deletes an actor's state, after which no call succeeds. It then ends the job and frees the name."""
    job = ""
    with contextlib.suppress(DeadError):
        job = record.read(actor.register)[1].job
    api.call("/v1/registers/delete", {"id": actor.register})
    # A sandboxed task may do neither. The holder then exits by itself, and the key counts as absent.
    if job:
        _quietly(api.cancel, job)
    _quietly(_swap_key, actor.name, actor.register, "")


def _check_class(cls: type) -> None:
    if any(base.__module__ == "builtins" for base in cls.__mro__[:-1]):
        raise TypeError("a durable actor must not derive from a built-in type, because only its attributes are saved")
    if names := first_few(instance.opaque_attributes(cls)):
        report_once(
            ("opaque", names),
            f"warning: a restart undoes changes inside class attributes that exceed {instance.MAX_STATE >> 20} MiB or "
            f"cannot be pickled ({names}): keep constants and caches in globals, and state in the instance",
        )


def _quietly(action: Callable[..., Any], *args: Any) -> None:
    with contextlib.suppress(MeshError):
        action(*args)


def _is_alive(found: Record) -> bool:
    return not found.ended and not record.job_end(found.job)


def _look_up(name: str) -> tuple[str, str, Record | None]:
    """Returns the register of a name or "", and its version and contents if it still exists."""
    try:
        register = base64.b64decode(api.call("/v1/kv/get", {"key": _PREFIX + name})["value"]).decode()
    except api.NodeError as e:
        if e.code != "no_key":
            raise
        return "", "", None
    # Any submitter can write the key, and this program is about to unpickle what it leads to.
    creator = register.partition("/")[2].partition("/")[0]
    trusted = [member["id"] for member in api.call("/v1/members") if "work" in _roles(member)]
    if creator not in trusted and creator != api.call("/v1/status")["id"]:
        raise MeshError(
            f"the actor {name!r} belongs to a node that is compromised or lacks the role work, so only that node finds "
            f"it: to free the name, delete the key {_PREFIX}{name}"
        )
    try:
        return register, *record.read(register)
    except DeadError:
        return register, "", None


def _roles(member: dict[str, Any]) -> list[str]:
    """Returns a member's roles. Those of a removed one still count for its jobs, unless it was compromised."""
    return list(member["roles"] or member.get("former_roles", []))


def _swap_key(name: str, old: str, new: str) -> bool:
    before, after = (base64.b64encode(text.encode()).decode() for text in (old, new))
    body = {"key": _PREFIX + name, "old": before, "value": after, "absent": not old, "delete": not new}
    return bool(api.call("/v1/kv/swap", body)["swapped"])


def _await_resumption(actor: Descriptor, job: str) -> None:
    try:
        _await_start(actor, job)
    except (api.NodeError, NotRunningError):  # the state is not at fault
        raise
    except Exception as e:
        raise MeshError(
            f"the actor {actor.name!r} cannot resume from its saved state ({e!r}): correct its class, or give up "
            f"that state with: meshnode kv delete {shlex.quote(_PREFIX + actor.name)}"
        ) from e
    text = f"warning: the actor {actor.name!r} has resumed from its saved state, so its constructor has not run"
    report(f"{text}: to start afresh, kill it and create it again")


def _await_start(actor: Descriptor, job: str) -> None:
    wait = Wait(actor)
    try:
        while not ((found := wait.look()) and found.started):
            wait.pause(_reason_to_wait(found))
        return
    except DeadError as e:
        error = e.__cause__
        if not error and record.job_end(job):
            error = jobs.Job([Attempt(job)]).errors().get(0)
        error = error or e
    raise error


def _reason_to_wait(found: Record | None) -> str:
    if found and found.pipe:
        return "its constructor is running"
    reason = "its job is starting, or needs a free slot"
    if "MESHNODE_INSIDE" in os.environ:
        reason += (
            ". A pool's worker or a job's item keeps its own slot meanwhile, so if they fill all slots, "
            "this never ends: create the actor in the main program"
        )
    return reason
