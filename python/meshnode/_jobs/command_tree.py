"""The files of an environment of --python-env that do not travel as distributions.

That is all of a conda environment, and of a virtual one what lies outside site-packages or was installed
by hand. The Go package internal/cli/node/envtree stores them; this module selects and unpacks them.
"""

from __future__ import annotations

import glob
import itertools
import json
import os
import re
import shutil
import sys
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple

from .._files.contents import Entry, File
from .._files.package_cache import Cache, Label
from .._files.relocation import MANIFEST, relocate
from .._packages import distributions, environments
from .._packages.distributions import EDITABLE, WHEEL, Distribution
from .._packages.interpreters import VERSION
from .._system.output import first_few, report

# The directories in this variable join sys.path, without a change to the cached environment.
_SITES = "MESHNODE_SITES"
SITES_FILE = f"lib/python{VERSION}/site-packages/zz-meshnode.pth"
SITES_HOOK = f"import os, sys; sys.path.extend(filter(None, os.environ.get('{_SITES}', '').split(':')))\n"

# What a wheel installs beside its modules.
_DATA = ("bin", "etc", "include", "libexec", "share")

# What a node creates itself for a virtual environment.
_OWN = ("pyvenv.cfg", "lib64", "bin/python", "bin/python3", f"bin/python{VERSION}", "bin/\U0001d70bthon")

_NATIVE = (b"\x7fELF", b"\xcf\xfa\xed\xfe", b"\xca\xfe\xba\xbe")
_PYTHON_SCRIPT = re.compile(rb"#!/\S*/python[\d.]*(?=\s)")


class Selection(NamedTuple):
    """The files under root, except for the covered names. Without a root, it is empty."""

    root: str = ""
    covered: Sequence[str] = ()
    conda: bool = False
    added: Mapping[str, str] = {}

    def contains(self, path: str) -> bool:
        return bool(self.root) and (path + os.sep).startswith(self.root + os.sep)

    def includes(self, distribution: Distribution) -> bool:
        """Reports whether a distribution travels with these files."""
        if distribution.kind == EDITABLE or not self.contains(distribution.info):
            return False
        return self.conda or distribution.kind != WHEEL


def of_conda(found: list[Distribution]) -> Selection:
    """Selects this program's conda environment."""
    covered = _files_of(sys.prefix, (d for d in found if d.kind == EDITABLE))
    return Selection(sys.prefix, covered, True, {SITES_FILE: SITES_HOOK})


def of_virtual_environment(found: list[Distribution]) -> Selection:
    """Selects the rest of this program's virtual environment, if it has one."""
    root = sys.prefix
    if root == sys.base_prefix:
        return Selection()
    covered = [*_OWN, *_files_of(root, (d for d in found if d.kind in (WHEEL, EDITABLE)))]
    if os.path.commonpath([os.path.realpath(root), os.getcwd()]) == os.path.realpath(root):  # it has the user's files
        covered += [name for name in os.listdir(root) if name not in (*_DATA, "lib")]
    return Selection(root, covered)


def of_target(directory: str) -> Selection:
    """Selects what an installer has put beside the modules in a directory."""
    if not os.path.isdir(directory):
        return Selection()
    return Selection(directory, [name for name in os.listdir(directory) if name not in _DATA])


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
            scripts = [name for name, _, _ in environments.console_scripts(distribution.info)]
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


class Stored(NamedTuple):
    """A selection that the mesh keeps for a job; see envtree.Tree."""

    name: str
    digest: str
    size: int
    sets: list[str]

    def provide(self, cache: Cache, label: Label) -> str:
        """Returns the directory of a cache that has the files."""
        if site := cache.find(self.digest):
            return site
        from .._client import api  # imported late, since most tasks find everything in the cache
        from .._files import filesets

        def download() -> tuple[int, Iterator[Entry]]:
            return self.size, itertools.chain.from_iterable(filesets.decode(filesets.read(cid)) for cid in self.sets)

        return api.retried(lambda: cache.provide(label, self.digest, download))


def received() -> Stored | None:
    """Returns the tree that the launcher has described."""
    text = os.environ.pop("MESHNODE_TREE", "")
    return Stored(**json.loads(text)) if text else None


def add_sites(directories: Iterable[str]) -> None:
    """Adds directories to the sys.path of the command's environment."""
    os.environ[_SITES] = ":".join(filter(None, [os.environ.get(_SITES), *directories]))


def merge(copy: str, prefix: str, final: str, same_platform: bool) -> None:
    """Adds the files in copy that it lacks to a virtual environment, which will move from prefix to final."""
    files, foreign = [], []
    for directory, _, names in os.walk(copy):
        relative = os.path.relpath(directory, copy)
        os.makedirs(os.path.join(prefix, relative), exist_ok=True)
        for name in (os.path.normpath(os.path.join(relative, name)) for name in names):
            source, target = os.path.join(copy, name), os.path.join(prefix, name)
            if not same_platform and _is_native(source):
                foreign.append(name)
            elif not os.path.lexists(target):
                shutil.copy(source, target)
                files.append(File(name, os.path.getsize(target), False))
    relocate(prefix, files, final)
    os.remove(os.path.join(prefix, MANIFEST))
    for file in files:
        if os.path.dirname(file.path) == "bin":
            _set_interpreter(os.path.join(prefix, file.path), os.path.join(final, "bin", "python"))
    if foreign:
        report(
            f"warning: these files are left out, because they were built for another platform ({first_few(foreign)})"
        )


def _is_native(path: str) -> bool:
    with open(path, "rb") as file:
        return file.read(4) in _NATIVE


def _set_interpreter(path: str, python: str) -> None:
    """Makes a script that names any Python by its path run on another."""
    with open(path, "r+b") as file:
        if match := _PYTHON_SCRIPT.match(file.readline(4096)):
            file.seek(match.end())
            rest = file.read()
            file.seek(0)
            file.write(b"#!" + os.fsencode(python) + rest)
            file.truncate()
