"""The tasks of a runtime, from their submission until no result can need them again."""

from __future__ import annotations

import itertools

from .._graph.scheduler import Scheduler
from .._graph.store import Store
from .._graph.tasks import PROGRAM, Task
from .._pickling.unpickling import BUNDLE
from ._groups import Actor, Call, Group
from ._messages import Output, Submission
from ._objects import Object, Objects
from ._refs import Sealed, failure, seal
from .exceptions import (
    ObjectLostError,
    RayError,
)

# A nested task runs before all tasks that are less deep, so that few of those wait at once.
_DEPTH = 1 << 48

# The most bytes of arguments that are kept to compute one chain of results again, and the cost of a task itself.
MAX_LINEAGE, _TASK_BYTES = 1 << 30, 2 << 10

NOTHING = seal(None)[0]
FREED = failure(ObjectLostError("the object has been freed, because its reference was pickled outside of a task"))


class Tasks:
    """Enters tasks and their objects into the scheduler's graph. Only the runtime's thread uses it."""

    def __init__(self, scheduler: Scheduler, store: Store) -> None:
        self._scheduler = scheduler
        self.objects = Objects(scheduler, store, self._unknown)
        scheduler.joined(PROGRAM)  # the default placement is for tasks whose step is their value
        self.promises = scheduler.new_placement()  # it has no workers
        self.sent: dict[int, tuple[Task, Call]] = {}  # those that workers have, by number
        self._order = itertools.count()

    def add(self, process: int | None, number: int, returns: int, name: str = "") -> tuple[Task, list[Object]]:
        """name is that of the user's function, if the task calls one."""
        task = Task(range(number, number + returns), (), next(self._order), name)
        return task, [self.objects.add(task.result(index), process) for index in range(returns)]

    def refuse(self, process: int, submission: Submission, error: Sealed) -> None:
        task, _ = self.add(process, submission.number, submission.returns, submission.name)
        self.settle(task, error)

    def start(self, process: int | None, submission: Submission, group: Group, gates: list[Object]) -> Task:
        is_constructor = isinstance(group, Actor) and not submission.actor  # Actors reports its failure
        task, _ = self.add(process, submission.number, submission.returns, "" if is_constructor else submission.name)
        inputs = [self.objects[number] for number in submission.inputs] + gates
        needed = inputs + [self.objects[number] for number in submission.contained]
        needed += [self.objects[submission.actor]] if submission.actor else []
        submission, parent = self.with_bundle(process, submission)
        call = task.step = Call(submission, group, needed, parent)
        task.inputs = tuple(found.result for found in inputs)
        task.placement = group.placement if submission.actor or not isinstance(group, Actor) else group.birth
        if not isinstance(group, Actor):
            task.priority -= call.depth * _DEPTH
        if parent is not None and not isinstance(parent.group, Actor):
            parent.children.append(task)
        group.submitted += 1
        self._scheduler.want(task.result())
        return task

    def take(self, worker: int, number: int) -> tuple[Task, Call] | None:
        """Returns a task that a worker reports, unless that worker has been stopped meanwhile."""
        if (sent := self.sent.get(number)) is None or sent[1].worker != worker:
            return None
        sent[1].worker = None
        return self.sent.pop(number)

    def promised_by(self, process: int) -> list[Task]:
        """Returns the tasks whose values a process has yet to provide."""
        return [task for task in self._scheduler.active_in(self.promises) if task.step == process]

    def unanswered(self) -> int:
        """Returns the number of calls that durable actors have yet to answer."""
        return sum(1 for task in self._scheduler.active_in(self.promises) if task.group)

    def settle(self, task: Task, value: Sealed) -> None:
        """Gives a value to those outputs of a task that have none."""
        numbers = [number for number in task.outputs if not self._scheduler.holders(number)]
        self._scheduler.settle(task, PROGRAM, dict.fromkeys(numbers, value.size))
        for number in numbers:
            self.objects.produced(number, output_of(value), task.group)
        if isinstance(task.step, Call):
            task.step.group.done += 1
        self.forget(task, "its task has failed")

    def retry(self, task: Task, call: Call, error: RayError) -> None:
        if call.retries:
            call.retries -= 1
        elif self._scheduler.is_active(task):
            self.settle(task, failure(error))

    def forget(self, task: Task, why: str) -> None:
        """Drops what a task needs to run again. Losing one of its results then makes that an error."""
        is_safe = all(holders in ([], [PROGRAM]) for holders in map(self._scheduler.holders, task.outputs))
        task.inputs, task.placement = (), None
        task.step = FREED if is_safe else failure(ObjectLostError(f"an object was lost with its worker: {why}"))
        for number in task.outputs:
            if (found := self.objects.get(number)) is not None:
                found.durable = True

    def keep_lineage(self, task: Task, call: Call) -> None:
        """Lets go of the inputs that can be computed again, as this task now can."""
        inputs = {result.number for result in task.inputs}
        call.objects = [found for found in call.objects if found.durable or found.result.number not in inputs]
        call.children = []
        earlier = [step for result in task.inputs if isinstance(step := result.producer.step, Call)]
        added = set(call.objects).difference(*(step.objects for step in earlier))
        call.lineage = max((step.lineage for step in earlier), default=0) + sum(found.size for found in added)
        call.lineage += _TASK_BYTES + call.size
        if earlier and call.lineage > MAX_LINEAGE:
            self.forget(task, f"the tasks before {call.name}() had more than {MAX_LINEAGE >> 20} MiB of arguments")
            return
        for number in task.outputs:
            if (found := self.objects.get(number)) is not None:
                found.durable = any(found.contained)

    def with_bundle(self, process: int | None, submission: Submission) -> tuple[Submission, Call | None]:
        """Gives a worker's submission the version of the program that its parent has."""
        if not process:
            return submission, None
        if (sent := self.sent.get(submission.parent)) is None:
            return submission._replace(data=BUNDLE.pack(0) + submission.data), None
        return submission._replace(data=sent[1].data[: BUNDLE.size] + submission.data, held=sent[1].held), sent[1]

    def _unknown(self, number: int) -> Object:
        task, (found,) = self.add(None, number, 1)
        self.settle(task, FREED)
        return found


def output_of(value: Sealed) -> Output:
    return Output(value, value.size, [])
