"""Finds the meshnode binary, which the package needs to start a private node and to receive files."""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
import sysconfig
from pathlib import Path

from .._system.machine import cache_directory
from ..errors import NotRunningError


def find() -> str:
    """Returns the binary's path. If none is installed, it builds one."""
    return installed() or _build()


def installed() -> str | None:
    """Returns the path of an existing binary. It tries MESHNODE_BIN, this installation and PATH."""
    named = os.environ.get("MESHNODE_BIN")
    if named:
        if not _is_program(named):
            raise NotRunningError(f"MESHNODE_BIN is {named}, which is not an executable file")
        return named
    directories = [
        sysconfig.get_path("scripts"),
        os.path.dirname(sys.executable),
        str(Path(__file__).parents[2] / "bin"),
    ]
    for directory in directories:  # pip install --target uses the last one
        program = os.path.join(directory, "meshnode")
        if _is_program(program):
            return program
    return shutil.which("meshnode")


def _is_program(path: str) -> bool:
    return os.path.isfile(path) and os.access(path, os.X_OK)


def _build() -> str:
    """Builds the binary from the checkout that contains this package."""
    checkout = Path(__file__).resolve().parents[3]
    remedy = (
        "install meshnode from a wheel that has it, build it in a checkout "
        "(CGO_ENABLED=0 go build -ldflags='-s -w' ./cmd/meshnode) "
        "and add it to PATH or set MESHNODE_BIN, or start a node yourself"
    )
    if not (checkout / "cmd" / "meshnode").is_dir():
        raise NotRunningError(f"no node is running, and the meshnode binary was not found: {remedy}")
    if shutil.which("go") is None:
        raise NotRunningError(f"no node is running, and building the meshnode binary requires Go: {remedy}")
    cache = Path(cache_directory())
    target = cache / "meshnode"
    cache.mkdir(mode=0o700, parents=True, exist_ok=True)
    built = subprocess.run(
        ["go", "build", "-ldflags=-s -w", "-o", str(target), "./cmd/meshnode"],
        cwd=checkout,
        env={**os.environ, "CGO_ENABLED": "0"},
        stderr=subprocess.PIPE,
        text=True,
    )
    if built.returncode:
        raise NotRunningError(f"building the meshnode binary failed: {built.stderr.strip()[-1000:]}\n{remedy}")
    return str(target)
