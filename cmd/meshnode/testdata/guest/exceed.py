"""Exceeds the limit that its argument names. It is meant only for the booted guest."""

import os
import signal
import sys


def fill_memory() -> None:
    """Takes memory that belongs to no process, so that sampling cannot see it."""
    file = os.memfd_create("ballast")
    os.posix_fallocate(file, 0, 1 << 30)


def fork_many() -> None:
    """Forks until the kernel refuses, and then hangs."""
    for _ in range(1000):
        try:
            if os.fork() == 0:
                signal.pause()
        except BlockingIOError:
            signal.pause()


if sys.argv[1] == "memory":
    fill_memory()
else:
    fork_many()
