"""Asks the local node which workers could take a job, and finds what their machines can run.

Nodes say that in their labels; see Labels in the Go package internal/feature/environments/envsetup.
"""

from __future__ import annotations

import json
import re
import time
import urllib.parse
from collections.abc import Mapping
from typing import Any, NamedTuple

from .._client import api, connection
from .._packages import wheel_tags
from .._packages.interpreters import VERSION
from .._packages.wheel_tags import Platform

_LIBC, _PYTHONS, _IMAGES = "meshnode/libc", "meshnode/pythons", "meshnode/images"

# What uname calls the architectures that Go names differently, except that macOS says arm64.
_MACHINES = {"amd64": "x86_64", "arm64": "aarch64", "386": "i686", "arm": "armv7l"}
# Assumed for an image and for a node that has not reported. Most wheels need no more.
_USUAL = {"linux": "glibc-2.28", "darwin": "macOS-14.0"}

# The values of protocol.Obstacle with which a member may run a job, now or later.
_POSSIBLE = frozenset(("", "busy", "offline", "unknown"))

_LOOPBACK = ("/ip4/127.", "/ip6/::1/")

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
    is_apart: bool = False  # its tasks probably run on another machine, or in a sandbox

    def is_like_this_machine(self) -> bool:
        here = wheel_tags.current()
        return (self.platform.system, self.platform.arch) == (here.system, here.arch)


def capable(require: Mapping[str, Any]) -> list[Worker]:
    """Returns the workers that may meet the JSON object of a protocol.Require, including those that are offline."""
    deadline = time.monotonic() + _REPORT_WAIT
    while answer := _ask(require, own_region=True):
        members = answer["members"]
        workers = among(members, require)
        if any(worker.ready and worker.is_like_this_machine() for worker in workers):
            return workers
        starting = any(member["obstacle"] == "unknown" and member["peer"]["state"] == "alive" for member in members)
        if not starting or time.monotonic() > deadline:
            return _in_all_regions(require) or workers
        time.sleep(_REPORT_POLL)
    return []  # no node lists them, so each worker decides for itself


def _ask(require: Mapping[str, Any], own_region: bool) -> Any:
    """Returns the node's api.Candidates, or None."""
    query = json.dumps({"require": dict(require), "own_region": own_region})
    return connection.ask(api.directory(), "/v1/candidates?" + urllib.parse.urlencode({"query": query}))


def _in_all_regions(require: Mapping[str, Any]) -> list[Worker]:
    """A region that does not answer counts as an offline worker like this machine."""
    answer = _ask(require, own_region=False)
    if not answer:
        return []
    here = wheel_tags.current()
    silent = [Worker(name, (), here, lacks_python=False, slots=0, ready=False) for name in answer["silent"]]
    return [*among(answer["members"], require), *silent]


def among(members: list[dict[str, Any]], require: Mapping[str, Any]) -> list[Worker]:
    """Is like capable for a list of api.PeerCandidate."""
    in_image = _IMAGES in (require.get("labels") or ())
    return sorted(_describe(member["peer"], in_image) for member in members if member["obstacle"] in _POSSIBLE)


def _describe(peer: Mapping[str, Any], in_image: bool) -> Worker:
    labels = tuple(peer.get("platform") or ())
    installed = () if in_image else peer.get("capabilities") or ()
    values = dict(label.split("=", 1) for label in (*labels, *installed) if "=" in label)
    pythons = values.get(_PYTHONS, VERSION).split("+")
    lacks_python = not peer["self"] and VERSION not in pythons
    resting = peer.get("draining") or peer.get("paused")
    ready = peer["state"] == "alive" and bool(peer["kinds"]) and not resting
    is_near = peer["self"] or all(address.startswith(_LOOPBACK) for address in peer.get("addrs") or ())
    is_apart = bool(peer.get("sandbox")) or not is_near
    platform = _platform(values)
    return Worker(peer["name"], labels, platform, lacks_python, peer["slots"], ready, "unknown" in pythons, is_apart)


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
