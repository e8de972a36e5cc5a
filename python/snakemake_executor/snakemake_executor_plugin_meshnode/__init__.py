"""Runs the rules of a workflow on a mesh: snakemake --executor meshnode --jobs 20.

Each job is one meshnode submit --wait, which sends the workflow's sources, the job's inputs and the Python
packages, and brings back what the job writes. The machines need no shared file system.

A worker reads the Snakefile again. The submitter records what its own reading learns about files and
variables (_recording), and the worker's gets the same answers (_replay). The worker then compares the
job that it has derived with the submitter's (_facts), and runs it only if they are equal.
"""

import sys
from dataclasses import dataclass, field

from snakemake_interface_executor_plugins.settings import CommonSettings, ExecutorSettingsBase

from . import _recording
from ._executor import Executor

__all__ = ["Executor", "ExecutorSettings", "common_settings"]


@dataclass
class ExecutorSettings(ExecutorSettingsBase):
    """The options that Snakemake offers as --meshnode-NAME."""

    python_env: str = field(
        default=sys.prefix if sys.prefix != sys.base_prefix else "active",
        metadata={"help": "The packages to send, as for meshnode submit --python-env, or 'none' for the nodes' own."},
    )
    files: str = field(
        default="",
        metadata={"help": "More files or patterns for every job, separated by commas."},
    )
    network: bool = field(default=False, metadata={"help": "Let jobs use the network on sandboxed nodes."})
    node_conda: bool = field(default=False, metadata={"help": "Let each job create its conda environment on its node."})
    node_apptainer: bool = field(default=False, metadata={"help": "Run containers with the nodes' own Apptainer."})

    def __post_init__(self) -> None:
        # Snakemake creates the settings only of the chosen executor, and before it reads the workflow.
        _recording.start()


common_settings = CommonSettings(
    non_local_exec=True,
    implies_no_shared_fs=True,
    can_transfer_local_files=True,
    job_deploy_sources=False,
    auto_deploy_default_storage_provider=False,
    pass_envvar_declarations_to_cmd=False,  # the command is shown in logs
)
