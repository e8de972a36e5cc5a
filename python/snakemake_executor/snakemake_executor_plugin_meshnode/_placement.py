"""Turns a job's threads and resources into requirements that some node meets all together.

As in a local run, a rule that asks for more than there is gets what there is. Memory and disk come
before threads, because a program fails without them and only slows down with fewer threads.
"""

from collections.abc import Callable, Collection, Mapping
from typing import Any, NamedTuple

from snakemake_interface_common.exceptions import WorkflowError

Peer = Mapping[str, Any]  # an entry of meshnode peer ls --json

_MB = 10**6

# The longest list of nodes that a job can require.
_MAX_NODES = 64


class Placement(NamedTuple):
    flags: list[str]
    cores: int  # the slots of the largest node that suits the job
    warnings: list[str]


def place(peers: list[Peer], resources: Mapping[str, Any], guessed: Collection[str], network: bool) -> Placement:
    """guessed names the resources whose amounts are Snakemake's defaults, and not the rule's."""
    runners = [peer for peer in peers if "exec" in (peer["kinds"] or ()) and not peer["draining"]]
    if not runners:
        raise WorkflowError("no node of the mesh runs commands: start one with --sandbox or --allow-exec")
    # If no node qualifies, the submission says which requirement fails.
    nodes = _prefer(runners, lambda peer: _qualifies(peer, resources, network))
    flags, warnings = [], []

    memory = int(resources.get("mem_mb", 0)) * _MB
    if memory and "mem_mb" not in guessed:
        most = max(node["memory"] for node in nodes)
        if most < memory:
            warnings.append(f"it asks for {memory // _MB} MB of memory, but the largest node has {most // _MB} MB")
        nodes = [node for node in nodes if node["memory"] >= min(memory, most)]
    nodes = _prefer(nodes, _is_available)

    disk = int(resources.get("disk_mb", 0)) * _MB
    if disk and "disk_mb" not in guessed:
        most = max(node["free_disk"] for node in nodes)
        if most < disk:
            warnings.append(f"it asks for {disk // _MB} MB of disk, but no node has more than {most // _MB} MB free")
        nodes = [node for node in nodes if node["free_disk"] >= min(disk, most)]

    cores = max(node["slots"] for node in nodes)
    cpus = max(1, min(resources.get("_cores", 1), cores))
    nodes = _prefer(nodes, lambda node: node["slots"] >= cpus)
    flags.append(f"--cpus={cpus}")
    if memory:  # a reservation and no limit, because the amount is often a guess
        flags.append(f"--require=mem={min(memory, max(node['memory'] for node in nodes))}")

    required = _items(resources, "meshnode_require")
    # A job cannot reserve disk space, so it names the nodes that have it.
    if disk and "disk_mb" not in guessed and any(node["free_disk"] < disk for node in runners):
        roomiest = sorted(nodes, key=lambda node: (node["memory"] >= memory, node["free_disk"]), reverse=True)
        required = [item for item in required if not item.startswith("node=")]
        required += [f"node={node['id']}" for node in roomiest[:_MAX_NODES]]
    flags += [f"--require={item}" for item in required]
    for name, flag in (("gpu", "--gpus"), ("meshnode_resource", "--resource")):
        if name in resources:
            flags.append(f"{flag}={resources[name]}")
    if "runtime" in resources:
        flags.append(f"--timeout={resources['runtime']}m")
    return Placement(flags, cores, warnings)


def guessed_resources(rules: list[Any]) -> set[str]:
    """Returns the resources whose amounts, for all of the rules, come from Snakemake's own defaults."""
    guessed = set()
    for name in ("mem", "disk"):
        amounts = [amount for rule in rules for key, amount in rule.resources.items() if key.split("_mb")[0] == name]
        if all(_is_default(name, amount) for amount in amounts):
            guessed.add(f"{name}_mb")
    return guessed


def _is_default(name: str, amount: Any) -> bool:
    from snakemake import resources

    if hasattr(amount, "raw"):
        return bool(amount.raw == resources.Resources.DEFAULTS["full"][name])
    return bool(getattr(amount, "__module__", "") == resources.__name__)  # earlier versions keep only a function


def _prefer(nodes: list[Peer], wanted: Callable[[Peer], bool]) -> list[Peer]:
    return [node for node in nodes if wanted(node)] or nodes


def _is_available(peer: Peer) -> bool:
    return peer["state"] in ("alive", "suspect") and not peer["paused"]


def _items(resources: Mapping[str, Any], name: str) -> list[str]:
    return [item.strip() for item in str(resources.get(name, "")).split(",") if item.strip()]


def _qualifies(peer: Peer, resources: Mapping[str, Any], network: bool) -> bool:
    """Reports whether a node has what cannot be reduced: GPUs, labels, named resources and the network."""
    required: dict[str, list[str]] = {"node": [], "label": [], "gpu": [], "resource": []}
    for item in _items(resources, "meshnode_require"):
        kind, _, value = item.partition("=")
        required.setdefault(kind, []).append(value)
    if required["node"] and not {peer["name"], peer["id"]} & set(required["node"]):
        return False
    if not set(required["label"]) <= {*(peer["labels"] or ()), *(peer["platform"] or ())}:
        return False
    if network and peer["sandbox"] and not peer["sandbox_network"]:
        return False
    if any(_number(count) > len(peer["gpus"] or ()) for count in required["gpu"] + _items(resources, "gpu")):
        return False
    offered = {resource["name"]: resource["total"] for resource in peer["resources"] or ()}
    amounts = [item.partition("=") for item in required["resource"] + _items(resources, "meshnode_resource")]
    return all(_number(amount) <= offered.get(name, 0) for name, _, amount in amounts)


def _number(text: str) -> float:
    try:
        return float(text)
    except ValueError:  # the submission reports it
        return 1
