"""Creates conda environments for other platforms with micromamba, on the program's machine (see downloads)."""

from __future__ import annotations

import collections
import fnmatch
import json
import os
import re
import shutil
import tempfile
from collections.abc import Iterable, Mapping
from typing import Any

from .._packages import distributions, interpreters
from .._packages.interpreters import VERSION
from .._packages.wheel_tags import Platform
from .._system.output import first_few, report_once
from . import downloads
from .downloads import UnavailableError

# The directory of a download that has the environment.
PREFIX = "conda"

# Programs import the packages that depend on one of these, so those always keep their versions.
_LANGUAGES = {"python", "r-base"}

# The name and the build in NAME=VERSION=BUILD, NAME VERSION BUILD and NAME[build=BUILD].
_VARIANT = re.compile(r"""['":]([\w.-]+)(?:[= ]+[\w.*]+[= ]|[=\w.*]*\[[^]]*build=['"]?)([\w.*]+)""")

_Records = Mapping[str, Mapping[str, Any]]


def program() -> str | None:
    """Returns the path of micromamba. Its installer defines a shell function, and may leave PATH alone."""
    return shutil.which("micromamba") or shutil.which(os.environ.get("MAMBA_EXE", ""))


def install_python(worker: Platform, directory: str, final: str) -> None:
    """Fills a download with conda-forge's Python of this program's minor version."""
    _create(worker, directory, final, ["--channel", "conda-forge", f"python={VERSION}"])


def environment(prefix: str, worker: Platform) -> str:
    """Returns the directory of a worker's counterpart of a conda environment, and names the versions that differ."""
    if program() is None:
        raise UnavailableError("micromamba, which could create it for that platform, is not in PATH")
    if lock := pixi_lock(prefix):
        return _from_pixi(lock, os.path.basename(prefix), worker)
    own = _records(prefix)
    requested, channels = _requested(prefix, own), _channels(own)
    variants = _variants(prefix, own)

    def exact(names: Iterable[str]) -> list[str]:
        return [f"{name}=={own[name]['version']}{variants.get(name, '')}" for name in sorted(names)]

    def fill(directory: str, final: str) -> None:
        arguments = [*channels, *exact(requested - {"python"})]
        if "python" in own:
            arguments.append("python=" + ".".join(own["python"]["version"].split(".")[:2]))
        shared = _solve(worker, directory, arguments).intersection(own)  # each platform has libraries of its own
        try:
            _solve(worker, directory, [*arguments, *exact(shared)])
        except UnavailableError:
            shared = {name for name in shared if _LANGUAGES.intersection(_dependencies(own[name]))}
        _create(worker, directory, final, [*arguments, *exact(shared)])

    what = f"the conda environment {os.path.basename(prefix)}"
    inputs = ascii([channels, sorted(requested), exact(own), os.environ.get("CONDA_OVERRIDE_CUDA")])
    built = os.path.join(downloads.obtain(what, worker, inputs, fill), PREFIX)
    versions = {name: record["version"] for name, record in _records(built).items() if name in own}
    if others := [f"{name} {version}" for name, version in versions.items() if version != own[name]["version"]]:
        report_once(built, f"warning: for {worker}, {what} has other versions than yours ({first_few(others)})")
    return built


def pixi_lock(prefix: str) -> str:
    """Returns the path of the lock that pixi has installed an environment from, or ""."""
    project, found, _ = os.path.abspath(prefix).rpartition("/.pixi/envs/")
    lock = os.path.join(project, "pixi.lock")
    return lock if found and os.path.exists(lock) else ""


def _from_pixi(lock: str, name: str, worker: Platform) -> str:
    """Creates the environment of a name from the packages that pixi has locked for a worker's platform."""
    if not shutil.which("pixi"):
        raise UnavailableError("pixi, which could read pixi.lock, is not in PATH")
    command = ["pixi", "workspace", "export", "conda-explicit-spec", "--frozen", "--environment", name]
    with tempfile.TemporaryDirectory() as scratch:
        try:
            downloads.run([*command, "--platform", _platform(worker)[0], scratch], {}, os.path.dirname(lock))
        except UnavailableError as e:
            raise UnavailableError(f"pixi.lock cannot be followed for that platform: {e}") from None
        exported = os.listdir(scratch)
        if not exported:
            raise UnavailableError("pixi.lock does not have that platform")

        def fill(directory: str, final: str) -> None:
            _create(worker, directory, final, ["--file", os.path.join(scratch, exported[0])])

        packages = distributions.read_text(scratch, exported[0]) or ""
        return os.path.join(downloads.obtain(f"the pixi environment {name}", worker, packages, fill), PREFIX)


def warn_about_gpus(require: Mapping[str, Any]) -> None:
    """Warns if a job needs GPUs, because micromamba chooses builds by the driver of this machine."""
    needs_gpus = require.get("milli_gpus") or require.get("gpu_memory")
    if needs_gpus and "CONDA_OVERRIDE_CUDA" not in os.environ:
        text = "warning: the workers' conda packages may lack GPU support"
        report_once(text, f"{text}: set CONDA_OVERRIDE_CUDA to their version of CUDA")


def _records(prefix: str) -> _Records:
    return {name: interpreters.conda_record(path) for name, path in interpreters.conda_records(prefix).items()}


def _dependencies(record: Mapping[str, Any]) -> list[str]:
    return [line.split()[0] for line in record["depends"]]


def _requested(prefix: str, own: _Records) -> set[str]:
    """Returns the packages that the user has asked for, and those that no other package needs."""
    asked = re.findall(r"""['"](?:[^'"]*::)?([\w.-]+)""", _specs(prefix))
    needed = {name for record in own.values() for name in _dependencies(record)}
    return {name for name in own if name in asked or name not in needed}


def _variants(prefix: str, own: _Records) -> dict[str, str]:
    """Returns the patterns by which the user has chosen builds, such as =*mkl. An exact build has one platform."""
    variants = {}
    for name, pattern in _VARIANT.findall(_specs(prefix)):
        if name in own and "*" in pattern and fnmatch.fnmatchcase(own[name]["build"], pattern):
            variants[name] = f"={pattern}"
    return variants


def _specs(prefix: str) -> str:
    history = distributions.read_text(prefix, "conda-meta/history") or ""
    return " ".join(re.findall(r"(?m)^# (?:update|install|create) specs:(.*)", history))


def _channels(own: _Records) -> list[str]:
    """Returns the options for the channels that the packages came from, the most used first."""
    used = collections.Counter(record["url"].rsplit("/", 2)[0] for record in own.values() if record["url"])
    if not used:
        raise UnavailableError("its packages do not say which channel they came from")
    return [f"--channel={url}" for url, _ in used.most_common()]


def _solve(worker: Platform, directory: str, arguments: list[str]) -> set[str]:
    """Returns the names of the packages that _create would install."""
    _create(worker, directory, directory, ["--dry-run", *arguments])  # with --json, it would not explain a failure
    answer = json.loads(_create(worker, directory, directory, ["--dry-run", "--json", *arguments]))
    return {package["name"] for package in answer["actions"]["LINK"]}


def _platform(worker: Platform) -> tuple[str, dict[str, str]]:
    """Returns conda's name of a worker's platform, and the variables that describe its system."""
    arch = "64" if worker.arch == "x86_64" else worker.arch
    release = ".".join(map(str, worker.release))
    if worker.system == "glibc":
        return f"linux-{arch}", {"CONDA_OVERRIDE_GLIBC": release}
    if worker.system == "macOS":
        return f"osx-{arch}", {"CONDA_OVERRIDE_OSX": release}
    raise UnavailableError("conda has no packages for that platform")


def _create(worker: Platform, directory: str, final: str, arguments: list[str]) -> str:
    platform, variables = _platform(worker)
    command = [str(program()), "create", "--yes", "--quiet", "--no-pyc", "--override-channels", "--platform", platform]
    command += ["--prefix", os.path.join(directory, PREFIX), "--relocate-prefix", os.path.join(final, PREFIX)]
    return downloads.run([*command, *arguments], {**variables, "MAMBA_REGISTER_ENVS": "false"}).stdout
