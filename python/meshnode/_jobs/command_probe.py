"""Tells a node whether one of its interpreters suits the environment of --python-env; see envspec.Answer in Go.

The job carries this file as text (see command_submit), so it must import nothing from this package.
"""

from __future__ import annotations

import json
import os
import sys
import types
from typing import Any


def main(
    wheel_tags_source: str, submitter: list[Any], sent: list[Any], compiled: list[Any], dropped: dict[str, str]
) -> None:
    """Prints the answer.

    submitter is the submitter's Platform, and sent the oldest one that can run the job's interpreter.
    compiled has the name, version and tags of each distribution that needs a certain platform.
    dropped has the versions of those that were not sent, of which a task would import the node's copy.
    """
    wheel_tags = sys.modules["wheel_tags"] = types.ModuleType("wheel_tags")
    exec(wheel_tags_source, vars(wheel_tags))
    here, there = wheel_tags.current(), wheel_tags.Platform(*submitter)
    foreign = (here.system, here.arch) != (there.system, there.arch)

    problems, omit = [], []
    if sys.argv[1] == "sent" and not here.runs_builds_for(wheel_tags.Platform(*sent)):
        problems.append(f"it runs {here}, for which the job's Python was not built")
    for name, version, tags in compiled:
        if wheel_tags.supports(here, there, tags):
            continue
        omit.append(name)
        if _own_version(name) != version:
            why = f"it is built for {tags[0]}, and the node runs {here}"
            remedy = f"install that version there for {sys.executable}"
            problems.append(f"{name} {version} cannot be copied, because {why}: {remedy}")
    for name, version in dropped.items():
        if (own := _own_version(name)) not in ("", version):
            problems.append(f"it has {name} {own}: remove that, or install {version} there for {sys.executable}")

    answer = {
        "problem": next(iter(problems), ""),
        "executable": os.path.realpath(sys.executable),
        "sites": [entry for entry in sys.path if entry.endswith("-packages")],
        "omit": omit,
        "foreign": foreign,
        "free_threaded": wheel_tags.FREE_THREADED,
    }
    sys.stdout.write("\n" + json.dumps(answer))


def _own_version(name: str) -> str:
    import importlib.metadata  # imported late, since it is slow and seldom needed

    try:
        return importlib.metadata.version(name)
    except importlib.metadata.PackageNotFoundError:
        return ""
