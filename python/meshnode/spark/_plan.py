"""The lineage of an RDD: a graph whose functions have been pickled."""

from __future__ import annotations

import enum
import itertools
import time
from collections.abc import Sequence
from typing import Any, Callable, NamedTuple

from . import _closures

# These limits are those of the Go package protocol.
MAX_PARTITIONS = 4096
MAX_TASKS = 1 << 17
MAX_INPUTS = 4096

# The most stages that a union reads, which is half of the protocol's limit.
_MAX_UNION = 32


class Kind(enum.Enum):
    SOURCE = "source"  # the function reads a split
    NARROW = "narrow"  # the function reads the same partition of each parent
    SHUFFLE = "shuffle"  # the function divides a partition of the parent into records
    UNION = "union"  # the partitions of all parents, in order
    GATHER = "gather"  # the function reads all partitions of the parent


class Stored(NamedTuple):
    """The partitions of a node, as the result of an earlier job."""

    root: str
    sizes: list[int]
    until: float  # when it may expire

    def fields(self) -> dict[str, Any]:
        """Returns the fields of a stage that reads it."""
        offsets = itertools.accumulate(self.sizes, initial=0)
        return {"inputs": [self.root], "pieces": [[[offset, size]] for offset, size in zip(offsets, self.sizes)]}


class Node:
    """One step of a lineage. Its function gets all elements of beside as a last argument."""

    def __init__(
        self,
        kind: Kind,
        site: str,
        parents: Sequence[Node],
        function: Callable[..., Any] | None,
        partitions: int | None = None,
        beside: Node | None = None,
    ) -> None:
        self.kind = kind
        self.site = site
        self.parents = parents
        self.beside = beside
        self.closure = None if function is None else _closures.capture(function, site)
        # If the lineage starts at files, only the node knows the exact number; see Runner.count_partitions.
        self.partitions: int = parents[0].partitions if partitions is None else partitions
        self.estimated: bool = kind in (Kind.NARROW, Kind.UNION) and any(parent.estimated for parent in parents)
        self.fields: dict[str, Any] = {}  # of a source's stage
        self.needs = _closures.Needs()  # of a source's data
        self.members: list[Node] = []  # of a union, however many nodes it takes to join them
        self.cached = False
        self.computed = False  # whether a job has run this shuffle
        self.counted: set[tuple[int, int]] = set()  # the tasks before this shuffle that have added to accumulators
        self._stored: Stored | None = None

    @property
    def stored(self) -> Stored | None:
        return self._stored if self._stored and time.time() < self._stored.until else None

    @stored.setter
    def stored(self, stored: Stored | None) -> None:
        self._stored = stored

    def inputs(self) -> list[Node]:
        return [*self.parents] if self.beside is None else [*self.parents, self.beside]


def source(site: str, fields: dict[str, Any], function: Any, partitions: int, estimated: bool = False) -> Node:
    node = Node(Kind.SOURCE, site, (), function, partitions)
    node.fields, node.estimated = fields, estimated
    return node


def union(site: str, nodes: Sequence[Node]) -> Node:
    while len(nodes) > _MAX_UNION:
        nodes = [union(site, nodes[i : i + _MAX_UNION]) for i in range(0, len(nodes), _MAX_UNION)]
    return Node(Kind.UNION, site, nodes, None, sum(node.partitions for node in nodes))


def ancestry(root: Node, stop: Callable[[Node], bool]) -> list[Node]:
    """Returns a node and its ancestors, each after its inputs. It omits the inputs of nodes for which stop is true."""
    order, seen, waiting = [], set(), [(root, False)]
    while waiting:  # a lineage can be deeper than Python's stack
        node, expanded = waiting.pop()
        if expanded:
            order.append(node)
        elif node not in seen:
            seen.add(node)
            waiting += [(node, True), *((parent, False) for parent in reversed([] if stop(node) else node.inputs()))]
    return order


def unstored(root: Node) -> list[Node]:
    """Returns the nodes that a job for root has to compute, each after its inputs."""
    return [node for node in ancestry(root, lambda node: node.stored is not None) if node.stored is None]


def width(roots: Sequence[Node]) -> int:
    """Returns the partitions of the distinct sources of some nodes, or the most to which a shuffle raised them."""
    nodes = {node for root in roots for node in ancestry(root, lambda node: False)}
    shuffles = (n.partitions for n in nodes if n.kind is Kind.SHUFFLE and n.partitions > n.parents[0].partitions)
    return max([sum(node.partitions for node in nodes if node.kind is Kind.SOURCE), *shuffles])


def varies(root: Node) -> bool:
    """Reports whether computing a node again may give other elements."""
    return any(node.closure is not None and node.closure.needs.varies for node in unstored(root))


def is_separable(root: Node) -> bool:
    """Reports whether each partition of a node can be computed without computing the others."""
    nodes = unstored(root)
    local = all(node.kind in (Kind.SOURCE, Kind.NARROW, Kind.UNION) and node.beside is None for node in nodes)
    return local and not any(node.cached and varies(node) for node in nodes)


def is_one_stage(node: Node) -> bool:
    """Reports whether a node is a chain of narrow steps from a source, or from one that will be stored."""
    while node.kind is not Kind.SOURCE and not node.cached and node.stored is None:
        if node.kind is not Kind.NARROW or len(node.inputs()) > 1:
            return False
        node = node.parents[0]
    return True


def worth_storing(root: Node) -> list[Node]:
    """Returns the nodes to store before a job for root, each after its inputs.

    These are the cached ones, and the latest shuffles that an earlier job has already run. A loop
    with an action in each round would otherwise repeat all earlier rounds. A shuffle whose rerun could
    differ is stored at once, so that all actions see the same elements, as they do in Spark.
    """
    repeated = set(ancestry(root, lambda node: node.stored is not None or node.computed))
    chosen = []
    unsettled: set[Node] = set()  # those that may vary even when the chosen ones are stored
    for node in unstored(root):
        varying = (node.closure is not None and node.closure.needs.varies) or not unsettled.isdisjoint(node.inputs())
        reused = node in repeated and (node.cached or node.computed)
        if reused or (varying and node.kind is Kind.SHUFFLE):
            chosen.append(node)
        elif varying:
            unsettled.add(node)
    return chosen
