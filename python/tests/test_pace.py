"""A slow machine never makes a call miss a change without a warning."""

import contextlib
import io
import itertools
import sys
import types
import unittest
from unittest import mock

from isolated import MeshTest

from meshnode._system import output, pace

LARGE = pace.SMALL_WORK + 1

# From here on, every search seems to take a second.
SLOW = """
            import itertools, types
            from meshnode._system import pace
            tick = itertools.count().__next__
            pace.time = types.SimpleNamespace(monotonic=tick, thread_time=tick)
"""


class TestPace(unittest.TestCase):
    def setUp(self):
        self.now, self.cost, self.searches, self.changed = 100.0, 0.125, 0, []
        self.errors, self.pace = io.StringIO(), pace.Pace("assign a copy")
        stack = contextlib.ExitStack()
        self.addCleanup(stack.close)
        self.clocks = types.SimpleNamespace(monotonic=lambda: self.now, thread_time=lambda: self.now)
        stack.enter_context(mock.patch.object(pace, "time", self.clocks))
        stack.enter_context(mock.patch.object(pace, "_skipped", {}))
        stack.enter_context(mock.patch.object(output, "_reported", set()))
        stack.enter_context(contextlib.redirect_stderr(self.errors))

    def search(self):
        self.now, self.searches = self.now + self.cost, self.searches + 1
        return self.changed

    def call(self, times=1, work=LARGE):
        return [self.pace.run(self.search, work) for _ in range(times)][-1]

    def test_small_searches_are_never_skipped(self):
        self.call(1000, pace.SMALL_WORK)
        self.assertEqual(self.searches, 1000)

    def test_searches_that_find_changes_are_never_skipped(self):
        for self.changed in itertools.islice(itertools.cycle([["A"], [], []]), 300):
            self.assertEqual(self.call(), self.changed)
        self.assertEqual((self.searches, self.errors.getvalue()), (300, ""))

    def test_searches_that_find_nothing_get_a_share_of_the_time(self):
        for _ in range(10_000):
            self.call()
            self.now += 0.1
        self.assertAlmostEqual(self.searches * self.cost / (self.now - 100), 0.05, delta=0.002)

    def test_a_suspension_during_a_search_causes_no_skip(self):
        self.cost, self.clocks.thread_time = 600, lambda: 0
        self.call(10)
        self.assertEqual(self.searches, 10)

    def test_a_change_after_a_skip_gets_a_warning(self):
        self.call(100)
        self.changed, self.now = ["A"], self.now + 60
        self.assertEqual(self.call(), ["A"])
        self.assertRegex(self.errors.getvalue(), "may have missed a change to A, .*: assign a copy")

    def test_a_cell_ends_with_a_search(self):
        shell = mock.Mock(execution_count=1)
        with mock.patch.dict(sys.modules, IPython=mock.Mock(get_ipython=lambda: shell)):
            self.call(100)
            event, callback = shell.events.register.call_args[0]
            self.assertEqual(event, "post_run_cell")
            callback(object())
            self.changed, shell.execution_count = ["A"], 2
            self.assertEqual((self.call(), self.errors.getvalue()), (["A"], ""))


class TestSlowMachine(MeshTest):
    def test_small_changes_are_never_late(self):
        (self.project / "knobs.py").write_text("import random\nOPTIONS = {'random': random.Random(0)}")
        source = """
            import knobs, pathlib
            ROWS, file = [], pathlib.Path("rate")
            def view():
                return len(ROWS), knobs.OPTIONS.get("rate"), file.read_text()
            file.write_text("")
            with meshnode.Pool(1, files=["rate"]) as pool:
                for rate in range(3):
                    print({pool.apply(view) for _ in range(4)} == {view()})
                    ROWS.append(rate)
                    knobs.OPTIONS["rate"] = rate
                    file.write_text(str(rate))
        """
        got, errors = self.run_program(SLOW + source)
        self.assertEqual((got, [line for line in errors if "warning" in line]), (["True"] * 3, []))

    def test_a_late_change_gets_a_warning_although_no_call_follows(self):
        (self.project / "knobs.py").write_text("A, B, C = ([0] * 20_000 for _ in range(3))")
        (self.project / "data").mkdir()
        for n in range(100):
            (self.project / "data" / str(n)).touch()
        source = """
            import knobs
            ROWS = list(range(100_000))
            def view():
                return ROWS[7], knobs.B[7], os.path.getsize("data/7")
            with meshnode.Pool(1, files=["data"]) as pool:
                for _ in range(4):
                    pool.apply(view)
                ROWS[7] = knobs.B[7] = 1
                os.truncate("data/7", 1)
                pool.apply(view)
        """
        _, errors = self.run_program(SLOW + source)
        for name in "ROWS", "knobs.B", "data":
            self.assertIn(f"may have missed a change to {name},", "\n".join(errors))

    def test_a_late_change_gets_a_warning_although_the_name_is_rebound(self):
        source = """
            ROWS = list(range(100_000))
            with meshnode.Pool(1) as pool:
                for step in *["pass"] * 4, "ROWS[7] = 1", "ROWS = [2] * 8":
                    exec(step)
                    print(pool.apply(lambda: ROWS[7]))
        """
        got, errors = self.run_program(SLOW + source)
        self.assertEqual(got[-1], "2")
        self.assertIn("may have missed a change to ROWS,", "\n".join(errors))

    def test_a_worker_that_is_still_starting_delays_no_file(self):
        source = """
            import pathlib, time
            file, first = pathlib.Path("rate"), meshnode.Lock()
            def start(lock):
                if not lock.acquire(False):
                    time.sleep(1000)
            file.write_text("")
            with meshnode.Pool(2, start, (first,), files=["rate"]) as pool:
                for rate in "abc":
                    file.write_text(rate)
                    print(pool.apply(file.read_text))
        """
        self.assertEqual(self.run_program(source)[0], ["a", "b", "c"])
