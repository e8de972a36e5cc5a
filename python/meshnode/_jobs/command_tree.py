"""The files of an environment of --python-env that do not travel as distributions.

That is all of a conda environment, and of a virtual one what lies outside site-packages or was installed
by hand. The Go package internal/cli/node/envtree lists the files that this module selects.
"""

from __future__ import annotations

import glob
import os
import sys
from collections.abc import Container, Iterable, Sequence
from typing import NamedTuple

from .._packages import distributions, environments
from .._packages.distributions import EDITABLE, WHEEL, Distribution
from .._system.output import first_few, report

SITE = f"lib/{environments.PYTHON}/site-packages"
# Has the distributions that a conda environment uses without containing them. They come after its own.
BESIDE_CONDA = "lib/meshnode/site-packages"

# The directories in MESHNODE_SITES join sys.path, without a change to the cached environment.
SITES_FILE = f"{SITE}/zz-meshnode.pth"
SITES_HOOK = "import os, sys; sys.path.extend(filter(None, os.environ.get('MESHNODE_SITES', '').split(':')))\n"

# What a wheel installs beside its modules.
_DATA = ("bin", "etc", "include", "libexec", "share")

# What a node creates itself for a virtual environment.
_OWN = ("pyvenv.cfg", "lib64", "bin/\U0001d70bthon", *(f"bin/{name}" for name in environments.PROGRAMS))


class Selection(NamedTuple):
    """The files under root, except for the covered names. Without a root, it is empty."""

    root: str = ""
    covered: Sequence[str] = ()
    conda: bool = False

    def contains(self, path: str) -> bool:
        return bool(self.root) and (path + os.sep).startswith(self.root + os.sep)

    def includes(self, distribution: Distribution) -> bool:
        """Reports whether a distribution travels with these files."""
        if distribution.kind == EDITABLE or not self.contains(distribution.info):
            return False
        return self.conda or distribution.kind != WHEEL


def of_conda(found: list[Distribution], without: Container[str] = ()) -> Selection:
    """Selects this program's conda environment, without the named distributions."""
    covered = _files_of(sys.prefix, (d for d in found if d.kind == EDITABLE or d.name in without))
    return Selection(sys.prefix, covered, True)


def of_conda_build(root: str, found: list[Distribution]) -> Selection:
    """Selects that environment's build for another platform, without the packages that pip has replaced here."""
    built = distributions.read_all([os.path.join(root, SITE)])
    replaced = (built[d.name] for d in found if d.kind in (WHEEL, EDITABLE) and d.name in built)
    return Selection(root, _files_of(root, replaced), True)


def of_virtual_environment(found: list[Distribution]) -> Selection:
    """Selects the rest of this program's virtual environment, if it has one."""
    root = sys.prefix
    if root == sys.base_prefix:
        return Selection()
    covered = [*_OWN, *_files_of(root, (d for d in found if d.kind in (WHEEL, EDITABLE)))]
    if os.path.commonpath([os.path.realpath(root), os.getcwd()]) == os.path.realpath(root):  # it has the user's files
        covered += [name for name in os.listdir(root) if name not in (*_DATA, "lib")]
    return Selection(root, covered)


def of_prefix(sites: list[str]) -> Selection:
    """Selects what an installer has put beside some directories of packages."""
    if not sites:
        return Selection()
    root = prefix_of(sites[0])
    return Selection(root, [".lock", *(os.path.relpath(site, root) for site in sites)])


def prefix_of(site: str) -> str:
    """Returns the directory that has bin and lib for a directory of packages."""
    return os.path.normpath(os.path.join(site, "../../.."))


def files_beside(distribution: Distribution) -> dict[str, str]:
    """Returns the paths of what a distribution has installed outside its site, by their names below the prefix."""
    prefix = prefix_of(distribution.root)
    return {os.path.relpath(path, prefix): path for path in distributions.recorded_outside(distribution.info)}


def _files_of(root: str, found: Iterable[Distribution]) -> list[str]:
    names = []
    for distribution in found:
        site = os.path.relpath(os.path.realpath(distribution.root), os.path.realpath(root))
        paths = [os.path.basename(distribution.info), *distributions.recorded(distribution.info)]
        names += [f"{site}/{path}" for path in paths]
    return names


def warn_unsent(tree: Selection, sites: list[str], found: list[Distribution]) -> None:
    """Names what this program's Python can use, and what is neither in the tree nor in a distribution."""
    unsent = []
    for distribution in found:
        if distribution.kind == WHEEL and not tree.contains(distribution.info):
            scripts = environments.scripts(distribution.info)
            paths = distributions.recorded_outside(distribution.info)
            unsent += [path for path in paths if os.path.basename(path) not in scripts]
    for site in sites:
        if site.endswith("-packages") and os.path.isdir(site) and not distributions.is_system(site):
            unsent += _unsent_in(site, tree, [d for d in found if d.root == site])
    if unsent:
        report(f"warning: these files are not sent, because they lie outside the environment ({first_few(unsent)})")


def _unsent_in(site: str, tree: Selection, found: list[Distribution]) -> list[str]:
    """Returns the modules in a directory that no distribution owns, or the directories that it adds to sys.path."""
    owned = {path.partition("/")[0] for d in found for path in (*distributions.recorded(d.info), *d.modules)}
    if not tree.contains(site):
        modules = (name for name in os.listdir(site) if name.removesuffix(".py").isidentifier())
        return [os.path.join(site, name) for name in sorted(modules) if name not in (*owned, "__pycache__")]
    added = []
    for file in sorted(glob.glob(os.path.join(glob.escape(site), "*.pth"))):
        if os.path.basename(file) not in owned:
            added += distributions.added_directories(file)
    return [path for path in added if not tree.contains(path)]
