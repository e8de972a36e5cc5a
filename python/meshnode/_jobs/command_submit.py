"""Lists the environment of --python-env. The Go package internal/cli/jobs/pythonenv runs this module.

It reads metadata, and downloads what workers of another platform need. That package then reads and sends the
files, and each worker's node puts them together.
"""

from __future__ import annotations

import json
import os
import sys
from collections.abc import Container, Mapping
from pathlib import Path
from typing import Any

from .._caller import builds, listings
from .._client import api
from .._packages import distributions, environments, interpreters, modules, wheel_tags
from .._packages.distributions import EDITABLE, WHEEL, Distribution
from .._packages.interpreters import VERSION
from .._system.output import first_few, report
from . import command_probe, command_tree, editables
from .command_tree import Selection


def main(directory: Path, argument: str) -> None:
    """Writes the files report, packages and interpreter into a directory. See request and report in the Go package."""
    request = json.loads(argument)
    source = request["requirements"]
    sites, listing = _install(source, directory) if source else (modules.sites(), _listing(request))
    installed = distributions.read_all(sites)
    found = sorted(installed.values())
    own = interpreters.offer()
    if own and source:
        own = own._replace(prefix="")
    in_conda = bool(own and own.prefix)

    with api.at(request["node"]):
        build = builds.for_mesh(builds.Needs(installed, own, listing), request["require"])
    build.check()
    python = build.offer()
    portable = not in_conda and not build.required_labels()
    if python is None and (portable or all(worker.is_like_this_machine() for worker in build.workers)):
        python = own

    if source:
        tree = command_tree.of_prefix(sites)
    elif in_conda:
        tree = command_tree.of_conda(found)
    else:
        tree = command_tree.of_virtual_environment(found)
    if not source:
        command_tree.warn_unsent(tree, sites, found)
    if in_conda:
        tree = _adapt_conda(tree, build, found, python is not None)

    in_project = {d.name: added for d in found if (added := editables.sites_in(request["project"], d))}
    sent = _select([d for d in sorted(build.apply(installed).values()) if not tree.includes(d)], in_conda, in_project)
    site = command_tree.BESIDE_CONDA if tree.conda and not build.conda else command_tree.SITE
    packages, replaced = _arrange(sent, site, build)
    if not tree.conda:
        superseded = (installed[name] for name in sorted({*build.packages, *build.unlisted} & installed.keys()))
        replaced += [name for d in superseded for name in command_tree.files_beside(d)]
    _write_list(directory / "packages", packages)
    interpreter = interpreters.installation(False, build.interpreter) if python and not tree.conda else None
    _write_list(directory / "interpreter", interpreter.locations() if interpreter else {})

    dropped = {name: installed[name].version for name in sorted(build.dropped)}
    program = _probe([d for d, _ in sent], dropped, python)
    has_prefix = not source and (in_conda or sys.prefix != sys.base_prefix)
    fields = {
        "prefix": sys.prefix if has_prefix else "",
        "sites": [site for added in in_project.values() for site in added],
        "texts": _generated(sent, site),
        "probe": {"version": VERSION, "free_threaded": wheel_tags.FREE_THREADED, "program": program},
        "candidates": [*environments.PROGRAMS, os.path.realpath(sys.executable)],
        "platform": build.required_labels(),
        "interpreter_platform": build.labels() if build.interpreter else [],
        **tree._replace(covered=[*tree.covered, *replaced])._asdict(),
    }
    (directory / "report").write_text(json.dumps(fields))


def _install(source: str, directory: Path) -> tuple[list[str], listings.Listing | None]:
    from . import requirements  # imported late, since most environments exist already

    prefix = str(directory / "installed")
    listed = requirements.install(source, prefix)
    return requirements.sites(prefix), listings.Requirements(listed) if listed else None


def _listing(request: Mapping[str, Any]) -> listings.Listing | None:
    flags = request["selection"] or ()
    return listings.named(request["listing"], flags) if request["listing"] else listings.of_environment(flags)


def _adapt_conda(own: Selection, build: builds.Build, found: list[Distribution], runs: bool) -> Selection:
    """Selects what the workers get of this program's conda environment."""
    if build.conda:
        return command_tree.of_conda_build(build.conda, found)
    if not runs:
        report(f"warning: no worker can run all of {sys.prefix}, so they get only the packages that pip installed")
        return Selection()
    return command_tree.of_conda(found, {*build.packages, *build.left_out()})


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


def _arrange(sent: list[Sent], site: str, build: builds.Build) -> tuple[dict[str, str], list[str]]:
    """Returns the list of the packages' files, and the other files of the environment that the workers cannot use."""
    packages, replaced = {}, []
    for d, files in sent:
        if d.name == "meshnode" and not wheel_tags.supports(build.platform, wheel_tags.current(), d.tags):
            replaced.append("bin/meshnode")  # the node has its own
        packages.update({f"{d.name}/{site}/{name}": path for name, path in files.items()})
        if d.name in build.packages:
            generated = {f"bin/{name}" for name in environments.scripts(d.info)}
            beside = {name: path for name, path in command_tree.files_beside(d).items() if name not in generated}
            packages.update({f"{d.name}/{name}": path for name, path in beside.items()})
            replaced += beside
    return packages, replaced


def _generated(sent: list[Sent], site: str) -> dict[str, str]:
    """Returns the text of each file that an installer would have written."""
    hook = command_tree.SITES_HOOK
    if sent and site == command_tree.BESIDE_CONDA:  # Python 3.15 complains of a directory that does not exist
        hook += f"../../../{site}\n"
    texts = {f"_meshnode/{command_tree.SITES_FILE}": hook}  # no distribution has that name
    for d, files in sent:
        texts[f"{d.name}/{site}/{os.path.basename(d.info)}/RECORD"] = distributions.record_of(files)
        if site == command_tree.SITE:  # a conda environment has its own scripts
            texts.update({f"{d.name}/bin/{name}": text for name, text in environments.scripts(d.info).items()})
    return texts


def _probe(sent: list[Distribution], dropped: dict[str, str], python: interpreters.Offer | None) -> str:
    """Returns the program with which a node chooses an interpreter."""
    compiled = [(d.name, d.version, d.tags) for d in sent if not builds.is_portable(d)]
    here = wheel_tags.current()
    oldest = here._replace(system=python.system, arch=python.arch, release=tuple(python.release)) if python else here
    arguments = Path(wheel_tags.__file__).read_text(), list(here), list(oldest), compiled, dropped
    return Path(command_probe.__file__).read_text() + f"main{arguments!a}\n"


def _write_list(path: Path, files: Mapping[str, str]) -> None:
    """Writes each name and its local path, with a zero byte after both. JSON could not hold all names."""
    path.write_bytes(os.fsencode("".join(f"{name}\0{local}\0" for name, local in files.items())))
