"""Starts, follows and cancels the submissions of a workflow."""

import json
import os
import shutil
import subprocess
from collections.abc import AsyncIterator
from functools import cached_property
from pathlib import Path
from typing import Any, NamedTuple

from snakemake_interface_common.exceptions import WorkflowError
from snakemake_interface_executor_plugins.executors.base import SubmittedJobInfo
from snakemake_interface_executor_plugins.executors.remote import RemoteExecutor

from . import _files

_LOGS = Path(".snakemake", "meshnode")
_POLL_SECONDS = 0.2

# An error shows this much of the end of each log.
_TAIL_BYTES = 4000


class Node(NamedTuple):
    """What a node offers to one job."""

    slots: int
    memory: int


class Executor(RemoteExecutor):
    """Snakemake calls run_job from its scheduler, and check_active_jobs from another thread."""

    def __post_init__(self) -> None:
        self.next_seconds_between_status_checks = _POLL_SECONDS
        self._program = os.environ.get("MESHNODE_BIN") or shutil.which("meshnode") or "meshnode"

    @cached_property
    def _largest(self) -> Node:
        """The node with the most slots. A rule gets at most that, as it gets at most --cores when it runs locally."""
        try:
            listed = subprocess.run([self._program, "peer", "ls", "--json"], capture_output=True, text=True)
        except OSError as e:
            raise WorkflowError(f"cannot run meshnode ({e}): install it, or set MESHNODE_BIN to its path") from None
        if listed.returncode:
            raise WorkflowError(listed.stderr.strip())
        nodes = [Node(p["slots"], p["memory"]) for p in json.loads(listed.stdout) if "exec" in (p["kinds"] or ())]
        if not nodes:
            raise WorkflowError("no node of the mesh runs commands: start one with --sandbox or --allow-exec")
        return max(nodes)

    @cached_property
    def _sources(self) -> list[str]:
        return _files.sources(self.workflow) + [path for path in self.executor_settings.files.split(",") if path]

    @property
    def cores(self) -> int:
        return min(self._largest.slots, self.workflow.resource_settings.cores or self._largest.slots)

    def run_job(self, job: Any) -> None:
        name = f"{job.name[:100]}-{os.urandom(6).hex()}"
        # The job's own records would replace those of the workflow.
        code = f"{self.format_job_exec(job)}; status=$?; rm -rf .snakemake; exit $status"
        arguments = [f"--name={name}", "--return=.", *self._reservations(job), *self._environment()]
        arguments += [f"--file={path}" for path in dict.fromkeys(self._sources + _files.inputs(job))]
        _files.clear_outputs(job)
        _LOGS.mkdir(parents=True, exist_ok=True)
        with open(_LOGS / f"{name}.log", "wb") as log:
            process = subprocess.Popen(
                [self._program, "submit", "--wait", *arguments, "--", code],
                env={**os.environ, **self.envvars()},
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                start_new_session=True,  # so that Ctrl-C leaves the cancellation to Snakemake
            )
        self.report_job_submission(SubmittedJobInfo(job, name, {"process": process}))

    def _reservations(self, job: Any) -> list[str]:
        resources = {name: value for name, value in job.resources.items() if value and value != "<TBD>"}
        flags = [f"--cpus={max(1, min(job.threads, self.cores))}"]
        if "mem_mb" in resources:  # a reservation and no limit, because Snakemake's default is only a guess
            flags.append(f"--require=mem={min(int(resources['mem_mb']) * 10**6, self._largest.memory)}")
        if "runtime" in resources:
            flags.append(f"--timeout={resources['runtime']}m")
        for name, flag in (("gpu", "--gpus"), ("meshnode_require", "--require"), ("meshnode_resource", "--resource")):
            if name in resources:
                flags.append(f"{flag}={resources[name]}")
        return flags

    def _environment(self) -> list[str]:
        settings = self.executor_settings
        flags = [f"--env={name}" for name in self.envvars()]
        if settings.network:
            flags.append("--network")
        if settings.python_env != "none":
            flags.append(f"--python-env={settings.python_env}")
        return flags

    async def check_active_jobs(self, active_jobs: list[SubmittedJobInfo]) -> AsyncIterator[SubmittedJobInfo]:
        for info in active_jobs:
            log = _LOGS / f"{info.external_jobid}.log"
            if (status := info.aux["process"].poll()) is None:
                yield info
            elif status == 0:
                for line in log.read_text(errors="replace").splitlines():
                    if line.startswith(("meshnode: warning:", "meshnode: note:")):
                        self.logger.warning(f"{info.job.name}: {line}")
                log.unlink()
                self.report_job_success(info)
            else:
                tails = "".join(_tail(Path(path)) for path in (log, *info.job.log) if os.path.isfile(path))
                self.report_job_error(info, f"the job exited with status {status}\n{tails}", aux_logs=[str(log)])

    def cancel_jobs(self, active_jobs: list[SubmittedJobInfo]) -> None:
        for info in active_jobs:
            # Its job continues until it is cancelled below, which SIGTERM would make it say in the log.
            info.aux["process"].kill()
        for info in active_jobs:
            info.aux["process"].wait()
        if names := [info.external_jobid for info in active_jobs]:
            subprocess.run([self._program, "job", "cancel", "--", *names], start_new_session=True)


def _tail(path: Path) -> str:
    with open(path, "rb") as file:
        file.seek(max(0, path.stat().st_size - _TAIL_BYTES))
        return f"==> {path} <==\n{file.read().decode(errors='replace').rstrip()}\n"
