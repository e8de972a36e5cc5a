"""Large arguments, globals and results: shared on one machine, and sent once to each other one."""

from __future__ import annotations

import contextlib
import gc
import os
import pickle
import resource
import signal
import sys
import tempfile
import time
import unittest
from collections.abc import Iterator
from pathlib import Path
from typing import Any, Callable
from unittest import mock

import isolated
import machines
import tasks
from standin import StandIn

import meshnode
from meshnode import Pool
from meshnode._pickling import blob_store, blobs, split_pickles

try:
    import numpy
except ImportError:
    numpy = None  # type: ignore[assignment]

LIMIT = 60
SIZE = 2 * split_pickles.LARGE + 24


class Buffer:
    """Pickles its memory out of band, as an array does."""

    def __init__(self, data: Any) -> None:
        self.data = data

    def __reduce_ex__(self, protocol: Any) -> Any:
        return type(self), (pickle.PickleBuffer(self.data),)


def noise() -> Buffer:
    return Buffer(bytearray(os.urandom(SIZE)))


def increment(*buffers: Buffer) -> list[int]:
    for buffer in buffers:
        buffer.data[0] += 1
    return [buffer.data[0] for buffer in buffers]


def die_once(marker: str, buffer: Buffer) -> Buffer:
    if not os.path.exists(marker):
        Path(marker).touch()
        buffer.data[:4] = b"gone"
        os.kill(os.getpid(), signal.SIGKILL)
    return buffer


def memory_files(pid: int | str = "self") -> int:
    count = 0
    for path in Path(f"/proc/{pid}/fd").iterdir():
        with contextlib.suppress(FileNotFoundError):
            count += "memfd:meshnode" in os.readlink(path)
    return count


def without_memory_files() -> None:
    blobs._memfd_create = lambda name: -1


@contextlib.contextmanager
def limited(what: int, value: int) -> Iterator[None]:
    before = resource.getrlimit(what)
    resource.setrlimit(what, (value, before[1]))
    try:
        yield
    finally:
        resource.setrlimit(what, before)


class TestOneMachine(unittest.TestCase):
    pool: Pool

    @classmethod
    def setUpClass(cls) -> None:
        node = StandIn(slots=2)
        cls.addClassCleanup(node.close)
        patched = mock.patch.dict(os.environ, MESHNODE_DIR=node.folder)
        patched.start()
        cls.addClassCleanup(patched.stop)
        cls.pool = Pool(2)
        cls.addClassCleanup(cls.pool.terminate)

    def wait(self, ready: Callable[[], bool]) -> None:
        deadline = time.monotonic() + LIMIT
        while not ready():
            self.assertLess(time.monotonic(), deadline)
            time.sleep(0.01)

    def check_round_trip(self, pool: Pool) -> None:
        buffer, data = noise(), os.urandom(SIZE)
        plain = [data, "é" * SIZE, bytearray(data[1:]), b"small", list(range(400_000)), data]
        got, got_plain = pool.apply(tasks.same, ((buffer, plain),))
        self.assertTrue(got.data == buffer.data and got_plain == plain)
        self.assertEqual(list(map(type, got_plain)), list(map(type, plain)))
        self.assertIs(got_plain[0], got_plain[-1])
        got.data[0] ^= 1

    def test_round_trip(self) -> None:
        self.check_round_trip(self.pool)

    def test_each_task_has_its_own_copy(self) -> None:
        one, equal = Buffer(bytearray(SIZE)), Buffer(bytearray(SIZE))
        self.assertEqual(self.pool.starmap(increment, [(one, equal, one)] * 6, 1), [[2, 1, 2]] * 6)
        self.assertEqual(one.data[0], 0)

    def test_a_change_between_calls_arrives(self) -> None:
        buffer = noise()
        for offset in (0, 4001, SIZE // 2 + 1001, SIZE - 1):  # most of them are in no sample
            buffer.data[offset] ^= 1
            self.assertTrue(self.pool.apply(tasks.same, (buffer,)).data == buffer.data, offset)

    def test_equal_contents_share_a_blob(self) -> None:
        data = os.urandom(SIZE)
        self.assertIs(blob_store.store.add(memoryview(data)), blob_store.store.add(memoryview(bytearray(data))))

    def test_rerun_has_the_original_data(self) -> None:
        buffer = noise()
        with tempfile.TemporaryDirectory() as folder:
            self.assertTrue(self.pool.apply(die_once, (f"{folder}/died", buffer)).data == buffer.data)

    def test_large_exception_and_local_function(self) -> None:
        data = os.urandom(SIZE)
        with self.assertRaises(KeyError) as caught:
            self.pool.apply(tasks.fail, (data,))
        self.assertTrue(caught.exception.args == (data,))
        self.assertTrue(self.pool.apply(lambda: lambda: data)() == data)

    def test_put(self) -> None:
        buffer = Buffer(bytearray(SIZE))
        handle = meshnode.put(buffer)
        buffer.data[0] = 50
        self.assertEqual(self.pool.map(increment, [handle] * 4, 1), [[1]] * 4)  # type: ignore[arg-type]
        nested = {"small": meshnode.put(7), "deep": [meshnode.put([handle, "x" * 50_000])]}
        got = self.pool.apply(tasks.same, (nested,))
        self.assertEqual((got["small"], increment(got["deep"][0][0]), len(got["deep"][0][1])), (7, [1], 50_000))
        self.assertEqual(increment(handle.get(), pickle.loads(pickle.dumps(handle, 5))), [1, 1])

    def test_initializer_executor_and_process(self) -> None:
        data, queue = os.urandom(SIZE), meshnode.Queue()
        with meshnode.Executor(1, tasks.set_shared, (data,), max_tasks_per_child=1) as executor:
            self.assertTrue(list(executor.map(tasks.get_shared, range(2))) == [data, data])
        process = meshnode.Process(target=queue.put, args=(meshnode.put(data),))
        process.start()
        self.assertTrue(queue.get(timeout=LIMIT) == data)
        process.join()

    @unittest.skipUnless(numpy, "NumPy is not installed")
    def test_arrays_outlive_their_pool(self) -> None:
        square = numpy.arange(1_000_000).reshape(1000, 1000)
        arrays = [square, square.T, square[::2], square.astype("datetime64[s]"), numpy.ma.masked_less(square, 9)]
        with Pool(1) as pool:
            results = pool.map(tasks.same, arrays, 1)
        pool.join()
        for got, want in zip(results, arrays):
            self.assertEqual((type(got), got.dtype, got.flags.aligned), (type(want), want.dtype, True))
            self.assertTrue((got == want).all())
            got[-1, -1] = got[-1, 0]

    @unittest.skipUnless(sys.platform == "linux", "only Linux has memory files")
    def test_memory_files_without_the_function_of_os(self) -> None:
        with mock.patch.dict(vars(os)):
            vars(os).pop("memfd_create", None)
            descriptor = blobs._create_file("key")
        self.addCleanup(os.close, descriptor)
        self.assertEqual(os.readlink(f"/proc/self/fd/{descriptor}"), "/memfd:meshnode-key (deleted)")
        self.assertFalse(os.get_inheritable(descriptor))

    @unittest.skipUnless(sys.platform == "linux", "only Linux has memory files")
    def test_memory_is_released(self) -> None:
        gc.collect()
        blob_store.store.drop_idle()
        with mock.patch.object(blob_store, "MAX_IDLE_BLOBS", 2):
            self.pool.map(tasks.process_id, [noise() for _ in range(6)], 1)
            self.wait(lambda: memory_files() == 2)
        store = blob_store.Store()
        with mock.patch.object(blob_store, "IDLE_SECONDS", 0.01):
            store.linger([store.add(memoryview(bytes(SIZE)))])
        self.wait(lambda: memory_files() == 2)

        with mock.patch.object(blobs, "_create_file", return_value=-1):  # so the worker keeps a copy
            handle = meshnode.put(noise())
        worker = self.pool.apply(tasks.process_id, (handle,))
        self.assertEqual(memory_files(worker), 1)
        del handle
        self.pool.apply(tasks.process_id)  # the pool's thread lets go of the previous call
        blob_store.store.drop_idle()
        self.wait(lambda: memory_files() == memory_files(worker) == 0)

    def test_without_memory_files(self) -> None:
        with mock.patch.dict(vars(blobs)), Pool(1, without_memory_files) as pool:
            without_memory_files()
            self.check_round_trip(pool)

    def test_memory_file_cannot_grow(self) -> None:
        with limited(resource.RLIMIT_FSIZE, SIZE // 2):
            self.check_round_trip(self.pool)

    def test_few_descriptors(self) -> None:
        buffers = [Buffer(bytearray([i]) * split_pickles.LARGE) for i in range(40)]
        with limited(resource.RLIMIT_NOFILE, len(os.listdir("/dev/fd")) + 25):
            results = self.pool.map(tasks.same, buffers, 1)
            os.close(os.dup(0))
        self.assertEqual([result.data[-1] for result in results], list(range(40)))

    def test_a_stale_address_opens_nothing(self) -> None:
        blob = blobs.Blob.create("key", 3, [b"abc"])
        self.assertIsNone(blobs.Blob.open(blob.address._replace(key="another")))


@unittest.skipUnless(machines.BINARY, "MESHNODE_BIN is not set")
class TestOtherMachines(isolated.ProgramTest):
    def test_a_value_reaches_each_machine_once(self) -> None:
        if not machines.unshare():
            self.skipTest("mount namespaces are not available")
        with tempfile.TemporaryDirectory() as root, machines.mesh(Path(root)) as laptop:
            self.create_caller(Path(tempfile.mkdtemp(dir=laptop)))
            self.node_folder = str(laptop / ".meshnode")
            output, _ = self.run_program("""
                from meshnode._pickling.blobs import Blob
                sent, piece = [], Blob.piece
                Blob.piece = lambda blob, offset: sent.append(offset) or piece(blob, offset)
                TABLE = os.urandom(3 << 20)
                def join(barrier, data):
                    barrier.wait()
                    return TABLE + data
                with meshnode.Pool() as pool:
                    data, barrier = bytearray(os.urandom(3 << 20)), meshnode.Barrier(4)
                    for argument in (data, meshnode.put(data), data):
                        results = pool.starmap(join, [(barrier, argument)] * 4, 1)
                        print(results == [TABLE + data] * 4, sent.count(0))
                        data[5000] ^= argument is not data
            """)
        self.assertEqual(output, ["True 4", "True 4", "True 6"])
