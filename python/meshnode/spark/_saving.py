"""Saves the result of a job as a directory of parts, locally or in the shared tree."""

from __future__ import annotations

import errno
import os
import posixpath
import tempfile

from .._client import api
from .._files import local_files
from . import _paths
from ._paths import Location
from .job import Job

_MARKER = "_SUCCESS"


def check_absent(target: Location) -> None:
    if _paths.look_up(target) is not None:
        raise FileExistsError(errno.EEXIST, "the output directory already exists: remove it first", str(target))


def save(target: Location, suffix: str, job: Job) -> None:
    """Creates the directory, with a file for each partition. The marker comes last."""
    check_absent(target)
    (_save_shared if target.shared else _save_local)(target.path, suffix, job)


def _save_local(path: str, suffix: str, job: Job) -> None:
    os.makedirs(os.path.dirname(path), exist_ok=True)
    api.call(f"/v1/jobs/{job.id}/parts", {"path": local_files.destination(path)})
    for name in os.listdir(path) if suffix else ():
        os.rename(os.path.join(path, name), os.path.join(path, name + suffix))
    with open(os.path.join(path, _MARKER), "x"):
        pass


def _save_shared(path: str, suffix: str, job: Job) -> None:
    api.finish("/v1/fs/mkdir", {"path": posixpath.dirname(path), "mode": 0o755, "all": True})
    api.finish("/v1/fs/result", {"job": job.id, "path": path, "all": True})
    for part in api.call("/v1/fs/list", {"path": path}) if suffix else ():
        api.finish("/v1/fs/rename", {"path": part["path"], "to": part["path"] + suffix})
    with tempfile.NamedTemporaryFile() as empty:
        os.chmod(empty.name, 0o644)
        with local_files.readable([empty.name]) as paths:
            api.finish("/v1/fs/put", {"path": posixpath.join(path, _MARKER), "to": paths[empty.name]})
