"""The filesystem class: opening files, and the operations that change names."""

from __future__ import annotations

import collections
import contextlib
import datetime
import errno
import os
import posixpath
from typing import Any

from fsspec.callbacks import DEFAULT_CALLBACK
from fsspec.utils import other_paths, stringify_path

from . import tree
from .listing import Info, Listing
from .reader import Reader
from .writer import Writer


class MeshFileSystem(Listing):
    """The shared tree of the local node's region, as an fsspec filesystem.

        fs = fsspec.filesystem("mesh")
        with fs.open("notes/today.txt", "w") as file:
            file.write("hello")
        print(fs.ls("notes"))

    Libraries that use fsspec, such as pandas, accept mesh:// URLs. A node must be running on this
    machine. A file that is open for reading is a snapshot, which later writes do not change.

    copies is the number of nodes that store each written file. By default, a new file gets the mesh's
    default, and an overwritten file keeps its number.
    """

    def __init__(self, copies: int | None = None, **kwargs: Any) -> None:
        if copies is not None and (not isinstance(copies, int) or copies < 1):
            raise ValueError(f"copies must be a positive integer, not {copies!r}")
        super().__init__(**kwargs)
        self.copies = copies

    def _open(
        self,
        path: str,
        mode: str = "rb",
        block_size: int | None = None,
        autocommit: bool = True,
        cache_options: dict[str, Any] | None = None,
        **kwargs: Any,
    ) -> Reader | Writer:
        path = self._strip_protocol(path)
        if mode == "rb":
            return Reader(self, path, _file(path), block_size, kwargs.get("cache_type"), cache_options)
        if mode in ("wb", "xb", "ab"):
            return Writer(self, path, mode, autocommit, self.copies)
        raise NotImplementedError(f"mesh:// cannot open a file with mode {mode!r}: use r, w, x or a")

    def cat_file(self, path: Any, start: int | None = None, end: int | None = None, **kwargs: Any) -> bytes:
        entry = _file(self._strip_protocol(path))
        start, end, _ = slice(start, end).indices(entry["size"])
        return tree.read(entry, start, end)

    def pipe_file(self, path: Any, value: Any, mode: str = "overwrite", **kwargs: Any) -> None:
        with self.open(path, "xb" if mode == "create" else "wb", **kwargs) as file:
            file.write(value)

    def put_file(
        self, lpath: Any, rpath: Any, callback: Any = DEFAULT_CALLBACK, mode: str = "overwrite", **kwargs: Any
    ) -> None:
        if os.path.isdir(lpath):
            return self.makedirs(rpath, exist_ok=True)
        with open(lpath, "rb") as source, self.open(rpath, "xb" if mode == "create" else "wb", **kwargs) as target:
            callback.set_size(os.fstat(source.fileno()).st_size)
            while data := source.read(self.blocksize):
                callback.relative_update(target.write(data))

    def get(self, rpath: Any, lpath: Any, recursive: bool = False, *args: Any, **kwargs: Any) -> None:
        if isinstance(rpath, str) and not self._is_pattern(rpath) and self.isfile(rpath):
            # fsspec would treat the target as a directory if the name had a pattern's characters.
            target = os.path.expanduser(stringify_path(lpath))
            if target.endswith("/") or os.path.isdir(target):
                target = os.path.join(target, posixpath.basename(self._strip_protocol(rpath)))
            rpath, lpath = [rpath], [target]
        super().get(rpath, lpath, recursive, *args, **kwargs)

    def touch(self, path: Any, truncate: bool = True, **kwargs: Any) -> None:
        if not truncate:
            with contextlib.suppress(FileExistsError):
                return self.pipe_file(path, b"", "create", **kwargs)
            now = datetime.datetime.now(datetime.timezone.utc).isoformat()
            return tree.change("set", self._strip_protocol(path), mod_time=now)
        self.pipe_file(path, b"", **kwargs)

    def mkdir(self, path: Any, create_parents: bool = True, **kwargs: Any) -> None:
        path = self._strip_protocol(path)
        if create_parents:
            tree.make_parents(path)
        tree.change("mkdir", path)

    def makedirs(self, path: Any, exist_ok: bool = False) -> None:
        if exist_ok:
            tree.change("mkdir", self._strip_protocol(path), all=True)
        else:
            self.mkdir(path)

    def rmdir(self, path: Any) -> None:
        path = self._strip_protocol(path)
        if tree.stat(path)["kind"] != "folder":
            raise tree.error(errno.ENOTDIR, path)
        tree.change("remove", path)

    def rm_file(self, path: Any) -> None:
        path = self._strip_protocol(path)
        if tree.stat(path)["kind"] == "folder":
            raise tree.error(errno.EISDIR, path)
        tree.change("remove", path)

    def rm(self, path: Any, recursive: bool = False, maxdepth: int | None = None) -> None:
        whole = recursive and maxdepth is None  # the node then removes each directory in one request
        found = self._expand(path, recursive and not whole, maxdepth, follow_links=False)
        if not recursive and (directories := _directories(found)):
            raise tree.error(errno.EISDIR, directories[0], "Is a directory; pass recursive=True")
        for name in reversed(found):
            with contextlib.suppress(FileNotFoundError):  # another process was faster
                tree.change("remove", name, all=whole)

    def cp_file(self, path1: Any, path2: Any, **kwargs: Any) -> None:
        self._transfer("copy", self.info(path1, follow_links=False), self._strip_protocol(path2))

    def copy(
        self,
        path1: Any,
        path2: Any,
        recursive: bool = False,
        maxdepth: int | None = None,
        on_error: str | None = None,
        **kwargs: Any,
    ) -> None:
        """Gives content more names, without reading it. on_error="ignore" skips sources that have vanished."""
        if recursive and maxdepth is None and self._transfer_directory("copy", path1, path2):
            return
        for source, target in self._pairs(path1, path2, recursive, maxdepth):
            try:
                self._transfer("copy", source, target)
            except FileNotFoundError:
                if on_error != "ignore":
                    raise

    def mv(self, path1: Any, path2: Any, recursive: bool = False, maxdepth: int | None = None, **kwargs: Any) -> None:
        """Renames files without reading them. A source directory stays if something is left in it."""
        if self._strip_protocol(path1) == self._strip_protocol(path2):
            return
        if not recursive and isinstance(path1, str) and self._type(path1, follow_links=False) == "directory":
            recursive = True  # as in a local filesystem
        if maxdepth is None and self._transfer_directory("rename", path1, path2):
            return
        pairs = self._pairs(path1, path2, recursive, maxdepth)
        targets = collections.Counter(target for source, target in pairs if source["type"] != "directory")
        for target, count in targets.items():
            if count > 1:
                raise tree.error(errno.EEXIST, target, f"{count} files would be moved to this one path")
        for source, target in pairs:
            self._transfer("rename", source, target)
        for source, target in reversed(pairs):
            if source["type"] == "directory" and source["name"] != target:
                try:
                    tree.change("remove", source["name"])
                except OSError as e:
                    if e.errno not in (errno.ENOTEMPTY, errno.ENOENT):
                        raise

    def _pairs(self, sources: Any, targets: Any, recursive: bool, maxdepth: int | None) -> list[tuple[Info, str]]:
        """Returns each source of a copy with its target, following fsspec's rules."""
        if isinstance(targets, list):
            if not isinstance(sources, list) or len(sources) != len(targets):
                raise ValueError("a list of targets needs a list of as many sources")
            return [(self.info(s, follow_links=False), self._strip_protocol(t)) for s, t in zip(sources, targets)]
        found = self._expand(sources, recursive, maxdepth, follow_links=False)
        single, target = not isinstance(sources, list), self._strip_protocol(targets)
        if single and (not recursive or maxdepth is not None):
            for name in _directories(found):
                del found[name]
        if not found:
            return []
        if not single:
            keep_name = False
        elif self._is_pattern(source := stringify_path(sources)):
            keep_name = len(found) == 1
        else:
            keep_name = not source.endswith("/") and (stringify_path(targets).endswith("/") or self.isdir(target))
        names = other_paths(list(found), target, exists=keep_name, flatten=not single)
        pairs = list(zip(found.values(), self._strip_protocol(names)))
        for info, name in pairs:
            if name.startswith(info["name"] + "/"):
                raise tree.error(errno.EINVAL, info["name"], f"cannot put it into itself, at {name}")
        return pairs

    def _transfer(self, route: str, source: Info, target: str) -> None:
        """Copies or renames a file or link. For a directory, it only creates the target."""
        if source["type"] == "directory":
            return self.makedirs(target, exist_ok=True)
        _rename_or_copy(route, source["name"], target)

    def _transfer_directory(self, route: str, source: Any, target: Any) -> bool:
        """Copies or renames a directory to a new path in one request, and reports whether that case applied."""
        if isinstance(source, list) or isinstance(target, list) or stringify_path(target).endswith("/"):
            return False
        if self._type(source, follow_links=False) != "directory" or self.lexists(target):
            return False
        _rename_or_copy(route, self._strip_protocol(source), self._strip_protocol(target))
        return True


def _rename_or_copy(route: str, source: str, target: str) -> None:
    try:
        tree.change(route, source, to=target)
    except FileNotFoundError:
        tree.stat(source)  # if the source exists, the target's directory is missing
        tree.make_parents(target)
        tree.change(route, source, to=target)


def _file(path: str) -> tree.Entry:
    entry = tree.stat(path, follow=True)
    if entry["kind"] == "folder":
        raise tree.error(errno.EISDIR, path)
    return entry


def _directories(found: dict[str, Info]) -> list[str]:
    return [name for name, info in found.items() if info["type"] == "directory"]
