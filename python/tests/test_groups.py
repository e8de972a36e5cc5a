"""Tiny tasks that share a call still behave as separate tasks."""

from __future__ import annotations

import collections
import os
import signal
import tempfile
import time
import unittest
from pathlib import Path
from typing import Any
from unittest import mock

import tasks
from standin import StandIn

from meshnode import ClosedError, Pool, WorkerDiedError
from meshnode._caller import groups
from meshnode._client.session import Session
from meshnode._wire import frames

LIMIT = 60
COUNT, SPECIAL = 600, 400


def step(task: tuple[int, str, str]) -> Any:
    """Logs its run and returns its number, unless that is SPECIAL."""
    number, action, folder = task
    with open(f"{folder}/log", "a") as log:
        print(number, file=log)
    if action == "large":
        return bytes(700_000 * (SPECIAL <= number < SPECIAL + 100))
    if number != SPECIAL:
        return number
    if action == "raise":
        raise KeyError(number)
    if action == "die":
        os.kill(os.getpid(), signal.SIGKILL)
    while not os.path.exists(f"{folder}/go"):
        time.sleep(0.01)
    return number


class TestGroups(unittest.TestCase):
    def setUp(self) -> None:
        node = StandIn(slots=2)
        self.addCleanup(node.close)
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.folder = folder.name
        self.calls: list[bytes] = []
        call = Session.call

        def counted(session: Session, data: bytes, *args: Any, **options: Any) -> None:
            self.calls.append(data[:1])
            call(session, data, *args, **options)

        for patched in (
            mock.patch.dict(os.environ, MESHNODE_DIR=node.folder),
            mock.patch.object(Session, "call", counted),
            mock.patch.object(groups, "_GROUP_SECONDS", 100.0),  # tasks count as tiny on a loaded machine too
            mock.patch("standin.AHEAD", 1),  # unlike a node, it would not recall the call behind a slow one
        ):
            patched.start()
            self.addCleanup(patched.stop)

    def start(self, action: str) -> tuple[Pool, list[Any]]:
        pool = Pool(2)
        self.addCleanup(pool.terminate)
        return pool, [pool.apply_async(step, ((i, action, self.folder),)) for i in range(COUNT)]

    def check_others(self, results: list[Any]) -> None:
        others = [i for i in range(COUNT) if i != SPECIAL]
        self.assertEqual([results[i].get(LIMIT) for i in others], others)
        self.assertIn(frames.GROUP, self.calls)

    def runs(self) -> collections.Counter[int]:
        return collections.Counter(map(int, Path(self.folder, "log").read_text().split()))

    def test_an_exception_belongs_to_its_task(self) -> None:
        _, results = self.start("raise")
        self.check_others(results)
        self.assertRaises(KeyError, results[SPECIAL].get, LIMIT)
        self.assertEqual(self.runs(), collections.Counter(range(COUNT)))

    def test_no_task_waits_for_a_slow_one(self) -> None:
        pool, results = self.start("wait")
        pool.close()  # the tasks that move need further calls
        self.check_others(results)
        Path(self.folder, "go").touch()
        self.assertEqual(results[SPECIAL].get(LIMIT), SPECIAL)
        pool.join()
        self.assertEqual(self.runs(), collections.Counter(range(COUNT)))

    def test_only_the_task_that_kills_workers_fails(self) -> None:
        _, results = self.start("die")
        self.check_others(results)
        self.assertRaises(WorkerDiedError, results[SPECIAL].get, LIMIT)
        runs = self.runs()
        self.assertIn(runs.pop(SPECIAL), (3, 4))
        self.assertLessEqual(max(runs.values()), 2)

    def test_terminate_fails_a_running_group(self) -> None:
        pool, results = self.start("wait")
        results[SPECIAL - 1].get(LIMIT)
        pool.terminate()
        pool.join()
        self.assertRaises(ClosedError, results[SPECIAL].get, LIMIT)

    def test_replies_that_exceed_a_frame_together(self) -> None:
        _, results = self.start("large")
        self.assertEqual(sum(len(result.get(LIMIT)) for result in results), 70_000_000)
        self.assertEqual(self.runs(), collections.Counter(range(COUNT)))

    def test_a_limit_on_tasks_per_worker_prevents_groups(self) -> None:
        with Pool(2, maxtasksperchild=100) as pool:
            workers = collections.Counter(pool.map(tasks.process_id, range(300), 1))
        self.assertLessEqual(max(workers.values()), 100)
        self.assertNotIn(frames.GROUP, self.calls)
