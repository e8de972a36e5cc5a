"""Runs the tasks and actors of a program.

The program and its workers send their requests here as events, and one thread handles them all.
It feeds them to the scheduler, and carries out its decisions.
"""

from __future__ import annotations

import contextlib
import weakref
from typing import Any, Callable

from .._caller.program import Settings
from .._graph.cluster import Cluster, Exit, WorkerPool
from .._graph.scheduler import MAX_MISSES
from .._graph.store import Store
from .._graph.tasks import PROGRAM, Input, Order, Report, Task
from .._wire.link import Respond
from ..errors import WorkerDiedError
from ._actors import Actors
from ._groups import Actor, Call, Group
from ._messages import Output, Submission
from ._pools import WorkerPools
from ._refs import failure
from ._shared_slots import SharedSlots
from ._tasks import FREED, NOTHING, Tasks, output_of
from ._unread import report_unfinished
from .exceptions import (
    ObjectLostError,
    RayError,
    TaskCancelledError,
    WorkerCrashedError,
    raised,
)

_CANCELED = failure(TaskCancelledError("the task was canceled"))


class Runtime:
    """settings apply to all workers, and workers limits those of each group.

    store holds the program's values, and directory is that of its node.
    """

    def __init__(self, cluster: Cluster, store: Store, settings: Settings, workers: int, directory: str) -> None:
        self._cluster, self._store, self._scheduler = cluster, store, cluster.scheduler
        self._tasks = Tasks(cluster.scheduler, store)
        self._objects = self._tasks.objects
        self._pools = WorkerPools(cluster, self._tasks, settings, workers)
        self._actors = Actors(cluster.scheduler, self._tasks, self._pools)
        self._shared_slots = SharedSlots(cluster, self._tasks, self._pools, directory)
        self._groups: dict[Any, Group] = {}  # by their needs, or by the number of an actor
        self._requests: dict[str, Callable[..., None]] = {
            "submit": self._submit,
            "promise": self._promise,
            "fulfill": self._fulfill,
            "unanswered": self._unanswered,
            "wait": self._wait,
            "stop_waiting": self._stop_waiting,
            "lost": self._lost,
            "cancel": self._cancel,
            "create": self._create,
            "find": self._find,
            "kill": self._kill,
            "quit": self._quit,
            "is_dead": self._is_dead,
        }
        self._events: dict[str, Callable[..., None]] = {
            "request": self._on_request,
            "shift_began": self._on_shift_began,
            "shift_ended": self._on_shift_ended,
            "ended": self._on_ended,
            "finished": self._on_finished,
            "stalled": self._on_stalled,
            "waiting": self._on_waiting,
            "missed": self._on_missed,
            "left": self._on_left,
            "unused": self._on_unused,
        }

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
            for pool in self._pools.groups:
                pool.session.close()
            self._objects.unread.close()
            report_unfinished(task.group for task in self._scheduler.active_tasks() if task.group)

    def _handle_events(self) -> bool:
        for name, *args in self._cluster.take_events(self._shared_slots.timeout):
            if name == "stop":
                return False
            self._events[name](*args)
        return True

    def _dispatch(self) -> None:
        orders: dict[int, list[Order]] = {}
        self._shared_slots.choose_workers()
        while assignments := self._scheduler.assign():
            for worker, task, inputs in assignments:
                if worker == PROGRAM:
                    self._tasks.settle(task, task.step)
                    self._scheduler.finished(PROGRAM, task, 0, (), ())
                elif not self._scheduler.is_active(task):  # settling an earlier one has ended it
                    self._scheduler.stalled(worker, 0, [task])
                else:
                    orders.setdefault(worker, []).append(self._order_for(worker, task, inputs))
        self._objects.free()
        self._store.drop(self._cluster.send_releases())
        for worker, batch in orders.items():
            self._cluster.post(worker, "graph_run", batch)
        self._shared_slots.update()
        for group in list(self._groups.values()):
            if group.pool is None and (group.birth if isinstance(group, Actor) else group.placement).queued:
                self._open(group)
            if group.pool is None or isinstance(group, Actor):
                continue
            has_workers = group.pool.members or group.pools
            has_tasks = group.placement.queued or group.done < group.submitted
            if not (has_workers or has_tasks):
                self._pools.close(group)  # its tasks were canceled, and its request for slots may hold up other work
            else:
                with contextlib.suppress(Exception):  # the session has ended, and an event says so
                    group.pool.request_shifts()

    def _order_for(self, worker: int, task: Task, inputs: list[Input]) -> Order:
        call: Call = task.step
        files = call.group.pools[worker].program.files_version(idle=not self._tasks.sent)
        call.worker, self._tasks.sent[task.number] = worker, (task, call)
        values = {i.number: small for i in inputs if i.holder == PROGRAM and (small := self._objects.small(i.number))}
        for number in values:
            self._objects.unread.read(number)
        return Order(task.number, inputs, 0, files + call.data, values)

    def _open(self, group: Group) -> None:
        try:
            self._pools.open(group)
        except Exception as e:
            self._broke(group, e)
            self._cluster.events.put(("request", None, PROGRAM, [], "nothing", ()))  # others may depend on its tasks

    def _broke(self, group: Group, error: BaseException) -> None:
        """Fails the tasks of a group whose session cannot run them. A later task opens a new one."""
        if isinstance(group, Actor):
            self._actors.died(group, f"cannot run: {error}", isinstance(error, WorkerDiedError), bool(group.pool))
            return
        self._pools.close(group)
        for task in self._scheduler.active_in(group.placement):
            self._tasks.settle(task, failure(RayError(f"cannot run {task.step.name}(): {error}")))

    # Requests of the program and its workers.

    def _on_request(self, respond: Respond | None, process: int, changes: list[int], kind: str, args: Any) -> None:
        if changes:
            self._objects.count(process, changes)
        if kind == "nothing":
            return
        if respond is None:
            self._requests[kind](process, *args)
        else:
            self._requests[kind](process, *args, respond)

    def _submit(self, process: int, submission: Submission) -> None:
        actor = self._groups.get(submission.actor)
        if submission.actor and not isinstance(actor, Actor):
            self._tasks.refuse(process, submission, FREED)
        elif isinstance(actor, Actor):
            self._actors.call(process, actor, submission)
        else:
            key = submission.reserve, bool(submission.here)
            if key not in self._groups:
                self._groups[key] = Group(self._scheduler.new_placement(), submission)
            self._tasks.start(process, submission, self._groups[key], [])

    def _promise(self, process: int, number: int, name: str) -> None:
        task, _ = self._tasks.add(process, number, 1, name)
        task.placement, task.step = self._tasks.promises, process
        self._scheduler.want(task.result())

    def _fulfill(self, process: int, number: int, output: Output) -> None:
        task = self._objects[number].result.producer
        self._scheduler.settle(task, process if output.small is None else PROGRAM, {number: output.size})
        self._objects.produced(number, output, task.group)
        self._tasks.forget(task, f"it was put on {self._cluster.nodes.get(process)}")

    def _unanswered(self, process: int, respond: Respond) -> None:
        respond(True, self._tasks.unanswered())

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
            if recursive:
                tasks += call.children
            if call.worker is not None and isinstance(call.group, Actor):
                continue  # an interrupt could leave its state half changed
            if call.worker is not None:
                self._cluster.post(call.worker, "graph_recall")
                self._cluster.post(call.worker, "ray_cancel", task.number, force)
            self._tasks.settle(task, _CANCELED)

    def _create(
        self, process: int, creation: Submission, restarts: int, name: str, description: Any, respond: Respond
    ) -> None:
        if name in self._actors.named:
            respond(True, False)
            return
        actor = Actor(creation, restarts)
        task, (handle,) = self._tasks.add(process, creation.number, 1)
        self._tasks.settle(task, NOTHING)
        actor.handle = weakref.ref(handle, lambda _: self._cluster.events.put(("unused", creation.number)))
        actor.description, self._groups[creation.number] = description, actor
        actor.arguments = [self._objects[number] for number in creation.inputs + creation.contained]
        actor.creation = self._tasks.with_bundle(process, creation)[0]
        if name:
            self._actors.named[name] = actor
        self._actors.construct(actor)
        respond(True, True)

    def _find(self, process: int, name: str, respond: Respond) -> None:
        """Answers with the number and description of a named actor, to which the process then has a reference."""
        if (actor := self._actors.named.get(name)) is None or actor.handle is None or actor.handle() is None:
            respond(True, None)
            return
        self._objects.count(process, [actor.creation.number])
        respond(True, (actor.creation.number, actor.description))

    def _kill(self, process: int, number: int, restart: bool) -> None:
        if isinstance(actor := self._groups.get(number), Actor):
            self._actors.died(actor, "was stopped with kill", restart, warn=False)

    def _quit(self, process: int, task: int) -> None:
        if (sent := self._tasks.sent.get(task)) is not None and isinstance(actor := sent[1].group, Actor):
            self._actors.died(actor, "has called sys.exit", False)

    def _is_dead(self, process: int, number: int, respond: Respond) -> None:
        actor = self._groups.get(number)
        respond(True, not isinstance(actor, Actor) or actor.death is not None)

    # Events of the workers.

    def _on_shift_began(self, pool: WorkerPool, worker: int) -> None:
        if pool in self._pools.groups:
            pool.on_shift.add(worker)
            self._pools.groups[pool].pools[worker] = pool
            self._scheduler.joined(worker, pool.placement)
            self._shared_slots.shift_began(worker)

    def _on_shift_ended(self, pool: WorkerPool, ok: bool, value: Any) -> None:
        can_continue = pool.end_shift(ok, value)
        if (group := self._pools.groups.get(pool)) is None:
            return
        if pool is not group.pool and not ok:
            self._shared_slots.failed(pool, value)
        elif not can_continue:
            self._broke(group, value)

    def _on_ended(self, group: Group) -> None:
        if group.pool is not None and group.pool.session.error is not None:
            self._broke(group, group.pool.session.error)

    def _on_finished(self, worker: int, done: Report, ok: bool, value: Any) -> None:
        if (sent := self._tasks.take(worker, done.number)) is None:
            return
        task, call = sent
        group = call.group
        assert group.pool is not None
        group.pool.abandoned = 0
        seconds, outputs = value if ok else (0.0, [output_of(failure(raised(call.name, value)))] * len(task.outputs))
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
                self._objects.produced(number, output, task.group, holder if output.small is None else None)
            elif worker not in self._scheduler.holders(number):
                self._cluster.post(worker, "graph_release", [number])
        if isinstance(group, Actor) and task.placement is group.birth:
            self._actors.born(group, worker, outputs[0].small)
        if all(output.small for output in outputs) or isinstance(group, Actor) or not call.retries:
            self._tasks.forget(task, f"{call.name}() on {self._cluster.nodes[worker]} made it, and cannot run again")
        else:
            self._tasks.keep_lineage(task, call)

    def _on_stalled(self, worker: int, seconds: float, returned: list[int]) -> None:
        if self._scheduler.has_joined(worker):
            self._scheduler.stalled(worker, seconds, [s[0] for n in returned if (s := self._tasks.take(worker, n))])

    def _on_waiting(self, worker: int, waiting: bool) -> None:
        if (task := self._scheduler.started(worker)) is not None:
            self._shared_slots.waiting(self._tasks.sent[task.number][1].group, worker, waiting)

    def _on_missed(self, worker: int, number: int, inputs: list[Input]) -> None:
        if (sent := self._tasks.take(worker, number)) is not None and self._scheduler.missed(worker, sent[0], inputs):
            text = f"{sent[1].name}() could not fetch its arguments {MAX_MISSES} times: see meshnode doctor"
            self._tasks.settle(sent[0], failure(ObjectLostError(text)))

    def _on_left(self, pool: WorkerPool, worker: int, end: Exit) -> None:
        if (group := self._pools.groups.get(pool)) is None:
            return
        how = f"on {end.node} {end.how}\n{end.log}".strip()
        if isinstance(group, Actor):
            self._actors.died(group, how, True)
            return
        for task, call in self._pools.remove(pool, worker, end.status is None):
            error = WorkerCrashedError(f"{call.name}() has no retries left, and its worker {how}")
            self._tasks.retry(task, call, error)
        if pool is not group.pool:  # an extra worker's session has no other worker
            self._pools.close_pool(pool)

    def _on_unused(self, number: int) -> None:
        self._kill(PROGRAM, number, False)
        del self._groups[number]
