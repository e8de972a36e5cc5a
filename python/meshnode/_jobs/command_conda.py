"""Finds the workers' counterpart of a conda environment that is sent whole.

The Go package internal/cli/jobs/pythonenv runs this module on any Python, since the environment may have none.
"""

from __future__ import annotations

import json
from pathlib import Path

from .._caller import builds, conda_builds, worker_platforms
from .._client import api
from ..errors import MeshError


def main(directory: Path, argument: str) -> None:
    """Writes the file report into a directory. See request and report in the Go package."""
    request = json.loads(argument)
    with api.at(request["node"]):
        build = builds.plan_conda(request["conda"], worker_platforms.capable(request["require"]))
    if build.problems:
        raise MeshError(build.explain())
    if build.conda:
        conda_builds.warn_about_gpus(request["require"])
    fields = {"root": build.conda or request["conda"], "platform": build.required_labels()}
    (directory / "report").write_text(json.dumps(fields))
