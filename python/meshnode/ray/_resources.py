"""What the nodes of the mesh offer, and how much of that is free."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from .._client import api

# A node's description, as meshnode peer ls --json prints it.
Peer = dict[str, Any]

# The fields of a reservation that a worker keeps until it exits.
KEPT = frozenset({"memory", "milli_gpus", "gpu_memory", "resources"})

_WHOLE_GPU = 1000


def peers(folder: str | None) -> list[Peer]:
    """Returns the live nodes that run commands, as the node in a directory knows them."""
    with api.at(folder):
        return api.workers(api.call("/v1/peers"))


def has_room(peer: Peer, reserve: Mapping[str, Any]) -> bool:
    """Reports whether the KEPT part of a reservation is free on a node."""
    milli, gpu_memory = reserve.get("milli_gpus", 0), reserve.get("gpu_memory", 0)
    devices = max(1, milli // _WHOLE_GPU) if milli or gpu_memory else 0
    fitting = [
        gpu
        for gpu in peer.get("gpus") or ()
        if gpu["milli_used"] + min(milli, _WHOLE_GPU) <= _WHOLE_GPU and gpu["memory_used"] + gpu_memory <= gpu["memory"]
    ]
    if len(fitting) < devices or peer["free_memory"] < reserve.get("memory", 0):
        return False
    units = {resource["name"]: resource["total"] - resource["used"] for resource in peer.get("resources") or ()}
    return all(units.get(amount["name"], 0) >= amount["n"] for amount in reserve.get("resources", ()))
