"""Runs the tasks and actors of a program.

The program and its workers send their requests here as events, and one thread handles them all.
It feeds them to the scheduler, and carries out its decisions.
"""

from __future__ import annotations

import contextlib
import functools
import itertools
import weakref
from typing import Any

from .._caller.program import Settings
from .._client import progress
from .._graph.cluster import Cluster, Exit, Team
from .._graph.scheduler import MAX_MISSES
from .._graph.store import Store
from .._graph.tasks import PROGRAM, Input, Order, Report, Task
from .._pickling.unpickling import BUNDLE
from .._system.output import report
from .._wire.link import Respond
from ..errors import WorkerDiedError
from . import _worker
from ._groups import Actor, Call, Group
from ._messages import Output, Submission
from ._objects import Object, Objects
from ._refs import Sealed, failure, seal
from .exceptions import (
    ActorDiedError,
    ObjectLostError,
    RayError,
    TaskCancelledError,
    WorkerCrashedError,
    raised,
)

# A nested task runs before all tasks that are less deep, so that few of those wait at once.
_DEPTH = 1 << 48

# The most bytes of arguments that are kept to compute one chain of results again, and the cost of a task itself.
MAX_LINEAGE, _TASK_BYTES = 1 << 30, 2 << 10

_NOTHING = seal(None)[0]
_FREED = failure(ObjectLostError("the object has been freed, because its reference was pickled outside of a task"))
_CANCELED = failure(TaskCancelledError("the task was canceled"))


class Runtime:
    """settings apply to all workers, and workers limits those of each group. store holds the program's values."""

    def __init__(self, cluster: Cluster, store: Store, settings: Settings, workers: int) -> None:
        self._cluster, self._store, self._settings, self._workers = cluster, store, settings, workers
        self._scheduler = scheduler = cluster.scheduler
        self._objects = Objects(scheduler, store, self._unknown)
        scheduler.joined(PROGRAM)  # the default placement is for tasks whose step is their value
        self._promises = scheduler.new_placement()  # it has no workers
        self._groups: dict[Any, Group] = {}  # by their needs, or by the number of an actor
        self._teams: dict[Team, Group] = {}
        self._named: dict[str, Actor] = {}
        self._sent: dict[int, tuple[Task, Call]] = {}
        self._order = itertools.count()
        self._own_numbers = itertools.count(1 << 62)

    def run(self) -> None:
        """Handles events until the event stop. It then stops the workers, and fails all waits."""
        error: BaseException = RayError("shutdown has been called")
        try:
            while self._handle_events():
                self._dispatch()
        except BaseException as e:
            error = e
            raise
        finally:
            self._objects.fail_waits(error)
            for team in self._teams:
                team.session.close()

    def _handle_events(self) -> bool:
        for name, *args in self._cluster.take_events(None):
            if name == "stop":
                return False
            getattr(self, f"_on_{name}")(*args)
        return True

    def _dispatch(self) -> None:
        orders: dict[int, list[Order]] = {}
        while assignments := self._scheduler.assign():
            for worker, task, inputs in assignments:
                if worker == PROGRAM:
                    self._settle(task, task.step)
                    self._scheduler.finished(PROGRAM, task, 0, (), ())
                elif not self._scheduler.is_active(task):  # settling an earlier one has ended it
                    self._scheduler.stalled(worker, 0, [task])
                else:
                    orders.setdefault(worker, []).append(self._order_for(worker, task, inputs))
        self._objects.free()
        self._store.drop(self._cluster.send_releases())
        for worker, batch in orders.items():
            self._cluster.post(worker, "graph_run", batch)
        for group in list(self._groups.values()):
            if group.team is None and (group.birth if isinstance(group, Actor) else group.placement).queued:
                self._open(group)
            if group.team is None or isinstance(group, Actor):
                continue
            if not (group.team.members or group.placement.queued or group.done < group.submitted):
                self._close(group)  # its tasks were canceled, and its request for slots may hold up other work
            else:
                with contextlib.suppress(Exception):  # the session has ended, and an event says so
                    group.team.request_shifts()

    def _order_for(self, worker: int, task: Task, inputs: list[Input]) -> Order:
        call: Call = task.step
        assert call.group.team is not None
        files = call.group.team.program.files_version(idle=not self._sent)
        call.worker, self._sent[task.number] = worker, (task, call)
        values = {i.number: small for i in inputs if i.holder == PROGRAM and (small := self._objects.small(i.number))}
        return Order(task.number, inputs, 0, files + call.data, values)

    # Requests of the program and its workers.

    def _on_request(self, respond: Respond | None, process: int, changes: list[int], kind: str, args: Any) -> None:
        if changes:
            self._objects.count(process, changes)
        if kind != "nothing":
            getattr(self, f"_{kind}")(process, *args, *[respond] * (respond is not None))

    def _submit(self, process: int, submission: Submission) -> None:
        actor = self._groups.get(submission.actor)
        if submission.actor and not isinstance(actor, Actor):
            self._settle(self._add(process, submission.number, submission.returns)[0], _FREED)
        elif isinstance(actor, Actor):
            self._call_actor(process, actor, submission)
        else:
            key = submission.reserve, submission.here
            if key not in self._groups:
                self._groups[key] = Group(self._scheduler.new_placement(), submission)
            self._start(process, submission, self._groups[key], [])

    def _promise(self, process: int, number: int) -> None:
        task, _ = self._add(process, number, 1)
        task.placement, task.step = self._promises, process
        self._scheduler.want(task.result())

    def _fulfill(self, process: int, number: int, output: Output) -> None:
        task = self._objects[number].result.producer
        self._scheduler.settle(task, process if output.small is None else PROGRAM, {number: output.size})
        self._objects.produced(number, output)
        self._forget(task, f"it was put on {self._cluster.nodes.get(process)}")

    def _wait(self, process: int, ticket: int, numbers: list[int], count: int, values: bool, respond: Respond) -> None:
        self._objects.wait((process, ticket), numbers, count, values, respond)

    def _stop_waiting(self, process: int, ticket: int) -> None:
        self._objects.answer((process, ticket))

    def _lost(self, process: int, copies: list[tuple[int, int]]) -> None:
        self._scheduler.lost(copies)

    def _cancel(self, process: int, number: int, force: bool, recursive: bool) -> None:
        found = self._objects[number]
        tasks = [] if found.ready else [found.result.producer]
        for task in tasks:
            if not isinstance(call := task.step, Call) or not self._scheduler.is_active(task):
                continue
            tasks += call.children * recursive
            if call.worker is not None and isinstance(call.group, Actor):
                continue  # an interrupt could leave its state half changed
            if call.worker is not None:
                self._cluster.post(call.worker, "graph_recall")
                self._cluster.post(call.worker, "ray_cancel", task.number, force)
            self._settle(task, _CANCELED)

    def _create(
        self, process: int, creation: Submission, restarts: int, name: str, description: Any, respond: Respond
    ) -> None:
        if name in self._named:
            respond(True, False)
            return
        actor = Actor(creation, restarts)
        task, (handle,) = self._add(process, creation.number, 1)
        self._settle(task, _NOTHING)
        actor.handle = weakref.ref(handle, lambda _: self._cluster.events.put(("unused", creation.number)))
        actor.description, self._groups[creation.number] = description, actor
        actor.arguments = [self._objects[number] for number in creation.inputs + creation.contained]
        actor.creation = self._with_bundle(process, creation)[0]
        if name:
            self._named[name] = actor
        self._construct(actor)
        respond(True, True)

    def _find(self, process: int, name: str, respond: Respond) -> None:
        """Answers with the number and description of a named actor, to which the process then has a reference."""
        if (actor := self._named.get(name)) is None or actor.handle is None or actor.handle() is None:
            respond(True, None)
            return
        self._objects.count(process, [actor.creation.number])
        respond(True, (actor.creation.number, actor.description))

    def _kill(self, process: int, number: int, restart: bool) -> None:
        if isinstance(actor := self._groups.get(number), Actor):
            self._died(actor, "was stopped with kill", restart, warn=False)

    # Events of the workers.

    def _on_shift_began(self, team: Team, worker: int) -> None:
        if team in self._teams:
            team.on_shift.add(worker)
            self._scheduler.joined(worker, team.placement)

    def _on_shift_ended(self, team: Team, ok: bool, value: Any) -> None:
        if not team.end_shift(ok, value) and team in self._teams:
            self._broke(self._teams[team], value)

    def _on_ended(self, group: Group) -> None:
        if group.team is not None and group.team.session.error is not None:
            self._broke(group, group.team.session.error)

    def _on_finished(self, worker: int, done: Report, ok: bool, value: Any) -> None:
        if (sent := self._take(worker, done.number)) is None:
            return
        task, call = sent
        group = call.group
        assert group.team is not None
        group.team.abandoned = 0
        seconds, outputs = value if ok else (0.0, [_output(failure(raised(call.name, value)))] * len(task.outputs))
        if not self._scheduler.is_active(task):  # it has been canceled
            self._scheduler.finished(worker, task, seconds, (), done.copies)
            self._cluster.post(worker, "graph_release", list(task.outputs))
            return
        kept = {number for number in task.outputs if self._scheduler.holders(number)}  # from an earlier run
        self._scheduler.finished(worker, task, seconds, (), done.copies)
        group.done += 1
        holder = call.objects[-1] if isinstance(group, Actor) and call.objects else None  # it outlives its handles
        for number, output in zip(task.outputs, outputs):
            if number not in kept:
                self._scheduler.settle(task, worker if output.small is None else PROGRAM, {number: output.size})
                self._objects.produced(number, output, holder if output.small is None else None)
            elif worker not in self._scheduler.holders(number):
                self._cluster.post(worker, "graph_release", [number])
        if isinstance(group, Actor) and task.placement is group.birth:
            self._born(group, worker, outputs[0].small)
        if all(output.small for output in outputs) or isinstance(group, Actor) or not call.retries:
            self._forget(task, f"{call.name}() on {self._cluster.nodes[worker]} made it, and cannot run again")
        else:
            self._keep_lineage(task, call)

    def _on_stalled(self, worker: int, seconds: float, returned: list[int]) -> None:
        if self._scheduler.has_joined(worker):
            self._scheduler.stalled(worker, seconds, [s[0] for n in returned if (s := self._take(worker, n))])

    def _on_waiting(self, worker: int, number: int, waiting: bool) -> None:
        if (sent := self._sent.get(number)) is not None and sent[1].worker == worker:
            sent[1].group.placement.wait(worker, sent[0], waiting)

    def _on_missed(self, worker: int, number: int, inputs: list[Input]) -> None:
        if (sent := self._take(worker, number)) is not None and self._scheduler.missed(worker, sent[0], inputs):
            text = f"{sent[1].name}() could not fetch its arguments {MAX_MISSES} times: see meshnode doctor"
            self._settle(sent[0], failure(ObjectLostError(text)))

    def _on_left(self, team: Team, worker: int, end: Exit) -> None:
        if (group := self._teams.get(team)) is None:
            return
        how = f"on {end.node} {end.how}\n{end.log}".strip()
        if isinstance(group, Actor):
            self._died(group, how, True)
            return
        for task, call in self._remove(team, worker, end.status is None):
            self._retry(task, call, WorkerCrashedError(f"{call.name}() has no retries left, and its worker {how}"))

    def _on_unused(self, number: int) -> None:
        self._kill(PROGRAM, number, False)
        del self._groups[number]

    # Tasks.

    def _add(self, process: int | None, number: int, returns: int) -> tuple[Task, list[Object]]:
        task = Task(range(number, number + returns), (), next(self._order), "")
        return task, [self._objects.add(task.result(index), process) for index in range(returns)]

    def _start(self, process: int | None, submission: Submission, group: Group, gates: list[Object]) -> Task:
        task, _ = self._add(process, submission.number, submission.returns)
        inputs = [self._objects[number] for number in submission.inputs] + gates
        needed = inputs + [self._objects[number] for number in submission.contained]
        needed += [self._objects[submission.actor]] if submission.actor else []
        submission, parent = self._with_bundle(process, submission)
        call = task.step = Call(submission, group, needed, parent)
        task.inputs, task.group = tuple(found.result for found in inputs), submission.name
        task.placement = group.placement if submission.actor or not isinstance(group, Actor) else group.birth
        if not isinstance(group, Actor):
            task.priority -= call.depth * _DEPTH
        if parent is not None and not isinstance(parent.group, Actor):
            parent.children.append(task)
        group.submitted += 1
        self._scheduler.want(task.result())
        return task

    def _with_bundle(self, process: int | None, submission: Submission) -> tuple[Submission, Call | None]:
        """Gives a worker's submission the version of the program that its parent has."""
        if not process:
            return submission, None
        if (sent := self._sent.get(submission.parent)) is None:
            return submission._replace(data=BUNDLE.pack(0) + submission.data), None
        return submission._replace(data=sent[1].data[: BUNDLE.size] + submission.data, held=sent[1].held), sent[1]

    def _take(self, worker: int, number: int) -> tuple[Task, Call] | None:
        """Returns a task that a worker reports, unless that worker has been stopped meanwhile."""
        if (sent := self._sent.get(number)) is None or sent[1].worker != worker:
            return None
        sent[1].worker = None
        return self._sent.pop(number)

    def _settle(self, task: Task, value: Sealed) -> None:
        """Gives a value to those outputs of a task that have none."""
        numbers = [number for number in task.outputs if not self._scheduler.holders(number)]
        self._scheduler.settle(task, PROGRAM, dict.fromkeys(numbers, value.size))
        for number in numbers:
            self._objects.produced(number, _output(value))
        if isinstance(task.step, Call):
            task.step.group.done += 1
        self._forget(task, "its task has failed")

    def _retry(self, task: Task, call: Call, error: RayError) -> None:
        if call.retries:
            call.retries -= 1
        elif self._scheduler.is_active(task):
            self._settle(task, failure(error))

    def _forget(self, task: Task, why: str) -> None:
        """Drops what a task needs to run again. Losing one of its results then makes that an error."""
        is_safe = all(holders in ([], [PROGRAM]) for holders in map(self._scheduler.holders, task.outputs))
        task.inputs, task.placement = (), None
        task.step = _FREED if is_safe else failure(ObjectLostError(f"an object was lost with its worker: {why}"))
        for number in task.outputs:
            if (found := self._objects.get(number)) is not None:
                found.durable = True

    def _keep_lineage(self, task: Task, call: Call) -> None:
        """Lets go of the inputs that can be computed again, as this task now can."""
        inputs = {result.number for result in task.inputs}
        call.objects = [found for found in call.objects if found.durable or found.result.number not in inputs]
        call.children = []
        earlier = [step for result in task.inputs if isinstance(step := result.producer.step, Call)]
        added = set(call.objects).difference(*(step.objects for step in earlier))
        call.lineage = max((step.lineage for step in earlier), default=0) + sum(found.size for found in added)
        call.lineage += _TASK_BYTES + call.size
        if earlier and call.lineage > MAX_LINEAGE:
            self._forget(task, f"the tasks before {call.name}() had more than {MAX_LINEAGE >> 20} MiB of arguments")
            return
        for number in task.outputs:
            if (found := self._objects.get(number)) is not None:
                found.durable = any(found.contained)

    def _unknown(self, number: int) -> Object:
        task, (found,) = self._add(None, number, 1)
        self._settle(task, _FREED)
        return found

    # Actors.

    def _call_actor(self, process: int, actor: Actor, submission: Submission) -> None:
        if actor.death is not None:
            self._settle(self._add(process, submission.number, submission.returns)[0], actor.death)
            return
        earlier = [gate] if (gate := actor.gates.pop(process, None)) and not gate.ready else []
        task = self._start(process, submission, actor, earlier)
        if all(self._objects.small(number) for number in submission.inputs):
            actor.gates.update((process, gate) for gate in earlier)
            return
        opener, (actor.gates[process],) = self._add(None, next(self._own_numbers), 1)
        opener.inputs, opener.step = (task.result(), *(gate.result for gate in earlier)), _NOTHING
        self._scheduler.want(opener.result())

    def _construct(self, actor: Actor) -> None:
        self._start(None, actor.creation._replace(number=next(self._own_numbers), retries=0), actor, [])

    def _born(self, actor: Actor, worker: int, outcome: Sealed | None) -> None:
        try:
            assert outcome is not None
            outcome.load()
        except Exception as e:
            self._died(actor, f"could not be created: {e}", False, warn=False)
            return
        self._scheduler.joined(worker, actor.placement)
        if not actor.restarts:
            actor.arguments, actor.creation = [], actor.creation._replace(data=b"", held=None)

    def _died(self, actor: Actor, how: str, may_restart: bool, warn: bool = True) -> None:
        if actor.death is not None:
            return
        error = ActorDiedError(f"the actor {actor.creation.name} {how}")
        restarts = may_restart and actor.restarts != 0
        for task, call in self._close(actor):
            self._retry(task, call, error)
        if not restarts:
            actor.death, actor.arguments = failure(error), []
            self._named = {name: other for name, other in self._named.items() if other is not actor}
        for task in self._scheduler.active_in(actor.birth) + ([] if restarts else self._active(actor)):
            self._settle(task, failure(error))
        if restarts:
            actor.restarts -= 1
            self._construct(actor)
        if warn:
            report(f"warning: {str(error).splitlines()[0]}{'; it restarts, with a new state' * restarts}")

    # Workers.

    def _active(self, group: Group) -> list[Task]:
        return self._scheduler.active_in(group.placement)

    def _open(self, group: Group) -> None:
        ended = functools.partial(self._cluster.events.put, ("ended", group))
        settings = self._settings._replace(reserve=group.reserve, on_end=ended)
        options = {"here": group.here, "slots": self._workers}
        try:
            if isinstance(group, Actor):
                name = f"actor {group.creation.name} of {progress.program_name()}"
                settings = settings._replace(
                    process=group.reserve.get("cores") != 1, name=name
                )  # a process waits for no slot
                serve = functools.partial(
                    _worker.serve_actor, bool(group.reserve.keys() - {"labels", "nodes", "network"})
                )
                team = Team(self._cluster, group.birth, settings, serve, 1, **options)
                team.call()
            else:
                team = Team(self._cluster, group.placement, settings, _worker.shift, self._workers, **options)
        except Exception as e:
            self._broke(group, e)
            self._cluster.events.put(("request", None, PROGRAM, [], "nothing", ()))  # others may depend on its tasks
            return
        group.team, self._teams[team] = team, group
        progress.report(functools.partial(group.counts, team), team.session.send_progress, team.session.ended)

    def _broke(self, group: Group, error: BaseException) -> None:
        """Fails the tasks of a group whose session cannot run them. A later task opens a new one."""
        if isinstance(group, Actor):
            self._died(group, f"cannot run: {error}", isinstance(error, WorkerDiedError), bool(group.team))
            return
        self._close(group)
        for task in self._active(group):
            self._settle(task, failure(RayError(f"cannot run {task.step.name}(): {error}")))

    def _close(self, group: Group) -> list[tuple[Task, Call]]:
        """Stops a group's workers, and returns the tasks that they may have started."""
        team, group.team = group.team, None
        if team is None:
            return []
        del self._teams[team]
        team.session.close()
        return [sent for worker in list(team.members) for sent in self._remove(team, worker, True)]

    def _remove(self, team: Team, worker: int, silent: bool) -> list[tuple[Task, Call]]:
        """Returns the tasks that a worker may have started. With silent, its last reports may be missing."""
        team.members.discard(worker)
        team.on_shift.discard(worker)
        started = set(self._scheduler.started(worker))
        numbers = [number for number, (_, call) in self._sent.items() if call.worker == worker]
        taken = [sent for number in numbers if (sent := self._take(worker, number))]
        self._scheduler.left(worker, False)
        self._objects.forget(worker)
        for task in self._scheduler.active_in(self._promises):
            if task.step == worker:
                self._settle(task, failure(ObjectLostError("the worker that was to provide an object has exited")))
        return [sent for sent in taken if silent or sent[0] in started]


def _output(value: Sealed) -> Output:
    return Output(value, value.size, [])
