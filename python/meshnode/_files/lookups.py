"""Notices the paths that tasks look for and their worker lacks, so that the program can say which of them it has.

An audit hook sees files being opened and directories being listed. The stat functions raise no audit
events, so they are wrapped. Of a subprocess, only the paths in its command are known. Compiled libraries bypass
both.
"""

from __future__ import annotations

import contextlib
import functools
import operator
import os
import posix
import re
import sys
from types import FrameType
from typing import Any, Callable

from . import outside_writes

# The directory with a worker's environment, in its temporary one.
ENVIRONMENT = ".environment"

# Audit events whose first argument is a directory that is listed, or another path that should exist.
_LISTINGS = ("os.listdir", "os.scandir")
EVENTS = frozenset((*_LISTINGS, "open", "sqlite3.connect"))

# Libraries probe these directories of their own machine, and tracebacks probe for code.
SYSTEM = ("/bin/", "/dev/", "/etc/", "/lib/", "/proc/", "/run/", "/sbin/", "/sys/", "/usr/", "/System/", "/Library/")
CODE = (".py", ".pyc", ".pyz", ".so")

# Libraries also test whether URLs and whole documents are paths, and SQLite has a name for no file.
NO_PATH = re.compile(r"[\0\n]|://|^:memory:$|^.{1024}")

# The modules that look on behalf of their callers, and their functions that do not want a file.
HELPERS: tuple[str, ...] = (
    "os",
    "posixpath",
    "genericpath",
    "pathlib",
    "glob",
    "shutil",
    "importlib",
    "importlib_metadata",
)
HELPERS += ("collections", "_collections_abc")  # which have most methods of os.environ
_INCIDENTAL = ("makedirs", "realpath", "_joinrealpath", "resolve", "_fill_cache", "children")

# These open names relative to a descriptor, which the audit event leaves out.
_RELATIVE = ("_fwalk", "_rmtree_safe_fd", "_rmtree_safe_fd_step")

# These modules call a task's function, which may itself be a builtin such as open.
_RUNNERS = ("meshnode._worker.forks", "meshnode._pickling.unpickling", "meshnode._jobs.task")

# Each collector gets up to this many paths. That of a listing ends with a slash.
MAX_MISSED = 100
collectors: dict[object, set[str]] = {}

# Returns one of the missed paths that the program has, or "". Only a pool's worker can ask.
confirm: Callable[[list[str]], str] = min

# Receives each path of the shared tree that is looked up, and whether it is listed.
shared_read: Callable[[str, bool], None] = lambda path, listing: None  # noqa: E731

# Each receives the paths that the stat functions miss, with the function's name. With its flag, it receives all others.
_stat_observers: list[tuple[Callable[[Any, str], None], bool]] = []


class Lookups:
    """Observes this process, whose tasks run in home, below a temporary directory."""

    def __init__(self, directory: str, home: str, mirror: str) -> None:
        self._directory, self._home, self._mirror = (os.path.join(path, "") for path in (directory, home, mirror))
        self._user = os.path.join(os.path.expanduser("~"), "")
        self._own = (*SYSTEM, *(p + "/" for p in (sys.prefix, sys.base_prefix, os.environ["MESHNODE_DIR"])))
        self.placed: set[str] = set()  # the entries of the files argument, with a slash after each directory
        self.opened: Callable[[str, int], None] = lambda path, flags: None
        self._writes = outside_writes.Writes(directory, self._mirror, _RUNNERS)
        self._arguments: dict[str, str] = {}  # the missed paths that commands have named, and may yet create
        collectors[self] = set()
        observed = EVENTS | outside_writes.EVENTS

        def audit(event: str, args: Any) -> None:  # it runs for many events, so it must return quickly
            if event not in observed:
                return
            if event in EVENTS:
                self.look(args[0] or os.curdir, event, args[2] if event == "open" else 0)
            if event in outside_writes.EVENTS:
                self._writes.observe(event, args, sys._getframe().f_back)
            if event in outside_writes.COMMANDS:
                self._look_for_arguments(outside_writes.command_paths(event, args))

        sys.addaudithook(audit)
        wrap_stat(self.look)

    def take(self) -> list[str]:
        """Returns the paths that were missed since the last call."""
        missed, collectors[self] = collectors[self], set()
        arguments, self._arguments = self._arguments, {}
        return sorted(name for name in missed if not posix.access(arguments.get(name, ""), os.F_OK))

    def take_left(self) -> list[outside_writes.Left]:
        """Returns the files that were written at absolute paths since the last call, or removed again."""
        return self._writes.take()

    def look(self, path: Any, event: str = "", flags: int = 0) -> None:
        if not (name := self._name(path)) or not is_task(sys._getframe(1).f_back):
            return
        if flags & (os.O_TRUNC | os.O_EXCL) or (flags & os.O_WRONLY and flags & os.O_CREAT):
            pass  # the task does not want the contents
        elif not posix.access(path, os.F_OK):
            self._miss(name)
        elif event in _LISTINGS and not (name.startswith(("/", "~/")) and _is_listable(path)):
            self._miss(name + "/")
        if event == "sqlite3.connect":
            self._look_for_directory(os.path.dirname(path))
        if event == "open":
            with contextlib.suppress(OSError, EOFError):  # the task's own call reports those
                self.opened(name, flags)

    def _look_for_directory(self, path: Any) -> None:
        """SQLite's error for a database in a missing directory names no path."""
        if (name := self._name(path)) and not posix.access(path, os.F_OK):
            self._miss(name)

    def _look_for_arguments(self, paths: list[str]) -> None:
        missed = collectors[self]
        for path in paths:
            name = self._name(path)
            if not name or name in missed or self._is_below_placed(name):
                continue
            if len(missed) < MAX_MISSED and not posix.access(path, os.F_OK):
                missed.add(name)
                self._arguments[name] = os.path.abspath(path)

    def _is_below_placed(self, name: str) -> bool:
        return any(name[: end + 1] in self.placed for end, character in enumerate(name) if character == "/")

    def _miss(self, name: str) -> None:
        if not self._is_below_placed(name):
            for missed in list(collectors.values()):
                if len(missed) < MAX_MISSED:
                    missed.add(name)

    def _name(self, path: Any) -> str:
        """Returns what the program would call a path, or "" if it does not concern the program."""
        try:
            full = os.path.join(os.path.abspath(given := os.fsdecode(path)), "")
        except (TypeError, OSError):  # it is a descriptor, or the working directory has been removed
            return ""
        if not given or NO_PATH.search(given):
            return ""
        is_code_outside_home = given.endswith(CODE) and not full.startswith(self._home)
        if is_code_outside_home:
            return ""
        if full.startswith(self._home):
            return full[len(self._home) : -1] or os.curdir
        if full.startswith(self._mirror):  # next to one of the program's modules
            return full[len(self._mirror) - 1 : -1]
        if full.startswith(self._directory + ENVIRONMENT):
            return ""
        if full.startswith(self._directory) or not os.path.isabs(given):
            return os.path.relpath(full, self._home)
        if full.startswith((*self._own, self._user + ".")):
            return ""
        return "~/" + full[len(self._user) : -1] if full.startswith(self._user) else full[:-1]


def wrap_stat(observer: Callable[[Any, str], None], always: bool = False) -> None:
    """Adds an observer of the stat functions."""
    _stat_observers.append((observer, always))
    supports = os.supports_fd, os.supports_dir_fd, os.supports_follow_symlinks, os.supports_effective_ids
    accessor = getattr(sys.modules.get("pathlib"), "_NormalAccessor", None)  # before Python 3.11
    for name in ("stat", "lstat", "access", "readlink") if len(_stat_observers) == 1 else ():
        setattr(os, name, wrapper := Wrapper(getattr(posix, name)))
        if hasattr(accessor, name):
            setattr(accessor, name, wrapper)
        for functions in supports:
            if wrapper.__wrapped__ in functions:
                functions.add(wrapper)


class Wrapper:
    """Replaces a builtin such as os.stat. Unlike a function, and like the builtin, it does not bind to a class."""

    def __init__(self, function: Callable[..., Any]) -> None:
        functools.update_wrapper(self, function)
        self.__wrapped__ = function

    def __call__(self, path: Any, *args: Any, **options: Any) -> Any:
        result = False
        try:
            return (result := self.__wrapped__(path, *args, **options))
        finally:
            for observer, always in _stat_observers if options.get("dir_fd") is None else ():
                if always or result is False:
                    observer(path, self.__wrapped__.__name__)

    def __reduce__(self) -> Any:
        return operator.getitem, ([self.__wrapped__], 0)


def is_task(frame: FrameType | None, incidental: bool = False) -> bool:
    """Reports whether a task wants a path, rather than this package or the import system.

    With incidental, the steps of functions such as realpath count too.
    """
    while frame is not None and (module := str(frame.f_globals.get("__name__"))).partition(".")[0] in HELPERS:
        if frame.f_code.co_name in (_RELATIVE if incidental else _INCIDENTAL + _RELATIVE):
            return False
        frame = frame.f_back
    return frame is None or module in _RUNNERS or not module.startswith(("meshnode._", "_frozen_importlib"))


def _is_listable(path: Any) -> bool:
    """A sandbox lets a task see that a directory exists, and glob takes the denial for an empty directory."""
    with contextlib.suppress(OSError):
        os.close(os.open(path, os.O_RDONLY | os.O_DIRECTORY))
        return True
    return False
