"""Every call searches for changes, however slow the machine is. Only a hint depends on the clock."""

import collections
import contextlib
import dataclasses
import datetime
import functools
import io
import unittest
from unittest import mock

import numpy
from isolated import MeshTest

import meshnode
from meshnode._pickling import constants, fingerprints, outlines
from meshnode._pickling.baselines import Baseline
from meshnode._pickling.blob_store import store
from meshnode._system import memory, output, search_time

# From here on, every search seems to take a second.
SLOW = """
            import itertools, types
            from meshnode._system import search_time
            search_time.time = types.SimpleNamespace(thread_time=itertools.count().__next__)
"""

COUNT = 5000

Point = collections.namedtuple("Point", "x y")


@dataclasses.dataclass
class Row:
    cells: list


class OtherRow(Row):
    pass


class Slotted:
    __slots__ = ("__dict__", "n")


def baseline_of(value):
    mark = fingerprints.against_blobs(value, store.add, None)
    take = mock.Mock(wraps=functools.partial(fingerprints.again, mark, None))
    return Baseline("X", value, mark, take), take


class TestBaseline(unittest.TestCase):
    def setUp(self):
        patch = mock.patch.object(search_time, "HINT_SECONDS", float("inf"))
        patch.start()
        self.addCleanup(patch.stop)

    def test_shortcuts_miss_no_change(self):
        def numbers():
            return [0.0, 1, *range(COUNT)]

        def rows():
            return [Row([n]) for n in range(100)]

        for create, statements in [
            (lambda: [0.0, 1], ["X[0] = -0.0", "X[1] = True"]),
            (numbers, ["X[0] = -0.0", "X[1] = 1.0", "X[-1] += 1", "X.pop()", "X.append(X[0])", "X.reverse()"]),
            (lambda: dict.fromkeys(range(COUNT)), ["X[7] = 0", "X[-1] = X.pop(COUNT - 1)", "X[0] = X.pop(0)"]),
            (lambda: set(range(COUNT)), ["X.remove(3); X.add(-3)"]),
            (lambda: collections.OrderedDict.fromkeys(range(COUNT)), ["X.move_to_end(0)"]),
            (lambda: [numbers(), [1]], ["X[1].insert(0, X[0].pop())", "X[1][0] = 2"]),
            (lambda: (numbers(), Point([], datetime.date.min)), ["X[1].x.append(0)"]),
            (rows, ["X[9].cells[0] = 0", "X[9].more = 0", "X[9].__class__ = OtherRow", "X[9].__dict__ = {}"]),
        ]:
            for statement in statements:
                with self.subTest(statement):
                    baseline, take = baseline_of(value := create())
                    self.assertEqual(([baseline.has_changed() for _ in range(4)], take.call_count), ([False] * 4, 2))
                    exec(statement, {**globals(), "X": value})
                    self.assertTrue(baseline.has_changed())

    def test_an_equal_element_is_no_change(self):
        baseline, take = baseline_of(value := list(range(COUNT)))
        for _ in range(3):
            value[-1] += 0
            self.assertEqual([baseline.has_changed() for _ in range(3)], [False] * 3)
        self.assertEqual(take.call_count, 4)

    def test_hidden_state_has_no_outline(self):
        for part in bytearray(1), numpy.zeros(1), Slotted(), io.BytesIO(), collections.UserList():
            self.assertIsNone(outlines.of([part]), part)

    def test_a_cycle_has_an_outline(self):
        cycle = []
        cycle.append({"cycle": cycle})
        self.assertTrue(outlines.of(cycle).is_intact())

    def test_large_arrays_are_compared_whole(self):
        for statement in (
            "X[0][123] = 0",
            "X[1][-1] = 1",
            "X[1] = X[1].view(int)",
            "X.reverse()",
            "X.pop()",
            "X.append(X[0] + 0)",
        ):
            with self.subTest(statement):
                baseline, _ = baseline_of(value := [numpy.ones(1 << 17), numpy.zeros(1 << 20)])
                self.assertEqual([baseline.has_changed() for _ in range(3)], [False] * 3)
                exec(statement, {"X": value})
                self.assertTrue(baseline.has_changed())

    def test_shortcuts_work_without_ctypes(self):
        with mock.patch.object(memory, "_memcmp", lambda: None):
            for value in list(range(COUNT)), numpy.zeros(1 << 20):
                baseline, _ = baseline_of(value)
                self.assertEqual([baseline.has_changed() for _ in range(3)], [False] * 3)
                value[-1] = -0.0
                self.assertTrue(baseline.has_changed())

    def test_a_constant_is_compared_once_more(self):
        scope = {"meshnode": meshnode, "SAME": [1], "CHANGED": [1]}
        (same, take), (changed, _) = baseline_of(scope["SAME"]), baseline_of(scope["CHANGED"])
        with mock.patch.object(constants, "_declared", {}):
            exec("CHANGED[0] = 2; meshnode.constant('SAME', 'CHANGED')", scope)
            self.assertEqual((changed.has_changed(), same.has_changed()), (True, False))
            scope["SAME"][0] = 2
            self.assertEqual((same.has_changed(), take.call_count), (False, 1))

    def test_constant_refuses_what_is_no_name(self):
        self.assertRaisesRegex(TypeError, "takes names", meshnode.constant, [1])
        for name in "MISSING", "numpy.MISSING", "missing.COUNT":
            self.assertRaisesRegex(NameError, name, meshnode.constant, name)


class TestHint(unittest.TestCase):
    def test_it_names_the_slowest_unchanged_subject_once(self):
        steps = [("changing", 0.9, False), ("changing", 5, True), ("slow", 0.6, False), ("quick", 0.3, False)]
        steps += [("quick", 0.2, False), ("quick", 9, False)]
        spent, lines = [], []

        def search(seconds, changed):
            spent.append(seconds)
            return changed

        with contextlib.ExitStack() as stack:
            stack.enter_context(mock.patch.object(search_time, "time", mock.Mock(thread_time=lambda: sum(spent))))
            stack.enter_context(mock.patch.object(search_time, "_account", search_time._Account()))
            stack.enter_context(mock.patch.object(output, "_reported", set()))
            errors = stack.enter_context(contextlib.redirect_stderr(io.StringIO()))
            for name, seconds, changed in steps:
                subject = search_time.Subject(name, "advice")
                self.assertEqual(search_time.timed(subject, functools.partial(search, seconds, changed)), changed)
                lines.append(errors.getvalue().count("\n"))
        self.assertEqual(lines, [0, 0, 0, 0, 1, 1])
        self.assertIn("mostly in slow: advice", errors.getvalue())


class TestSlowMachine(MeshTest):
    def test_every_call_sees_every_change(self):
        (self.project / "knobs.py").write_text("import random\nA, OPTIONS = [0] * 20_000, {'random': random.Random(0)}")
        (self.project / "data").mkdir()
        for n in range(100):
            (self.project / "data" / str(n)).touch()
        source = """
            import knobs
            FEW, ROWS, BYTES = [0], list(range(100_000)), bytearray(2 << 20)
            def view():
                return FEW[0], ROWS[7], BYTES[7], knobs.A[7], knobs.OPTIONS.get("rate"), os.path.getsize("data/7")
            with meshnode.Pool(1, files=["data"]) as pool:
                for n in 1, 2, 0, 3:  # a change that the next one undoes counts too
                    print({pool.apply(view) for _ in range(4)} == {view()})
                    FEW[0] = ROWS[7] = BYTES[7] = knobs.A[7] = knobs.OPTIONS["rate"] = n
                    os.truncate("data/7", n)
        """
        got, errors = self.run_program(SLOW + source)
        self.assertEqual(got, ["True"] * 4)
        self.assertEqual([line.split(": ")[1] for line in errors if "hint" in line or "warning" in line], ["hint"])

    def test_the_hint_names_a_declaration_that_ends_the_search(self):
        (self.project / "tables.py").write_text("LARGE = list(range(100_000))")
        source = """
            from tables import LARGE
            ROWS = list(range(100_000))
            {}
            with meshnode.Pool(1) as pool:
                for step in "pass", "pass", "pass", "ROWS = [2] * 100_000", "pass", "pass":
                    exec(step)
                    print(pool.apply(lambda: ROWS[7] + LARGE[1]))
        """
        for declaration, hints in [
            ("meshnode.constant('LARGE')", ["ROWS"]),
            ("meshnode.constant('ROWS', 'tables.LARGE')", []),
        ]:
            got, errors = self.run_program(SLOW + source.format(declaration))
            self.assertEqual(got, ["8"] * 3 + ["3"] * 3)
            self.assertEqual([line.split('"')[1] for line in errors if "call meshnode.constant(" in line], hints)

    def test_a_call_searches_only_the_globals_that_it_needs(self):
        source = """
            class Counting(list):
                pickles = []
                def __reduce__(self):
                    self.pickles.append(1)
                    return list, (list(self),)
            SHARED, before = [0], 0
            FIRST, OTHER = {"shared": SHARED}, Counting()
            def first():
                return FIRST["shared"][0], len(OTHER)
            def second():
                return SHARED[0]
            with meshnode.Pool(1) as pool:
                pool.apply(first), pool.apply(second)
                before = len(Counting.pickles)
                print({pool.apply(second) for _ in range(5)}, len(Counting.pickles) - before)
                OTHER.append(0)
                print(pool.apply(second), pool.apply(first))
                SHARED[0] = 7
                print(pool.apply(second), pool.apply(first))
        """
        self.assertEqual(self.run_program(source)[0], ["{0} 0", "0 (0, 1)", "7 (7, 1)"])

    def test_a_file_that_changes_while_calls_are_pending_gets_a_warning(self):
        source = """
            import pathlib
            file, done = pathlib.Path("rate"), meshnode.Event()
            file.write_text("old")
            with meshnode.Pool(2, files=["rate"]) as pool:
                pending = pool.apply_async(done.wait)
                for _ in range(20):
                    pool.apply(file.read_text)
                file.write_text("new")
                print(pool.apply(file.read_text))
                done.set()
                pending.get()
        """
        got, errors = self.run_program(SLOW + source)
        self.assertEqual(got, ["old"])
        self.assertIn("rate has changed, but workers on other machines keep their copy", "\n".join(errors))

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
