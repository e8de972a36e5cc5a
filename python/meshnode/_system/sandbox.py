"""What differs for a process that runs in a node's sandbox."""

from __future__ import annotations

import errno
import os
import sys

# How many causes of an error are searched for a denial.
_MAX_CAUSES = 16

# How a connection fails without the network.
_UNREACHABLE = (errno.EACCES, errno.ENETUNREACH, errno.ECONNREFUSED, errno.EADDRNOTAVAIL)


def active() -> bool:
    """Reports whether this process is a task of a node that was started with --sandbox."""
    return bool(os.environ.get("MESHNODE_SANDBOX"))


def add_hint(error: BaseException) -> None:
    """Adds an explanation to an error that the sandbox probably caused."""
    if not active() or not (advice := _advice(error)):
        return
    hint = f"{os.environ.get('MESHNODE_NODE', 'this node')} runs tasks in a sandbox: {advice}"
    if isinstance(error, OSError) and error.strerror is not None and len(error.args) == 2:
        error.strerror += f" ({hint})"
        error.args = (error.args[0], error.strerror)  # pickling uses args
    elif sys.version_info >= (3, 11):
        error.add_note(hint)


def _advice(error: BaseException) -> str:
    import socket  # imported late, since most workers do not need it

    offline = not os.environ.get("MESHNODE_DIR", "").endswith("-network")
    cause: BaseException | None = error
    for _ in range(_MAX_CAUSES):
        if cause is None:
            break
        if isinstance(cause, OSError) and cause.filename is not None:
            if cause.errno in (errno.EACCES, errno.EPERM, errno.EROFS) or (
                cause.errno == errno.ENOENT and _is_outside(cause.filename)
            ):
                return "send the file with files=, or ask the node's owner for --sandbox-read or --sandbox-write"
        elif isinstance(cause, OSError):
            if offline and (isinstance(cause, socket.gaierror) or cause.errno in _UNREACHABLE):
                return "a task has no network unless it passes network=True"
            if isinstance(cause, PermissionError):
                return "a task cannot reach other processes"
        cause = cause.__cause__ or cause.__context__
    return ""


def _is_outside(path: object) -> bool:
    """Reports whether a path is not in the task's directories. A sandbox may show such a path as missing."""
    own = os.path.join(os.path.dirname(os.environ.get("MESHNODE_FOLDER", "")), "")
    return isinstance(path, (str, bytes)) and os.path.isabs(path) and not os.fsdecode(path).startswith(own)
