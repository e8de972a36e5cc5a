"""What a cached call may have read besides its key, and the present state of each such input."""

from __future__ import annotations

import errno
import hashlib
import itertools
import json
import os
import stat
import time
from typing import NamedTuple

from .._client import api
from .._files import contents, local_files
from .._system.machine import working_directory
from . import package_digests

# The most inputs of one call, and the most files in one directory that counts whole.
MAX_INPUTS = 10_000

# The digest of a larger file is remembered.
_SMALL_FILE = 1 << 20

# The kinds of inputs. Each describes its name in a message.
FILE, SIZE, LISTING, TREE = "the file", "the path", "the listing of", "the directory"
LOG = "the log"  # of SQLite, which counts as absent while it is empty
LINK, STATUS = "the link", "the status of"
ENTRIES, ENTRY_STATUS = "an entry of", "the status of an entry of"  # SIZE or STATUS, and LINK, of each
LOCAL = FILE, SIZE, LISTING, TREE, LOG, LINK, STATUS, ENTRIES, ENTRY_STATUS
ZONE = "the time zone"
VARIABLE, VARIABLES, PLACE = "the variable", "the set of variables", "the working or home directory"
MESH, MESH_LISTING = "the shared file", "the shared directory"


class Input(NamedTuple):
    kind: str
    name: str = ""

    def __str__(self) -> str:
        return f"{self.kind} {self.name}".strip()

    def state(self) -> str:
        """Returns a digest that changes with the input, and is equal on machines that have equal inputs."""
        return self._digest(True)

    def stamp(self) -> str:
        """Is like state, but quick, since it takes a file's times for its content."""
        return self._digest(False)

    def _digest(self, contents: bool) -> str:
        try:
            value = self._read(contents)
        except OSError as e:
            if e.errno not in (errno.ENOENT, errno.ENOTDIR, errno.EACCES, errno.EPERM, errno.ELOOP):
                raise
            value = None
        return hashlib.sha256(ascii(value).encode()).hexdigest()[:32]

    def _read(self, contents: bool) -> object:
        kind, name = self
        if kind == VARIABLE:
            return os.environ.get(name)
        if kind in (VARIABLES, PLACE):
            return sorted(os.environ) if kind == VARIABLES else (working_directory(), os.path.expanduser("~"))
        if kind in (MESH, MESH_LISTING):
            return _shared(name, kind == MESH_LISTING)
        if kind == ZONE:
            return time.tzname, [time.localtime(month * 2_630_000).tm_gmtoff for month in range(0, 840, 5)]
        if kind == LINK:
            return os.path.islink(name) and os.readlink(name)
        if kind in (LISTING, ENTRIES, ENTRY_STATUS):
            details = () if kind == LISTING else (LINK, SIZE if kind == ENTRIES else STATUS)
            with os.scandir(name) as entries:
                listed = [entry for entry in entries if entry.name != "__pycache__"]
            return sorted(
                (
                    e.name,
                    os.path.isdir(e) if e.is_symlink() else e.is_dir(),
                    *(Input(k, e.path).stamp() for k in details),
                )
                for e in listed
            )
        if kind == TREE:
            paths = (os.path.join(parent, file) for parent, _, files in os.walk(name) for file in files)
            if len(found := sorted(itertools.islice(paths, MAX_INPUTS))) == MAX_INPUTS:
                raise ValueError(f"it names the directory {name}, which has more than {MAX_INPUTS:,} files")
            return [(path, Input(FILE, path)._digest(contents)) for path in found]
        status = os.stat(name)
        if kind == STATUS:  # any change of the owner or the mode changes ctime
            return status.st_ino, status.st_size, status.st_mtime_ns, status.st_ctime_ns
        if not stat.S_ISREG(status.st_mode):
            return stat.S_IFMT(status.st_mode), None
        if kind == LOG:
            return _content(name, status.st_size) if status.st_size else None
        if kind == SIZE:
            return status.st_size
        return _content(name, status.st_size) if contents else (status.st_ino, status.st_size, status.st_ctime_ns)


def _content(path: str, size: int) -> str:
    if size > _SMALL_FILE:
        root, name = os.path.split(local_files.absolute(path))
        return contents.read(root, [name], package_digests.memos(), name).digest
    return hashlib.sha256(b"".join(contents.Reader().pieces(path))).hexdigest()


def _shared(path: str, listing: bool) -> object:
    try:
        body = {"path": path} if listing else {"path": path, "follow": True}
        answer = api.call("/v1/fs/list" if listing else "/v1/fs/stat", body)
    except api.NodeError as e:
        if e.code not in ("not_exist", "not_folder"):
            raise
        return None
    entries = (answer or []) if listing else [answer]
    return json.dumps([[entry.get(field) for field in ("path", "kind", "cid")] for entry in entries])
