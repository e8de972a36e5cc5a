"""Tests on a mesh of three real nodes. MESHNODE_BIN names the binary."""

from __future__ import annotations

import collections
import json
import math
import operator
import os
import signal
import subprocess
import tempfile
import time
import unittest
from typing import Any
from unittest import mock

import tasks

from meshnode import MeshError, Pipe, Pool, Process, Queue, shared_memory, submit
from meshnode._client import api
from meshnode._client.progress import Failures

PROGRAM = os.environ.get("MESHNODE_BIN", "")
LIMIT = 120


def here(x: object = None) -> str:
    return os.environ["MESHNODE_NODE"]


def answer(connection: Any, queue: Queue) -> None:
    connection.send(here())
    queue.put(lambda: 42)


@unittest.skipUnless(PROGRAM, "MESHNODE_BIN is not set")
class TestMesh(unittest.TestCase):
    folders: list[str]

    @classmethod
    def setUpClass(cls) -> None:
        folder = tempfile.TemporaryDirectory()
        cls.addClassCleanup(folder.cleanup)
        cls.folders = [os.path.join(folder.name, name) for name in "abc"]
        for i, own in enumerate(cls.folders):
            join = ["--join", cls.command("invite").strip()] if i else []
            node = subprocess.Popen(
                [
                    PROGRAM,
                    "--dir",
                    own,
                    "start",
                    "--name",
                    "abc"[i],
                    "--listen",
                    "/ip4/127.0.0.1/tcp/0",
                    "--allow-exec",
                    "--slots",
                    "1",
                    "--portable=false",
                    "--stop-timeout",
                    "0",
                    *join,
                ],
                stdout=subprocess.DEVNULL,
                stderr=subprocess.DEVNULL,
            )
            cls.addClassCleanup(node.wait)
            cls.addClassCleanup(node.terminate)
            cls.wait(lambda own=own: os.path.exists(own + "/meshnode.sock"))
        cls.wait(lambda: cls.command("peer", "ls").count("alive") == 3)
        patched = mock.patch.dict(os.environ, MESHNODE_DIR=cls.folders[0])
        patched.start()
        cls.addClassCleanup(patched.stop)

    @classmethod
    def command(cls, *args: str) -> str:
        return subprocess.run([PROGRAM, "--dir", cls.folders[0], *args], stdout=subprocess.PIPE, text=True).stdout

    @classmethod
    def wait(cls, ready: Any) -> None:
        end = time.monotonic() + LIMIT
        while not ready():
            if time.monotonic() > end:
                raise TimeoutError("the mesh did not start")
            time.sleep(0.05)

    def test_all_nodes_answer(self) -> None:
        with Pool() as pool:
            self.assertEqual(len(pool._pool), 3)
            nodes: collections.Counter[str] = collections.Counter()
            end = time.monotonic() + LIMIT
            while len(nodes) < 3 and time.monotonic() < end:
                nodes.update(pool.map(here, range(30), chunksize=1))
        self.assertEqual(set(nodes), {"a", "b", "c"})

    def test_top_shows_progress(self) -> None:
        """The node has received only some of these calls, and its own count includes warm-up calls."""

        def shown() -> list[tuple[str, int, int]]:
            pools = json.loads(self.command("top", "--json"))["pools"]
            return [(pool["name"], pool["done"], pool["total"]) for pool in pools]

        with Pool(1) as pool:
            pool.map(here, range(5), chunksize=1)
            pool.map_async(time.sleep, [LIMIT] * 300, chunksize=2)
            pool.imap(time.sleep, [LIMIT] * 45)
            self.wait(lambda: any(counts[1:] == (5, 200) for counts in shown()))
            self.assertIn(shown()[0][0], {"unittest", "strict", "test_mesh.py"})
        self.wait(lambda: not shown())

    def test_top_shows_exceptions(self) -> None:
        """The second exception closes its pool before the next report is due."""

        def shown(kind: str) -> list[tuple[int, str]]:
            pools = json.loads(self.command("top", "--json")).get(kind, [])
            return [(pool.get("failed", 0), pool.get("error", "")) for pool in pools]

        with self.assertRaises(ZeroDivisionError), Pool(1) as pool:
            pool.apply_async(math.sqrt, [None])
            self.wait(lambda: (1, "TypeError: must be real number, not NoneType") in shown("pools"))
            pool.apply(operator.truediv, [1, 0])
        self.wait(lambda: (2, "ZeroDivisionError: division by zero") in shown("failed_pools"))

    def test_the_exceptions_of_a_pool_with_secrets_have_no_message(self) -> None:
        failures = Failures(has_secrets=True)
        failures.add(KeyError("hunter2"))
        self.assertEqual((failures.count, failures.latest), (1, "KeyError"))

    def test_the_exceptions_of_a_pool_inside_a_task_have_no_message(self) -> None:
        for name in ("MESHNODE_JOB", "MESHNODE_INSIDE"):
            with mock.patch.dict(os.environ, {name: "1"}):
                failures = Failures(has_secrets=False)
            failures.add(KeyError("hunter2"))
            self.assertEqual(failures.latest, "KeyError")

    def test_monitors_describe_a_job(self) -> None:
        job = submit(math.sqrt, [4, None], env="node")
        job.errors(LIMIT)
        self.wait(lambda: api.call(f"/v1/jobs/{job.id}/failures"))
        [failure] = api.call(f"/v1/jobs/{job.id}/failures")
        self.assertEqual((failure["args"], failure["reason"]), ("item 1", "TypeError"))
        self.wait(lambda: failure["worker"] in api.call(f"/v1/jobs/{job.id}/usage")["nodes"])

    def test_a_refusal_states_its_reason_once(self) -> None:
        with self.assertRaises(MeshError) as refused, Pool(require=["unicorn"]) as pool:
            pool.apply(here)
        self.assertRegex(str(refused.exception), r"^no live node can run this program: (?!no node).*unicorn")

    def test_killed_worker(self) -> None:
        with Pool() as pool:
            result = pool.map_async(tasks.square, range(100_000), chunksize=100)
            os.kill(pool.apply(tasks.process_id), signal.SIGKILL)
            self.assertEqual(result.get(LIMIT), [x * x for x in range(100_000)])

    def test_process_with_pipe_and_queue(self) -> None:
        ours, theirs = Pipe()
        results = Queue()
        process = Process(target=answer, args=(theirs, results))
        process.start()
        self.assertIn(ours.recv(), {"a", "b", "c"})
        self.assertEqual(results.get(timeout=LIMIT)(), 42)
        process.join(LIMIT)
        self.assertEqual(process.exitcode, 0)

    def test_task_with_shared_memory_runs_locally(self) -> None:
        block = shared_memory.SharedMemory(create=True, size=1024)
        try:
            with Pool() as pool:
                self.assertEqual(pool.apply(lambda name: here(), (block.name,)), "a")
        finally:
            block.close()
            block.unlink()


if __name__ == "__main__":
    unittest.main()
