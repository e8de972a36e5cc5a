"""The methods of the filesystem that only read names.

fsspec's versions treat every error as a missing path, so a node that is offline would shorten a
glob without notice. These pass on all other errors. Nothing is cached.
"""

from __future__ import annotations

import datetime
import errno
import glob
import os
import stat
from collections.abc import Iterator
from typing import Any

from fsspec import AbstractFileSystem
from fsspec.utils import stringify_path

from .._client.times import timestamp
from . import tree

Info = dict[str, Any]

_TYPES = {"file": ("file", stat.S_IFREG), "folder": ("directory", stat.S_IFDIR)}
_LINK = "link", stat.S_IFLNK


def describe(entry: tree.Entry, name: str) -> Info:
    """Returns an entry in the form of fsspec."""
    kind, bits = _TYPES.get(entry["kind"], _LINK)
    info = {"name": name, "type": kind, "size": entry["size"], "mode": bits | entry["mode"]}
    info.update(mtime=timestamp(entry["mod_time"]), islink=kind == "link")
    info.update({key: entry[key] for key in ("cid", "copies", "spread", "target") if key in entry})
    return info


def _followed(entry: tree.Entry) -> tree.Entry:
    """Returns the target of a link, or the link itself if it dangles, loops or leaves the tree."""
    if entry["kind"] in _TYPES:
        return entry
    try:
        return tree.stat(entry["path"], follow=True)
    except OSError as e:
        if e.errno not in (errno.ENOENT, errno.ENOTDIR, errno.EINVAL):
            raise
        return entry


def _describe_child(entry: tree.Entry, directory: str, follow_links: bool) -> Info:
    name = f"{directory.rstrip('/')}/{entry['path'].rpartition('/')[2]}"
    if entry["kind"] in _TYPES or not follow_links:
        return describe(entry, name)
    return {**describe(_followed(entry), name), "islink": True, "target": entry["target"]}


class Listing(AbstractFileSystem):  # type: ignore[misc]
    """With follow_links=False, the methods describe symbolic links instead of their targets."""

    protocol = "mesh"
    root_marker = "/"

    @classmethod
    def _strip_protocol(cls, path: Any) -> Any:
        """Returns the absolute path in a URL. No character is special, and nothing is unquoted."""
        if isinstance(path, list):
            return [cls._strip_protocol(one) for one in path]
        text = stringify_path(path)
        try:
            text.encode()
        except UnicodeEncodeError:  # the node would replace the surrogates, and so use another name
            raise ValueError(f"the path {text!r} is not valid Unicode") from None
        parts = text.removeprefix("mesh:/").split("/")
        return "/" + "/".join(part for part in parts if part not in ("", "."))

    def unstrip_protocol(self, name: str) -> str:
        return tree.url(self._strip_protocol(name))

    def info(self, path: Any, follow_links: bool = True, **kwargs: Any) -> Info:
        path = self._strip_protocol(path)
        return describe(tree.stat(path, follow_links), path)

    def ls(self, path: Any, detail: bool = True, follow_links: bool = True, **kwargs: Any) -> list[Any]:
        infos = self._list(self._strip_protocol(path), follow_links)[1]
        return infos if detail else [info["name"] for info in infos]

    def exists(self, path: Any, **kwargs: Any) -> bool:
        return self._type(path, kwargs.get("follow_links", True)) is not None

    def lexists(self, path: Any, **kwargs: Any) -> bool:
        return self._type(path, follow_links=False) is not None

    def isdir(self, path: Any) -> bool:
        return self._type(path) == "directory"

    def isfile(self, path: Any) -> bool:
        return self._type(path) == "file"

    def modified(self, path: Any) -> datetime.datetime:
        return datetime.datetime.fromtimestamp(self.info(path)["mtime"], datetime.timezone.utc)

    def ukey(self, path: Any) -> str:
        """Returns the CID of a file, which changes exactly when its content does."""
        return str(self.info(path).get("cid") or super().ukey(path))

    def walk(
        self, path: Any, maxdepth: int | None = None, topdown: bool = True, on_error: Any = None, **kwargs: Any
    ) -> Iterator[tuple[str, Any, Any]]:
        """Is like os.walk. Unless on_error says otherwise, it skips missing directories and raises other errors."""
        if maxdepth is not None and maxdepth < 1:
            raise ValueError("maxdepth must be at least 1")

        def visit(directory: str, above: tuple[str, ...]) -> Iterator[tuple[str, Any, Any]]:
            try:
                real, infos = self._list(directory, kwargs.get("follow_links", True))
            except OSError as e:
                if callable(on_error):
                    on_error(e)
                elif on_error == "raise" or (on_error is None and not isinstance(e, tree.MISSING)):
                    raise
                return
            if real in above:  # a link leads back to a directory that is being walked
                return
            groups: tuple[Info, Info] = {}, {}
            for info in infos:
                groups[info["type"] != "directory"][info["name"][len(directory) :].lstrip("/")] = info
            directories, files = groups if kwargs.get("detail") else map(list, groups)
            if topdown:
                yield directory, directories, files
            if maxdepth is None or len(above) + 1 < maxdepth:
                for name in directories:
                    yield from visit(f"{directory.rstrip('/')}/{name}", (*above, real))
            if not topdown:
                yield directory, directories, files

        return visit(self._strip_protocol(path), ())

    def find(
        self, path: Any, maxdepth: int | None = None, withdirs: bool = False, detail: bool = False, **kwargs: Any
    ) -> Any:
        root = self._strip_protocol(path)
        try:
            top = self.info(root, **kwargs)
        except tree.MISSING:
            return {} if detail else []
        found = {root: top} if withdirs or top["type"] != "directory" else {}
        if top["type"] == "directory":
            for _, directories, files in self.walk(root, maxdepth, detail=True, **kwargs):
                found.update(
                    (info["name"], info) for info in ({**files, **directories} if withdirs else files).values()
                )
        if not detail:
            return sorted(found)
        # pyarrow makes this call, and rejects keys that do not start with the path as it spelled it.
        spelled = stringify_path(path).rstrip("/") if withdirs and root != "/" else root
        return {spelled + name[len(root) :]: found[name] for name in sorted(found)}

    def expand_path(self, path: Any, recursive: bool = False, maxdepth: int | None = None, **kwargs: Any) -> list[str]:
        """Expands patterns and directories. A path that exists is never treated as a pattern."""
        found = self._expand(path, recursive, maxdepth, must_exist=False)
        if not found:
            raise FileNotFoundError(errno.ENOENT, "No file matches", str(path))
        return list(found)

    def _expand(
        self, path: Any, recursive: bool, maxdepth: int | None, must_exist: bool = True, follow_links: bool = True
    ) -> dict[str, Info]:
        """Describes the paths that one or more paths or patterns stand for, in order."""
        if maxdepth is not None and maxdepth < 1:
            raise ValueError("maxdepth must be at least 1")
        found: dict[str, Info] = {}
        for one in self._strip_protocol([path] if isinstance(path, (str, os.PathLike)) else list(path)):
            depth = maxdepth
            if self._is_pattern(one):
                matches = self.glob(one, maxdepth, detail=True, follow_links=follow_links)
                depth = None if maxdepth is None else maxdepth - 1  # the pattern counts as a level
            elif must_exist or recursive:
                matches = {one: self.info(one, follow_links)}
            else:
                matches = {one: {}}
            for name, info in matches.items():
                descends = recursive and depth != 0 and info["type"] == "directory"
                if descends and (depth or name not in found):
                    found.update(self.find(name, depth, withdirs=True, detail=True, follow_links=follow_links))
                found[name] = info
        if must_exist and not found and path != []:
            raise FileNotFoundError(errno.ENOENT, "No file matches", str(path))
        return dict(sorted(found.items()))

    def _is_pattern(self, path: str) -> bool:
        return glob.has_magic(path) and not self.lexists(path)

    def _type(self, path: Any, follow_links: bool = True) -> str | None:
        try:
            return str(self.info(path, follow_links)["type"])
        except tree.MISSING:
            return None

    def _list(self, path: str, follow_links: bool) -> tuple[str, list[Info]]:
        """Returns a directory's path without links, and its entries. A file is its own only entry."""
        try:
            real, entries = path, tree.children(path)
        except tree.MISSING:
            entry = tree.stat(path, follow_links)
            if entry["kind"] != "folder":
                return path, [describe(entry, path)]
            real, entries = entry["path"], tree.children(entry["path"])
        return real, [_describe_child(entry, path, follow_links) for entry in entries]
