"""The environment of workers, Executor's cancellation, and the package's messages about nodes."""

from __future__ import annotations

import concurrent.futures
import contextlib
import ctypes
import gc
import io
import multiprocessing
import os
import shlex
import signal
import sys
import tempfile
import threading
import time
import weakref
from multiprocessing.connection import wait
from pathlib import Path
from typing import Any
from unittest import mock

import tasks
from test_pool import LIMIT, PoolTest

import meshnode
from meshnode import Executor, Pool
from meshnode._caller.launch import THREAD_LIMITS
from meshnode._client import session
from meshnode._worker import signals


class ExitsWhenLoaded:
    def __reduce__(self) -> Any:
        return sys.exit, (3,)


def thread_limits() -> list[str | None]:
    return [os.environ.get(name) for name in ("OMP_NUM_THREADS", "OPENBLAS_NUM_THREADS", "MKL_NUM_THREADS")]


def initial_path() -> list[str]:
    return os.environ["PYTHONPATH"].split(os.pathsep) if "from_pythonpath" in sys.modules else []


def wait_for(started: Any, proceed: Any) -> None:
    started.set()
    proceed.wait(LIMIT)


def sleep_with_pending_signal() -> None:
    """Sleeps with a handler that is due to run, as when SIGTERM arrives just before the system call."""
    signal.signal(signal.SIGUSR1, lambda *_: sys.exit(7))
    signal.signal(signal.SIGTERM, signal.SIG_IGN)

    def from_another_thread() -> None:
        signal.raise_signal(signal.SIGUSR1)  # does not interrupt the main thread
        signals.deliver(signal.SIGTERM)

    threading.Timer(0.1, from_another_thread).start()
    time.sleep(2 * LIMIT)


def hold_interpreter_lock(marker: str) -> None:
    ctypes.PyDLL(None).system(f"touch {shlex.quote(marker)}; exec sleep {2 * LIMIT}".encode())


class TestSignals(PoolTest):
    def test_sentinel_of_a_process_that_cannot_take_its_signal(self) -> None:
        with tempfile.TemporaryDirectory() as folder, mock.patch("meshnode.process._SIGNAL_SECONDS", 0.05):
            marker = os.path.join(folder, "held")
            process = meshnode.Process(target=hold_interpreter_lock, args=(marker,))
            process.start()
            self.addCleanup(process.kill)
            while not os.path.exists(marker):
                self.assertEqual(wait([process.sentinel], 0.01), [])
            process.terminate()
            self.assertEqual(wait([process.sentinel], LIMIT), [process.sentinel])
        self.assertEqual(process.exitcode, -signal.SIGTERM)

    def test_pending_handler_runs_during_a_blocking_call(self) -> None:
        process = meshnode.Process(target=sleep_with_pending_signal)
        process.start()
        self.addCleanup(process.kill)
        process.join(LIMIT)
        self.assertEqual(process.exitcode, 7)


class TestEnvironment(PoolTest):
    def test_thread_limits(self) -> None:
        cases: list[tuple[dict[str, str], list[str | None]]] = [
            ({}, ["1", "1", "1"]),
            ({"MKL_NUM_THREADS": "4"}, ["1", "1", "4"]),
            ({"OMP_NUM_THREADS": "4"}, ["4", None, None]),
        ]
        others = {name: value for name, value in os.environ.items() if name not in THREAD_LIMITS}
        for node_defaults in ({}, dict.fromkeys(THREAD_LIMITS, "1")):
            for variables, want in cases:
                with self.subTest(variables), mock.patch.dict(os.environ, {**others, **variables}, clear=True):
                    with mock.patch.object(self.node, "environment", node_defaults), Pool(1) as pool:
                        self.assertEqual(pool.apply(thread_limits), want)

    def test_pythonpath_applies_at_startup(self) -> None:
        with tempfile.TemporaryDirectory() as directory:
            Path(directory, "sitecustomize.py").write_text("import sys; sys.modules['from_pythonpath'] = sys")
            with mock.patch.object(self.node, "environment", {"PYTHONPATH": ""}):
                with mock.patch.dict(os.environ, PYTHONPATH=directory), Pool(1) as pool:
                    self.assertEqual(pool.apply(initial_path), [directory])


class TestExecutor(PoolTest):
    def test_cancels_calls_that_have_not_started(self) -> None:
        started, proceed = meshnode.Event(), meshnode.Event()
        executor = Executor(1, mp_context=multiprocessing.get_context("spawn"))
        futures = [executor.submit(wait_for, started, proceed) for _ in range(20)]
        self.assertTrue(started.wait(LIMIT))
        executor.shutdown(wait=False, cancel_futures=True)
        proceed.set()
        executor.shutdown()
        self.assertGreaterEqual(sum(future.cancelled() for future in futures), 18)
        self.assertIsNone(futures[0].result())

    def test_futures_as_arguments(self) -> None:
        started, proceed = meshnode.Event(), meshnode.Event()
        with Executor(1) as executor:
            first = executor.submit(wait_for, started, proceed)
            one = executor.submit(len, {"key": first})
            total = executor.submit(sum, [one, executor.submit(pow, 2, exp=one), 4])
            canceled = executor.submit(str, first)
            failed = [executor.submit(tasks.fail, one), executor.submit(str, canceled)]
            for _ in range(2 * sys.getrecursionlimit()):
                failed[0] = executor.submit(str, failed[0])
            self.assertTrue(canceled.cancel())
            executor.shutdown(wait=False)
            proceed.set()
        self.assertEqual(total.result(0), 7)
        self.assertEqual([type(f.exception(0)) for f in failed], [KeyError, concurrent.futures.CancelledError])

    def test_a_future_does_not_keep_its_arguments(self) -> None:
        with Executor(1) as executor:
            first = executor.submit(abs, -1)
            second, first = executor.submit(abs, first), weakref.ref(first)
            self.assertEqual(second.result(LIMIT), 1)
            self.assertRaisesRegex(TypeError, "a future", executor.submit(len, [[concurrent.futures.Future()]]).result)
        gc.collect()
        self.assertIsNone(first())

    def test_terminate_while_an_argument_is_pending(self) -> None:
        executor = Executor(1)
        future = executor.submit(str, concurrent.futures.Future())
        executor.terminate()
        self.assertRaises(meshnode.ClosedError, future.result, LIMIT)

    def test_terminate_workers(self) -> None:
        started, proceed = meshnode.Event(), meshnode.Event()
        executor = Executor(1)
        futures = [executor.submit(wait_for, started, proceed) for _ in range(5)]
        self.assertTrue(started.wait(LIMIT))
        executor.terminate_workers()
        self.assertRaises(meshnode.ClosedError, futures[0].result, LIMIT)
        self.assertRaises(concurrent.futures.CancelledError, futures[-1].result, LIMIT)

    def test_result_that_exits_when_unpickled(self) -> None:
        with Executor(1) as executor:
            self.assertRaisesRegex(meshnode.MeshError, "SystemExit", executor.submit(ExitsWhenLoaded).result, LIMIT)
            self.assertEqual(executor.submit(tasks.square, 3).result(LIMIT), 9)


class TestNodeMessages(PoolTest):
    def test_slow_node_is_not_reported_as_gone(self) -> None:
        self.node.drops = 2
        with Pool(1) as pool:
            self.assertEqual(pool.apply(tasks.square, (3,)), 9)
        self.assertEqual(self.node.drops, 0)

    def test_missing_python_is_reported_once_per_node(self) -> None:
        with contextlib.redirect_stderr(io.StringIO()) as stderr, mock.patch.object(session, "_reported", set()):
            with Pool(1) as pool:
                for node in ("one", "one", "two"):
                    self.node.sessions[-1].log(node, f"the program runs on Python 3.9, and {node} has 3.8\n")
                pool.apply(tasks.square, (3,))
        self.assertEqual([line.split()[-3] for line in stderr.getvalue().splitlines()], ["one", "two"])
