"""Finds the workers that could take a job, and what their machines can run.

Nodes say that in their labels; see Labels in the Go package internal/exec/envsetup.
"""

from __future__ import annotations

import re
import time
from collections.abc import Mapping
from typing import Any, NamedTuple

from .._client import api, connection
from .._packages import wheel_tags
from .._packages.interpreters import VERSION
from .._packages.wheel_tags import Platform

_LIBC, _PYTHONS, _IMAGES = "meshnode/libc", "meshnode/pythons", "meshnode/images"

# What uname calls the architectures that Go names differently, except that macOS says arm64.
_MACHINES = {"amd64": "x86_64", "arm64": "aarch64", "386": "i686", "arm": "armv7l"}
# Assumed for an image and for a node of an earlier release. Most wheels need no more.
_USUAL = {"linux": "glibc-2.28", "darwin": "macOS-14.0"}

# Seconds for which a member that has just started may take to say what it offers, and between two checks.
_REPORT_WAIT, _REPORT_POLL = 3, 0.1


class Worker(NamedTuple):
    """A node that runs commands."""

    name: str
    labels: tuple[str, ...]  # os and arch
    platform: Platform  # that this program's version of Python has there
    lacks_python: bool  # its PATH has no file that is named for that version
    slots: int
    ready: bool  # it takes tasks now
    has_unknown_python: bool = False  # its PATH has one whose name does not tell its version

    def is_like_this_machine(self) -> bool:
        here = wheel_tags.current()
        return (self.platform.system, self.platform.arch) == (here.system, here.arch)


def capable(require: Mapping[str, Any]) -> list[Worker]:
    """Returns the workers that may meet the JSON object of a protocol.Require, including those that are offline."""
    deadline = time.monotonic() + _REPORT_WAIT
    while peers := connection.ask(api.directory(), "/v1/peers"):
        workers = among(peers, require)
        if any(worker.ready and worker.is_like_this_machine() for worker in workers):
            return workers
        starting = any(peer["state"] == "alive" and peer["slots"] and not peer["kinds"] for peer in peers)
        if not starting or time.monotonic() > deadline:
            return _in_all_regions(require) or workers
        time.sleep(_REPORT_POLL)
    return []  # each worker then decides for itself


def _in_all_regions(require: Mapping[str, Any]) -> list[Worker]:
    """A region that does not answer counts as an offline worker like this machine."""
    answer = connection.ask(api.directory(), "/v1/regions/peers")
    if not answer:
        return []
    here = wheel_tags.current()
    silent = [Worker(name, (), here, lacks_python=False, slots=0, ready=False) for name in answer["silent"] or ()]
    return [*among(answer["peers"], require), *silent]


def among(peers: list[dict[str, Any]], require: Mapping[str, Any]) -> list[Worker]:
    """Is like capable for a list of api.Peer."""
    in_image = _IMAGES in (require.get("labels") or ())
    return sorted(_describe(peer, in_image) for peer in peers if _meets(peer, require))


def _meets(peer: Mapping[str, Any], require: Mapping[str, Any]) -> bool:
    """Whatever is unknown of a member counts as met. A restarted node knows no kinds or memory of offline ones."""
    reported = peer["kinds"] or peer["self"]
    if reported and "exec" not in (peer["kinds"] or ()):
        return False
    if require.get("nodes") and {peer["name"], peer["id"]}.isdisjoint(require["nodes"]):
        return False
    if not reported and not peer.get("platform"):
        return True
    labels = {label for field in ("labels", "platform", "capabilities") for label in peer.get(field) or ()}
    if not labels.issuperset(require.get("labels") or ()):
        return False
    if require.get("network") and peer.get("sandbox") and not peer.get("sandbox_network"):
        return False
    totals = {resource["name"]: resource["total"] for resource in peer.get("resources") or ()}
    if any(totals.get(amount["name"], 0) < amount["n"] for amount in require.get("resources") or ()):
        return False
    gpu_memory = require.get("gpu_memory", 0)
    gpus = [gpu for gpu in peer.get("gpus") or () if gpu["memory"] >= gpu_memory]
    if len(gpus) * 1000 < require.get("milli_gpus", 0) or (gpu_memory and not gpus):
        return False
    if not reported:
        return True
    return bool(peer["slots"] >= require.get("cores", 0) and peer["memory"] >= require.get("memory", 0))


def _describe(peer: Mapping[str, Any], in_image: bool) -> Worker:
    labels = tuple(peer.get("platform") or ())
    installed = () if in_image else peer.get("capabilities") or ()
    values = dict(label.split("=", 1) for label in (*labels, *installed) if "=" in label)
    pythons = values.get(_PYTHONS, VERSION).split("+")
    lacks_python = not peer["self"] and VERSION not in pythons
    resting = peer.get("draining") or peer.get("paused")
    ready = peer["state"] == "alive" and bool(peer["kinds"]) and not resting
    return Worker(peer["name"], labels, _platform(values), lacks_python, peer["slots"], ready, "unknown" in pythons)


def _platform(values: Mapping[str, str]) -> Platform:
    """Returns this machine's platform, as far as the values of a node's labels do not contradict that."""
    here = wheel_tags.current()
    if "os" not in values:
        return here
    kernel, arch = values["os"], values["arch"]
    if (kernel, arch) != ("darwin", "arm64"):
        arch = _MACHINES.get(arch, arch)
    same_kernel = (kernel == "darwin") == (here.system == "macOS")
    if _LIBC not in values and same_kernel and arch == here.arch:
        return here
    system, _, release = values.get(_LIBC, _USUAL.get(kernel, kernel)).partition("-")
    return here._replace(system=system, release=tuple(map(int, re.findall(r"\d+", release)[:2])), arch=arch)
