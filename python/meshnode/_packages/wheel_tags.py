"""Decides whether a worker can run a wheel, from the wheel's compatibility tags (PEP 425).

It does not use packaging, which a node may lack, and a bundled copy would hide the version that the
program's libraries need. The caller cannot decide instead: a durable job has none, and packaging
lists the Linux tags of its own machine only.
"""

from __future__ import annotations

import functools
import importlib.machinery
import itertools
import os
import re
import sys
from collections.abc import Iterable
from typing import NamedTuple

_LEGACY = {"manylinux1": "manylinux_2_5", "manylinux2010": "manylinux_2_12", "manylinux2014": "manylinux_2_17"}
_32_BIT = {"x86_64": "i686", "aarch64": "armv7l", "armv8l": "armv7l"}
_FAMILIES = {"manylinux": "glibc", "musllinux": "musl", "macosx": "macOS"}

# Whether this Python is a build without the global interpreter lock.
FREE_THREADED = "t" in sys.abiflags


class Platform(NamedTuple):
    """What an interpreter offers to compiled code."""

    interpreter: str  # such as cp311
    abi: str  # such as cp311 or cp313t
    system: str  # glibc, musl, macOS, or sys.platform
    release: tuple[int, ...]  # of the system; empty if unknown
    arch: str

    def runs_builds_for(self, other: Platform) -> bool:
        """Reports whether this machine is of another's kind, and at least as new."""
        return (self.system, self.arch) == (other.system, other.arch) and self.release >= other.release

    def __str__(self) -> str:
        return " ".join(filter(None, (self.abi, "on", self.arch, self.system, ".".join(map(str, self.release)))))


@functools.cache
def current() -> Platform:
    """Returns the platform of this process."""
    name = sys.implementation.name
    interpreter = {"cpython": "cp", "pypy": "pp"}.get(name, name) + "%d%d" % sys.version_info[:2]
    if name == "cpython":
        abi = interpreter + sys.abiflags
    else:
        abi = "_".join(importlib.machinery.EXTENSION_SUFFIXES[0].lstrip(".").split("-")[:2])
    arch = os.uname().machine
    if sys.maxsize < 1 << 32:
        arch = _32_BIT.get(arch, arch)
    system, release = _system()
    return Platform(interpreter, abi, system, tuple(map(int, re.findall(r"\d+", release)[:2])), arch)


def _system() -> tuple[str, str]:
    system = os.uname().sysname
    if system == "Darwin":
        import platform

        return "macOS", platform.mac_ver()[0]
    if system != "Linux":
        return sys.platform, ""
    try:
        glibc = os.confstr("CS_GNU_LIBC_VERSION")
    except (OSError, ValueError):
        glibc = None
    return ("glibc", glibc) if glibc else ("musl", "")


def is_pure(tags: Iterable[str]) -> bool:
    """Reports whether a wheel has no compiled code."""
    return all(tag.endswith("-none-any") for tag in tags)


def is_local_build(tags: Iterable[str]) -> bool:
    """Reports whether a wheel was compiled for one machine, and may need its shared libraries."""
    return any(tag.rpartition("-")[2].startswith("linux_") for tag in tags)


def supports(worker: Platform, caller: Platform, tags: Iterable[str]) -> bool:
    """Reports whether a worker can run a wheel that is installed on the caller."""
    for tag in tags:
        parts = [part.split(".") for part in tag.split("-")]
        for python, abi, platform in itertools.product(*parts) if len(parts) == 3 else ():
            if _runs(worker, python, abi) and _loads(worker, caller, platform):
                return True
    return False


def _runs(worker: Platform, python: str, abi: str) -> bool:
    # The worker has the caller's minor version, so the installer has checked the minimum version.
    if abi in ("abi3", "abi3t"):
        stable = "abi3t" if "t" in worker.abi else "abi3"  # see PEP 803
        return worker.abi.startswith("cp") and abi == stable
    return abi in ("none", worker.abi) and (python.startswith("py") or python == worker.interpreter)


def _loads(worker: Platform, caller: Platform, platform: str) -> bool:
    if platform == "any":
        return True
    family, _, rest = platform.partition("_")
    match = re.fullmatch(r"(manylinux|musllinux|macosx)_(\d+)_(\d+)_(.+)", f"{_LEGACY.get(family, family)}_{rest}")
    if match is None:  # the tag promises nothing, so the worker must be at least as new as the caller
        same = (worker.system, worker.arch) == (caller.system, caller.arch)
        return same and platform.endswith(worker.arch) and worker.release >= caller.release
    if worker.system != _FAMILIES[match[1]] or match[4] not in (worker.arch, "universal2"):
        return False
    return not worker.release or worker.release >= (int(match[2]), int(match[3]))
