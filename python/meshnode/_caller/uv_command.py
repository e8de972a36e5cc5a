"""Finds and runs uv on the program's machine, for that machine's platform or a worker's."""

from __future__ import annotations

import contextlib
import importlib.util
import os
import shutil
import subprocess
import sys

from .._packages.interpreters import VERSION
from .._packages.wheel_tags import Platform
from . import downloads
from .downloads import UnavailableError

# The minor versions of glibc that uv can select wheels for.
_GLIBC = (17, 28, *range(31, 41))


def program() -> str | None:
    """Returns the path of the uv that is installed next to this program, or else of the one in PATH."""
    return own_program() or shutil.which("uv")


def own_program() -> str | None:
    """Returns the path of the uv that is installed next to this program."""
    # A worker would fetch its program's copy of the package, which lacks the binary.
    spec = None if "MESHNODE_INSIDE" in os.environ else importlib.util.find_spec("uv")
    if spec is not None and "site-packages" in (spec.origin or ""):
        with contextlib.suppress(FileNotFoundError):
            return str(importlib.import_module("uv").find_uv_bin())
    return None


def available() -> bool:
    """Reports whether this program can download with uv, which a worker never does."""
    return "MESHNODE_INSIDE" not in os.environ and program() is not None


def run(arguments: list[str], directory: str | None = None, **variables: str) -> subprocess.CompletedProcess[str]:
    """Runs uv in a directory, whose configuration it reads."""
    if not available():
        raise UnavailableError("uv, which could download a build for it, is not installed here (pip install uv)")
    return downloads.run([str(program()), "--color", "never", *arguments], variables, directory)


def run_for(
    worker: Platform, arguments: list[str], directory: str | None = None, **variables: str
) -> subprocess.CompletedProcess[str]:
    """Runs a command of uv pip as if this program's Python were on a worker."""
    version = "%d.%d.%d" % sys.version_info[:3]
    target = ["--python-platform", _target(worker), "--python-version", version]
    if os.path.exists(sys.executable):
        target += ["--python", sys.executable]
    if worker.system == "macOS":
        variables["MACOSX_DEPLOYMENT_TARGET"] = "%d.%d" % (*worker.release, 0, 0)[:2]
    return run(["pip", *arguments, *target], directory, **variables)


def arch(worker: Platform) -> str:
    """Returns the name that uv has for a worker's processor."""
    return "aarch64" if worker.arch == "arm64" else worker.arch


def _target(worker: Platform) -> str:
    """Returns the name that uv has for a worker's platform."""
    glibc = [minor for minor in _GLIBC if (2, minor) <= worker.release]
    if worker.abi == "cp" + VERSION.replace(".", ""):
        if worker.system == "glibc" and glibc:
            return f"{arch(worker)}-manylinux_2_{glibc[-1]}"
        if worker.system in ("musl", "macOS"):
            return f"{arch(worker)}-{'apple-darwin' if worker.system == 'macOS' else 'unknown-linux-musl'}"
    raise UnavailableError("uv does not know that platform")
