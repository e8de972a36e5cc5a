"""Downloads packages and interpreters for other platforms with uv, on the program's machine.

Each download happens once, and is kept in the user's cache directory. Workers then fetch it like any
other package, so nodes need neither uv nor a network.
"""

from __future__ import annotations

import contextlib
import glob
import hashlib
import importlib.util
import os
import shutil
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Mapping
from typing import Callable

from .._packages import distributions, wheel_tags
from .._packages.distributions import WHEEL, Distribution
from .._packages.interpreters import VERSION
from .._packages.wheel_tags import Platform
from .._system.machine import cache_directory
from .._system.output import report

# Seconds that one run of uv may take, and after which a download that has not been used is removed.
_TIMEOUT = 30 * 60
_KEEP = 30 * 24 * 3600

# The minor versions of glibc that uv can select wheels for.
_GLIBC = (17, 28, *range(31, 41))

_lock = threading.Lock()
_failures: dict[str, str] = {}


class UnavailableError(Exception):
    """uv cannot supply a download. The message completes a sentence about the package."""


def available() -> bool:
    """Reports whether the optional package uv is installed, which permits downloads."""
    if "MESHNODE_INSIDE" in os.environ:  # a worker would fetch its program's copy, which lacks the binary
        return False
    spec = importlib.util.find_spec("uv")
    return spec is not None and spec.origin is not None and "site-packages" in spec.origin


def package(wanted: Distribution, worker: Platform, installed: Mapping[str, Distribution]) -> list[Distribution]:
    """Returns the worker's build of a distribution, and the dependencies that only its platform needs."""
    if distributions.read_text(wanted.info, "direct_url.json") is not None:
        # An index may have an unrelated package of the same name.
        raise UnavailableError("it was not installed from a package index")
    target = _wheel_target(worker)
    install = ["pip", "install", "--only-binary", ":all:", "--python-platform", target, "--python-version", VERSION]
    if os.path.exists(sys.executable):
        install += ["--python", sys.executable]
    environment = (
        {"MACOSX_DEPLOYMENT_TARGET": "%d.%d" % (*worker.release, 0, 0)[:2]} if worker.system == "macOS" else {}
    )

    def own(directory: str) -> None:
        _uv([*install, "--target", directory, "--no-deps", "--", f"{wanted.name}=={wanted.version}"], environment)

    found = list(distributions.read_all([_download(str(wanted), worker, "", own)]).values())
    missing = [line for d in found for name, line in distributions.requirements(d.info) if name not in installed]
    pins = "".join(f"{d.name}=={d.version}\n" for d in installed.values() if d.kind == WHEEL)

    def dependencies(directory: str) -> None:
        with tempfile.NamedTemporaryFile("w", suffix=".txt") as constraints:
            constraints.write(pins)
            constraints.flush()
            _uv([*install, "--target", directory, "--constraints", constraints.name, "--", *missing], environment)

    if missing:  # uv evaluates their markers for the target
        extra = distributions.read_all([_download(f"the dependencies of {wanted}", worker, pins, dependencies)])
        found += [d for d in extra.values() if d.name not in installed]
    if not found or not all(wheel_tags.supports(worker, worker, d.tags) for d in found):
        raise UnavailableError("uv found no build that the node can run")
    return found


def interpreter(worker: Platform) -> str:
    """Returns the directory of a Python of this program's minor version for a worker's machine."""
    systems = {"glibc": "linux-{}-gnu", "musl": "linux-{}-musl", "macOS": "macos-{}-none"}
    if worker.system not in systems or wheel_tags.current().abi != "cp" + VERSION.replace(".", ""):
        raise UnavailableError("uv has no build of this Python for the node")
    name = f"cpython-{VERSION}-" + systems[worker.system].format(_arch(worker))
    machine = worker._replace(interpreter="", abi=f"Python {VERSION}", release=())

    def install(directory: str) -> None:
        _uv(["python", "install", "--no-bin", "--install-dir", directory, name], {})

    directory = _download("an interpreter", machine, "", install)
    for executable in sorted(glob.glob(f"{glob.escape(directory)}/*/bin/python{VERSION}")):
        return os.path.dirname(os.path.dirname(executable))
    raise UnavailableError(f"uv left no interpreter in {directory}")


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


def _download(what: str, worker: Platform, inputs: str, fill: Callable[[str], None]) -> str:
    """Returns the directory that fill has filled, in this run or an earlier one."""
    root = os.path.join(cache_directory(), "builds")
    directory = os.path.join(root, hashlib.sha256(f"{what}\0{worker}\0{inputs}".encode()).hexdigest()[:32])
    if not os.path.isdir(directory):
        with _lock:
            if directory not in _failures and not os.path.isdir(directory):
                report(f"downloading {what} for {worker} with uv")
                try:
                    _create(root, directory, fill)
                except (OSError, subprocess.SubprocessError, UnavailableError) as e:
                    _failures[directory] = f"uv could not download {what} for it: {e}"
            if directory in _failures:
                raise UnavailableError(_failures[directory])
    with contextlib.suppress(OSError):
        os.utime(directory)
    return directory


def _create(root: str, directory: str, fill: Callable[[str], None]) -> None:
    os.makedirs(root, mode=0o700, exist_ok=True)
    with tempfile.TemporaryDirectory(dir=root) as scratch:
        for name in os.listdir(root):
            with contextlib.suppress(OSError):  # another program has removed it
                if os.stat(os.path.join(root, name)).st_mtime < time.time() - _KEEP:
                    os.rename(os.path.join(root, name), os.path.join(scratch, "old"))
                    shutil.rmtree(os.path.join(scratch, "old"))
        os.mkdir(new := os.path.join(scratch, "new"))
        fill(new)
        try:
            os.rename(new, directory)
        except OSError:
            if not os.path.isdir(directory):  # otherwise another program was faster
                raise


def _uv(arguments: list[str], environment: Mapping[str, str]) -> None:
    command = [importlib.import_module("uv").find_uv_bin(), "--quiet", "--color", "never", *arguments]
    done = subprocess.run(
        command,
        env={**os.environ, **environment},
        stdin=subprocess.DEVNULL,
        capture_output=True,
        errors="replace",
        timeout=_TIMEOUT,
    )
    if done.returncode != 0:
        words = [word for word in done.stderr.split() if word.isascii()]  # without the lines that uv draws
        raise UnavailableError(" ".join(words)[:300].rstrip(".") or f"it exited with status {done.returncode}")
