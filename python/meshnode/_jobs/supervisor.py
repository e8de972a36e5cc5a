"""Runs a task's code in a child process, so that the task survives a crash or a lack of memory.

The node would kill the whole task for exceeding a memory limit, and with it the results of the
other items. The job therefore sets no such limit. This module enforces it instead, and stays below
the memory that the node gives to all tasks.
"""

from __future__ import annotations

import contextlib
import os
import select
import signal
import sys
import time
from typing import Callable, NamedTuple

from .._system import output

# What a child reports. UNAVAILABLE means that the node cannot run the job.
LOADED, FINISHED, UNAVAILABLE = b"L", b"F", b"U"

# The next sample is due when a child that allocates at this rate would reach its limit, within
# these bounds. Sampling takes at most a share of the time.
_BYTES_PER_SECOND = 4 << 30
_MIN_PAUSE, _MAX_PAUSE = 0.005, 0.1
_SAMPLING_SHARE = 0.1

# How long a finished child may take to exit. A thread that an item left running can prevent it.
_EXIT_SECONDS = 5


class Exit(NamedTuple):
    """How a child ended."""

    reports: bytes
    reason: str  # completes "the interpreter ..."


def run(work: Callable[[Callable[[bytes], object]], None], memory: int, remedy: str) -> Exit:
    """Calls work in a fork, with a function that sends a report.

    memory limits the fork and its descendants, and remedy tells the user how to raise that limit.
    """
    reader, writer = os.pipe()
    pid = os.fork()
    if pid == 0:
        os.close(reader)
        with contextlib.suppress(OSError), open("/proc/self/oom_score_adj", "w") as file:
            file.write("1000")  # if the machine runs out of memory, the kernel spares the supervisor
        work(lambda report: os.write(writer, report))
        os.write(writer, FINISHED)
        sys.exit(0)
    os.close(writer)
    try:
        return _watch(pid, reader, memory, remedy)
    finally:
        os.close(reader)


def _watch(pid: int, reader: int, memory: int, remedy: str) -> Exit:
    reports, reason, deadline, watched, pause = b"", "", float("inf"), [reader], _MIN_PAUSE
    while True:
        ended, status = os.waitpid(pid, os.WNOHANG)
        if select.select(watched, [], [], 0 if ended else pause)[0]:
            data = os.read(reader, 64)
            reports += data
            if not data:
                watched = []
            if FINISHED in data:
                deadline = time.monotonic() + _EXIT_SECONDS
        if ended:
            return Exit(reports, reason or _describe(status))
        start, family = time.process_time(), _family(pid)
        room = memory - _resident(family, memory)
        pause = max(min(room / _BYTES_PER_SECOND, _MAX_PAUSE), (time.process_time() - start) / _SAMPLING_SHARE)
        pause = _MIN_PAUSE if reason or FINISHED in reports else max(pause, _MIN_PAUSE)
        if room < 0:
            reason = f"needed more than {memory >> 20:,} MiB of memory: {remedy}"
        if not reason and time.monotonic() > deadline:
            reason = f"had not exited {_EXIT_SECONDS} s after its last item"
            output.report(f"warning: the interpreter {reason}, so its threads and exit handlers were stopped")
        if reason:
            for member in family:
                with contextlib.suppress(OSError):  # it has exited
                    os.kill(member, signal.SIGKILL)


def _describe(status: int) -> str:
    if not os.WIFSIGNALED(status):
        return f"exited with status {os.WEXITSTATUS(status)}"
    number = os.WTERMSIG(status)
    hint = ", possibly because the machine ran out of memory" if number == signal.SIGKILL else ""
    return f"was killed by signal {number} ({signal.strsignal(number)}){hint}"


def _family(pid: int) -> list[int]:
    """Returns a process and, on Linux, its descendants."""
    family = [pid]
    for member in family:
        with contextlib.suppress(OSError):  # it has exited
            for thread in os.listdir(f"/proc/{member}/task"):
                family += map(int, _read(f"/proc/{member}/task/{thread}/children").split())
    return family


def _resident(family: list[int], limit: int) -> int:
    """Returns the resident memory of processes. It may overestimate an amount that is within limit."""
    if not sys.platform.startswith("linux"):
        import subprocess

        done = subprocess.run(["ps", "-o", "rss=", "-p", str(family[0])], capture_output=True)
        return int(done.stdout.strip() or 0) << 10
    pages = [_read(f"/proc/{pid}/statm").split() for pid in family]
    total = sum(int(fields[1]) for fields in pages if fields) * os.sysconf("SC_PAGE_SIZE")
    if total <= limit:
        return total
    # Processes share pages, which only this slower source divides among them.
    rows = [row.split() for pid in family for row in _read(f"/proc/{pid}/smaps_rollup").splitlines()]
    return sum(int(row[1]) << 10 for row in rows if row[0] == b"Pss:") or total


def _read(path: str) -> bytes:
    try:
        with open(path, "rb") as file:
            return file.read()
    except OSError:
        return b""
