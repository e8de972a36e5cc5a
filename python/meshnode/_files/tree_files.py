"""The paths of the files argument that are in the shared tree, such as mesh:/models/small."""

from __future__ import annotations

import errno
import hashlib

from .._client import api
from .._system.output import report
from ..errors import MeshError, NotRunningError
from .contents import Contents, File, FileSet, is_inside

PREFIX = "mesh:"


def select(path: str) -> FileSet:
    """Returns the current files of a path or a pattern, under the names that tasks see."""
    try:
        selected = api.call("/v1/fs/select", {"path": path.removeprefix(PREFIX)})
    except NotRunningError:
        raise NotRunningError(
            f"{path} is in the shared tree, which needs a node: start one with meshnode start"
        ) from None
    except api.NodeError as e:
        if e.code == "not_exist":
            raise FileNotFoundError(errno.ENOENT, "No such file in the shared tree", path) from None
        raise MeshError(f"cannot read {path}: {e}") from None
    if warning := selected.get("warning"):
        report(f"warning: {warning}")
    files = [
        File(name, info["size"], bool(info["mode"] & 0o100), info["cid"] if info["size"] else "")
        for name, info in sorted(selected["files"].items())
    ]
    if not all(is_inside(file.path) for file in files):
        raise ValueError(f"{path} leaves no name for a file: end it with the file's name")
    digest = hashlib.sha256(b"".join(file.header() for file in files)).hexdigest()
    return FileSet(path, "", Contents(digest, files))
