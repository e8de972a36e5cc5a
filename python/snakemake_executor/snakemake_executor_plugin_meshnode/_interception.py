"""Routes a thread's questions about files and variables through an observer.

The submitter's observer records the answers, and the worker's repeats them. A thread without an
observer gets the real answers. What compiled code and subprocesses do is not seen.
"""

import contextlib
import functools
import glob
import os
import sys
import threading
from collections.abc import Callable, Iterable, Iterator
from types import FrameType
from typing import Any, NamedTuple, Protocol


class Observer(Protocol):
    """Sees what one part of a workflow asks about its surroundings."""

    def ask(self, call: str, path: str, real: Callable[[], Any]) -> Any:
        """Returns the result of a call about a path, or raises its error. real makes the call."""

    def opened(self, path: str) -> None:
        """Notes that a file is being opened for reading."""

    def looked_up(self, name: str, caller: FrameType) -> None:
        """Notes that a variable is being read."""

    def listed_variables(self) -> None:
        """Notes the start of a loop over all variables."""


class _Current(threading.local):
    observer: Observer | None = None


_current = _Current()


@contextlib.contextmanager
def observing(observer: Observer | None) -> Iterator[None]:
    """Makes observer that of this thread, for the length of a block."""
    outer = _current.observer
    _current.observer = observer
    try:
        yield
    finally:
        _current.observer = outer


@functools.cache
def install() -> None:
    """Intercepts the functions of os on which os.path, glob, pathlib and glob_wildcards are built."""
    for name in ("stat", "lstat", "access", "readlink", "listdir"):
        _replace(name, _intercepted(getattr(os, name)))
    _replace("scandir", _intercepted_scandir(os.scandir))
    _intercept_variables()
    sys.addaudithook(_audit)


def _replace(name: str, function: Callable[..., Any]) -> None:
    real = getattr(os, name)
    setattr(os, name, function)
    for capable in (os.supports_fd, os.supports_dir_fd, os.supports_follow_symlinks, os.supports_effective_ids):
        if real in capable:
            capable.add(function)
    # In Python 3.13, pathlib's patterns hold references of their own.
    globber = getattr(glob, "_StringGlobber", None)
    if getattr(globber, name, None) is real:
        setattr(globber, name, staticmethod(function))


def _text(path: object) -> str | None:
    """Returns a path as a plain string, or None for descriptors and bytes."""
    if isinstance(path, os.PathLike):
        path = os.fspath(path)
    return str(path) if isinstance(path, str) and path else None


def _intercepted(real: Callable[..., Any]) -> Callable[..., Any]:
    @functools.wraps(real)
    def call(path: Any = os.curdir, *args: Any, **options: Any) -> Any:
        observer = _current.observer
        if observer is None or options.get("dir_fd") is not None or (text := _text(path)) is None:
            return real(path, *args, **options)
        label = f"{real.__name__}{args}{options}"
        answer = observer.ask(label, text, lambda: real(path, *args, **options))
        return list(answer) if isinstance(answer, list) else answer  # the caller may change a list

    return call


class _Listed(NamedTuple):
    """What a directory's listing says about one name."""

    name: str
    is_dir: bool
    is_file: bool
    is_symlink: bool


class _Entry:
    """Stands for os.DirEntry, of which Python cannot make instances."""

    def __init__(self, directory: str, listed: _Listed) -> None:
        self.name = listed.name
        self.path = os.path.join(directory, listed.name)
        self._listed = listed

    def __fspath__(self) -> str:
        return self.path

    def is_dir(self, *, follow_symlinks: bool = True) -> bool:
        return self._listed.is_dir and (follow_symlinks or not self._listed.is_symlink)

    def is_file(self, *, follow_symlinks: bool = True) -> bool:
        return self._listed.is_file and (follow_symlinks or not self._listed.is_symlink)

    def is_symlink(self) -> bool:
        return self._listed.is_symlink

    def is_junction(self) -> bool:
        return False

    def stat(self, *, follow_symlinks: bool = True) -> os.stat_result:
        return os.stat(self.path, follow_symlinks=follow_symlinks)

    def inode(self) -> int:
        return os.lstat(self.path).st_ino


class _Entries(contextlib.AbstractContextManager["_Entries"]):
    """Stands for the result of os.scandir."""

    def __init__(self, directory: str, listing: Iterable[_Listed]) -> None:
        self._remaining = (_Entry(directory, listed) for listed in listing)

    def __iter__(self) -> "_Entries":
        return self

    def __next__(self) -> _Entry:
        return next(self._remaining)

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        self._remaining.close()


def _intercepted_scandir(real: Callable[..., Any]) -> Callable[..., Any]:
    def listing(path: str) -> list[_Listed]:
        with real(path) as entries:
            return [_describe(entry) for entry in entries]

    @functools.wraps(real)
    def scandir(path: Any = os.curdir) -> Any:
        observer = _current.observer
        if observer is None or (text := _text(path)) is None:
            return real(path)
        return _Entries(text, observer.ask("scandir", text, lambda: listing(text)))

    return scandir


def _describe(entry: os.DirEntry[str]) -> _Listed:
    try:
        return _Listed(entry.name, entry.is_dir(), entry.is_file(), entry.is_symlink())
    except OSError:  # a link that cannot be followed
        return _Listed(entry.name, is_dir=False, is_file=False, is_symlink=True)


def _intercept_variables() -> None:
    environ: Any = type(os.environ)
    get, iterate = environ.__getitem__, environ.__iter__

    def getitem(self: Any, name: Any) -> Any:
        if _current.observer is not None:
            _current.observer.looked_up(os.fsdecode(name), sys._getframe(1))
        return get(self, name)

    def names(self: Any) -> Any:
        if _current.observer is not None:
            _current.observer.listed_variables()
        return iterate(self)

    environ.__getitem__ = getitem
    environ.__iter__ = names


def _audit(event: str, args: tuple[Any, ...]) -> None:
    if event != "open" or _current.observer is None:
        return
    path, _, flags = args
    reads = flags & os.O_ACCMODE != os.O_WRONLY and not flags & os.O_TRUNC
    if reads and (text := _text(path)) is not None:
        _current.observer.opened(text)
