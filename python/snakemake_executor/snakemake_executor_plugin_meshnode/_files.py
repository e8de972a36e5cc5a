"""Decides which files a job of a workflow gets, and prepares for those that it returns."""

import os
import shutil
from typing import Any

from snakemake_interface_common.exceptions import WorkflowError


def sources(workflow: Any) -> list[str]:
    """Returns what Snakemake deploys for remote jobs: its own files, and those that Git tracks."""
    try:
        return sorted(path for path in workflow.dag.get_sources() if os.path.exists(path))
    except FileNotFoundError as e:
        raise WorkflowError(f"cannot list the workflow's files, for which Snakemake needs Git: {e}") from None


def inputs(job: Any) -> list[str]:
    """Returns the files that a job reads. An absolute path must exist on the worker."""
    paths = list(job.input)
    for member in _members(job):
        paths += [path for path in member.output if "update" in path.flags]
        # The job evaluates its input functions again, and those may read what a checkpoint has written.
        earlier = member.dag.bfs(member.dag.dependencies, member)
        paths += [path for other in earlier if other.is_checkpoint and other is not member for path in other.output]
    return [str(path) for path in paths if not os.path.isabs(path) and os.path.exists(path)]


def clear_outputs(job: Any) -> None:
    """Removes what an earlier run of a job has left, as Snakemake does before it runs one locally."""
    for member in _members(job):
        paths = [*member.output, *member.log]
        if member.benchmark:
            paths.append(member.benchmark)
        for path in paths:
            if path.is_storage:
                continue
            if os.path.isabs(path) or os.path.normpath(path).partition("/")[0] == os.pardir:
                raise WorkflowError(
                    f"rule {member.name} writes {path}, but only files below the working directory come back: "
                    "use a relative path, or name the rule in localrules"
                )
            if "update" in path.flags or os.path.normpath(path) == os.curdir:
                continue
            if "directory" in path.flags and os.path.isdir(path) and not os.path.islink(path):
                shutil.rmtree(path)
            elif os.path.islink(path) or os.path.isfile(path):
                os.remove(path)


def _members(job: Any) -> list[Any]:
    return list(job.jobs) if job.is_group() else [job]
