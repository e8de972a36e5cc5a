"""Runs the rules of a workflow on a mesh: snakemake --executor meshnode --jobs 20.

Each job is one meshnode submit --wait, which sends the workflow's sources, the job's inputs and the Python
packages, and brings back what the job writes. The machines need no shared file system.
"""

import sys
from dataclasses import dataclass, field

from snakemake_interface_executor_plugins.settings import CommonSettings, ExecutorSettingsBase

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
        metadata={"help": "More files or patterns for every job, such as a sample sheet, separated by commas."},
    )
    network: bool = field(default=False, metadata={"help": "Let jobs use the network on sandboxed nodes."})


common_settings = CommonSettings(
    non_local_exec=True,
    implies_no_shared_fs=True,
    can_transfer_local_files=True,
    job_deploy_sources=False,
    auto_deploy_default_storage_provider=False,
    pass_envvar_declarations_to_cmd=False,  # the command is shown in logs
)
