"""Downloads packages and interpreters for other platforms with uv, on the program's machine (see downloads)."""

from __future__ import annotations

import contextlib
import importlib.util
import os
import shutil
import sys
import tempfile
from collections.abc import Iterable, Mapping

from .._packages import distributions, markers, wheel_tags
from .._packages.distributions import WHEEL, Distribution
from .._packages.interpreters import VERSION
from .._packages.markers import Requirement
from .._packages.wheel_tags import Platform
from .._system.output import first_few, report
from . import downloads, indexes
from .downloads import UnavailableError

# The minor versions of glibc that uv can select wheels for.
_GLIBC = (17, 28, *range(31, 41))


def program() -> str | None:
    """Returns the path of the uv that is installed next to this program, or else of the one in PATH."""
    return _own_program() or shutil.which("uv")


def _own_program() -> str | None:
    # A worker would fetch its program's copy of the package, which lacks the binary.
    spec = None if "MESHNODE_INSIDE" in os.environ else importlib.util.find_spec("uv")
    if spec is not None and "site-packages" in (spec.origin or ""):
        with contextlib.suppress(FileNotFoundError):
            return str(importlib.import_module("uv").find_uv_bin())
    return None


def available() -> bool:
    """Reports whether this program can download with uv, which a worker never does."""
    return "MESHNODE_INSIDE" not in os.environ and program() is not None


def wheel(wanted: Distribution, worker: Platform, listing: str = "") -> Distribution:
    """Returns the worker's build of a distribution. See indexes for listing."""
    if distributions.read_text(wanted.info, "direct_url.json") is not None:
        # An index may have an unrelated package of the same name.
        raise UnavailableError("it was not installed from a package index")
    if edited := distributions.edited_sources(wanted):
        raise UnavailableError(f"a download would lack your changes to {first_few(edited)}")
    sources = indexes.options(listing or indexes.own_lock(), [wanted.name])
    if not sources:
        _check_index(wanted.name, [wanted])
    found = _install(str(wanted), worker, ["--no-deps", "--", f"{wanted.name}=={wanted.version}"], sources)
    if wanted.name not in found:
        raise UnavailableError("uv installed no build of it")
    return found[wanted.name]


def dependencies(
    required: Iterable[Requirement],
    worker: Platform,
    installed: Mapping[str, Distribution],
    declared: Iterable[Requirement] = (),
    listing: str = "",
) -> dict[str, Distribution]:
    """Returns what requirements add to the installed distributions on a worker, at the declared versions if any."""
    missing = {line: name for name, line in required if name not in installed and markers.applies(line, worker)}
    if not missing:
        return {}
    listing = listing or indexes.own_lock()
    names = sorted(set(missing.values()))
    sources = indexes.options(listing, names)
    if not sources:
        for name in names:
            _check_index(name, installed.values())

    pins = [f"{d.name}=={d.version}" for d in installed.values() if d.kind == WHEEL]
    pins += [line for name, line in declared if name not in installed]
    pins += [f"{name}=={v}" for name, v in indexes.locked_versions(listing).items() if name not in installed]
    found = _install(first_few(names), worker, ["--", *sorted(missing)], [*sources, *sorted(pins)])
    return {name: d for name, d in found.items() if name not in installed}


def _check_index(name: str, related: Iterable[Distribution]) -> None:
    """Refuses a name that may be private. A user who installs uv in the environment has chosen its index."""
    by_pip = any((distributions.read_text(d.info, "INSTALLER") or "").strip() == "pip" for d in related)
    from_path = available() and not _own_program()
    if by_pip and from_path and indexes.only_pip_knows(name):
        raise UnavailableError("pip has an index that uv lacks (name it in UV_DEFAULT_INDEX or UV_FIND_LINKS)")


def locked(project: str) -> list[Requirement]:
    """Returns the requirements in a project's uv.lock, for all platforms."""
    if not available() or not os.path.exists(os.path.join(project, indexes.LOCK)):
        return []
    export = ["export", "--project", project, "--frozen", "--offline", "--no-dev", "--no-hashes"]
    try:
        with tempfile.TemporaryDirectory() as scratch:
            _uv([*export, "--output-file", os.path.join(scratch, "requirements.txt")], {})
            return distributions.read_requirements(os.path.join(scratch, "requirements.txt"))
    except UnavailableError as e:
        report(f"warning: uv.lock is ignored for other platforms: {e}")
        return []


def install_python(worker: Platform, directory: str, final: str) -> None:
    """Fills a download with uv's Python of this program's minor version, which works at any path."""
    systems = {"glibc": "linux-{}-gnu", "musl": "linux-{}-musl", "macOS": "macos-{}-none"}
    if worker.system not in systems:
        raise UnavailableError("uv has no build of this Python for the node")
    name = f"cpython-{VERSION}-" + systems[worker.system].format(_arch(worker))
    _uv(["python", "install", "--no-bin", "--install-dir", directory, name], {})


def _install(what: str, worker: Platform, arguments: list[str], pins: list[str]) -> dict[str, Distribution]:
    if not available():
        raise UnavailableError("uv, which could download a build for it, is not installed here (pip install uv)")
    target = _wheel_target(worker)
    install = ["pip", "install", "--only-binary", ":all:", "--python-platform", target, "--python-version", VERSION]
    if os.path.exists(sys.executable):
        install += ["--python", sys.executable]
    variables = {"MACOSX_DEPLOYMENT_TARGET": "%d.%d" % (*worker.release, 0, 0)[:2]} if worker.system == "macOS" else {}

    def fill(directory: str, final: str) -> None:
        with tempfile.NamedTemporaryFile("w", suffix=".txt") as constraints:
            constraints.write("\n".join(pins))
            constraints.flush()
            _uv([*install, "--target", directory, "--constraints", constraints.name, *arguments], variables)

    key = ascii([arguments, pins, indexes.uv_settings()])  # another index may have other code under these names
    found = distributions.read_all([downloads.obtain(what, worker, key, fill)])
    if not all(wheel_tags.supports(worker, worker, d.tags) for d in found.values()):
        raise UnavailableError("uv found no build that the node can run")
    return found


def _arch(worker: Platform) -> str:
    return "aarch64" if worker.arch == "arm64" else worker.arch


def _wheel_target(worker: Platform) -> str:
    """Returns the name that uv has for a worker's platform."""
    glibc = [minor for minor in _GLIBC if (2, minor) <= worker.release]
    if worker.abi == "cp" + VERSION.replace(".", ""):
        if worker.system == "glibc" and glibc:
            return f"{_arch(worker)}-manylinux_2_{glibc[-1]}"
        if worker.system in ("musl", "macOS"):
            return f"{_arch(worker)}-{'apple-darwin' if worker.system == 'macOS' else 'unknown-linux-musl'}"
    raise UnavailableError("uv does not know that platform")


def _uv(arguments: list[str], variables: Mapping[str, str]) -> str:
    return downloads.run([str(program()), "--quiet", "--color", "never", *arguments], variables)
