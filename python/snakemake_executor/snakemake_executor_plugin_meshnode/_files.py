"""Decides which files a job of a workflow gets, and prepares for those that it returns."""

import os
import shutil
import subprocess
from collections.abc import Iterable, Iterator
from pathlib import PurePath
from typing import Any

from snakemake_interface_common.exceptions import WorkflowError

from ._reading import Observations, is_within
from ._recording import Recording

# A job gets a file that another job's function has read only if it is this small, as a sample sheet is.
_MAX_BORROWED_BYTES = 4 << 20


class Project:
    """The files of a workflow. Create it before any job runs. Paths are relative to the working directory.

    A job never gets a file that the run rebuilds, unless it depends on it. Another job could remove the
    file while it is being sent.
    """

    def __init__(self, workflow: Any, recording: Recording) -> None:
        self._recording = recording
        self._rebuilt = {os.path.abspath(path) for job in workflow.dag.needrun_jobs() for path in job.products()}
        # After a checkpoint there are more jobs, of which only the rules are known yet.
        has_checkpoints = any(rule.is_checkpoint for rule in workflow.rules)
        self._later_rules = list(workflow.rules) if has_checkpoints else []
        tracked = self._stable(_tracked(workflow))
        self.sources = sorted({*self._stable(_scripts(workflow)), *_definitions(workflow), *tracked})
        read = [path for path in _existing(recording.start.opened) if os.path.isfile(path)]
        self.read = sorted(path for path in set(read) - set(self.sources) if not self._is_rebuilt(path))

    def files(self, job: Any, steps: Iterable[Observations]) -> list[str]:
        """Returns the files that a job gets. Call it after clear_outputs."""
        own = [path for seen in steps for path in seen.opened if os.path.isfile(path)]
        borrowed = self._stable(path for seen in list(self._recording.firsts.values()) for path in seen.opened)
        small = [path for path in borrowed if os.path.isfile(path) and os.path.getsize(path) <= _MAX_BORROWED_BYTES]
        return list(dict.fromkeys(_existing([*self.sources, *self.read, *own, *small, *self._inputs(job)])))

    def _inputs(self, job: Any) -> list[str]:
        """An absolute path outside the project must exist on the worker."""
        paths = list(job.input)
        for member in members(job):
            paths += [path for path in member.output if "update" in path.flags]
            # An input function may read a checkpoint's file in a way that the recording does not see.
            earlier = member.dag.bfs(member.dag.dependencies, member)
            checkpoints = [other for other in earlier if other.is_checkpoint and other is not member]
            paths += [path for other in checkpoints for path in other.output if os.path.isfile(path)]
        return [str(path) for path in paths if not os.path.isabs(path) or self._recording.locate(str(path))]

    def _is_rebuilt(self, path: str) -> bool:
        return is_within(os.path.abspath(path), self._rebuilt)

    def _stable(self, paths: Iterable[str]) -> list[str]:
        return [path for path in _existing(paths) if not self._is_rebuilt(path) and not self._may_be_rebuilt(path)]

    def _may_be_rebuilt(self, path: str) -> bool:
        if any(rule.is_producer(path) for rule in self._later_rules):
            return True
        directories = [output for rule in self._later_rules for output in rule.output if "directory" in output.flags]
        return any(output.match(str(parent)) for output in directories for parent in PurePath(path).parents[:-1])


def _existing(paths: Iterable[str]) -> list[str]:
    return [os.path.relpath(path) if os.path.isabs(path) else path for path in paths if os.path.exists(path)]


def _definitions(workflow: Any) -> list[str]:
    """Returns the Snakefiles, and the files that their directives name."""
    paths = [str(path) for path in (*workflow.included, *workflow.configfiles)]
    paths += [_script(rule) for rule in workflow.rules if rule.script or rule.notebook]
    specs = [job.conda_env_spec for job in workflow.dag.jobs]
    paths += [str(spec.file) for spec in specs if spec and spec.is_file]
    return _existing(paths)


def _script(rule: Any) -> str:
    return os.path.join(str(rule.basedir), str(rule.script or rule.notebook))


def _scripts(workflow: Any) -> Iterator[str]:
    """Yields the neighbors of scripts, which those may import, unless that would be the whole project."""
    directories = {os.path.dirname(_script(rule)) for rule in workflow.rules if rule.script or rule.notebook}
    for directory in map(os.path.abspath, directories):
        if not any(is_within(path, {directory}) for path in (os.getcwd(), workflow.workdir_init)):
            yield from (os.path.join(parent, name) for parent, _, names in os.walk(directory) for name in names)


def _tracked(workflow: Any) -> Iterator[str]:
    """Yields the files that Git tracks where the workflow is defined, starts and works."""
    for directory in {os.getcwd(), workflow.workdir_init, os.path.abspath(workflow.basedir)}:
        if not os.path.isdir(directory):  # the Snakefile has a URL
            continue
        command = ["git", "-C", directory, "ls-files", "-z", "--recurse-submodules"]
        try:
            listed = subprocess.run(command, capture_output=True, env={**os.environ, "LC_ALL": "C"})
        except FileNotFoundError as e:
            raise WorkflowError(f"cannot list the workflow's files, for which Snakemake needs Git: {e}") from None
        if listed.returncode and b"not a git repository" not in listed.stderr:
            raise WorkflowError(f"cannot list the workflow's files: {os.fsdecode(listed.stderr)}")
        yield from (os.path.join(directory, os.fsdecode(name)) for name in listed.stdout.split(b"\0") if name)


def depth(paths: Iterable[str]) -> int:
    """Returns how many directories above the working directory relative paths reach."""
    return max((os.path.normpath(path).split(os.sep).count(os.pardir) for path in paths), default=0)


def clear_outputs(job: Any) -> None:
    """Removes what an earlier run of a job has left, as Snakemake does before it runs one locally."""
    for member in members(job):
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


def members(job: Any) -> list[Any]:
    return list(job.jobs) if job.is_group() else [job]
