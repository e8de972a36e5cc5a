"""The files argument: files and directories that workers get at the same relative paths.

A worker that runs in the program's directory uses them in place, unless one is in the shared tree. Any
other worker fetches them into its node's cache, and copies them from there, so that a task cannot
alter the cache. What the task changes comes back through file_return.
"""

from __future__ import annotations

import contextlib
import fnmatch
import functools
import glob
import itertools
import os
import re
import shutil
import tempfile
import threading
import time
from collections.abc import Collection, Iterable, Iterator
from typing import Any, Callable, Union

from .._system import search_time
from .._system.machine import working_directory
from .._system.output import report_once
from . import contents
from .contents import FileSet, MismatchError
from .file_return import APPEND, LINK, REMOVE, WRITE
from .file_watch import Stamp, stamp
from .package_cache import Cache, Label, explained

Paths = Iterable[Union[str, "os.PathLike[str]"]]

# The most files and directories under one of the paths.
MAX_ENTRIES = 100_000

# What a user can do about a path that cannot be copied.
ALTERNATIVE = "leave it out of the files argument"

# A worker's directory already has these names.
_RESERVED = ("worker.pyz", ".modules")

# What a user can do about a path that takes long to search for changes.
_ADVICE = "send fewer files, use map for many calls, or put the files in the shared tree"

# A file can change again without getting a newer timestamp for this many seconds.
_TICK = 0.02


def check(files: Paths) -> tuple[str, ...]:
    """Returns the paths and patterns relative to the working directory, without those that others send."""
    if isinstance(files, (str, bytes, os.PathLike)):
        raise TypeError(f"files must be a list of paths, such as [{files!r}]")
    paths = set()
    for given in files:
        if in_tree(path := os.fsdecode(given)):
            paths.add("mesh:/" + path.removeprefix("mesh:").lstrip("/"))
            continue
        if os.path.realpath(path) != os.path.realpath(path := os.path.relpath(path)):
            raise ValueError(f"files must not name {given!r}, where .. follows a symbolic link: use its real path")
        if not contents.is_inside(_split(path)[1]):
            raise ValueError(f"files must not name {given!r}, which contains the working directory: name its entries")
        if path.partition("/")[0] in _RESERVED:
            raise ValueError(f"files must not include {given!r}, because workers reserve that name")
        if not (matches := expand("", path)):
            os.stat(given)  # raises
        for match in matches:
            if not os.path.isfile(match) and not os.path.isdir(match):
                raise ValueError(f"files must name regular files or directories, not {match!r}")
        paths.add(path)
    directories = tuple(path + "/" for path in paths if os.path.isdir(path))
    if inner := sorted(path for path in paths if path.startswith(directories)):
        from . import credentials  # imported late, since workers do not need it

        paths = paths.difference(inner).union(credentials.among(os.getcwd(), inner))
    return tuple(sorted(paths))


def in_tree(path: str) -> bool:
    """Reports whether a path is in the shared tree. A local directory named "mesh:" takes precedence."""
    return path.startswith("mesh:/") and not os.path.lexists("mesh:")


def expand(root: str, path: str) -> list[str]:
    """Returns a path if it exists, and otherwise its matches as a pattern."""
    prefix = os.path.join(root, "")
    found = [prefix + path] if os.path.exists(prefix + path) else glob.glob(glob.escape(prefix) + path, recursive=True)
    matches = {os.path.normpath(match[len(prefix) :]) for match in found}
    return sorted(match for match in matches if contents.is_inside(_split(match)[1]))


def home_below(top: str, paths: Iterable[str]) -> str:
    """Returns a working directory for tasks, so far below top that paths such as ../data stay within top."""
    return os.path.join(top, *["meshnode-work"] * max((_split(path)[0].count("/") for path in paths), default=0))


def create_home(top: str, paths: Iterable[str]) -> str:
    """Creates and returns that directory."""
    os.makedirs(home := home_below(top, paths), exist_ok=True)
    return home


def base(home: str, path: str) -> str:
    """Returns the directory to which the names in a path's set are relative."""
    return os.path.normpath(os.path.join(home, _split(path)[0]))


def hint(root: str, sent: Collection[str], missing: str) -> str:
    """Returns how to send a path that a task lacks, or "" if this machine lacks it too."""
    if not root or not os.path.exists(full := os.path.join(root, os.path.expanduser(missing))):
        return ""
    path, absolute = os.path.relpath(full, root), missing.startswith(("/", "~/"))
    if not contents.is_inside(_split(path)[1]):
        return "name its entries in the files argument, and use relative paths"
    from . import credentials  # imported late, since workers do not need it

    is_below_sent = (path + "/").startswith(tuple(name + "/" for name in sent))
    if not is_below_sent or (path not in sent and credentials.among(root, [path])):
        return f"pass files=[{path!r}]" + " and use that relative path" * absolute
    return f"use the relative path {path!r}" if absolute else "use a new pool to send it"


def _stamp(path: str) -> Stamp | None:
    return stamp(path, follow=True, exact=True)


def _subject(path: str) -> search_time.Subject:
    return search_time.Subject(f"files=[{path!r}]", _ADVICE)


class Changes:
    """Notices when files are modified or removed, or when the entries of directories change.

    added returns the new matches of a pattern, and is None for a plain path.
    """

    def __init__(self, paths: Iterable[str], added: Callable[[], list[str]] | None) -> None:
        self.stamps = {path: _stamp(path) for path in paths}
        self._added = added

    def settle(self) -> None:
        """Waits until any later write changes a stamp."""
        ages = (time.time() - known.changed / 1e9 for known in self.stamps.values() if known)
        time.sleep(max((_TICK - age for age in ages if abs(age) < _TICK), default=0))

    def has_any(self) -> bool:
        return any(_stamp(path) != known for path, known in self.stamps.items()) or bool(self._added and self._added())


class Source:
    """The paths of one pool or job. It reads each local one when it is first needed."""

    def __init__(self, paths: tuple[str, ...]) -> None:
        self.paths = paths
        self.root = working_directory()
        self.lock = threading.RLock()  # a pool can have two sessions
        self._snapshots: dict[str, FileSet] = {}
        self._changes: dict[str, Changes] = {}
        self._versions = dict.fromkeys(paths, 0)  # how often each path has been read again
        self._version = 0  # their sum
        self._submission: int | None = None  # of the last search
        self._kept: set[str] = set()  # the paths that are known to have changed, but were not read again
        self._outdated: set[str] = set()  # the paths of which tasks have replaced files
        self._returned: set[str] = set()  # the entries that workers have changed
        self._removed: dict[str, list[str]] = {}  # those of each path that were gone when it was read again
        self.sent: dict[str, Stamp | None] = {}  # the version of each entry that workers get
        self._originals: dict[str, str] = {}  # where those versions are, if tasks have replaced them
        self._scratch: tempfile.TemporaryDirectory[str] | None = None
        self.in_tree = [path for path in paths if in_tree(path)]
        if self.in_tree:
            self._select()

    def requests(self, offer: Callable[[FileSet], str]) -> dict[str, Callable[..., Any]]:
        """Returns the handlers of the workers' requests. offer makes a set available, and returns its digest."""
        return {
            "project_digest": lambda link, path: offer(self.read(path)),
            "project_directories": lambda link, path: self.directories(path),
            "project_hint": lambda link, missing: hint(self.root, self.paths, missing),
            "project_removed": lambda link, path: self._removed.get(path, []),
            "project_versions": lambda link: dict(self._versions),
        }

    def version(self, idle: bool, submission: int | None = None) -> int:
        """Looks for changes before a call, and returns a number that grows when workers must get paths anew.

        That happens only between batches of calls, since tasks on this machine may change a path all the time.
        The calls of one submission, such as the chunks of a map, share a search.
        """
        is_repeated = submission is not None and submission == self._submission
        self._submission = submission
        if self._changes and not is_repeated:
            with self.lock:
                changed = set(self._search(idle))
                renewed = {path for path in changed if idle and expand(self.root, path)}
                for path in renewed:
                    self._renew(path)
                for path in (self._outdated | changed) - renewed:
                    text = f"warning: {path} has changed, but workers on other machines keep their copy"
                    report_once((self.lock, path), f"{text}: a new pool sends it again")
                self._outdated.clear()
                self._kept = (self._kept | changed) - renewed
        return self._version

    @contextlib.contextmanager
    def updating(self, path: str, action: str) -> Iterator[None]:
        """Surrounds a change that a worker has sent. The caller holds the lock.

        Workers that start later still get the original file, and the change is not sent to the others.
        """
        full, version = os.path.join(self.root, path), self.sent.get(path)
        expected = [os.path.dirname(full), full]
        current = [(c, p) for c in self._changes.values() for p in expected if p in c.stamps]
        current = [(c, p) for c, p in current if c.stamps[p] == _stamp(p)]
        for name, changes in self._changes.items():
            if full in changes.stamps:
                if version is not None and action in (WRITE, APPEND, LINK, REMOVE):
                    self._outdated.add(name)
            elif expected[0] in changes.stamps or fnmatch.fnmatchcase(path, name.replace("**/", "*")):
                current.append((changes, full))  # the program may change a task's new file too
        replaces_sent_file = version and action in (WRITE, LINK, REMOVE)
        if replaces_sent_file and path not in self._originals and os.path.isfile(full):
            self._scratch = self._scratch or tempfile.TemporaryDirectory(prefix=".meshnode-", dir=self.root)
            original = os.path.join(self._scratch.name, os.urandom(8).hex())
            is_unchanged = version == _stamp(full)
            try:
                os.link(os.path.realpath(full), original)
            except OSError:  # it is on another file system
                shutil.copy(full, original)
            self._originals[path] = original
            self.sent[path] = _stamp(full) if is_unchanged else version  # the link has changed the stamp
        self._returned.add(path)
        try:
            yield
        finally:
            for changes, entry in current:
                changes.stamps[entry] = _stamp(entry)

    def close(self) -> None:
        """Removes the originals that were kept for workers."""
        with self.lock:
            if self._scratch is not None:
                self._scratch.cleanup()
            self._scratch = None
            self._originals.clear()

    def directories(self, path: str) -> list[str]:
        """Returns the directories that a path sends whole, with a slash after each."""
        return [_split(path)[0] + file.path for file in self.read(path).contents.files if file.is_directory]

    def read(self, path: str) -> FileSet:
        """Returns the version of a path that workers get."""
        from . import credentials  # imported late, since workers do not need it

        with self.lock:
            if path not in self._snapshots:
                matches = expand(self.root, path) or [path]
                entries = list(dict.fromkeys(entry for match in matches for entry in list_entries(self.root, match)))
                if key := next((e for e in entries if contents.is_key(os.path.join(self.root, e))), None):
                    raise ValueError(f"files must not include {key}, because its readers can impersonate a node")
                entries = credentials.leave_out(self.root, path, entries, self.paths)
                added = None if matches == [path] else functools.partial(self._added, path, set(matches))
                changes = Changes((os.path.join(self.root, entry) for entry in entries), added)
                changes.settle()
                top, names = base(self.root, path), (_split(entry)[1] for entry in entries)
                marked = [name + "/" * os.path.isdir(f"{top}/{name}") for name in names]
                found = contents.read(top, marked, contents.memos(), "/" + path)
                self._snapshots[path] = FileSet(path, top, found, {} if _split(path)[0] else self._originals)
                self._changes[path] = changes
                self.sent.update((entry, changes.stamps[os.path.join(self.root, entry)]) for entry in entries)
            return self._snapshots[path]

    def _search(self, idle: bool) -> list[str]:
        """Returns the paths that have changed. Unless the pool is idle, it leaves out those that were found before."""
        watched = [(path, changes) for path, changes in self._changes.items() if idle or path not in self._kept]
        return [path for path, changes in watched if search_time.timed(_subject(path), changes.has_any)]

    def _renew(self, path: str) -> None:
        """Makes workers get the present version of a path."""
        del self._snapshots[path]
        stamps = self._changes.pop(path).stamps
        for entry in [entry for entry in self._originals if f"{self.root}/{entry}" in stamps]:
            del self._originals[entry]
        returned = (entry for entry in self._returned if f"{self.root}/{entry}" in stamps)
        known = {*self._removed.get(path, ()), *returned}
        self._removed[path] = [entry for entry in known if not os.path.lexists(f"{self.root}/{entry}")]
        self._versions[path] += 1
        self._version += 1

    def _added(self, pattern: str, known: set[str]) -> list[str]:
        return [match for match in expand(self.root, pattern) if match not in known and match not in self._returned]

    def _select(self) -> None:
        """Reads the paths of the shared tree, and refuses two different files of one name."""
        from . import tree_files  # imported late, since workers do not need it

        local = {match for path in self.paths if path not in self.in_tree for match in expand(self.root, path)}
        taken: dict[str, tuple[str, str]] = {}  # the path and the CID of each name
        for path in self.in_tree:
            self._snapshots[path] = tree_files.select(path)
            for file in self._snapshots[path].contents.files:
                other, cid = taken.setdefault(file.path, (path, file.cid))
                parts = file.path.split("/")
                is_sent = not local.isdisjoint("/".join(parts[: count + 1]) for count in range(len(parts)))
                if cid != file.cid or (is_sent and os.path.lexists(os.path.join(self.root, file.path))):
                    other = other if cid != file.cid else "a local file"
                    raise ValueError(f"files must not give tasks both {path} and {other} as {file.path}")
        self.sent.update(dict.fromkeys(taken))


class Copies:
    """The program's paths in the directory of a pool's worker."""

    def __init__(self, home: str, ask: Callable[..., Any]) -> None:
        self._home, self._ask = home, ask
        self._placed: dict[str, tuple[int, set[str]]] = {}  # the version and the entries of each path
        self.from_tree: set[str] = set()  # the entries of paths in the shared tree

    def update(self, touched: set[str]) -> set[str]:
        """Copies the paths that are missing or have changed, and returns all entries.

        It adds the entries that it writes or removes to touched, even if it fails.
        """
        for path, version in self._ask("project_versions").items():
            known, old = self._placed.get(path, (-1, set()))
            if known != version:
                self._placed[path] = version, (entries := self._place(path, touched.add))
                self.from_tree.update(entries if path.startswith("mesh:/") else ())
                touched.update(old := old.union(self._ask("project_removed", path)) if old else old)
                for entry in sorted(old - entries, reverse=True):
                    with contextlib.suppress(OSError):  # a task has removed it, or has files in it
                        full = os.path.join(self._home, entry)
                        if entry + "/" not in entries:
                            (os.rmdir if os.path.isdir(full) else os.unlink)(full)
        return {entry for _, entries in self._placed.values() for entry in entries}

    def _place(self, path: str, writing: Callable[[str], object]) -> set[str]:
        """Copies one path, and returns its entries, with a slash after each directory."""
        label = Label("files", path)
        with explained(path, ALTERNATIVE), contextlib.closing(Cache()) as cache:
            try:
                cached = fetch(cache, self._ask, label, self._ask("project_digest", path))
            except MismatchError:  # the program may have read it again during the transfer
                cached = fetch(cache, self._ask, label, self._ask("project_digest", path))
            return {*self._ask("project_directories", path), *place(cached, path, self._home, writing)}


def fetch(cache: Cache, ask: Callable[..., Any], label: Label, digest: str) -> str:
    """Is transfer.fetch, which is slow to import and which many workers do not need."""
    from . import transfer

    return transfer.fetch(cache, ask, label, digest)


def place(cached: str, path: str, home: str, writing: Callable[[str], object] = str) -> set[str]:
    """Copies the cached set of a path into home, and returns its files. It calls writing before it copies one."""
    files = set()
    for directory, _, names in os.walk(cached):
        relative = _split(path)[0] + os.path.relpath(directory, cached)
        if os.path.isfile(target := os.path.normpath(os.path.join(home, relative))):  # in an earlier version
            writing(os.path.normpath(relative))
            os.unlink(target)
        os.makedirs(target, exist_ok=True)
        for name in names:
            files.add(entry := os.path.normpath(os.path.join(relative, name)))
            writing(entry)
            if os.path.isdir(full := os.path.join(target, name)):
                shutil.rmtree(full)
            shutil.copy(os.path.join(directory, name), full)
    return files


def _split(path: str) -> tuple[str, str]:
    """Returns the leading ../ parts of a normalized path, and the rest."""
    rest = re.sub(r"\A(\.\.(/|\Z))*", "", path)
    return "../" * path[: len(path) - len(rest)].count(".."), rest


def list_entries(root: str, path: str) -> list[str]:
    """Returns a path and everything under it, relative to root."""
    os.stat(os.path.join(root, path))  # raises if it is missing
    entries = list(itertools.islice(_walk(root, path, ()), MAX_ENTRIES + 1))
    if len(entries) > MAX_ENTRIES:
        raise ValueError(f"{path} contains more than {MAX_ENTRIES:,} files")
    return entries


def _walk(root: str, path: str, above: tuple[str, ...]) -> Iterator[str]:
    """Yields a path and everything under it. It follows links, except those that form a cycle."""
    full = os.path.join(root, path)
    if not os.path.isdir(full):
        yield path
    elif (real := os.path.realpath(full)) not in above:
        yield path
        for name in sorted(os.listdir(full)):
            if name != "__pycache__":
                yield from _walk(root, f"{path}/{name}", (*above, real))
