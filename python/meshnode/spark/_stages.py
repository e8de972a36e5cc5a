"""Compiles a lineage to the stages of one job.

Narrow nodes are fused into the stage that produces their input. A shuffle ends a stage. So does a
node that the next stage can only read from stored results, such as a parent of a union.
"""

from __future__ import annotations

from collections.abc import Container
from typing import Any, Callable, NamedTuple

from . import _batches, _closures, _plan, _program
from ._plan import Kind, Node
from ._program import Call, Expression, Read

# A job has at most 256 stages. This budget for the cost of its nodes leaves room for those that the mesh adds.
_BUDGET = 180

# A task reads at most this many stages, each of which may have 512 shuffle files.
_MAX_FUSED = 7

# The most narrow nodes in a row. Compiling, pickling and running them is recursive.
_MAX_CHAIN = 64

# The mesh merges the files of a shuffle with more tasks than this, in up to three more stages.
_MAX_FAN_IN = 512


class _Open(NamedTuple):
    """A stage to which more nodes can be fused."""

    fields: dict[str, Any]  # the kind, and the inputs or the names in from
    expression: Expression
    beside: tuple[str, ...] = ()


class Compiler:
    def __init__(self) -> None:
        self.specs: list[dict[str, Any]] = []
        self.stages: dict[str, _program.Stage] = {}
        self.needs = _closures.Needs()
        # For each stage that leads to a shuffle: the nearest one, and the node that the stage computes.
        self.shuffles: dict[str, tuple[Node, Node]] = {}
        self._enclosing: list[Node] = []  # the shuffles that are being compiled
        self.reused: list[Node] = []  # the stored nodes that the job reads
        self._names: dict[tuple[Node, bool | range], str] = {}  # by node, and whether it is a shuffle's or partial
        self._only: range | None = None  # the wanted partitions of the node that is being compiled
        self._encode = self.needs.dumps(_batches.encode)

    def finish(self, node: Node, site: str, write: Callable[..., Any], only: Container[int] | None) -> None:
        """Adds the last stage. write converts the elements of a partition to bytes."""
        self._only = only if isinstance(only, range) else None
        for earlier in _plan.unstored(node):  # in order, because recursion through all of them would be too deep
            if earlier.kind is Kind.SHUFFLE:
                self._shuffle(earlier)
        stage = self._compute(node) if node.stored is None else self._open(node)
        self._add(stage._replace(expression=Call(self.needs.dumps(write), (stage.expression,))), site, only=only)

    def _open(self, node: Node) -> _Open:
        if node.stored is not None:
            self.reused.append(node)
            return _Open(node.stored.fields(), Read(0))
        if node.cached and self._only is None:
            return _Open({"kind": "zip", "from": [self._store(node)]}, Read(0))
        return self._compute(node)

    def _compute(self, node: Node) -> _Open:
        if node.kind is Kind.SOURCE:
            self.needs.update(node.needs)
            return self._apply(node, [_Open(node.fields, Read(0))])
        if node.kind is Kind.SHUFFLE:
            return _Open({"kind": "reduce", "from": [self._shuffle(node)]}, Read(0))
        if node.kind is Kind.NARROW:
            return self._apply(node, self._side_by_side(node))
        names, only, start = [], self._only, 0
        for parent in node.parents:
            self._only = None if only is None else range(only.start - start, only.stop - start)
            names.append(self._store(parent))
            start += parent.partitions
        self._only = only
        width = -1 if node.kind is Kind.GATHER else 1
        return self._apply(node, [_Open({"kind": "map", "from": names, "width": width}, Read(0))])

    def _side_by_side(self, node: Node) -> list[_Open]:
        """Opens a node's parents so that one task can read them all."""
        if len(node.parents) == 1:
            return [self._open(node.parents[0])]
        if len(node.parents) <= _MAX_FUSED and all(_is_shuffled(parent) for parent in node.parents):
            return [self._open(parent) for parent in node.parents]
        return [_Open({"kind": "zip", "from": [self._store(parent)]}, Read(0)) for parent in node.parents]

    def _apply(self, node: Node, inputs: list[_Open]) -> _Open:
        """Fuses a node's function to its inputs. If there are several, each reads one stage and nothing beside it."""
        if node.closure is None:
            return inputs[0]
        self.needs.update(node.closure.needs)
        fields, beside = inputs[0].fields, inputs[0].beside
        arguments = [_renumbered(stage.expression, number) for number, stage in enumerate(inputs)]
        if len(inputs) > 1:
            fields = {**fields, "from": [stage.fields["from"][0] for stage in inputs]}
        if node.beside is not None:
            arguments.append(Read(len(beside), beside=True))
            beside += (self._store(node.beside),)
        return _Open(fields, Call(node.closure.data, tuple(arguments)), beside)

    def _store(self, node: Node) -> str:
        """Returns the name of a stage whose results are the node's partitions."""
        key = node, False if self._only is None else self._only
        if key not in self._names:
            stage = self._compute(node) if node.stored is None else self._open(node)
            copies = stage.expression == Read(0) and node.kind is not Kind.SHUFFLE  # the batches are reused as they are
            encoded = stage._replace(expression=Call(self._encode, (stage.expression,)))
            name = self._names[key] = self._add(stage if copies else encoded, node.site, self._only, not copies)
            if self._enclosing:
                self.shuffles[name] = self._enclosing[-1], node
        return self._names[key]

    def _shuffle(self, node: Node) -> str:
        """Returns the name of a shuffle's map stage."""
        if (node, True) not in self._names:
            self._enclosing.append(node)
            stage = self._apply(node, [self._open(node.parents[0])])
            name = self._names[node, True] = self._add(stage, node.site)
            self.specs[-1].update(partitions=node.partitions, by="index")
            self.shuffles[name] = self._enclosing.pop(), node
        return self._names[node, True]

    def _add(self, stage: _Open, site: str, only: Container[int] | None = None, runs: bool = True) -> str:
        name = f"{len(self.specs):02}-{site.partition(' ')[0].strip('_<>')}"
        self.specs.append({"name": name, **stage.fields, "beside": stage.beside, "pairs": True})
        if runs:
            self.stages[name] = _program.Stage(stage.expression, site, only)
        return name


def overflow(root: Node) -> Node | None:
    """Returns a node to store first if root needs too many stages for one job, and otherwise None."""
    spent, last = 0, None
    chains: dict[Node, int] = {}  # the number of narrow nodes in a row that end at each
    for node in _plan.unstored(root):
        if node.kind is Kind.NARROW:
            longest = max(node.parents, key=lambda parent: chains.get(parent, 0))
            chains[node] = chains.get(longest, 0) + 1
            if chains[node] > _MAX_CHAIN:
                return longest
        spent += _cost(node)
        if spent > _BUDGET and last is not None:
            return last
        if _cost(node):
            last = node
    return None


def _cost(node: Node) -> int:
    """Returns the most stages that a node adds to a job."""
    cost = node.cached + (node.beside is not None)
    if node.kind is Kind.SHUFFLE:
        return cost + (4 if node.parents[0].partitions > _MAX_FAN_IN // 2 else 1)
    if node.kind is Kind.NARROW and len(node.parents) == 1:
        return cost
    return cost + len(node.parents)


def _is_shuffled(node: Node) -> bool:
    """Reports whether a task can compute a node from one shuffle alone."""
    while node.stored is None and not node.cached:
        if node.kind is not Kind.NARROW or len(node.parents) > 1 or node.beside is not None:
            return node.kind is Kind.SHUFFLE
        node = node.parents[0]
    return False


def _renumbered(expression: Expression, number: int) -> Expression:
    """Makes an expression with one input read the input with a number instead."""
    if number == 0:
        return expression
    if isinstance(expression, Read):
        return Read(number)
    return Call(expression.function, tuple(_renumbered(argument, number) for argument in expression.arguments))
