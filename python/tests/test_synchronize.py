"""Locks, barriers, shared values, managers and contexts, with emphasis on failures."""

from __future__ import annotations

import contextlib
import ctypes
import io
import os
import threading
import time
from typing import Any
from unittest import mock

import numpy
import tasks
from test_pool import LIMIT, PoolTest

import meshnode
from meshnode import HolderDiedError, Pool, Process


def hold(lock: Any, holding: Any) -> None:
    with lock:
        holding.set()
        time.sleep(LIMIT)


def acquire(lock: Any) -> bool:
    return bool(lock.acquire(timeout=LIMIT))


def try_acquire(lock: Any) -> bool:
    return bool(lock.acquire(False))


def wait_at(barrier: Any) -> int:
    return int(barrier.wait(LIMIT))


def fill(text: Any, number: Any) -> None:
    text.value = b"hello"
    number.value = 2.5


def double_part(array: Any) -> None:
    array[1:] = numpy.array(array[1:]) * 2


def append_to_inner(outer: Any) -> None:
    outer["inner"].append(1)


class SharedObjectTest(PoolTest):
    def start(self, target: Any, *args: Any) -> Process:
        process = Process(target=target, args=args)
        process.start()
        self.addCleanup(process.join)
        self.addCleanup(process.kill)
        return process

    def start_holder(self, lock: Any) -> Process:
        holding = meshnode.Event()
        process = self.start(hold, lock, holding)
        self.assertTrue(holding.wait(LIMIT))
        return process


class TestLocks(SharedObjectTest):
    def test_excludes_other_processes(self) -> None:
        with Pool(1) as pool:
            for lock in (meshnode.Lock(), meshnode.RLock(), meshnode.Semaphore(), meshnode.BoundedSemaphore()):
                with self.subTest(type(lock).__name__):
                    with lock:
                        self.assertFalse(pool.apply(try_acquire, (lock,)))
                    self.assertTrue(pool.apply(try_acquire, (lock,)))
                    self.assertFalse(lock.acquire(timeout=0.01))

    def test_wrong_release(self) -> None:
        self.assertRaises(ValueError, meshnode.Lock().release)
        self.assertRaises(ValueError, meshnode.BoundedSemaphore(2).release)
        self.assertRaises(AssertionError, meshnode.RLock().release)
        self.assertRaises(AssertionError, meshnode.Condition().notify)

    def test_waiters_get_an_error_when_the_holder_dies(self) -> None:
        with Pool(1) as pool:
            for lock in (meshnode.Lock(), meshnode.RLock(), meshnode.Semaphore(), meshnode.Condition()):
                with self.subTest(type(lock).__name__):
                    holder = self.start_holder(lock)
                    waiter = pool.apply_async(acquire, (lock,))
                    holder.kill()
                    self.assertRaises(HolderDiedError, acquire, lock)
                    self.assertRaises(HolderDiedError, waiter.get, LIMIT)

    def test_release_recovers_the_lock_of_a_dead_holder(self) -> None:
        lock = meshnode.Lock()
        self.start_holder(lock).kill()
        self.assertRaises(HolderDiedError, acquire, lock)
        lock.release()
        self.assertTrue(acquire(lock))

    def test_semaphore_keeps_its_other_permits(self) -> None:
        semaphore = meshnode.Semaphore(2)
        self.start_holder(semaphore).kill()
        with semaphore:
            self.assertEqual(semaphore.get_value(), 0)

    def test_timeouts(self) -> None:
        self.assertFalse(meshnode.Event().wait(0.01))
        condition = meshnode.Condition()
        with condition:
            self.assertFalse(condition.wait(0.01))
        self.assertRaises(threading.BrokenBarrierError, meshnode.Barrier(2).wait, 0.01)


class TestBarrier(SharedObjectTest):
    def test_breaks_when_a_waiter_dies(self) -> None:
        barrier = meshnode.Barrier(3)
        process = self.start(wait_at, barrier)
        deadline = time.monotonic() + LIMIT
        while barrier.n_waiting == 0:
            self.assertLess(time.monotonic(), deadline)
            time.sleep(0.01)
        process.kill()
        self.assertTrue(barrier.broken)
        self.assertRaises(threading.BrokenBarrierError, wait_at, barrier)

    def test_warns_if_the_pool_is_smaller_than_requested(self) -> None:
        for parties, warnings in ((2, 0), (3, 1)):  # the node has two slots
            barrier = meshnode.Barrier(parties)
            with contextlib.redirect_stderr(io.StringIO()) as stderr, Pool(3) as pool:
                pool.map(bool, [barrier, barrier], 1)
            self.assertEqual(stderr.getvalue().count("may wait forever at a barrier"), warnings)


class TestValues(SharedObjectTest):
    def test_writes_are_visible_to_the_creator(self) -> None:
        text, number = meshnode.Array("c", 10), meshnode.RawValue(ctypes.c_double)
        self.start(fill, text, number).join(LIMIT)
        self.assertEqual((text.value, number.value), (b"hello", 2.5))

    def test_asking_for_a_buffer_names_the_cause_and_a_remedy(self) -> None:
        array, number = meshnode.RawArray("d", [1, 2, 3]), meshnode.RawValue("d")
        uses: dict[str, Any] = {
            "frombuffer": lambda: numpy.frombuffer(array),
            "as_array": lambda: numpy.ctypeslib.as_array(array),
            "ndarray": lambda: numpy.ndarray(3, buffer=array),
            "from_buffer": lambda: ctypes.c_double.from_buffer(array),
            "memoryview": lambda: memoryview(array),
            "value": lambda: numpy.frombuffer(number),
        }
        with Pool(1) as pool:
            for name, use in uses.items():
                with self.subTest(name), self.assertRaisesRegex(TypeError, "no buffer in this process: read and"):
                    pool.apply(use)
            pool.apply(double_part, (array,))
        self.assertEqual(array[:], [1, 4, 6])

    def test_bytes_returns_the_memory_and_not_the_items(self) -> None:
        rows = meshnode.RawArray(ctypes.c_short * 2, [(1, 2), (3, 4)])
        values = [meshnode.RawArray("i", [1, 2]), meshnode.RawValue("i", 7), rows]
        with Pool(1) as pool:
            self.assertEqual(pool.map(bytes, values), [bytes(value) for value in values])
            self.assertEqual(pool.apply(lambda: bytes(rows[1])), bytes(rows[1]))


class TestManager(SharedObjectTest):
    def test_nested_proxy(self) -> None:
        with meshnode.Manager() as manager:
            outer = manager.dict(inner=manager.list())
            self.start(append_to_inner, outer).join(LIMIT)
            self.assertEqual(list(outer["inner"]), [1])

    def test_reversed_dict_yields_its_keys(self) -> None:
        with meshnode.Manager() as manager:
            self.assertEqual(list(reversed(manager.dict({0: "x", 1: "y"}))), [1, 0])

    def test_shutdown(self) -> None:
        with meshnode.Manager() as manager:
            items = manager.list([1])
        self.assertRaises(BrokenPipeError, len, items)
        self.assertRaises(BrokenPipeError, manager.dict)

    def test_lock_of_a_dead_holder(self) -> None:
        with meshnode.Manager() as manager:
            lock = manager.Lock()
            self.start_holder(lock).kill()
            self.assertRaises(HolderDiedError, acquire, lock)


class TestContext(PoolTest):
    def test_cpu_count(self) -> None:
        with mock.patch.object(self.node, "slots", 5):
            self.assertEqual(meshnode.cpu_count(), 5)
        with mock.patch.dict(os.environ, MESHNODE_DIR=os.path.join(self.node.folder, "none")):
            self.assertEqual(meshnode.cpu_count(), os.cpu_count())

    def test_get_context(self) -> None:
        context = meshnode.get_context("spawn")
        self.assertEqual(context.get_start_method(), "spawn")
        with context.Pool(1) as pool:
            self.assertIsInstance(pool, Pool)
            self.assertEqual(pool.apply(tasks.square, (3,)), 9)
        self.assertRaises(ValueError, meshnode.get_context, "teleport")
