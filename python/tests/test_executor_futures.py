"""Calls of an Executor that have futures as arguments."""

from __future__ import annotations

import subprocess
import sys
import threading
from concurrent.futures import CancelledError, Future

from test_pool import LIMIT, PoolTest

from meshnode import Executor

CHANGING_PROGRAM = """
import os
from concurrent.futures import Future
import meshnode

WEIGHTS = []

class Reader:
    def read(self, given, options):
        return describe(given, options)

def describe(given, options):
    return given, step, len(WEIGHTS), os.environ["STEP"], options["step"]

with meshnode.Executor(1) as executor:
    given, options, calls = Future(), {}, []
    for step in range(3):
        WEIGHTS.append(step)
        os.environ["STEP"] = str(step)
        options["step"] = step
        calls += [executor.submit(function, given, options) for function in (describe, Reader().read)]
    def describe(given, options):
        return "redefined"
    print(executor.submit(describe, 0, 0).result())
    given.set_result("x")
    print([call.result() for call in calls])
"""


class TestFuturesAsArguments(PoolTest):
    def test_a_call_sees_the_program_as_it_was_at_its_submission(self) -> None:
        done = subprocess.run([sys.executable, "-c", CHANGING_PROGRAM], capture_output=True, text=True, timeout=LIMIT)
        want = [("x", step, step + 1, str(step), step) for step in range(3) for _ in range(2)]
        self.assertEqual(done.stdout, f"redefined\n{want}\n", done.stderr)

    def test_results_and_failures_pass_along(self) -> None:
        with Executor(1) as executor:
            two, large = executor.submit(abs, -2), bytes(2 << 20)
            call = executor.submit(lambda *a, **k: (a, k), two, [1, two], (two,), large, named={"n": two})
            self.assertEqual(call.result(LIMIT), ((2, [1, 2], (2,), large), {"named": {"n": 2}}))
            failed = executor.submit(abs, executor.submit(int, "x"))
            self.assertIsInstance(failed.exception(LIMIT), ValueError)
            self.assertIsInstance(executor.submit(max, two, threading.Lock()).exception(LIMIT), TypeError)
            canceled = executor.submit(abs, Future())
            self.assertTrue(canceled.cancel())
            self.assertRaises(CancelledError, canceled.result)
