"""Runs a task's code in a child process, so that the task survives a crash or a lack of memory.

The node would kill the whole task for exceeding a memory limit, and with it the results of the
other items. The job therefore sets no such limit, and this module enforces it instead.
"""

from __future__ import annotations

import contextlib
import os
import select
import signal
import sys
import time
from typing import Callable, NamedTuple

# What a child reports. UNAVAILABLE means that the node cannot run the job.
LOADED, FINISHED, UNAVAILABLE = b"L", b"F", b"U"

_SAMPLE_SECONDS = 0.05 if sys.platform.startswith("linux") else 1

# How long a finished child may take to exit. A thread that an item left running can prevent it.
_EXIT_SECONDS = 5


class Exit(NamedTuple):
    """How a child ended."""

    reports: bytes
    reason: str  # completes "the interpreter ..."


def run(work: Callable[[Callable[[bytes], None]], None], memory: int) -> Exit:
    """Calls work in a fork, with a function that sends a report. memory limits it and its descendants."""
    reader, writer = os.pipe()
    pid = os.fork()
    if pid == 0:
        os.close(reader)
        with contextlib.suppress(OSError), open("/proc/self/oom_score_adj", "w") as file:
            file.write("1000")  # if the machine runs out of memory, the kernel spares the supervisor

        def send(report: bytes) -> None:
            os.write(writer, report)

        work(send)
        send(FINISHED)
        sys.exit(0)
    os.close(writer)
    try:
        return _watch(pid, reader, memory)
    finally:
        os.close(reader)


def _watch(pid: int, reader: int, memory: int) -> Exit:
    reports, reason, deadline, watched, pause = b"", "", float("inf"), [reader], _SAMPLE_SECONDS
    while True:
        ended, status = os.waitpid(pid, os.WNOHANG)
        if select.select(watched, [], [], 0 if ended else pause)[0]:
            data = os.read(reader, 64)
            reports += data
            if not data:  # usually, the child is about to exit
                watched, pause = [], 0.001
            if FINISHED in data:
                deadline = time.monotonic() + _EXIT_SECONDS
        if ended:
            return Exit(reports, reason or _describe(status))
        pause = min(2 * pause, _SAMPLE_SECONDS)
        family = _family(pid)
        if _exceeds(family, memory):
            reason = f"needed more than {memory >> 20:,} MiB of memory: pass a larger value as memory"
        if reason or time.monotonic() > deadline:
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


def _exceeds(family: list[int], limit: int) -> bool:
    """Reports whether processes have more resident memory than limit, apart from mapped files."""
    if not sys.platform.startswith("linux"):
        import subprocess

        done = subprocess.run(["ps", "-o", "rss=", "-p", str(family[0])], capture_output=True)
        return int(done.stdout.strip() or 0) << 10 > limit
    pages = [_read(f"/proc/{pid}/statm").split() for pid in family]
    if sum(int(fields[1]) - int(fields[2]) for fields in pages if fields) * os.sysconf("SC_PAGE_SIZE") <= limit:
        return False
    # Forks share pages, which only this slower source divides among them.
    rows = [row.split() for pid in family for row in _read(f"/proc/{pid}/smaps_rollup").splitlines()]
    shares = [int(row[1]) << 10 for row in rows if row[0] == b"Pss_Anon:"]
    return not shares or sum(shares) > limit


def _read(path: str) -> bytes:
    try:
        with open(path, "rb") as file:
            return file.read()
    except OSError:
        return b""
