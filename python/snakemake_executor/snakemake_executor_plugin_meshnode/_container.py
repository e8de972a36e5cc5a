"""The images of rules with a container directive. A job runs in its image, and workers need no Apptainer.

The worker's Snakemake runs inside the image too, from the environment that the job brings along. It
hides that environment from the rule's commands, which then find only the image's programs.
"""

import os
import shlex
import shutil
from typing import Any

from . import _files
from ._reading import replace

# The label of the nodes that can run images.
LABEL = "meshnode/images"

# The URLs that mean the same to Apptainer and to meshnode submit --image.
_PREFIXES = ("docker://", "docker-archive:", "docker-daemon:", "oci:", "oci-archive:")

# These ask for what a job in an image gets anyway.
_IMPLIED_ARGUMENTS = {"--nv", "--cleanenv", "-e", "--no-home", "--writable-tmpfs"}

# The variables that name where the job's environment and interpreter are, and those that its activation points there.
_ROOT_VARIABLES = ("MESHNODE_DIR", "MESHNODE_ACTIVE")
_ACTIVATION_VARIABLES = ("VIRTUAL_ENV", "CONDA_PREFIX", "BASH_ENV")


def urls(workflow: Any, job: Any) -> set[str]:
    """Returns the images of a job's rules, with "" for one that has none. It is empty if no rule uses one."""
    methods = {method.name for method in workflow.deployment_settings.deployment_method}
    found = {str(member.container_img_url or "") for member in _files.members(job)}
    return found if "APPTAINER" in methods and any(found) else set()


def obstacle(workflow: Any, wanted: set[str], has_nodes: bool) -> str:
    """Returns why the mesh cannot provide a job's images itself, or "" if it can."""
    arguments = set((workflow.deployment_settings.apptainer_args or "").split())
    if len(wanted) > 1:
        return "the rules of its group do not all have the same container"
    if not min(wanted).startswith(_PREFIXES):
        return f"{min(wanted)} is not a Docker or OCI image"
    if unknown := arguments - _IMPLIED_ARGUMENTS:
        return f"only Apptainer understands {' '.join(sorted(unknown))}"
    if not has_nodes:
        return "no node can run images (see meshnode doctor there)"
    return ""


def skip_pulls() -> None:
    """Lets a submitter without Apptainer get past a checkpoint, after which Snakemake would pull every image."""
    from snakemake.dag import DAG

    if not shutil.which("apptainer") and not shutil.which("singularity"):
        replace(DAG, "pull_container_imgs", lambda *_, **__: None)


def use_own_root() -> None:
    """Makes the worker's Snakemake run containerized commands where it is itself."""
    from snakemake.common import get_snakemake_searchpaths
    from snakemake.dag import DAG
    from snakemake.deployment import singularity

    replace(DAG, "pull_container_imgs", lambda *_, **__: None)
    replace(singularity.Singularity, "check", lambda *_: None)
    replace(singularity, "get_snakemake_searchpath_mountpoints", lambda: list(get_snakemake_searchpaths()))
    replace(singularity, "shellcmd", _shell_command)


def _shell_command(_image: str, cmd: str, **options: Any) -> str:
    """Stands for Snakemake's call of apptainer exec."""
    steps = _image_variables()
    steps += [f"export {name}={value}" for name, value in (options.get("envvars") or {}).items()]
    if directory := options.get("container_workdir"):
        steps.append(f"cd {shlex.quote(str(directory))}")
    shell = os.path.basename(options.get("shell_executable") or "sh")
    return " && ".join([*steps, f"exec {shlex.quote(shell)} -c {shlex.quote(cmd)}"])


def _image_variables() -> list[str]:
    """Returns shell commands that undo the activation of the job's environment."""
    roots = tuple(os.environ[name] + os.sep for name in _ROOT_VARIABLES if os.environ.get(name))

    def is_own(path: str) -> bool:
        return (path + os.sep).startswith(roots)

    path = os.pathsep.join(directory for directory in os.get_exec_path() if not is_own(directory))
    own = [name for name in _ACTIVATION_VARIABLES if is_own(os.environ.get(name, ""))]
    return [f"export PATH={shlex.quote(path)}", *(f"unset {name}" for name in own)]
