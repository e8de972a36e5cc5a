"""Process, Pipe, Queue, shared_memory and Executor behave like their standard counterparts."""

from __future__ import annotations

import concurrent.futures
import contextlib
import importlib
import io
import multiprocessing
import os
import queue
import signal
import subprocess
import sys
import threading
import time
import unittest
from multiprocessing.connection import wait
from typing import Any
from unittest import mock

import tasks
from test_pool import LIMIT, PoolTest

import meshnode
from meshnode import Executor, JoinableQueue, Pipe, Pool, Process, Queue, shared_memory
from meshnode._system.machine import machine


def echo(connection: Any) -> None:
    """Sends every message back until EOF."""
    while True:
        try:
            connection.send(connection.recv())
        except EOFError:
            break


def double(todo: Queue, done: Queue) -> None:
    for item in iter(todo.get, None):
        done.put(2 * item)


def finish(items: JoinableQueue) -> None:
    while True:
        items.get()
        items.task_done()


def put_and_tell(items: Queue, told: Any) -> None:
    try:
        items.put(1)
        told.send("put")
    except RuntimeError as e:
        told.send(str(e))


def write(block: Any, data: bytes) -> None:
    block.buf[: len(data)] = data


def note(notes: Any, letters: Any, lock: Any, number: int) -> None:
    with lock:
        notes[number] = number * number
        letters.put(number)


def append(numbers: Any) -> None:
    numbers[0] += 1


def attach(name: str) -> None:
    shared_memory.SharedMemory(name=name)


class Greeter(Process):
    def __init__(self, results: Queue) -> None:
        super().__init__(name="greeter")
        self.results = results

    def run(self) -> None:
        self.results.put(multiprocessing.current_process().name)


class TestProcess(PoolTest):
    def run_to_its_end(self, target: Any, *args: Any) -> tuple[int | None, str]:
        process = Process(target=target, args=args)
        with contextlib.redirect_stderr(io.StringIO()) as printed:
            process.start()
            process.join(LIMIT)
        return process.exitcode, printed.getvalue()

    def test_exit_codes(self) -> None:
        self.assertEqual(self.run_to_its_end(tasks.square, 3), (0, ""))
        self.assertEqual(self.run_to_its_end(tasks.leave, 7), (7, ""))
        self.assertEqual(self.run_to_its_end(tasks.die), (-signal.SIGKILL, ""))
        status, printed = self.run_to_its_end(tasks.fail, 3)
        self.assertEqual(status, 1)
        self.assertIn("raise KeyError(x)  # some comment", printed)

    def test_lifecycle(self) -> None:
        process = Process(target=tasks.sleep, args=(LIMIT,))
        self.assertIsNone(process.exitcode)
        self.assertFalse(process.is_alive())
        process.start()
        self.assertTrue(process.is_alive())
        self.assertIn(process, multiprocessing.active_children())
        self.assertGreater(process.pid or 0, 0)
        process.join(0.01)
        self.assertIsNone(process.exitcode)
        self.assertEqual(wait([process.sentinel], 0), [])
        with self.assertRaises(ValueError):
            process.close()
        process.terminate()
        self.assertEqual(wait([process.sentinel], LIMIT), [process.sentinel])
        process.join(LIMIT)
        self.assertEqual(process.exitcode, -signal.SIGTERM)
        process.close()
        with self.assertRaises(ValueError):
            process.join()

    def test_subclass(self) -> None:
        results = Queue()
        process = Greeter(results)
        process.start()
        self.assertEqual(results.get(timeout=LIMIT), "greeter")
        process.join(LIMIT)

    def test_what_cannot_be_pickled(self) -> None:
        with self.assertRaisesRegex(TypeError, "lock"):
            Process(target=tasks.square, args=(threading.Lock(),)).start()


class TestPipe(PoolTest):
    def test_both_ways(self) -> None:
        ours, theirs = Pipe()
        process = Process(target=echo, args=(theirs,))
        process.start()
        theirs.close()
        for item in (1, "text", b"x" * (3 << 20), None):
            ours.send(item)
            self.assertEqual(ours.recv(), item)
        self.assertFalse(ours.poll(0))
        ours.close()  # the process gets EOF
        process.join(LIMIT)
        self.assertEqual(process.exitcode, 0)

    def test_end_of_a_killed_process(self) -> None:
        ours, theirs = Pipe()
        process = Process(target=echo, args=(theirs,))
        process.start()
        theirs.close()
        ours.send(1)
        self.assertEqual(ours.recv(), 1)
        process.kill()
        with self.assertRaises(EOFError):
            ours.recv()
        process.join(LIMIT)

    def test_one_way(self) -> None:
        reader, writer = Pipe(duplex=False)
        with self.assertRaises(OSError):
            reader.send(1)
        with Pool(1) as pool:
            pool.apply(lambda end: end.send_bytes(b"hello"), (writer,))
            self.assertEqual(reader.recv_bytes(), b"hello")


class TestQueue(PoolTest):
    def test_alone(self) -> None:
        items = Queue(maxsize=2)
        items.put(1)
        items.put_nowait(2)
        self.assertTrue(items.full())
        for block, timeout in ((False, None), (True, 0.01)):
            with self.assertRaises(queue.Full):
                items.put(3, block, timeout)
        self.assertEqual([items.get(), items.get_nowait()], [1, 2])
        for block, timeout in ((False, None), (True, 0.01)):
            with self.assertRaises(queue.Empty):
                items.get(block, timeout)
        self.assertTrue(items.empty())
        items.close()
        for action in (items.get, items.empty, lambda: items.put(1)):
            with self.assertRaisesRegex(ValueError, "is closed"):
                action()

    def test_between_processes(self) -> None:
        todo, done = Queue(maxsize=3), Queue()
        processes = [Process(target=double, args=(todo, done)) for _ in range(2)]
        for process in processes:
            process.start()
        for i in range(100):
            todo.put(i, timeout=LIMIT)
        for _ in processes:
            todo.put(None)
        self.assertEqual(sorted(done.get(timeout=LIMIT) for _ in range(100)), [2 * i for i in range(100)])
        for process in processes:
            process.join(LIMIT)

    def test_dead_reader_takes_nothing(self) -> None:
        todo, done = Queue(), Queue()
        process = Process(target=double, args=(todo, done))
        process.start()
        todo.put(1)
        self.assertEqual(done.get(timeout=LIMIT), 2)  # now it waits for the next one
        process.kill()
        process.join(LIMIT)
        todo.put(2)
        self.assertEqual(todo.get(timeout=LIMIT), 2)

    def waiting_reader(self, todo: Queue, target: Any) -> Process:
        """Starts a process, and returns once it waits for an item."""
        process = Process(target=target, args=(todo,))
        process.start()
        self.addCleanup(process.kill)
        hosted: Any = todo._ref.local
        deadline = time.monotonic() + LIMIT
        while not hosted.parked:
            self.assertLess(time.monotonic(), deadline)
            time.sleep(0.01)
        return process

    def test_unresponsive_reader_takes_nothing(self) -> None:
        todo = Queue()
        process = self.waiting_reader(todo, Queue.get)
        assert process.pid is not None
        os.kill(process.pid, signal.SIGSTOP)
        todo.put(1)
        todo.put(2)
        os.kill(process.pid, signal.SIGKILL)
        process.join(LIMIT)
        self.assertCountEqual([todo.get(timeout=LIMIT), todo.get(timeout=LIMIT)], [1, 2])

    def test_received_item_is_not_repeated(self) -> None:
        todo = Queue()
        process = self.waiting_reader(todo, lambda items: os._exit(items.get()))
        todo.put(7)
        process.join(LIMIT)
        self.assertEqual(process.exitcode, 7)
        self.assertRaises(queue.Empty, todo.get, timeout=0.2)

    def test_joinable(self) -> None:
        items = JoinableQueue()
        process = Process(target=finish, args=(items,), daemon=True)
        process.start()
        for i in range(10):
            items.put(i)
        items.join()
        process.terminate()
        process.join(LIMIT)
        with self.assertRaises(ValueError):
            items.task_done()

    def test_in_a_child_of_multiprocessing(self) -> None:
        mine, its = multiprocessing.Pipe()
        child = multiprocessing.get_context("fork").Process(target=put_and_tell, args=(Queue(), its))
        child.start()
        child.join(LIMIT)
        self.assertIn("start it as a meshnode.Process", mine.recv())

    def test_made_by_a_worker(self) -> None:
        with Pool(2) as pool:
            made = pool.apply(Queue)
            made.put("there")
            self.assertEqual(made.get(timeout=LIMIT), "there")


class TestManager(PoolTest):
    def test_proxies_have_the_standard_methods(self) -> None:
        kinds = ("list", "dict", "set", "Queue", "Lock", "RLock", "Semaphore", "Event", "Condition")
        with multiprocessing.Manager() as standard, meshnode.Manager() as ours:
            for kind in (kind for kind in kinds if hasattr(standard, kind)):
                with self.subTest(kind):
                    exposed = getattr(standard, kind)()._exposed_
                    self.assertEqual(set(exposed) - set(dir(getattr(ours, kind)())), set())

    def test_reflected_and_class_methods(self) -> None:
        with meshnode.Manager() as manager:
            self.assertEqual(manager.dict().fromkeys("ab", 0), {"a": 0, "b": 0})
            self.assertEqual(list(reversed(manager.list([1, 2]))), [2, 1])
            self.assertEqual({1, 2} - manager.set([2]), {1})

    def test_queue_is_shut_down(self) -> None:
        if sys.version_info < (3, 13):
            self.skipTest("queue.ShutDown is new in Python 3.13")
        with meshnode.Manager() as manager, Pool(1) as pool:
            empty, filled = manager.Queue(), manager.Queue()
            waiting = pool.apply_async(empty.get)
            empty.shutdown()
            self.assertRaises(queue.ShutDown, waiting.get, LIMIT)

            for item in "abc":
                filled.put(item)
            filled.shutdown()
            self.assertRaises(queue.ShutDown, pool.apply, filled.put, ("d",))
            self.assertEqual(filled.get(), "a")
            filled.task_done()
            filled.shutdown(immediate=True)
            self.assertRaises(queue.ShutDown, filled.get_nowait)
            filled.join()

    def test_context_accepts_a_preload(self) -> None:
        context = meshnode.get_context("forkserver")
        context.set_forkserver_preload(["__main__"])
        with context.Pool(1) as pool:
            self.assertEqual(pool.apply(tasks.square, (3,)), 9)

    def test_proxies_of_a_standard_manager(self) -> None:
        with multiprocessing.Manager() as manager, Pool(2) as pool:
            notes, letters, lock = manager.dict(), manager.Queue(), manager.Lock()
            pool.starmap(note, [(notes, letters, lock, i) for i in range(4)])
            self.assertEqual(dict(notes), {0: 0, 1: 1, 2: 4, 3: 9})
            self.assertEqual(sorted(letters.get(timeout=LIMIT) for _ in range(4)), [0, 1, 2, 3])


class TestSharedMemory(PoolTest):
    def test_writes_are_seen(self) -> None:
        block = shared_memory.SharedMemory(create=True, size=1024)
        try:
            with Pool(2) as pool:
                pool.apply(write, (block, b"from a task"))
            self.assertEqual(bytes(block.buf or b"")[:11], b"from a task")
        finally:
            block.close()
            block.unlink()

    def test_list(self) -> None:
        numbers = shared_memory.ShareableList([1, 2.5, "three", None])
        try:
            process = Process(target=append, args=(numbers,))
            process.start()
            process.join(LIMIT)
            self.assertEqual(list(numbers), [2, 2.5, "three", None])
        finally:
            numbers.shm.close()
            numbers.shm.unlink()

    def test_block_of_another_machine(self) -> None:
        other = "0" * 8 if machine() != "0" * 8 else "1" * 8
        with Pool(1) as pool, self.assertRaisesRegex(FileNotFoundError, "on another machine"):
            pool.apply(attach, (f"mesh_{other}_abc",))

    def test_block_removed_elsewhere(self) -> None:
        program = (
            "from meshnode import shared_memory, Pool\n"
            "block = shared_memory.SharedMemory(create=True, size=10)\n"
            "with Pool(1) as pool: pool.apply(lambda b: b.unlink(), (block,))\n"
        )
        done = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, timeout=LIMIT)
        self.assertEqual((done.returncode, done.stderr), (0, ""))


class TestExecutor(PoolTest):
    def test_as_concurrent_futures(self) -> None:
        with Executor(max_workers=2) as executor:
            futures = [executor.submit(pow, i, 2) for i in range(20)]
            self.assertEqual([f.result(LIMIT) for f in futures], [i * i for i in range(20)])
            done, rest = concurrent.futures.wait(futures, LIMIT)
            self.assertEqual((len(done), len(rest)), (20, 0))
            self.assertEqual(list(executor.map(pow, range(9), [2] * 9, chunksize=4)), [i * i for i in range(9)])
            self.assertEqual(list(executor.map(pow, range(9), [2] * 9)), [i * i for i in range(9)])
            self.assertIsInstance(executor.submit(tasks.fail, 1).exception(LIMIT), KeyError)
            died = executor.submit(tasks.die).exception(LIMIT)
            self.assertIsInstance(died, concurrent.futures.process.BrokenProcessPool)
        with self.assertRaises(RuntimeError):
            executor.submit(pow, 1, 2)

    def test_cancel(self) -> None:
        executor = Executor(max_workers=1)
        first = executor.submit(tasks.square, 3)
        self.assertEqual(first.result(LIMIT), 9)
        waiting = [executor.submit(tasks.sleep, 0.01) for _ in range(200)]
        executor.shutdown(cancel_futures=True)
        self.assertTrue(waiting[-1].cancelled())

    def test_joblib(self) -> None:
        try:
            import joblib
        except ImportError:
            self.skipTest("joblib is not installed")
        importlib.import_module("meshnode.joblib")
        with joblib.parallel_config("meshnode"):
            results = joblib.Parallel()(joblib.delayed(tasks.square)(i) for i in range(50))
            self.assertEqual(results, [i * i for i in range(50)])
            with self.assertRaises(KeyError):
                joblib.Parallel(n_jobs=2)(joblib.delayed(tasks.fail)(i) for i in range(5))

    def test_arguments(self) -> None:
        with self.assertRaises(ValueError):
            Executor(0)


class TestUnreachable(unittest.TestCase):
    def test_nothing_to_start(self) -> None:
        from meshnode._client import binary

        with mock.patch.dict("os.environ", MESHNODE_DIR="/nowhere", MESHNODE_BIN="/nowhere/meshnode"):
            with self.assertRaisesRegex(meshnode.NotRunningError, "MESHNODE_BIN"):
                binary.find()


if __name__ == "__main__":
    unittest.main()
