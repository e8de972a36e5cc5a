"""Restarts a worker on its program's Python version, which the program supplies (see other_platforms).

This module runs on the node's own Python. To talk to its program, the worker must tell its node that
it has started, so it may receive a call, which it leaves in a file for its successor.
"""

from __future__ import annotations

import functools
import os
import sys
from typing import Any, NoReturn

from .._files import transfer
from .._files.package_cache import Cache, Label, explained
from .._packages import wheel_tags
from .._system.machine import interpreter_options
from .._wire import frames
from .._wire.link import Answer, Link
from ..errors import MeshError


def restart(version: str, problem: str) -> NoReturn:
    """Replaces this process. If no interpreter can be had, it prints the problem, and its node is left out."""
    incoming, link = frames.Unbuffered(0), Link(functools.partial(_write, frames.MESSAGE), {})

    def ask(kind: str, *args: Any) -> Any:
        answer = Answer()
        link.request(answer.set, kind, *args)
        while not answer.done:
            if (got := frames.read(incoming)) is None:
                sys.exit(0)  # the session ended before this worker was needed
            if got[0] == frames.CALL:
                with open(frames.FIRST_CALL, "wb") as file:
                    file.write(got[1])
            else:
                link.received(got[1])
        return answer.result()

    _write(frames.STARTED, b"")
    try:
        digest, reason = ask("python_build", wheel_tags.current())
        if digest:
            cache = Cache.of_node()
            with explained(f"Python {version}", "install it there"):
                root = transfer.fetch(cache, ask, Label("python", version), digest)
            python = os.path.join(root, "bin", "python" + version)
            cache.keep_across_exec()
            os.environ["MESHNODE_WORKER"] = frames.RESTARTED
            os.execv(python, [python, *interpreter_options(), *sys.argv])
    except (OSError, MeshError) as e:
        reason = str(e)
    sys.stderr.write(f"{problem} ({reason})\n")
    sys.exit(frames.UNAVAILABLE)


def _write(kind: bytes, body: bytes) -> None:
    sys.stdout.buffer.write(frames.frame(kind, body))
    sys.stdout.buffer.flush()
