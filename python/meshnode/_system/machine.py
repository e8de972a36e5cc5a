"""Identifies machines and files, so that a worker can tell what it shares with its program."""

from __future__ import annotations

import contextlib
import functools
import hashlib
import os
import sys

from . import sandbox

# What sys.executable was before a worker set it to its environment's interpreter.
replaced_executable = ""


def executable() -> str:
    """Returns the installed interpreter that runs this process."""
    return replaced_executable or sys.executable


@functools.cache
def machine() -> str:
    """Returns an ID that is equal in two processes if they share /dev/shm. A sandbox has its own."""
    try:
        with open("/proc/sys/kernel/random/boot_id") as file:
            boot = file.read().strip()
        memory = os.stat("/dev/shm")
        own = f"{boot} {memory.st_dev} {memory.st_ino}"
    except OSError:  # not Linux
        import uuid

        own = f"{uuid.getnode()}"
    if sandbox.active():
        own += " " + os.environ.get("MESHNODE_FOLDER", "")
    return hashlib.blake2b(own.encode(), digest_size=4).hexdigest()


def identity(path: str) -> tuple[str, int, int] | None:
    """Returns an ID that is equal in two processes if a path names the same file in both."""
    try:
        status = os.stat(path)
    except OSError:
        return None
    return machine(), status.st_dev, status.st_ino


def working_directory() -> str:
    """Returns the working directory, or "" if it has been removed."""
    try:
        return os.getcwd()
    except FileNotFoundError:
        return ""


def node_name() -> str:
    """Returns the name of the node that started this process, for messages."""
    return os.environ.get("MESHNODE_NODE", "this node")


def cache_directory() -> str:
    """Returns this package's directory in the user's cache, which may not exist yet."""
    return os.path.join(os.path.expanduser(os.environ.get("XDG_CACHE_HOME") or "~/.cache"), "meshnode")


@functools.cache
def writable_cache() -> str:
    """Returns the cache directory, or a temporary one if that is not writable."""
    import multiprocessing.util
    import shutil
    import tempfile

    for directory in (cache_directory(), os.path.join(tempfile.gettempdir(), f"meshnode-{os.getuid()}")):
        with contextlib.suppress(OSError):  # the home directory is missing or read-only
            if not directory.startswith("~"):
                os.makedirs(directory, mode=0o700, exist_ok=True)
                if os.lstat(directory).st_uid == os.getuid() and os.access(directory, os.W_OK):
                    return directory
    own = tempfile.mkdtemp(prefix="meshnode-")
    multiprocessing.util.Finalize(None, shutil.rmtree, args=(own, True), exitpriority=-20)  # after the node has stopped
    return own


def interpreter_options() -> list[str]:
    """Returns the options of this interpreter that change how a program behaves."""
    options = ["-O"] * sys.flags.optimize
    if sys.dont_write_bytecode:
        options.append("-B")
    return options + [f"-W{option}" for option in sys.warnoptions]
