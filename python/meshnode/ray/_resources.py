"""What the nodes of the mesh offer, and how much of that is free."""

from __future__ import annotations

import ipaddress
import itertools
from collections.abc import Iterable, Mapping
from typing import Any, NamedTuple

from .._client import api
from ._messages import Setup

# A node's description, as meshnode peer ls --json prints it.
Peer = dict[str, Any]

Amounts = dict[str, float]

# The fields of a reservation that a worker keeps until it exits.
KEPT = frozenset({"memory", "milli_gpus", "gpu_memory", "resources"})

_WHOLE_GPU = 1000


class Description(NamedTuple):
    peer: Peer
    total: Amounts
    free: Amounts


def peers(directory: str | None) -> list[Peer]:
    """Returns the live nodes that run commands, as the node in a directory knows them."""
    with api.at(directory):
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


def adds_up(peer: Peer, reserves: Iterable[Mapping[str, Any]]) -> bool:
    """Reports whether the sum of the KEPT parts of reservations is within what a node has, whether free or not."""
    gpus = peer.get("gpus") or ()
    memory, milli, gpu_memory = peer["memory"], _WHOLE_GPU * len(gpus), sum(gpu["memory"] for gpu in gpus)
    units = {resource["name"]: resource["total"] for resource in peer.get("resources") or ()}
    for reserve in reserves:
        memory -= reserve.get("memory", 0)
        milli -= reserve.get("milli_gpus", 0)
        gpu_memory -= reserve.get("gpu_memory", 0)
        for amount in reserve.get("resources", ()):
            units[amount["name"]] = units.get(amount["name"], 0) - amount["n"]
    return min(memory, milli, gpu_memory, *units.values()) >= 0


def describe(found: list[Peer], setup: Setup) -> list[Description]:
    """Returns the nodes' resources by Ray's names. The CPUs add up to at most the num_cpus of init."""
    left = setup.cpus or sum(peer["slots"] for peer in found)
    described = []
    for peer in found:
        cpus = min(peer["slots"], left)
        left -= cpus
        gpus = () if setup.without_gpus else peer.get("gpus") or ()
        total = {"CPU": cpus, "GPU": len(gpus), "memory": peer["memory"]}
        free = {
            "CPU": cpus - peer["running"],
            "GPU": sum(_WHOLE_GPU - gpu["milli_used"] for gpu in gpus) / _WHOLE_GPU,
            "memory": peer["free_memory"],
        }
        for resource in peer.get("resources") or ():
            total[resource["name"]] = resource["total"]
            free[resource["name"]] = resource["total"] - resource["used"]
        takes_work = not (peer["paused"] or peer["draining"])
        described.append(Description(peer, _positive(total), _positive(free) if takes_work else {}))
    return described


def add_up(amounts: Iterable[Amounts]) -> Amounts:
    total: Amounts = {}
    for name, amount in itertools.chain.from_iterable(each.items() for each in amounts):
        total[name] = total.get(name, 0.0) + amount
    return total


def as_node(description: Description) -> dict[str, Any]:
    """Returns an entry of Ray's list of nodes."""
    peer = description.peer
    labels = (label.partition("=") for label in peer.get("labels") or ())
    return {
        "NodeID": peer["id"],
        "Alive": True,
        "alive": True,
        "NodeName": peer["name"],
        "NodeManagerHostname": peer["name"],
        "NodeManagerAddress": _address(peer),
        "Resources": description.total,
        "Labels": {name: value for name, _, value in labels},
    }


def _address(peer: Peer) -> str:
    """Returns a node's IP address, or "" if only relays reach it. It prefers one that other machines can use."""
    direct = (address.split("/") for address in peer["addrs"] or () if "/p2p-circuit" not in address)
    hosts = [parts[2] for parts in direct if parts[1] in ("ip4", "ip6")]
    return min(hosts, key=lambda host: ipaddress.ip_address(host).is_loopback, default="")


def _positive(amounts: Mapping[str, float]) -> Amounts:
    """Ray leaves out a resource of which nothing is there."""
    return {name: float(amount) for name, amount in amounts.items() if amount > 0}
