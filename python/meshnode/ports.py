"""Connections to the ports of running scripts; see docs/reference/access.md."""

from __future__ import annotations

import math
import os
import socket
import urllib.parse

from ._client import api
from ._client.connection import Connection, RefusedError
from .errors import NotRunningError, UnknownJobError

__all__ = ["dial"]

_ERRORS: dict[str, type[Exception]] = {
    "port_closed": TimeoutError,
    "no_access": PermissionError,
    "job_ended": ConnectionRefusedError,
    "unknown_job": UnknownJobError,
    "unknown_task": ValueError,
    "bad_input": ValueError,
}


def dial(job: str, port: int | None = None, *, task: int | None = None, timeout: float | None = 60) -> socket.socket:
    """Returns a socket that is connected to a port of a script, on whichever node it runs.

        with meshnode.dial("server") as connection:
            connection.sendall(b"hello")

    job is the ID of a job of meshnode submit, the name of one of yours, or MEMBER/NAME. port defaults to
    the job's --port, and task selects an index of an array. The socket is a Unix socket, and blocks.

    It waits for the script to start and to listen, and raises TimeoutError after timeout seconds. None
    means no limit. It raises PermissionError if the job is not shared with this node, and
    ConnectionRefusedError if it has ended.

    In a task of a job, names and shares are those of its submitter, and only a job's --port is open.
    """
    query: dict[str, str | int] = {"job": job}
    if port is not None:
        query["port"] = port
    if task is not None:
        query["task"] = task
    if timeout is not None:
        if not 0 < timeout < math.inf:
            raise ValueError(f"timeout must be a positive number of seconds or None, not {timeout}")
        query["timeout_ms"] = math.ceil(timeout * 1000)
    caller = urllib.parse.quote(os.environ.get("MESHNODE_JOB", ""))
    connection = _connect()
    try:
        connection.upgrade(f"/v1/access/port?{urllib.parse.urlencode(query)}", "meshnode-port/1", caller)
    except BaseException as e:
        connection.socket.close()
        if isinstance(e, RefusedError) and e.code in _ERRORS:
            raise _ERRORS[e.code](str(e)) from None
        raise
    return connection.socket


def _connect() -> Connection:
    directory = api.directory()
    if not os.environ.get("MESHNODE_DIR"):
        directory = os.environ.get("MESHNODE_FORWARD_DIR") or directory  # in a script without a sandbox
    try:
        return Connection(directory, waits=True)
    except (FileNotFoundError, ConnectionRefusedError):
        raise NotRunningError(f"no node is running in {directory}: start it with meshnode start") from None
