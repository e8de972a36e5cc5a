"""Pool's results, ordering, errors and shutdown. The edge cases follow CPython's own tests."""

from __future__ import annotations

import contextlib
import gc
import io
import itertools
import multiprocessing.pool
import os
import shutil
import signal
import tempfile
import threading
import time
import unittest
import weakref
from collections.abc import Iterator
from typing import Any, Callable
from unittest import mock

import tasks
from standin import StandIn

import meshnode
from meshnode import Pool
from meshnode._system import output

LIMIT = 60  # seconds after which a test counts as hung


class SayWhenError(ValueError):
    pass


def throwing(total: int, when: int) -> Iterator[int]:
    for i in range(total):
        if i == when:
            raise SayWhenError("somebody printed when")
        yield i


class PoolTest(unittest.TestCase):
    node: StandIn

    @classmethod
    def setUpClass(cls) -> None:
        cls.node = StandIn(slots=2)
        cls.addClassCleanup(cls.node.close)
        patched = mock.patch.dict(os.environ, MESHNODE_DIR=cls.node.folder)
        patched.start()
        cls.addClassCleanup(patched.stop)


class TestResults(PoolTest):
    pool: Pool

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.pool = Pool(4)
        cls.addClassCleanup(cls.pool.join)
        cls.addClassCleanup(cls.pool.terminate)

    def test_apply(self) -> None:
        self.assertEqual(self.pool.apply(tasks.square, (5,)), 25)
        self.assertEqual(self.pool.apply(tasks.multiply, (), {"x": 3, "y": 4}), 12)

    def test_map(self) -> None:
        for count, chunk in ((0, None), (1, None), (10, None), (100, 20), (1000, 7)):
            with self.subTest(count=count, chunk=chunk):
                self.assertEqual(self.pool.map(tasks.square, range(count), chunk), [x * x for x in range(count)])
        self.assertEqual(self.pool.map(tasks.square, (x for x in range(5))), [0, 1, 4, 9, 16])

    def test_starmap(self) -> None:
        pairs = list(zip(range(100), range(99, -1, -1)))
        want = list(itertools.starmap(tasks.multiply, pairs))
        self.assertEqual(self.pool.starmap(tasks.multiply, pairs), want)
        self.assertEqual(self.pool.starmap_async(tasks.multiply, pairs, chunksize=20).get(LIMIT), want)

    def test_imap(self) -> None:
        want = [x * x for x in range(300)]
        self.assertEqual(list(self.pool.imap(tasks.square, range(300))), want)
        self.assertEqual(list(self.pool.imap(tasks.square, range(300), chunksize=100)), want)
        self.assertEqual(sorted(self.pool.imap_unordered(tasks.square, range(300), chunksize=7)), want)
        with self.assertRaises(ValueError):
            self.pool.imap(tasks.square, range(3), chunksize=0)

    def test_lambdas_and_closures(self) -> None:
        factor = 3
        self.assertEqual(self.pool.map(lambda x: x * factor, range(4)), [0, 3, 6, 9])
        function = self.pool.apply(lambda: lambda x: x + factor)
        self.assertEqual(list(map(function, [1])), [4])

    def test_callbacks(self) -> None:
        got: list[Any] = []
        self.pool.map_async(int, ["1"], callback=got.append, error_callback=got.append).wait(LIMIT)
        self.pool.map_async(int, ["a"], callback=got.append, error_callback=got.append).wait(LIMIT)
        self.pool.apply_async(tasks.fail, (1,), error_callback=got.append).wait(LIMIT)
        self.assertEqual(got[0], [1])
        self.assertIsInstance(got[1], ValueError)
        self.assertIsInstance(got[2], KeyError)

    def test_callback_that_fails(self) -> None:
        with contextlib.redirect_stderr(io.StringIO()) as printed:
            result = self.pool.apply_async(tasks.square, (3,), callback=tasks.fail)
            self.assertEqual(result.get(LIMIT), 9)
            self.assertEqual(self.pool.apply(tasks.square, (4,)), 16)
        self.assertIn("KeyError", printed.getvalue())

    def test_arguments_and_results_are_freed(self) -> None:
        items = [tasks.Item() for _ in range(10)]
        left = [weakref.ref(item) for item in items]
        left += [weakref.ref(item) for item in self.pool.map(tasks.same, items)]
        del items
        self.pool.apply(tasks.square, (1,))  # makes all threads drop their references
        gc.collect()
        self.assertEqual({item() for item in left}, {None})

    def test_timeout(self) -> None:
        event = meshnode.Event()
        result = self.pool.apply_async(lambda gate: gate.wait(LIMIT), (event,))
        with self.assertRaises(multiprocessing.TimeoutError):
            result.get(timeout=0.01)
        with self.assertRaises(ValueError):
            result.successful()
        event.set()
        self.assertIs(result.get(LIMIT), True)
        self.assertTrue(result.ready() and result.successful())

    def test_stop_iteration_is_an_error(self) -> None:
        def first(x: int) -> int:
            return next(iter(range(x)))

        items = [1, 0, 1, 1]
        for size in (1, 3):
            with self.assertRaises(StopIteration):
                self.pool.map(first, items, size)
            with self.assertRaises(StopIteration):
                self.pool.starmap(first, zip(items), size)
            for imap in (self.pool.imap, self.pool.imap_unordered):
                with self.assertRaisesRegex(RuntimeError, "the function raised StopIteration"):
                    list(imap(first, items, size))

    def test_chunks_of_no_items(self) -> None:
        with self.assertRaisesRegex(ValueError, "Chunksize"):
            self.pool.map(abs, [1], 0)
        self.assertEqual(self.pool.map(abs, [], 0), [])

    def test_iterable_that_fails(self) -> None:
        with self.assertRaises(SayWhenError):
            self.pool.map(tasks.square, throwing(10, 3), 1)
        results = self.pool.imap(tasks.square, throwing(10, 3), 1)
        self.assertEqual([next(results) for _ in range(3)], [0, 1, 4])
        with self.assertRaises(SayWhenError):
            next(results)
        chunks = self.pool.imap(tasks.square, throwing(20, 7), 2)
        self.assertEqual([next(chunks) for _ in range(6)], [x * x for x in range(6)])
        with self.assertRaises(SayWhenError):
            next(chunks)

        class Short:
            def __len__(self) -> int:
                return 5

            def __iter__(self) -> Iterator[int]:
                return throwing(5, 2)

        with self.assertRaises(SayWhenError):  # multiprocessing hangs
            self.pool.map_async(tasks.square, Short(), 1).get(LIMIT)

    def test_remote_traceback(self) -> None:
        with self.assertRaises(KeyError) as caught:
            self.pool.apply(tasks.fail, (7,))
        self.assertEqual(caught.exception.args, (7,))
        cause = caught.exception.__cause__
        self.assertIs(type(cause), multiprocessing.pool.RemoteTraceback)  # type: ignore[attr-defined]
        self.assertIn("raise KeyError(x)  # some comment", str(cause))
        self.assertIn(tasks.__file__, str(cause))

    def test_what_cannot_be_pickled(self) -> None:
        class Stubborn:
            def __reduce__(self) -> Any:
                raise RuntimeError("cannot pickle")

        with self.assertRaisesRegex(RuntimeError, "cannot pickle"):
            self.pool.map(tasks.size, [Stubborn()] * 10)  # type: ignore[arg-type]
        with self.assertRaisesRegex(TypeError, "lock"):
            self.pool.apply(tasks.square, (threading.Lock(),))
        with self.assertRaisesRegex(RuntimeError, "a Lock of multiprocessing .* use Queue"):
            self.pool.apply(tasks.square, (multiprocessing.Lock(),))
        with open(__file__) as file, self.assertRaisesRegex(TypeError, "an open file .*test_pool.py"):
            self.pool.apply(len, (file,))
        with self.assertRaises(multiprocessing.pool.MaybeEncodingError):  # type: ignore[attr-defined]
            self.pool.apply(tasks.lock)
        with self.assertRaises(multiprocessing.pool.MaybeEncodingError) as caught:  # type: ignore[attr-defined]
            self.pool.apply(tasks.fail_with_two, (1,))  # multiprocessing hangs
        self.assertIn("NeedsTwoError", str(caught.exception))
        self.assertIn("in fail_with_two", str(caught.exception.__cause__))

    def test_module_that_a_node_lacks(self) -> None:
        with self.assertRaisesRegex(ModuleNotFoundError, "no_such_module.* on standin: install it there"):
            self.pool.apply(tasks.missing, (1,))

    def test_exit_in_a_function(self) -> None:
        with self.assertRaisesRegex(meshnode.WorkerDiedError, r"sys.exit\(3\)"):
            self.pool.apply(tasks.leave, (3,))

    def test_interrupt_in_a_function(self) -> None:
        with contextlib.redirect_stdout(io.StringIO()) as printed, self.assertRaises(KeyboardInterrupt):
            self.pool.apply(tasks.interrupt, ("once",))
        self.assertEqual(printed.getvalue(), "once\n")

    def test_output_comes_before_the_result(self) -> None:
        with contextlib.redirect_stdout(io.StringIO()) as printed:
            self.pool.apply(tasks.say, ("hello",))
        self.assertEqual(printed.getvalue(), "hello\n")

    def test_output_that_cannot_be_printed(self) -> None:
        closed = io.StringIO()
        closed.close()
        with contextlib.redirect_stdout(closed), contextlib.redirect_stderr(io.StringIO()) as printed:
            self.pool.map(tasks.say, ["once", "twice"], 1)
        self.assertEqual(printed.getvalue().count("the output of workers is lost"), 1, printed.getvalue())
        with contextlib.redirect_stderr(None):
            output.show("stderr", "what the node passes on from commands")
        ascii_only = io.TextIOWrapper(io.BytesIO(), "ascii")
        with contextlib.redirect_stdout(ascii_only):
            self.pool.apply(tasks.say, ("é",))
        self.assertEqual(ascii_only.buffer.getvalue(), b"\\xe9\n")

    def test_values_larger_than_a_frame(self) -> None:
        size = 65 << 20
        self.assertEqual(self.pool.apply(tasks.size, (bytes(size),)), size)
        self.assertEqual(len(self.pool.apply(tasks.zeros, (size,))), size)


class TestLife(PoolTest):
    def test_arguments(self) -> None:
        for processes in (0, -1):
            with self.assertRaises(ValueError):
                Pool(processes)
        for wrong in (2.5, "2"):
            with self.assertRaises(TypeError):
                Pool(wrong)  # type: ignore[arg-type]
        for limit in (0, -1, 0.5, "12"):
            with self.assertRaises(ValueError):
                Pool(3, maxtasksperchild=limit)  # type: ignore[arg-type]
        with self.assertRaises(TypeError):
            Pool(1, initializer=5)  # type: ignore[arg-type]

    def test_states(self) -> None:
        pool = Pool(1)
        with self.assertRaises(ValueError):
            pool.join()
        with self.assertRaises(NotImplementedError):
            pool.__reduce__()
        with pool:
            result = pool.map_async(tasks.square, range(5))
            self.assertEqual(result.get(LIMIT), [0, 1, 4, 9, 16])
        pool.join()
        with self.assertRaises(ValueError):
            pool.map_async(tasks.square, range(5))
        with self.assertRaises(ValueError), pool:
            pass

    def test_close_lets_tasks_finish(self) -> None:
        pool = Pool(2, maxtasksperchild=1)
        results = [pool.apply_async(tasks.square, (i,)) for i in range(6)]
        pool.close()
        pool.join()
        self.assertEqual([r.get(0) for r in results], [0, 1, 4, 9, 16, 25])

    def test_terminate(self) -> None:
        pool = Pool(2)
        result = pool.map_async(tasks.sleep, [LIMIT] * 10_000, chunksize=1)
        began = time.monotonic()
        pool.terminate()
        pool.join()
        with self.assertRaises(meshnode.ClosedError):
            result.get(LIMIT)
        self.assertLess(time.monotonic() - began, LIMIT)

    def test_infinite_iterable(self) -> None:
        with Pool(1) as pool:
            results = pool.imap(tasks.square, itertools.count())
            self.assertEqual([next(results) for _ in range(3)], [0, 1, 4])
        pool.join()

    def test_initializer(self) -> None:
        with Pool(2, tasks.set_shared, ("set",)) as pool:
            self.assertEqual(pool.map(tasks.get_shared, range(10)), ["set"] * 10)
        with Pool(2, tasks.fail, ("early",)) as pool, self.assertRaisesRegex(KeyError, "early"):
            pool.map(tasks.square, range(10))  # multiprocessing restarts workers forever

    def test_maxtasksperchild(self) -> None:
        with Pool(1, maxtasksperchild=2) as pool:
            ids = pool.map(tasks.process_id, range(6), chunksize=1)
        self.assertEqual([len(list(same)) for _, same in itertools.groupby(ids)], [2, 2, 2])

    def test_worker_killed_from_outside(self) -> None:
        with Pool(2) as pool:
            result = pool.map_async(tasks.sleep, [0.01] * 200, chunksize=1)
            first = pool.apply(tasks.process_id)
            os.kill(first, signal.SIGKILL)
            self.assertEqual(result.get(LIMIT), [0.01] * 200)

    def test_function_that_kills_its_worker(self) -> None:
        with Pool(2) as pool, tempfile.TemporaryDirectory() as folder:
            self.assertEqual(pool.apply_async(tasks.die_once, (folder + "/died",)).get(LIMIT), "lived")
            with self.assertRaisesRegex(meshnode.WorkerDiedError, "status -9"):
                pool.apply_async(tasks.die).get(LIMIT)
            self.assertEqual(pool.apply(tasks.square, (3,)), 9)

    def test_node_that_goes_away(self) -> None:
        node = StandIn()
        with mock.patch.dict(os.environ, MESHNODE_DIR=node.folder), Pool(1) as pool:
            result = pool.apply_async(tasks.sleep, (LIMIT,))
            node.close()
            with self.assertRaisesRegex(meshnode.NotRunningError, "meshnode start"):
                result.get(LIMIT)

    def test_node_that_hangs(self) -> None:
        timeouts = mock.patch.multiple("meshnode._client.connection", WARN_SECONDS=0.05, _LIMIT=0.2)
        with mock.patch("meshnode._client.session.WARN_SECONDS", 0.05), Pool(1) as pool:
            with contextlib.redirect_stderr(io.StringIO()) as printed:
                with timeouts, mock.patch.object(self.node, "deaf", True):
                    result = pool.apply_async(tasks.sleep, (LIMIT,))
                    with self.assertRaisesRegex(meshnode.NotRunningError, "has not answered for"):
                        Pool(1)
                    _wait_for(lambda: "does not answer: waiting for it" in printed.getvalue())
                _wait_for(lambda: "answers again" in printed.getvalue())
            self.assertFalse(result.ready())


def _wait_for(reached: Callable[[], bool]) -> None:
    end = time.monotonic() + LIMIT
    while not reached():
        assert time.monotonic() < end
        time.sleep(0.01)


class TestRefusals(unittest.TestCase):
    def test_no_node_allows_commands(self) -> None:
        refusal = {"error": "no node of this mesh runs commands", "hint": "start one with --allow-exec"}
        node = StandIn(refuse=refusal)
        self.addCleanup(node.close)
        with mock.patch.dict(os.environ, MESHNODE_DIR=node.folder):
            with self.assertRaisesRegex(meshnode.MeshError, "--allow-exec"):
                Pool()

    def test_node_that_is_being_stopped(self) -> None:
        node = StandIn(refuse={"error": "the node is being stopped", "code": "stopping"})
        self.addCleanup(node.close)
        with mock.patch.dict(os.environ, MESHNODE_DIR=node.folder):
            with self.assertRaisesRegex(meshnode.NotRunningError, "restart it"):
                Pool()

    def test_python_of_another_version(self) -> None:
        self.check_lacks_python()

    def test_python_whose_command_fails(self) -> None:
        with tempfile.TemporaryDirectory() as shims:
            os.symlink(shutil.which("false"), os.path.join(shims, "python3.1"))
            with mock.patch.dict(os.environ, PATH=shims + os.pathsep + os.environ["PATH"]):
                self.check_lacks_python()

    def check_lacks_python(self) -> None:
        node = StandIn()
        self.addCleanup(node.close)
        patched = mock.patch("meshnode._caller.program.command", lambda *options: "exec python3 worker.pyz 3.1")
        with mock.patch.dict(os.environ, MESHNODE_DIR=node.folder), patched:
            remedies = r"install uv .* run the program on Python 3\.\d+, or install python3\.1 there"
            with self.assertRaisesRegex(meshnode.MeshError, remedies), Pool(1) as pool:
                pool.apply(tasks.square, (1,))


if __name__ == "__main__":
    unittest.main()
