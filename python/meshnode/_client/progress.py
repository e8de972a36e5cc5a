"""What the web page and meshnode top show of a pool: its program's name, its progress and its failures.

The node sees only the few calls that a pool has sent ahead, so the pool reports its own counts.
"""

from __future__ import annotations

import contextlib
import multiprocessing.pool
import os
import sys
import threading
from collections.abc import Mapping
from typing import Any, Callable

from ..errors import ClosedError

# How often the counts are reported, if they have changed.
_REPORT_SECONDS = 1.0
# Up to this many pending results are inspected one by one. More count as one task each.
_MAX_INSPECTED = 10_000
# The characters of an exception's message that are reported.
_MAX_MESSAGE = 200

Counts = tuple[int, int]  # tasks done, and all tasks or 0 if their number is unknown


class Failures:
    """Counts a pool's failed tasks, and describes the latest. The local node's monitors show that."""

    def __init__(self, has_secrets: bool) -> None:
        self.count = 0
        self.latest = ""
        # A message could contain a secret of the pool, or of the job or worker that has opened it on someone's node.
        self._hides_messages = has_secrets or "MESHNODE_JOB" in os.environ or "MESHNODE_INSIDE" in os.environ

    def add(self, error: object) -> None:
        if isinstance(error, ClosedError):  # the program has terminated its pool
            return
        message = ""
        if not self._hides_messages:
            with contextlib.suppress(Exception):  # __str__ is the user's code
                message = str(error).strip()[:_MAX_MESSAGE]
        kind = type(error).__name__
        self.latest = f"{kind}: {message}" if message else kind
        self.count += 1


def program_name() -> str:
    """Returns the name by which the user knows this program: its module or its script."""
    spec = getattr(sys.modules.get("__main__"), "__spec__", None)
    if spec is not None and spec.name != "__main__":
        return "notebook" if spec.name == "ipykernel_launcher" else str(spec.name).removesuffix(".__main__")
    script = os.path.basename(sys.argv[0]) if getattr(sys, "argv", None) else ""
    return "python" if script in ("", "-", "-c") else script


def expect(result: object, tasks: object) -> None:
    """Notes the number of tasks of an imap, which multiprocessing learns only when it has sent all."""
    if isinstance(result, multiprocessing.pool.IMapIterator) and isinstance(tasks, (list, tuple, range, set, dict)):
        with contextlib.suppress(OverflowError):  # a range may be too long to have a length
            vars(result)["_expected"] = len(tasks)


def counts(done: int, results: Mapping[int, Any]) -> Counts:
    """Returns a pool's counts, given its tasks that are done and its pending result objects."""
    if len(results) > _MAX_INSPECTED:
        return done, done + len(results)
    total = done
    for result in list(results.values()):
        if isinstance(result, multiprocessing.pool.MapResult):
            total += vars(result)["_number_left"]
        elif isinstance(result, multiprocessing.pool.IMapIterator):
            state = vars(result)
            length = state.get("_expected") if state["_length"] is None else state["_length"]
            if length is None:
                return done, 0
            total += length - state["_index"] - len(state["_unsorted"])
        else:
            total += 1
    return done, total


def report(current: Callable[[], Counts], send: Callable[[int, int], None], ended: threading.Event) -> None:
    """Starts a thread that sends the current counts whenever they change, until ended is set."""

    def run() -> None:
        sent = None
        while not ended.wait(_REPORT_SECONDS):
            now = current()
            if now != sent:
                sent = now
                send(*now)

    threading.Thread(target=run, name="meshnode-progress", daemon=True).start()
