"""Editable installs whose source is in the directory that --project sends.

A task imports them from its copy of the project, so an edit does not change the environment.
"""

from __future__ import annotations

import contextlib
import os
import subprocess

from .._packages import distributions, modules
from .._packages.distributions import Distribution

_CODE = (".py", ".so")


def sites_in(project: str, distribution: Distribution) -> list[str]:
    """Returns the directories that an editable install adds to sys.path, relative to a project.

    The list is empty unless the project's files include all of its code.
    """
    if not project or distribution.kind != distributions.EDITABLE:
        return []
    roots = {root: name for name in distribution.modules if (found := modules.locate(name)) for root in found.roots}
    files = (path for path in distributions.recorded(distribution.info) if path.endswith(".pth"))
    sites = [site for file in files for site in distributions.added_directories(f"{distribution.root}/{file}")]
    if not sites and all(os.path.basename(root).removesuffix(".py") == name for root, name in roots.items()):
        sites = [os.path.dirname(root) for root in roots]  # an import hook finds its modules
    relative = [os.path.relpath(os.path.realpath(site), os.path.realpath(project)) for site in sites]
    if any(site.split(os.sep)[0] == os.pardir for site in relative) or _has_ignored_code(project, list(roots)):
        return []
    return list(dict.fromkeys(relative))


def _has_ignored_code(project: str, roots: list[str]) -> bool:
    """Reports whether a build has left code among the sources that --project does not send."""
    if not roots:
        return False
    command = ["git", "ls-files", "-z", "--others", "--ignored", "--exclude-standard", "--", *roots]
    with contextlib.suppress(OSError, subprocess.CalledProcessError):  # Git is missing, or this is no repository
        ignored = subprocess.run(command, cwd=project, capture_output=True, check=True).stdout
        return any(os.fsdecode(path).endswith(_CODE) for path in ignored.split(b"\0"))
    names = (name for root in roots for _, _, names in os.walk(root) for name in names)
    return any(name.endswith(".so") or name == "_version.py" for name in names)
