"""Prepares the environment of --python-env. The Go package internal/cli/jobs/pythonenv runs this module.

It stores the distributions in the mesh and writes the end of the job's launcher: a shell script, followed by a
zip archive with this package and the description of the environment (see command_task).
"""

from __future__ import annotations

import contextlib
import importlib.util
import io
import json
import marshal
import os
import pickle
import shlex
import sys
import zipfile
from collections.abc import Container
from pathlib import Path

from .._caller import launch
from .._caller.worker_file import DATE, bytecode
from .._files import contents
from .._files.contents import FileSet
from .._packages import distributions, interpreters, modules, wheel_tags
from .._packages.distributions import EDITABLE, WHEEL, Distribution
from .._packages.interpreters import VERSION
from .._packages.package_source import Catalog, file_set
from .._system.output import first_few, report
from .._system.streams import replace_file
from .._system.threads import concurrently
from . import archives, command_tree, editables, requirements
from .environment import Environment

# The shell never reads past the exit, where the archive starts.
# Images often have Debian's python3-minimal, which lacks much of the library, such as the tiny colorsys.
_SCRIPT = """export {variable}={offer}
for p in {pythons}; do
    "$p" -I -S -c 'import colorsys, sys; sys.exit(sys.version_info[:2] != {version})' 2>/dev/null </dev/null &&
        exec "$p" -I "$0" "$@"
done
{bootstrap}
problem="it has no Python {name}"
for p in {pythons}; do
    "$p" -I -S -c 'import sys; sys.exit(sys.version_info[:2] != {version})' 2>/dev/null </dev/null &&
        problem="its Python {name} lacks part of the standard library"
done
echo "reporter:unavailable:$problem: install python{name} there${{MESHNODE_IMAGE:+, in the image}}" >&2
exit 69
"""

_MAIN = b"from meshnode._jobs.command_task import main\nmain(__loader__)\n"

# The parts of this package that command_task can import. Compiling the others would take a second.
PARTS = "__init__", "_aliases", "errors", "_system", "_wire", "_client", "_files", "_packages", "_worker", "_jobs"


def main(directory: Path, argument: str) -> None:
    """Writes the files provider and report into a directory. See request and report in the Go package."""
    request = json.loads(argument)
    source = request["requirements"]
    sites = [requirements.install(source, str(directory))] if source else modules.sites()
    found = sorted(distributions.read_all(sites).values())
    python = interpreters.offer()
    in_conda = bool(python and python.prefix and not source)
    if source:
        tree = command_tree.of_target(sites[0])
    elif in_conda and request["whole"] and archives.Archiver().stores_sets():
        tree = command_tree.of_conda(found)
    else:
        tree = command_tree.of_virtual_environment(found)
    if in_conda and not tree.conda:
        report(f"warning: no worker can run all of {sys.prefix}, so they may get only the packages that pip installed")
        python = archives.store_interpreter()
    elif python is not None:
        alone = archives.Archiver().store(interpreters.alone())
        python = python._replace(prefix=python.prefix if tree.conda else "", sets=[alone])
    if not source:
        command_tree.warn_unsent(tree, sites, found)
    in_project = {d.name: added for d in found if (added := editables.sites_in(request["project"], d))}
    environment = _capture([d for d in found if not tree.includes(d)], in_conda, in_project)
    _write_provider(directory / "provider", environment, python)
    content = [*environment.content, *(archive.cid for archive in (python.archives() if python else ()))]
    has_prefix = not source and (in_conda or sys.prefix != sys.base_prefix)
    added = [site for own in in_project.values() for site in own]
    fields = {"content": content, "prefix": sys.prefix if has_prefix else "", "sites": added, **tree._asdict()}
    (directory / "report").write_text(json.dumps(fields))


def _capture(found: list[Distribution], sends_conda: bool, in_project: Container[str]) -> Environment:
    found = [d for d in found if not (sends_conda and d.kind in (distributions.CONDA, distributions.SYSTEM))]
    hashed = concurrently(lambda d: _files(d, d.name in in_project), found)
    sets = {d.name: files for d, files in zip(found, hashed) if files is not None}
    for kinds, why in (
        ({EDITABLE}, "are editable installs whose modules were not found: install them without -e"),
        ({distributions.CONDA, distributions.SYSTEM}, "come from conda or the system, so nodes use their own"),
    ):
        if names := [d.name for d in found if d.kind in kinds and d.name not in sets]:
            report(f"warning: these packages {why} ({first_few(names)})")
    wheels = [d._replace(kind=WHEEL) for d in found if d.name in sets]
    catalog = Catalog(wheel_tags.current(), {d.name: d._replace(info=os.path.basename(d.info)) for d in wheels})
    return Environment(catalog, archives.Archiver().store_all(sets))


def _files(distribution: Distribution, in_project: bool) -> FileSet | None:
    """Returns the files to send. Those of an editable installation are its source, arranged as in a wheel."""
    if distribution.kind != EDITABLE:
        return file_set(distribution) if distribution.kind == WHEEL else None
    moved = {}
    for name in () if in_project else distribution.modules:
        location = modules.locate(name)
        for root in location.roots if location else ():
            paths = (path for path, _, _ in modules.files(name)[0] if (path + os.sep).startswith(root + os.sep))
            moved.update({os.path.relpath(path, os.path.dirname(root)): path for path in paths})
    if not moved and not in_project:
        return None
    info = os.path.basename(distribution.info)
    names = sorted([*moved, f"{info}/METADATA", f"{info}/entry_points.txt"])
    found = contents.read(distribution.root, names, contents.memos(), distribution.name, moved)
    return FileSet(str(distribution), distribution.root, found, moved)


def _write_provider(path: Path, environment: Environment, python: interpreters.Offer | None) -> None:
    pythons = shlex.join([f"python{VERSION}", "python3", "python", os.path.realpath(sys.executable)])
    fields = {
        "variable": interpreters.VARIABLE,
        "offer": shlex.quote(python.encode() if python else ""),
        "bootstrap": "".join(launch.bootstrap(python.archives()[0] if python else None, '-I "$0" "$@"')),
    }
    script = _SCRIPT.format(pythons=pythons, version=sys.version_info[:2], name=VERSION, **fields)
    path.write_bytes(os.fsencode(script) + _package_archive())
    with zipfile.ZipFile(path, "a") as archive:
        archive.writestr(zipfile.ZipInfo("environment", DATE), pickle.dumps(environment), zipfile.ZIP_DEFLATED)


def _package_archive() -> bytes:
    """Returns the PARTS as a zip archive. It is kept beside the sources, whose directory never changes."""
    root = Path(__file__).parents[2]
    kept = root / f"launcher-{importlib.util.MAGIC_NUMBER.hex()}.zip"
    with contextlib.suppress(OSError):
        if zipfile.is_zipfile(kept):
            return kept.read_bytes()
    files = {"__main__.py": _MAIN}
    for path in sorted(file.relative_to(root) for file in root.glob("meshnode/**/*.py")):
        if path.parts[1].removesuffix(".py") in PARTS:
            files[str(path)] = (root / path).read_bytes()
    # Version 2 of marshal is always reproducible, but cannot hold the constant slices in the code of Python 3.14.
    version = 2 if sys.version_info < (3, 14) else marshal.version
    out = io.BytesIO()
    with zipfile.ZipFile(out, "w") as archive:
        for name, data in files.items():  # bytecode starts faster
            archive.writestr(zipfile.ZipInfo(name + "c", DATE), bytecode(name, data, version), zipfile.ZIP_DEFLATED)
    with contextlib.suppress(OSError):  # it only saves time
        replace_file(str(kept), out.getvalue())
    return out.getvalue()
