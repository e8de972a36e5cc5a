"""The core of an RDD: its lineage, its partitions and its cache."""

from __future__ import annotations

import functools
import itertools
import operator
from collections.abc import Container, Sequence
from typing import TYPE_CHECKING, Any, Callable, Generic, NamedTuple, NoReturn, TypeVar, cast

from .._client import api
from . import _batches, _closures, _plan, _steps
from ._plan import Kind, Node
from ._runner import Action
from .job import Finish, Job
from .storagelevel import StorageLevel

if TYPE_CHECKING:
    from .context import SparkContext
    from .rdd import RDD

T = TypeVar("T")
U = TypeVar("U")

_ids = itertools.count()


class Partitioner(NamedTuple):
    """Says that each pair is in partition partitionFunc(key) % numPartitions."""

    numPartitions: int
    partitionFunc: Callable[[Any], int]


def check_count(count: int, limit: int = _plan.MAX_PARTITIONS) -> int:
    count = int(count) if isinstance(count, float) else operator.index(count)
    if not 1 <= count <= limit:
        raise ValueError(f"the number of partitions must be from 1 to {limit:,}, not {count}")
    return count


class Lineage(Generic[T]):
    """An RDD is a node of a plan, or a narrow step after another RDD.

    Steps stay unpickled until a shuffle, a cache or an action needs them as a node. PySpark pickles
    functions at the same moments, so they see the same values of a loop's variables.
    """

    def __init__(
        self,
        ctx: SparkContext,
        origin: Node | Lineage[Any],
        step: _steps.Step | None = None,
        partitioner: Partitioner | None = None,
    ) -> None:
        self.ctx = ctx
        self.partitioner = partitioner
        self._node = origin if isinstance(origin, Node) else None
        self._parent = None if isinstance(origin, Node) else origin
        self._step = step
        self._site = _closures.call_site()
        self._id = next(_ids)
        self._name: str | None = None
        self._level = StorageLevel.NONE
        self.is_checkpointed = False

    def __repr__(self) -> str:
        return f"{self._name + ' ' if self._name else ''}RDD[{self._id}] from {self._site}"

    def __reduce__(self) -> NoReturn:
        raise TypeError("a task cannot use an RDD: join it, or collect it and broadcast the result")

    @property
    def context(self) -> SparkContext:
        return self.ctx

    @property
    def is_cached(self) -> bool:
        return self._level != StorageLevel.NONE

    def id(self) -> int:
        return self._id

    def name(self) -> str | None:
        return self._name

    def setName(self, name: str) -> RDD[T]:
        self._name = name
        return cast("RDD[T]", self)

    def getNumPartitions(self) -> int:
        """Returns the number of partitions, which is the number of tasks that compute this RDD."""
        return self.ctx.runner.count_partitions(self._pending()[0])

    def toDebugString(self) -> bytes:
        """Describes the steps that compute this RDD, a line for each."""
        nodes = reversed(_plan.ancestry(self._to_node(), lambda node: node.stored is not None))
        lines = (f"({n.partitions}) {n.kind.value}: {n.site}{' [stored]' if n.stored else ''}" for n in nodes)
        return "\n".join(lines).encode()

    def cache(self) -> RDD[T]:
        """Is persist with the default level."""
        return self.persist()

    def persist(self, storageLevel: StorageLevel = StorageLevel.MEMORY_ONLY) -> RDD[T]:
        """Makes the next action store all partitions, from where later actions read them."""
        self._level = storageLevel
        self._to_node().cached = self.is_cached or self.is_checkpointed
        if self.is_cached:
            self._fix()
        return cast("RDD[T]", self)

    def unpersist(self, blocking: bool = False) -> RDD[T]:
        """Makes later actions compute this RDD again. It frees no disk space at once."""
        if self.is_cached and not self.is_checkpointed:
            self._to_node().stored = None
        return self.persist(StorageLevel.NONE)

    def getStorageLevel(self) -> StorageLevel:
        return self._level

    def checkpoint(self) -> None:
        """Is like cache. A stored RDD has several copies, and later jobs do not depend on its lineage."""
        self.is_checkpointed = self._to_node().cached = True
        self._fix()

    def isCheckpointed(self) -> bool:
        """Reports whether an action has stored this RDD since checkpoint was called."""
        return self.is_checkpointed and self._to_node().stored is not None

    localCheckpoint = checkpoint

    def isLocallyCheckpointed(self) -> bool:
        return self.is_checkpointed

    def getCheckpointFile(self) -> str | None:
        """Returns the CID of the stored partitions."""
        stored = self._to_node().stored
        return stored.root if stored and self.is_checkpointed else None

    def cleanShuffleDependencies(self, blocking: bool = False) -> None:
        """Does nothing: the files of a shuffle are released when its job ends."""

    def run(
        self,
        finish: Finish | None = None,
        write: Callable[..., Any] = _batches.encode,
        only: Container[int] | None = None,
    ) -> Job:
        """Computes this RDD, and returns the finished job. It is not part of PySpark's interface."""
        return self.ctx.runner.run(self._to_node(), Action(_closures.call_site(), finish, write, only))

    def concatenated(self, others: Sequence[Lineage[T]]) -> RDD[T]:
        """Returns the union of this RDD and others. It is not part of PySpark's interface."""
        everyone = [self, *others]
        if self.partitioner is not None and [rdd.partitioner for rdd in others] == [self.partitioner]:
            return self._zipped(everyone, itertools.chain, self.partitioner)
        nodes = []
        for node in (rdd._to_node() for rdd in everyone):  # a loop of unions must not copy its data in every round
            nodes += node.members if node.members and not node.cached and node.stored is None else [node]
        union = _plan.union(_closures.call_site(), nodes)
        union.members = nodes
        return self._new(union)

    def _act(self, finish: Callable[[Job], U], write: Callable[..., Any] = _batches.encode) -> U:
        """Runs an action. finish must be picklable, so that another program can attach to the job."""
        job = self.run(finish, write)
        with api.at(job.folder):
            return finish(job)

    def _new(self, node: Node, partitioner: Partitioner | None = None) -> RDD[Any]:
        return cast("RDD[Any]", type(self)(self.ctx, node, None, partitioner))

    def _then(self, step: Callable[..., Any], *arguments: Any, keeps_keys: bool = False) -> RDD[Any]:
        """Returns an RDD whose partitions are step(*arguments, partition)."""
        bound = functools.partial(step, *arguments)
        return cast("RDD[Any]", type(self)(self.ctx, self, bound, self.partitioner if keeps_keys else None))

    def _shuffled(
        self, divide: Callable[..., Any], count: int, partitioner: Partitioner | None = None, beside: Node | None = None
    ) -> RDD[Any]:
        return self._new(
            Node(Kind.SHUFFLE, _closures.call_site(), [self._to_node()], divide, count, beside), partitioner
        )

    def _zipped(
        self, rdds: Sequence[Lineage[Any]], function: Callable[..., Any], partitioner: Partitioner | None = None
    ) -> RDD[Any]:
        """Returns an RDD whose partitions are a function of the same partition of several RDDs."""
        return self._new(
            Node(Kind.NARROW, _closures.call_site(), [rdd._to_node() for rdd in rdds], function), partitioner
        )

    def _estimate(self) -> int:
        """Returns the number of partitions without asking the node. For files, it may be slightly off."""
        return self._pending()[0].partitions

    def _fix(self) -> None:
        """Makes later RDDs start from this one's node, so that its functions keep their variables after unpersist."""
        self._parent = self._step = None

    def _pending(self) -> tuple[Node, list[_steps.Step]]:
        """Returns the nearest node that this RDD must start from, and the steps after it."""
        rdd: Lineage[Any] = self
        later = []
        while rdd._parent is not None and rdd._step is not None:
            later.append(rdd._step)
            rdd = rdd._parent
        assert rdd._node is not None
        return rdd._node, later[::-1]

    def _to_node(self) -> Node:
        start, later = self._pending()
        if self._node is None or (later and self._node.parents[0] is not start):  # an ancestor has been cached since
            self._node = Node(Kind.NARROW, self._site, [start], functools.partial(_steps.fused, later))
        return self._node
