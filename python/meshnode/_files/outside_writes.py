"""Notices the files that tasks write at absolute paths, where no search would find them.

Those are the node's own directories, which are too large to search, and the entries of a sandbox's directories that
look like the state of tools, which stray_files skips. Audit events reveal the paths that Python writes, and those
that it passes to subprocesses. What a compiled library writes there is found only in a new directory.
"""

from __future__ import annotations

import os
import re
import sys
from collections.abc import Container, Iterator
from types import FrameType
from typing import Any, NamedTuple

from .._system import sandbox
from .file_watch import Stamp, stamp

# A worker keeps track of at most this many files.
MAX_FILES = 500

# The audit events that create a path, with the index of that argument. A database has no event for its writes.
_CREATING = {"open": 0, "os.mkdir": 0, "os.rename": 1, "os.link": 1, "sqlite3.connect": 0}
COMMANDS = {"subprocess.Popen": 1, "os.system": 0}
_REMOVING = frozenset(("os.remove", "os.rename", *COMMANDS))
EVENTS = frozenset((*_CREATING, *_REMOVING))

# The entries of temporary directories that belong to tools, or that say what they are. Commands have the same list.
TEMPORARY_NAMES = (
    *(".*", "tmp*", "*.tmp", "*.lock", "*.pid", "*.so", "hsperfdata_*", "ray", "spark-*", "blockmgr-*", "ompi.*"),
    *("prte.*", "meshnode-*", "sem.*", "psm_*", "torch_*", "nccl-*", "*_segment.*", "mpich_*", "ucx_*", "__KMP_*"),
    "PostgreSQL.*",
)

SHM = "/dev/shm"

# The modules of the standard library that write on behalf of their callers.
_WRITERS = (
    *("os", "pathlib", "shutil", "tempfile", "contextlib", "subprocess", "codecs", "logging", "shelve", "dbm"),
    *("gzip", "bz2", "lzma", "zipfile", "tarfile"),
)

# A word of shell code, or the value of an option.
_WORD = r"[^\s\"'<>|&;()=\0]+"

# The most words of a command that are taken for paths.
_MAX_WORDS = 32


def is_state(name: str, is_directory: bool, is_for_tools: bool) -> bool:
    """Reports whether an entry at the top of a temporary directory is likely a tool's own.

    Countless tools keep a subdirectory in $TMPDIR or /dev/shm, for which is_for_tools is true.
    """
    if is_directory and is_for_tools:
        return True
    import fnmatch  # most workers do not need this module

    return any(fnmatch.fnmatchcase(name, pattern) for pattern in TEMPORARY_NAMES)


def private_directories(root: str) -> dict[str, str]:
    """Returns the temporary directories of the sandbox of a worker that runs in root, with their names in messages.

    They are beside root. Unlike /tmp itself, its source does not show the mounts below /tmp.
    """
    if not sandbox.active():
        return {}
    names = {"tmp": "$TMPDIR", "scratch": "/tmp", "shm": SHM}
    found = {os.path.join(os.path.dirname(root), name): shown for name, shown in names.items()}
    return {path: shown for path, shown in found.items() if os.path.isdir(path)}


class Left(NamedTuple):
    """A file that a task has written, or has removed again."""

    name: str  # for messages
    path: str  # on the node's own disk, or "" if the file vanishes with the sandbox
    inode: int = 0  # or 0 if the file has been removed
    modified: int = 0

    def is_here(self) -> bool:
        """Reports whether this process finds the very same file by its name, because it shares the worker's disk.

        A readable file in the home of the node's user is not enough, because ~ may be another directory here.
        """
        here = stamp(os.path.expanduser(self.name)) if self.path else None
        return here is not None and here.inode == self.inode and here.modified >= self.modified


class Writes:
    """Observes a worker whose own directory is root. The program's modules are below mirror.

    runners are the modules that call a task's function.
    """

    def __init__(self, root: str, mirror: str, runners: Container[str]) -> None:
        self._mirror, self._runners = mirror, runners
        self._home = os.path.expanduser("~")
        self._temporary = os.environ.get("TMPDIR", "/tmp")
        self._private: dict[str, str] = {}  # the directories that vanish, with their names in messages
        if sandbox.active():
            self._private = {self._home: "~", self._temporary: "$TMPDIR", SHM: SHM}
            if "/tmp" in private_directories(root).values():
                self._private.update({"/tmp": "/tmp", "/var/tmp": "/var/tmp"})
        mounts = os.environ.get("MESHNODE_PLACES", "").splitlines()
        ignored = [root, sys.prefix, "/proc", "/sys", os.path.join(self._home, ".cache"), *mounts]
        if node := os.environ.get("MESHNODE_DIR"):
            ignored.append(node)
        self._ignored = tuple(os.path.join(path, "") for path in ignored if path != "/")
        self._pending: dict[str, Stamp | None] = {}  # the paths that the current call may change, as it found them
        self._reported: set[str] = set()
        self._may_have_removed = False
        self._own: set[str] = set()  # the entries with the names of state that the program's code has created
        self._scoped: set[str] = set()  # the directories that TemporaryDirectory will remove

    def observe(self, event: str, args: Any, frame: FrameType | None) -> None:
        """Handles one of EVENTS, which frame has caused."""
        if event == "open" and not args[2] & (os.O_WRONLY | os.O_RDWR):
            return
        if event in _REMOVING:
            self._may_have_removed = True
        for path in _paths(event, args):
            if not (path + "/").startswith(self._ignored) and "/__pycache__" not in path:
                is_certain = event == "open" and bool(args[2] & os.O_WRONLY)
                self._note(path, event, is_certain, frame)

    def take(self) -> list[Left]:
        """Returns the files that were written or removed again since the last call."""
        if not self._pending and not self._may_have_removed:  # a worker asks after each call
            return []
        left = []
        if self._may_have_removed:
            self._may_have_removed = False
            self._scoped = {path for path in list(self._scoped) if stamp(path)}
            removed = [path for path in self._reported if stamp(path) is None]
            self._reported.difference_update(removed)
            left += [Left(*self._describe(path)) for path in removed]
        while self._pending:
            for path, now in _written(*self._pending.popitem()):
                left.append(Left(*self._describe(path), now.inode, now.modified))
                if len(self._reported) < MAX_FILES:
                    self._reported.add(path)
        return left

    def _note(self, path: str, event: str, is_certain: bool, frame: FrameType | None) -> None:
        frame, is_scoped = _author(frame)
        if is_scoped:
            if event == "os.mkdir":
                self._scoped.add(path)
            return
        module = str(frame.f_globals.get("__name__")) if frame else ""
        if module.startswith(("meshnode._", "_frozen_importlib")) and module not in self._runners:
            return
        is_programs = module in self._runners or module in ("__main__", "__mp_main__")
        if frame is not None and str(frame.f_globals.get("__file__")).startswith(self._mirror):
            is_programs = True

        state = self._state_above(path, event == "os.mkdir")
        if state in self._scoped:
            return
        is_own_directory = is_programs and event == "os.mkdir"
        if state and is_own_directory and len(self._own) < MAX_FILES:
            self._own.add(state)
        if state and not is_programs and state not in self._own:
            return
        is_searched = not state and self._private_above(path)
        if not is_searched and len(self._pending) < MAX_FILES:
            self._pending.setdefault(path, None if is_certain else stamp(path))

    def _state_above(self, path: str, is_directory: bool) -> str:
        """Returns the entry of the home or a temporary directory that holds a path, if it looks like a tool's."""
        tops = (self._home, self._temporary, SHM, "/tmp", "/var/tmp")
        top = max((top for top in tops if path.startswith(top + "/")), key=len, default="")
        if not top:
            return ""
        name, slash, _ = path[len(top) + 1 :].partition("/")
        if top == self._home:
            is_tools = name.startswith(".")
        else:
            is_tools = is_state(name, is_directory or bool(slash), top in (self._temporary, SHM))
        return f"{top}/{name}" if is_tools else ""

    def _private_above(self, path: str) -> str:
        return max((top for top in self._private if path.startswith(top + "/")), key=len, default="")

    def _describe(self, path: str) -> tuple[str, str]:
        """Returns the name and the path of a Left."""
        if top := self._private_above(path):
            return self._private[top] + path.removeprefix(top), ""
        if path.startswith(self._home + "/"):
            return "~" + path.removeprefix(self._home), path
        return path, path


def command_paths(event: str, args: Any) -> list[str]:
    """Returns the words that look like paths in a command, given one of the events in COMMANDS."""
    command = args[COMMANDS[event]]
    try:
        arguments = [os.fsdecode(word) for word in (command if isinstance(command, list) else [command])]
        directory = os.fsdecode(args[2] or "") if event == "subprocess.Popen" else ""
    except TypeError:  # the task's own call reports that
        return []
    words = [word for argument in arguments for word in re.findall(_WORD, argument)]
    words += [argument for argument in arguments if " " in argument and argument.startswith("/")]
    paths = [word for word in words if ("/" in word or "." in word) and word.strip("./")]
    return [os.path.join(directory, path) for path in paths[:_MAX_WORDS]]


def _paths(event: str, args: Any) -> list[str]:
    """Returns the absolute paths that an event may write, except for devices."""
    try:
        if event in COMMANDS:
            found = command_paths(event, args)
        else:
            found = [os.fsdecode(args[_CREATING[event]])] if event in _CREATING else []
        paths = [os.path.abspath(path) for path in found if "\0" not in path]
    except (TypeError, OSError):  # it is a descriptor, or the working directory has been removed
        return []
    return [path for path in paths if not path.startswith("/dev/") or path.startswith(SHM + "/")]


def _author(frame: FrameType | None) -> tuple[FrameType | None, bool]:
    """Returns the frame that has asked for a write, and whether tempfile is going to remove the path by itself."""
    while frame is not None and (module := str(frame.f_globals.get("__name__")).partition(".")[0]) in _WRITERS:
        if module == "tempfile" and (frame.f_code.co_name == "__init__" or frame.f_locals.get("delete")):
            return frame, True
        frame = frame.f_back
    return frame, False


def _written(path: str, before: Stamp | None) -> Iterator[tuple[str, Stamp]]:
    """Yields a file if it has changed, or the first files in a new directory."""
    now = stamp(path)
    if now is None or now == before:
        return
    if now.is_file:
        yield path, now
    elif now.is_directory and before is None:
        files = (os.path.join(parent, name) for parent, _, names in os.walk(path) for name in names)
        for _, file in zip(range(MAX_FILES), files):
            if "/__pycache__/" not in file:
                yield from _written(file, None)
