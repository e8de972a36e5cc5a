"""Lists the environment of --python-env. The Go package internal/cli/jobs/pythonenv runs this module.

It reads only metadata. That package then reads and sends the files, and each worker's node puts them together.
"""

from __future__ import annotations

import json
import os
import sys
from collections.abc import Container, Mapping
from pathlib import Path

from .._packages import distributions, environments, interpreters, modules, wheel_tags
from .._packages.distributions import EDITABLE, WHEEL, Distribution
from .._packages.interpreters import VERSION
from .._system.output import first_few, report
from . import command_probe, command_tree, editables


def main(directory: Path, argument: str) -> None:
    """Writes the files report, packages and interpreter into a directory. See request and report in the Go package."""
    request = json.loads(argument)
    source = request["requirements"]
    sites = [_install(source, directory)] if source else modules.sites()
    found = sorted(distributions.read_all(sites).values())
    python = interpreters.offer()
    in_conda = bool(python and python.prefix and not source)
    if source:
        tree = command_tree.of_target(sites[0])
    elif in_conda and request["whole"]:
        tree = command_tree.of_conda(found)
    else:
        tree = command_tree.of_virtual_environment(found)
    if in_conda and not tree.conda:
        report(f"warning: no worker can run all of {sys.prefix}, so they may get only the packages that pip installed")
    if not source:
        command_tree.warn_unsent(tree, sites, found)

    in_project = {d.name: added for d in found if (added := editables.sites_in(request["project"], d))}
    sent = _select([d for d in found if not tree.includes(d)], in_conda, in_project)
    site = command_tree.BESIDE_CONDA if tree.conda else command_tree.SITE
    packages = {f"{d.name}/{site}/{name}": path for d, files in sent for name, path in files.items()}
    _write_list(directory / "packages", packages)
    travels = python is not None and not tree.conda
    _write_list(directory / "interpreter", interpreters.installation(in_conda).locations() if travels else {})

    has_prefix = not source and (in_conda or sys.prefix != sys.base_prefix)
    fields = {
        "prefix": sys.prefix if has_prefix else "",
        "sites": [site for own in in_project.values() for site in own],
        "texts": _generated(sent, site),
        "probe": {"version": VERSION, "program": _probe([d for d, _ in sent], python)},
        "candidates": [f"python{VERSION}", "python3", "python", os.path.realpath(sys.executable)],
        "prefers_interpreter": in_conda,
        **tree._asdict(),
    }
    (directory / "report").write_text(json.dumps(fields))


def _install(source: str, directory: Path) -> str:
    from . import requirements  # imported late, since most environments exist already

    return requirements.install(source, str(directory))


# A distribution, and the local path of each of its files by the name that it has in site-packages.
Sent = tuple[Distribution, Mapping[str, str]]


def _select(found: list[Distribution], sends_conda: bool, in_project: Container[str]) -> list[Sent]:
    """Returns the distributions that can be sent, and names the others."""
    found = [d for d in found if not (sends_conda and d.kind in (distributions.CONDA, distributions.SYSTEM))]
    listed = [(d, _files(d, d.name in in_project)) for d in found]
    for kinds, why in (
        ({EDITABLE}, "are editable installs whose modules were not found: install them without -e"),
        ({distributions.CONDA, distributions.SYSTEM}, "come from conda or the system, so nodes use their own"),
    ):
        if names := [d.name for d, files in listed if d.kind in kinds and not files]:
            report(f"warning: these packages {why} ({first_few(names)})")
    return [(d, files) for d, files in listed if files]


def _files(distribution: Distribution, in_project: bool) -> Mapping[str, str]:
    """Returns the files to send. Those of an editable installation are its source, arranged as in a wheel."""
    if distribution.kind == WHEEL:
        root = distribution.root
        return {name: f"{root}/{name}" for name in distributions.portable(distribution)}
    if distribution.kind != EDITABLE:
        return {}
    files = {}
    for name in () if in_project else distribution.modules:
        location = modules.locate(name)
        for root in location.roots if location else ():
            paths = (path for path, _, _ in modules.files(name)[0] if (path + os.sep).startswith(root + os.sep))
            files.update({os.path.relpath(path, os.path.dirname(root)): path for path in paths})
    if files or in_project:
        info = os.path.basename(distribution.info)
        files.update({f"{info}/{name}": f"{distribution.info}/{name}" for name in ("METADATA", "entry_points.txt")})
    return files


def _generated(sent: list[Sent], site: str) -> dict[str, str]:
    """Returns the text of each file that an installer would have written."""
    texts = {f"_meshnode/{command_tree.SITES_FILE}": command_tree.SITES_HOOK}  # no distribution has that name
    for d, files in sent:
        texts[f"{d.name}/{site}/{os.path.basename(d.info)}/RECORD"] = distributions.record_of(files)
        if site == command_tree.SITE:  # a conda environment has its own scripts
            texts.update({f"{d.name}/bin/{name}": text for name, text in environments.scripts(d.info).items()})
    return texts


def _probe(sent: list[Distribution], python: interpreters.Offer | None) -> str:
    """Returns the program with which a node chooses an interpreter."""
    compiled = [(d.name, d.version, d.tags) for d in sent if not wheel_tags.is_pure(d.tags)]
    oldest = python.release if python else []
    arguments = Path(wheel_tags.__file__).read_text(), list(wheel_tags.current()), oldest, compiled
    return Path(command_probe.__file__).read_text() + f"main{arguments!a}\n"


def _write_list(path: Path, files: Mapping[str, str]) -> None:
    """Writes each name and its local path, with a zero byte after both. JSON could not hold all names."""
    path.write_bytes(os.fsencode("".join(f"{name}\0{local}\0" for name, local in files.items())))
