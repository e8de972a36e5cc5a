"""Keeps what installers download for other platforms, on the program's machine.

Each download happens once, and is kept in the user's cache directory. Workers then fetch it like any
other package, so nodes need neither an installer nor a network.
"""

from __future__ import annotations

import contextlib
import hashlib
import os
import shutil
import subprocess
import tempfile
import threading
import time
from collections.abc import Iterator, Mapping
from typing import Callable

from .._packages.wheel_tags import Platform
from .._system.machine import cache_directory
from .._system.output import report

# Seconds that one run of an installer may take, and after which a download that has not been used is removed.
_TIMEOUT = 30 * 60
_KEEP = 30 * 24 * 3600
# The characters of an installer's complaint that a message repeats.
_MAX_REASON = 400

# Fills the directory in its first argument, which is then renamed to the second.
Fill = Callable[[str, str], None]

_lock = threading.Lock()
_failures: dict[str, str] = {}


class UnavailableError(Exception):
    """A download cannot be had. The message completes a sentence about the package."""


def obtain(what: str, worker: Platform, inputs: str, fill: Fill) -> str:
    """Returns the directory that fill has filled, in this run or an earlier one."""
    root = os.path.join(cache_directory(), "builds")
    directory = os.path.join(root, hashlib.sha256(f"{what}\0{worker}\0{inputs}".encode()).hexdigest()[:32])
    if not os.path.isdir(directory):
        with _lock:
            if directory not in _failures and not os.path.isdir(directory):
                report(f"downloading {what} for {worker}")
                try:
                    _create(root, directory, fill)
                except (OSError, UnavailableError) as e:
                    _failures[directory] = f"downloading {what} failed: {e}"
            if directory in _failures:
                raise UnavailableError(_failures[directory])
    with contextlib.suppress(OSError):
        os.utime(directory)
    return directory


def _create(root: str, directory: str, fill: Fill) -> None:
    os.makedirs(root, mode=0o700, exist_ok=True)
    with tempfile.TemporaryDirectory(dir=root) as scratch:
        for name in os.listdir(root):
            with contextlib.suppress(OSError):  # another program has removed it
                if os.stat(os.path.join(root, name)).st_mtime < time.time() - _KEEP:
                    os.rename(os.path.join(root, name), os.path.join(scratch, "old"))
                    shutil.rmtree(os.path.join(scratch, "old"))
        os.mkdir(new := os.path.join(scratch, "new"))
        fill(new, directory)
        try:
            os.rename(new, directory)
        except OSError:
            if not os.path.isdir(directory):  # otherwise another program was faster
                raise


@contextlib.contextmanager
def clean_builds() -> Iterator[dict[str, str]]:
    """Yields the variables with which setuptools leaves no metadata in a project that an installer builds."""
    with tempfile.TemporaryDirectory() as scratch:
        settings = os.path.join(scratch, "setup.cfg")
        with open(settings, "w", encoding="utf-8") as file:
            file.write(f"[egg_info]\negg_base = {scratch}\n[build]\nbuild_base = {scratch}/build\n")
        yield {"DIST_EXTRA_CONFIG": os.environ.get("DIST_EXTRA_CONFIG", settings)}


def run(
    command: list[str], variables: Mapping[str, str], directory: str | None = None
) -> subprocess.CompletedProcess[str]:
    """Runs an installer, and raises UnavailableError if that fails."""
    name = os.path.basename(command[0])
    try:
        done = subprocess.run(
            command,
            cwd=directory,
            env={**os.environ, **variables},
            stdin=subprocess.DEVNULL,
            capture_output=True,
            errors="replace",
            timeout=_TIMEOUT,
        )
    except subprocess.TimeoutExpired:
        raise UnavailableError(f"{name} took more than {_TIMEOUT // 60} minutes") from None
    if done.returncode != 0:
        words = [word for word in done.stderr.split() if word.isascii()]  # without the lines that it draws
        reason = " ".join(words)[:_MAX_REASON].rstrip(".") or f"exit status {done.returncode}"
        raise UnavailableError(f"{name}: {reason}")
    return done
