"""The environments of rules with a conda directive. The submitter creates them, and workers need no conda."""

import os
import shlex
from dataclasses import dataclass
from typing import Any

from snakemake_interface_common.exceptions import WorkflowError

from ._reading import JobKey, replace, wrap

# The prefixes of a task's environments, in the order of --extra-env.
_PREFIXES_VARIABLE = "MESHNODE_ENVS"


def applies(workflow: Any, job: Any) -> bool:
    """Reports whether a job runs in a conda environment, outside any container."""
    methods = {method.name for method in workflow.deployment_settings.deployment_method}
    is_in_container = "APPTAINER" in methods and job.container_img_url
    return "CONDA" in methods and not is_in_container and bool(job.conda_env_spec)


class Environments:
    """Finds or creates environments on the submitter, each once."""

    def __init__(self, workflow: Any) -> None:
        self._workflow = workflow
        self._prefixes: dict[Any, str] = {}

    def prefix(self, job: Any) -> str:
        """Returns the directory of a job's environment."""
        spec = job.conda_env_spec
        if spec not in self._prefixes:
            self._prefixes[spec] = os.path.abspath(self._provide(spec))
        return self._prefixes[spec]

    def _provide(self, spec: Any) -> str:
        environment = spec.get_conda_env(self._workflow, cleanup=self._workflow.deployment_settings.conda_cleanup_pkgs)
        if not environment.is_externally_managed:
            return str(environment.create())
        if environment.dir:
            return str(environment.dir)
        conda = environment.conda
        if environment.name == "base":
            return str(conda.prefix_path)
        for directory in conda.info.get("envs_dirs", ()):
            if os.path.isdir(prefix := os.path.join(directory, environment.name)):
                return str(prefix)
        raise WorkflowError(f"this machine has no conda environment {environment.name}: create it with conda create")


@dataclass
class _Sent:
    """Stands for Snakemake's description of an environment, on the worker."""

    address: str
    content: bytes = b""
    hash: str = ""
    is_externally_managed: bool = True


class _Activator:
    """Stands for Snakemake's interface to conda, on the worker."""

    def __init__(self, **_: Any) -> None:
        pass

    def shellcmd(self, prefix: str, command: str) -> str:
        """In a task with environments, bash has a function conda that activates them."""
        return f"conda activate {shlex.quote(prefix)} || exit; {command}"


def use_sent(indexes: dict[JobKey, int]) -> None:
    """Makes the worker's Snakemake run jobs in the task's environments with these indexes."""
    from snakemake.dag import DAG
    from snakemake.deployment import conda
    from snakemake.jobs import Job
    from snakemake.workflow import Workflow

    prefixes = os.environ[_PREFIXES_VARIABLE].split(os.pathsep)

    def environment(job: Any) -> _Sent | None:
        index = indexes.get(JobKey.of(job.rule, job.wildcards_dict))
        return None if index is None else _Sent(prefixes[index])

    def configure(include: Any, workflow: Any, *args: Any, **options: Any) -> Any:
        workflow.deployment_settings.conda_prefix = None  # it is a directory of the submitter
        workflow.deployment_settings.conda_base_path = os.devnull
        return include(workflow, *args, **options)

    replace(Job, "conda_env", property(environment))
    replace(conda, "Conda", _Activator)
    wrap(DAG, "update_conda_envs", lambda *_: None)
    wrap(Workflow, "include", configure)
