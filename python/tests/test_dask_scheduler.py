"""The Dask scheduler's state machine, against simulated workers whose messages are delayed."""

from __future__ import annotations

import collections
import functools
import os
import random
import unittest
from typing import Any, Callable

from meshnode._graph.placement import MAX_PIPELINED
from meshnode._graph.scheduler import MAX_DEATHS, MAX_LOST_NODES, MAX_MISSES, Scheduler
from meshnode._graph.tasks import Input, Result, Task

SEEDS = 2000 if os.environ.get("MESHNODE_TEST_LONG") else 150
LARGE = 1 << 30


def task(number: int, *inputs: Task, group: str = "") -> Task:
    return Task(range(number, number + 1), tuple(other.result() for other in inputs), number, group)


def random_graph(rng: random.Random) -> list[Task]:
    tasks: list[Task] = []
    results: list[Result] = []
    for _ in range(rng.randint(1, 40)):
        outputs = range(len(results), len(results) + rng.choice([1, 1, 1, 4]))
        inputs = rng.choices(results[-12:], k=rng.randint(0, 4)) if results else []
        tasks.append(Task(outputs, tuple(inputs), rng.randrange(50), rng.choice("abc")))
        results += map(tasks[-1].result, range(len(outputs)))
    return tasks


class Worker:
    def __init__(self) -> None:
        self.results: set[int] = set()
        self.queue: collections.deque[tuple[Task, list[Input]]] = collections.deque()
        self.inbox: collections.deque[Callable[[], Any]] = collections.deque()
        self.outbox: collections.deque[Callable[[], Any]] = collections.deque()
        self.alive = True


class Simulation:
    """Takes random steps. Up to a budget, a step may be a death, a stall or a failed fetch."""

    def __init__(self, rng: random.Random, faults: int) -> None:
        self.rng = rng
        self.faults = faults
        self.scheduler = Scheduler()
        self.workers: list[Worker] = []
        self.runs: collections.Counter[Task] = collections.Counter()
        self.misses = 0
        for _ in range(rng.randint(1, 5)):
            self.add_worker()

    def add_worker(self) -> None:
        self.workers.append(Worker())
        self.workers[-1].outbox.append(functools.partial(self.scheduler.joined, len(self.workers) - 1))

    def run(self, limit: int = 100_000) -> bool:
        """Returns whether all work has ended within limit steps."""
        for _ in range(limit):
            for number, results in self.scheduler.releases().items():
                worker = self.workers[number]
                worker.inbox.append(functools.partial(worker.results.difference_update, results))
            for number, assigned, inputs in self.scheduler.assign():
                worker = self.workers[number]
                worker.inbox.append(functools.partial(worker.queue.append, (assigned, inputs)))
            busy = [n for n, w in enumerate(self.workers) if w.outbox or (w.alive and (w.inbox or w.queue))]
            if not busy:
                return True
            self.step(self.rng.choice(busy))
        return False

    def step(self, number: int) -> None:
        worker, action = self.workers[number], self.rng.randrange(3)
        if self.fault():
            self.disturb(self.rng.choice([n for n, w in enumerate(self.workers) if w.alive]))
        elif action == 0 and worker.outbox:
            worker.outbox.popleft()()
        elif action == 1 and worker.alive and worker.inbox:
            worker.inbox.popleft()()
        elif worker.alive and worker.queue:
            self.execute(number, *worker.queue.popleft())

    def fault(self) -> bool:
        happens = self.faults > 0 and self.rng.random() < 0.03
        self.faults -= happens
        return happens

    def disturb(self, number: int) -> None:
        worker = self.workers[number]
        if self.rng.random() < 0.3:
            returned = [returned for returned, _ in worker.queue]
            worker.queue.clear()
            worker.outbox.append(functools.partial(self.scheduler.stalled, number, 1.0, returned))
            worker.outbox.append(functools.partial(self.scheduler.joined, number))
            return
        worker.alive = False
        worker.results.clear()
        while len(worker.outbox) > 1 and self.rng.random() < 0.5:  # its node may lose its last reports
            worker.outbox.pop()
        worker.outbox.append(functools.partial(self.scheduler.left, number, True))
        self.add_worker()

    def execute(self, number: int, running: Task, inputs: list[Input]) -> None:
        worker = self.workers[number]
        assert [source.number for source in inputs] == [result.number for result in running.inputs]
        assert len(worker.queue) < MAX_PIPELINED
        remote = [source for source in inputs if source.number not in worker.results]
        if missing := [s for s in remote if s.number not in self.workers[s.holder].results or self.fault()]:
            self.misses += 1
            worker.outbox.append(functools.partial(self.scheduler.missed, number, running, missing))
            return
        copies = [source.number for source in remote if source.keep]
        worker.results.update(copies, running.outputs)
        self.runs[running] += 1
        seconds = self.rng.choice([0.0001, 0.001, 1])
        sizes = [self.rng.choice([10, LARGE]) for _ in running.outputs]
        worker.outbox.append(functools.partial(self.scheduler.finished, number, running, seconds, sizes, copies))

    def stored(self) -> set[int]:
        return {number for worker in self.workers for number in worker.results}


class TestProperties(unittest.TestCase):
    def compute(self, simulation: Simulation, wanted: list[Result]) -> None:
        for result in wanted:
            simulation.scheduler.want(result)
        self.assertTrue(simulation.run())
        self.assertEqual(simulation.scheduler.active, 0)
        self.assertEqual(simulation.scheduler.placement.busy(), [])

    def test_without_faults_each_needed_task_runs_once(self) -> None:
        for seed in range(SEEDS):
            with self.subTest(seed=seed):
                rng = random.Random(seed)
                wanted = [chosen.result() for chosen in rng.choices(random_graph(rng), k=3)]
                simulation = Simulation(rng, faults=0)
                self.compute(simulation, wanted)
                needed, stack = set(), list(wanted)
                while stack:
                    if (producer := stack.pop().producer) not in needed:
                        needed.add(producer)
                        stack += producer.inputs
                self.assertEqual(simulation.runs, dict.fromkeys(needed, 1))
                self.assertEqual(simulation.misses, 0)
                self.assertEqual(simulation.stored(), {result.number for result in wanted})

    def test_losses_are_recovered_and_nothing_leaks(self) -> None:
        recomputed = 0
        for seed in range(SEEDS):
            with self.subTest(seed=seed):
                rng = random.Random(seed)
                tasks, simulation = random_graph(rng), Simulation(rng, faults=rng.randint(1, 12))
                kept = rng.choice(tasks).result()
                simulation.scheduler.keep(kept)
                for _ in range(3):
                    wanted = [chosen.result() for chosen in rng.choices(tasks, k=3)]
                    for result in wanted:
                        simulation.scheduler.want(result)
                    if rng.random() < 0.3:
                        simulation.run(rng.randrange(100))
                    else:
                        self.compute(simulation, wanted)
                        self.assertEqual(
                            simulation.stored() - {kept.number}, {r.number for r in wanted} - {kept.number}
                        )
                    simulation.scheduler.cancel()
                    self.compute(simulation, [])
                    self.assertLessEqual(simulation.stored(), {kept.number})
                simulation.scheduler.discard(kept.number)
                self.compute(simulation, [])
                self.assertEqual(simulation.stored(), set())
                recomputed += max(simulation.runs.values(), default=0) > 3
        self.assertGreater(recomputed, 0)


class TestDecisions(unittest.TestCase):
    def setUp(self) -> None:
        self.scheduler = Scheduler()
        self.scheduler.joined(1)
        self.scheduler.joined(2)

    def assigned(self) -> dict[Task, int]:
        return {assigned: worker for worker, assigned, _ in self.scheduler.assign()}

    def test_a_task_goes_to_its_largest_input(self) -> None:
        for large in (0, 1):
            self.setUp()
            sources = task(1), task(2)
            user = task(3, *sources)
            self.scheduler.want(user.result())
            workers = self.assigned()
            for index, source in enumerate(sources):
                self.scheduler.finished(workers[source], source, 1, [LARGE if index == large else 100], [])
            self.assertEqual(self.assigned(), {user: workers[sources[large]]})

    def test_a_large_input_moves_only_after_a_long_wait(self) -> None:
        source = task(1)
        first, second = task(2, source), task(3, source)
        for user in (first, second):
            self.scheduler.want(user.result())
        holder = self.assigned()[source]
        self.scheduler.finished(holder, source, 1, [LARGE], [])
        self.assertEqual(self.assigned(), {first: holder})
        self.scheduler.stalled(holder, 1, [])
        self.assertEqual(self.assigned(), {})
        self.scheduler.stalled(holder, 60, [])
        self.assertEqual(self.assigned(), {second: 3 - holder})

    def test_a_task_that_keeps_killing_workers_fails(self) -> None:
        killer = task(1)
        self.scheduler.want(killer.result())
        verdicts = []
        for replacement, crashed in enumerate([False] + [True] * MAX_DEATHS, 3):
            verdicts.append(self.scheduler.left(self.assigned()[killer], crashed))
            self.scheduler.joined(replacement)
        self.assertEqual(verdicts, [None] * MAX_DEATHS + [killer])

    def test_lost_nodes_are_counted_apart_from_crashes(self) -> None:
        unlucky = task(1)
        self.scheduler.want(unlucky.result())
        exits = [False] * (MAX_DEATHS - 1) + [True] * MAX_LOST_NODES
        verdicts = []
        for replacement, node_lost in enumerate(exits, 3):
            verdicts.append(self.scheduler.left(self.assigned()[unlucky], not node_lost, node_lost))
            self.scheduler.joined(replacement)
        self.assertEqual(verdicts, [None] * (len(exits) - 1) + [unlucky])

    def test_a_task_that_never_gets_its_input_fails(self) -> None:
        source = task(1)
        user = task(2, source)
        self.scheduler.want(user.result())
        verdicts = []
        for _ in range(MAX_MISSES):
            self.scheduler.finished(self.assigned()[source], source, 1, [100], [])
            [(worker, _, inputs)] = self.scheduler.assign()
            verdicts.append(self.scheduler.missed(worker, user, inputs))
        self.assertEqual(verdicts, [False] * (MAX_MISSES - 1) + [True])

    def test_a_kept_result_is_recomputed_only_on_demand(self) -> None:
        source = task(1)
        self.scheduler.keep(source.result())
        self.scheduler.want(source.result())
        holder = self.assigned()[source]
        self.scheduler.finished(holder, source, 1, [100], [])
        self.scheduler.cancel()
        self.assertEqual(self.scheduler.releases(), {})
        self.scheduler.left(holder, True)
        self.assertEqual(self.assigned(), {})
        self.scheduler.want(task(2, source).result())
        self.assertEqual(self.assigned(), {source: 3 - holder})
