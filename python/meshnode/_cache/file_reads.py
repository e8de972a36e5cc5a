"""Records what a cached call reads, so that a later hit can check it, as ccache does (see caching).

An audit hook sees files being opened and listed, and wrappers see the stat functions and os.environ.
Compiled libraries and subprocesses bypass them. A call therefore also depends on the files that its code
and values name, and is not cached if there are signs that it has read others.
"""

from __future__ import annotations

import contextlib
import contextvars
import functools
import itertools
import os
import re
import sys
import types
from collections.abc import Iterable, Iterator
from typing import Any

from .._files import lookups
from .._packages import modules
from .._pickling import fingerprints, lazy_imports, usage
from .._system import variables
from .._system.machine import working_directory
from . import inputs
from .inputs import FILE, MAX_INPUTS, Input

# Libraries that open files in compiled code, and the names of such files.
_NATIVE_READERS = ("pyarrow", "polars", "duckdb", "h5py", "netCDF4", "tables", "cv2", "rasterio", "onnxruntime")
_NATIVE_FILE = re.compile(r"\.(parquet|pq|arrow|feather|orc|csv|h5|hdf5?|nc|duckdb|tiff?|png|jpe?g|shp|gpkg|onnx)\b")

# Nothing shows which fields of a stat result a call uses, or whether it uses local time. These names in its code do.
_STATUS = re.compile(r"(?i)get[mc]time|st_([mc]time|birthtime|mode|[ug]id|ino|nlink)(_ns)?|inode|owner|samefile")
_LOCAL_TIME = re.compile(r"(local|mk|c|asc|strf)time|(from)?timestamp|astimezone|tz(name|local)|altzone|timezone")

_KERNEL = ("/dev/", "/proc/", "/sys/")
_SPAWNING = ("subprocess.Popen", "os.system", "os.posix_spawn")
_HELPERS = (*lookups.HELPERS, "subprocess", "codecs", "gzip")

# Bounds of the search for paths in a value, of that for a read's callers, and of the reads kept for a function.
_MAX_ITEMS, _MAX_DEPTH, _MAX_PATH, _MAX_FRAMES, _MAX_REMEMBERED = 1000, 4, 4096, 60, 100

_own_calls: contextvars.ContextVar[tuple[Reads, ...]] = contextvars.ContextVar("meshnode.reads", default=())
_running: set[Reads] = set()

# What each of the program's functions has read at any time. One with lru_cache reads nothing in later calls.
_by_function: dict[types.CodeType, dict[Input, str]] = {}


class Reads:
    """What one call has read, each with its stamp at that time."""

    def __init__(self, values: list[Any]) -> None:
        self.stamps: dict[Input, str] = {}
        self.written: set[str] = set()  # the paths that the call opened for writing before any read
        self.missed: set[str] = set()  # see lookups
        self.spawned = False
        self.directory = working_directory()
        self._texts = {text for value in values for text in _texts(value, _MAX_DEPTH)}
        names = self._texts.union(*(usage.of(value).names for value in values if type(value) is types.CodeType))
        self.uses_status = any(map(_STATUS.fullmatch, names))
        for found in [Input(inputs.VARIABLE, "TZ"), *[Input(inputs.ZONE)] * any(map(_LOCAL_TIME.fullmatch, names))]:
            self.add(found, found.stamp())
        named = (Input(FILE, text) for text in self._texts if os.path.isfile(text) and _path(text, True))
        self._named = {found: found.stamp() for found in named}

    def add(self, found: Input, stamp: str) -> None:
        if len(self.stamps) <= MAX_INPUTS and found.name not in self.written:
            self.stamps.setdefault(found, stamp)

    def states(self, memoized: Iterable[types.CodeType], declared: bool) -> list[tuple[str, str, str]]:
        """Returns each input with its state. It raises ValueError if they may be incomplete or have changed.

        memoized is the code of the functions with lru_cache that the call uses. With declared, the
        function's own list of files is trusted to cover what cannot be seen.
        """
        for code in memoized:
            if len(known := _by_function.get(code, {})) > _MAX_REMEMBERED:
                raise ValueError(f"{code.co_name} keeps what it has read from more than {_MAX_REMEMBERED} inputs")
            self.stamps = {**known, **self.stamps}
        for value in [os.environ.get(name, "") for kind, name in self.stamps if kind == inputs.VARIABLE]:
            self._texts.add(value)
            if os.path.isfile(value) and _path(value, True):
                self._named.setdefault(found := Input(FILE, value), found.stamp())
        for found, stamp in self._named.items():
            if found.stamp() == stamp:  # otherwise it is an output
                self.add(found, stamp)
        if not declared:
            self._cover_unseen()
        if any(os.path.isabs(name) for kind, name in self.stamps if kind in inputs.LOCAL):
            self.add(place := Input(inputs.PLACE), place.stamp())  # the call may have derived the path from those
        if len(self.stamps) > MAX_INPUTS:
            raise ValueError(f"the call read more than {MAX_INPUTS:,} files and variables")
        return [(*found, _checked_state(found, stamp)) for found, stamp in sorted(self.stamps.items())]

    def _cover_unseen(self) -> None:
        remedy = "list the files that it reads with meshnode.cache(files=[...]), which may be empty"
        if self.spawned:
            raise ValueError(f"the call started a subprocess: {remedy}")
        attaches = "sqlite3" in sys.modules and any(text.lower().startswith("attach ") for text in self._texts)
        if not attaches and not any(name in sys.modules for name in _NATIVE_READERS):
            return
        seen = [name for kind, name in self.stamps if kind in (FILE, inputs.MESH)] + list(self.written)
        # The start of a computed path, or a pattern, names its directory.
        named = {os.path.normpath(text if os.path.exists(text) else os.path.dirname(text)) for text in self._texts}
        opened = [name for kind, name in self.stamps if kind == FILE and Input(FILE, name) not in self._named]
        opened += self.written
        unseen = (name for name in named if name.strip("./") and not any(p.startswith(name + "/") for p in opened))
        directories = [name for name in unseen if os.path.isdir(name) and _path(name + "/x", False)]
        for directory in directories:
            self.add(found := Input(inputs.TREE, directory), found.stamp())
        words = (text for text in self._texts if " " not in text)  # unlike documentation
        for suffix in () if directories else {m[0] for word in words for m in _NATIVE_FILE.finditer(word)}:
            if not any(suffix in path for path in seen):
                raise ValueError(f"a compiled library may have read a {suffix} file: {remedy}")


def _checked_state(found: Input, stamp: str) -> str:
    if found.kind not in (FILE, inputs.TREE):
        return stamp
    if (state := found.state()) and found.stamp() != stamp:  # a later hit would skip the change, or miss it
        raise ValueError(f"{found} has changed since the call, or a function with lru_cache, read it")
    return state


def _texts(value: Any, depth: int) -> Iterator[str]:
    """Yields the strings in a value that may be paths or parts of them."""
    kind = type(value)
    if issubclass(kind, (str, os.PathLike)) and not issubclass(kind, type):
        if len(text := os.fsdecode(value)) < _MAX_PATH and "\0" not in text and not text.endswith(lookups.CODE):
            yield text
            yield from re.findall(r"'([^'\s]*[./][^'\s]*)", text)  # as in SQL
    elif depth and not issubclass(kind, (type, types.FunctionType, types.ModuleType)) and fingerprints.is_plain(value):
        parts = value.co_consts if kind is types.CodeType else value
        parts = dict(parts) if kind.__name__ == "frozendict" else parts
        parts = parts if isinstance(parts, (dict, list, tuple, set, frozenset)) else getattr(parts, "__dict__", ())
        for part in itertools.islice(parts.values() if isinstance(parts, dict) else parts, _MAX_ITEMS):
            yield from _texts(part, depth - 1)


@contextlib.contextmanager
def watch(values: list[Any]) -> Iterator[Reads]:
    """Records what is read within the block. values are those in the call's key."""
    reads = Reads(values)
    token = _own_calls.set((*_own_calls.get(), reads))
    _running.add(reads)
    lookups.collectors[reads] = reads.missed
    try:
        yield reads
    finally:
        del lookups.collectors[reads]
        _running.discard(reads)
        _own_calls.reset(token)


def record(found: Input, functions: Iterable[types.CodeType] = ()) -> None:
    """Adds an input to the running calls. A thread without a call of its own may work for any of them."""
    calls = _own_calls.get() or list(_running)
    kept = [known for code in functions if len(known := _by_function.setdefault(code, {})) <= _MAX_REMEMBERED]
    if kept or any(found not in reads.stamps for reads in calls):
        stamp = found.stamp()
        for reads in calls:
            reads.add(found, stamp)
        for known in kept:
            known[found] = stamp


def shared(path: str, listing: bool) -> None:
    """Records a read of the shared tree."""
    if _running:
        record(Input(inputs.MESH_LISTING if listing else inputs.MESH, path))


def _observe(kind: str, name: Any, flags: int = 0, depth: int = 2) -> None:
    """Records a read by the frame at a depth, unless it is of no concern."""
    frame: types.FrameType | None = sys._getframe(depth - 1).f_back
    if not (_running or _is_memoizing(frame)) or not lookups.is_task(frame, kind == inputs.LINK):
        return
    stack: list[types.FrameType] = []
    while frame is not None and len(stack) < _MAX_FRAMES and frame.f_globals.get("__name__") != "meshnode.caching":
        if frame.f_code.co_filename.startswith("<frozen importlib"):
            return  # the key covers what an import produces
        stack.append(frame)
        frame = frame.f_back
    callers = [f for f in stack if str(f.f_globals.get("__name__")).partition(".")[0] not in _HELPERS]
    direct = not callers or _is_own(callers[0])
    if kind == inputs.ENTRIES and callers[:1] != stack[:1]:
        kind = inputs.LISTING  # glob and os.walk keep the entries to themselves
    if kind in (inputs.SIZE, inputs.ENTRIES):
        by_name = stack and _STATUS.fullmatch(stack[0].f_code.co_name)  # as when a library calls getmtime
        if by_name or any(reads.uses_status for reads in _own_calls.get() or list(_running)):
            kind = inputs.STATUS if kind == inputs.SIZE else inputs.ENTRY_STATUS
    if kind in (inputs.VARIABLE, inputs.VARIABLES):
        in_bulk = kind == inputs.VARIABLES or any(f.f_code.co_name in ("__iter__", "copy") for f in stack[:2])
        if not direct and (in_bulk or variables.of_machine(name)):
            return
    elif kind in _SPAWNING:
        for reads in (_own_calls.get() or list(_running)) if direct else ():
            reads.spawned = True
        return
    else:
        name = _path(name, direct)
        if not name:
            return
        if kind == inputs.LINK and not direct and not os.path.islink(name):
            return
    if flags & (os.O_TRUNC | os.O_EXCL | os.O_WRONLY):
        for reads in _own_calls.get():
            if Input(FILE, name) not in reads.stamps:
                reads.written.add(name)
    else:
        record(Input(kind, name), [f.f_code for f in stack if _is_own(f) and f.f_code.co_name != "<module>"])


def _is_memoizing(frame: types.FrameType | None) -> bool:
    """Reports whether a module's function with lru_cache is running. It is asked at every read outside calls."""
    while frame is not None and type(frame.f_globals.get(frame.f_code.co_name)) is not usage.CACHED:
        frame = frame.f_back
    return frame is not None


def _is_own(frame: types.FrameType) -> bool:
    path, module = frame.f_code.co_filename, str(frame.f_globals.get("__name__"))
    return not (path.startswith("<frozen") or module.partition(".")[0] in modules.BUNDLED or modules.installed(path))


def _path(given: Any, direct: bool) -> str:
    """Returns a path as it is recorded, or "" for one that does not count."""
    try:
        path = os.fsdecode(given)
        full = os.path.abspath(path)
    except (TypeError, OSError):  # it is a descriptor, or the working directory has been removed
        return ""
    if (
        not path
        or lookups.NO_PATH.search(path)
        or (path.endswith(lookups.CODE) and not direct)
        or full.startswith(_KERNEL)
    ):
        return ""
    if modules.is_installed(full) or (not direct and full.startswith(lookups.SYSTEM)):
        return ""
    moved = any(reads.directory != working_directory() for reads in _own_calls.get())
    return full if moved else os.path.normpath(path) if ".." not in path else path


def _audit(event: str, args: Any) -> None:  # it runs for many events, so it must return quickly
    if event in _EVENTS:
        if event == "open":
            _observe(FILE, args[0], args[2])
        elif event == "sqlite3.connect" and isinstance(args[0], (str, os.PathLike)):
            path = os.fsdecode(args[0])
            path = path[5:].partition("?")[0] if path.startswith("file:") else path
            _observe(FILE, path)
            _observe(inputs.LOG, path + "-wal")
        else:
            _observe(_LISTINGS.get(event, event), args[0] or os.curdir)


def _stat(path: Any, function: str) -> None:
    if _running and function != "readlink":
        _observe(inputs.SIZE, path, depth=3)
    if _running and function in ("lstat", "readlink"):
        _observe(inputs.LINK, path, depth=3)


_LISTINGS = {"os.listdir": inputs.LISTING, "os.scandir": inputs.ENTRIES}
_EVENTS = frozenset((*lookups.EVENTS, *_SPAWNING))


def install() -> None:
    """Begins to observe this process."""
    modules.library_directories()  # the observers need them, and finding them reads variables
    for module in (sys.modules[__name__], lookups, modules, variables, inputs, usage):
        lazy_imports.perform(vars(module), [(name,) for name in vars(module)])  # with -X lazy_imports=all
    sys.addaudithook(_audit)
    lookups.shared_read = shared
    lookups.wrap_stat(_stat, always=True)
    kind: Any = type(os.environ)
    get, iterate = kind.__getitem__, kind.__iter__

    @functools.wraps(get)
    def get_item(self: Any, name: Any) -> Any:
        if isinstance(name, (str, bytes)):
            _observe(inputs.VARIABLE, os.fsdecode(name))
        return get(self, name)

    @functools.wraps(iterate)
    def names(self: Any) -> Any:
        _observe(inputs.VARIABLES, "")
        return iterate(self)

    if kind.__module__ == "os":
        kind.__getitem__, kind.__iter__ = get_item, names
