"""The life of a runtime's actors: their construction, the order of their calls, and their restarts."""

from __future__ import annotations

import itertools

from .._graph.scheduler import Scheduler
from .._system.output import report
from ._groups import Actor
from ._messages import Submission
from ._pools import WorkerPools
from ._refs import Sealed, failure
from ._tasks import NOTHING, Tasks
from .exceptions import ActorDiedError


class Actors:
    """Turns what happens to an actor into tasks. Only the runtime's thread uses it."""

    def __init__(self, scheduler: Scheduler, tasks: Tasks, pools: WorkerPools) -> None:
        self._scheduler, self._tasks, self._pools = scheduler, tasks, pools
        self.named: dict[str, Actor] = {}
        self._own_numbers = itertools.count(1 << 62)

    def call(self, process: int, actor: Actor, submission: Submission) -> None:
        if actor.death is not None:
            self._tasks.refuse(process, submission, actor.death)
            return
        earlier = [gate] if (gate := actor.gates.pop(process, None)) and not gate.ready else []
        task = self._tasks.start(process, submission, actor, earlier)
        if all(self._tasks.objects.small(number) for number in submission.inputs):
            actor.gates.update((process, gate) for gate in earlier)
            return
        opener, (actor.gates[process],) = self._tasks.add(None, next(self._own_numbers), 1)
        opener.inputs, opener.step = (task.result(), *(gate.result for gate in earlier)), NOTHING
        self._scheduler.want(opener.result())

    def construct(self, actor: Actor) -> None:
        self._tasks.start(None, actor.creation._replace(number=next(self._own_numbers), retries=0), actor, [])

    def born(self, actor: Actor, worker: int, outcome: Sealed | None) -> None:
        try:
            assert outcome is not None
            outcome.load()
        except Exception as e:
            self.died(actor, f"could not be created: {e}", False, warn=False)
            report(f"warning: the actor {actor.creation.name} could not be created: {str(e).rstrip()}")
            return
        self._scheduler.joined(worker, actor.placement)
        if not actor.restarts:
            actor.arguments, actor.creation = [], actor.creation._replace(data=b"", held=None)

    def died(self, actor: Actor, how: str, may_restart: bool, warn: bool = True) -> None:
        if actor.death is not None:
            return
        error = ActorDiedError(f"the actor {actor.creation.name} {how}")
        restarts = may_restart and actor.restarts != 0
        for task, call in self._pools.close(actor):
            self._tasks.retry(task, call, error)
        if not restarts:
            actor.death, actor.arguments = failure(error), []
            self.named = {name: other for name, other in self.named.items() if other is not actor}
        calls = [] if restarts else self._scheduler.active_in(actor.placement)
        for task in self._scheduler.active_in(actor.birth) + calls:
            self._tasks.settle(task, failure(error))
        if restarts:
            actor.restarts -= 1
            self.construct(actor)
        if warn:
            report(f"warning: {str(error).splitlines()[0]}{'; it restarts, with a new state' * restarts}")
