"""The contents of an actor's register, and the encoding of the values in it and in calls."""

from __future__ import annotations

import base64
import contextlib
import os
import pickle
import time
import traceback
from typing import Any, NamedTuple

from .._client import api
from .._jobs import cipher, records
from .._jobs.attempt import RemoteTraceback, fetch_key
from ..errors import MeshError, NotRunningError

# Seconds to wait for the status of a job, whose coordinator may be changing.
_STATUS_SECONDS = 2

# The most clients whose last call a record remembers.
MAX_CLIENTS = 1024

# A packed value or exception, and the exception's traceback or "".
Outcome = tuple[bytes, str]


class DeadError(MeshError):
    """An actor was killed, or its job has ended."""


class Record(NamedTuple):
    """What an actor's register holds."""

    job: str = ""  # only the tasks of this job may hold the actor
    methods: Any = None
    epoch: int = 0  # the number of holders so far
    pipe: str = ""  # where the holder accepts callers
    started: bool = False  # whether this job has constructed or restored the instance
    crashes: int = 0
    ended: str = ""  # why this job has given up
    failure: Outcome | None = None  # the exception that made it give up
    state: bytes = b""
    replies: tuple[tuple[str, int, Outcome | None], ...] = ()  # each client's last call, oldest first


def read(register: str) -> tuple[str, Record]:
    """Returns a register's version and contents."""
    answer = _ask("read", id=register)
    fields = pickle.loads(base64.b64decode(answer["value"])) if "value" in answer else {}
    return answer["version"], Record(**fields)


def swap(register: str, version: str, record: Record) -> str:
    """Stores a record if the register still has the version, and returns the new one."""
    value = base64.b64encode(pickle.dumps(record._asdict(), 4)).decode()
    return str(_ask("swap", id=register, version=version, value=value)["version"])


def _ask(verb: str, **body: Any) -> Any:
    try:
        return api.call(f"/v1/registers/{verb}", body)
    except api.NodeError as e:
        if e.code == "not_found":
            raise DeadError("the actor was killed") from None
        raise


def is_transient(error: MeshError) -> bool:
    return isinstance(error, NotRunningError) or getattr(error, "code", "") in ("unreachable", "maybe", "changed")


def job_end(job: str) -> str:
    """Returns why a job has ended, or "" if it may still be running."""
    deadline = time.monotonic() + _STATUS_SECONDS

    def idle() -> None:
        if time.monotonic() > deadline:
            raise MeshError("no answer")

    try:
        status = api.call(f"/v1/jobs/{job}", idle=idle)
    except MeshError as e:
        return "the actor's job no longer exists" if getattr(e, "code", "") == "unknown_job" else ""
    if status["state"] in ("pending", "running"):
        return ""
    return f"the actor's job has ended ({status['error'] or status['state']}): see meshnode job logs {job}"


def pack(value: Any) -> bytes:
    """Encodes a value as a job's result is, so that a program without its classes can read it too."""
    encoder = records.Encoder()
    fields = encoder.fields(value)
    return encoder.definitions() + records.line(fields)


def pack_state(state: Any) -> bytes:
    """Is like pack for an actor's holder. Nodes that only store get a state too, so its code is encrypted."""
    encoder = records.Encoder(_key())
    fields = encoder.fields(state)
    return encoder.definitions() + records.line({**fields, "job": os.environ["MESHNODE_JOB"]})


def key_of_state(state: bytes) -> bytes | None:
    """Returns the key of the job that has saved a state, unless that is gone or belongs to someone else."""
    job = records.parse(state.splitlines()[-1]).get("job") if state else None
    try:
        return fetch_key(job) if job else None
    except api.NodeError as e:
        if e.code not in ("unknown_job", "not_found", "bad_input"):
            raise
        return None


def seal_reply(outcome: Outcome) -> Outcome:
    """Returns the form in which a holder stores an outcome."""
    key = _key()
    return (cipher.seal(key, outcome[0]), outcome[1]) if key else outcome


def open_reply(stored: Outcome | None) -> Outcome | None:
    """Reverses seal_reply. It returns None if a job with another key has stored the outcome."""
    if stored is None or not stored[0].startswith(cipher.MARK):
        return stored
    try:
        return cipher.unseal(_key() or b"", stored[0]), stored[1]
    except ValueError:
        return None


def without_definitions(outcome: Outcome) -> Outcome:
    """Returns an outcome that every member may read. A reader that lacks its class gets the traceback."""
    return b"".join(outcome[0].splitlines(keepends=True)[-1:]), outcome[1]


def _key() -> bytes | None:
    return cipher.take_key(cipher.RECORD_KEY)


def unpack(data: bytes) -> Any:
    *definitions, fields = map(records.parse, data.splitlines())
    decoder = records.Decoder(_key)
    for definition in definitions:
        decoder.define(definition)
    return decoder.value(fields)


def failed(error: Exception) -> Outcome:
    frames = error.__traceback__
    while frames is not None and frames.tb_frame.f_globals.get("__name__", "").startswith("meshnode."):
        frames = frames.tb_next
    text = "".join(traceback.format_exception(type(error), error, frames))
    with contextlib.suppress(Exception):
        return pack(error), text
    return b"", text


def open_outcome(outcome: Outcome) -> tuple[bool, Any]:
    data, trace = outcome
    try:
        value = unpack(data)
    except Exception as e:  # many exception classes cannot be rebuilt from their arguments
        value = MeshError(trace.splitlines()[-1] if trace else f"the result cannot be unpickled here: {e!r}")
        trace = trace or traceback.format_exc()
    if trace:
        value.__cause__ = RemoteTraceback(trace)
    return not trace, value
