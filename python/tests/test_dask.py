"""Dask collections on nodes that share no disk with each other or with the program."""

from __future__ import annotations

import collections
import contextlib
import functools
import gc
import importlib.util
import io
import os
import signal
import socket
import struct
import subprocess
import sys
import tempfile
import threading
import time
import unittest
from pathlib import Path
from typing import Any, Callable
from unittest import mock

import dask
import dask.array as da
import dask.bag as db
import dask.dataframe as dd
import fsspec
import machines
import numpy
import pandas
from dask.callbacks import Callback
from dask.diagnostics import Profiler, ProgressBar
from pandas.testing import assert_frame_equal, assert_series_equal

import meshnode
import meshnode.fsspec
from meshnode._client.connection import Connection
from meshnode._wire.link import Link
from meshnode.dask import shuffles

LONG = unittest.skipUnless(os.environ.get("MESHNODE_TEST_LONG"), "MESHNODE_TEST_LONG is not set")

ROWS = numpy.arange(3000)
SALES = pandas.DataFrame({"id": ROWS, "city": [f"city{row * row % 37}" for row in ROWS], "amount": ROWS * 7 % 101 / 4})


def by_id(frame: Any) -> Any:
    return frame.sort_values("id").reset_index(drop=True)


def on_each_node(meeting: Any, function: Callable[[], Any]) -> list[Any]:
    """Returns one delayed call for each of the two workers."""

    def meet() -> Any:
        meeting.wait(machines.LIMIT)
        return function()

    return [dask.delayed(meet, pure=False)() for _ in machines.WORKERS]


def process_id(folder: Path) -> int:
    with Connection(str(folder)).socket as node:
        return int(struct.unpack("3i", node.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12))[0])


def start_mesh(flags: tuple[str, ...], add_cleanup: Callable[..., Any]) -> Path:
    stack = contextlib.ExitStack()
    add_cleanup(stack.close)
    home = stack.enter_context(machines.mesh(Path(stack.enter_context(tempfile.TemporaryDirectory())), flags))
    stack.callback(meshnode.dask.close)
    return home


@functools.cache
def shared_mesh() -> Path:
    return start_mesh(tuple(machines.sandboxed()), unittest.addModuleCleanup)


@unittest.skipUnless(machines.BINARY, "MESHNODE_BIN is not set")
class DaskTest(unittest.TestCase):
    """Runs one worker on each of two nodes. A class without flags shares its nodes and workers with the others."""

    home: Path
    flags: tuple[str, ...] = ()

    @classmethod
    def setUpClass(cls) -> None:
        stack = contextlib.ExitStack()
        cls.addClassCleanup(stack.close)
        if cls.flags:
            meshnode.dask.close()  # the workers of the shared mesh
        cls.home = start_mesh(cls.flags, stack.callback) if cls.flags else shared_mesh()
        stack.enter_context(mock.patch.dict(os.environ, MESHNODE_DIR=str(cls.home / ".meshnode")))
        stack.enter_context(dask.config.set({"scheduler": meshnode.dask.get, "meshnode.workers": 2}))

    def everywhere(self, function: Callable[[], Any]) -> list[Any]:
        return list(dask.compute(*on_each_node(meshnode.Barrier(2), function)))

    def wait(self, condition: Callable[[], Any]) -> None:
        machines.wait(condition, [])


class TestCollections(DaskTest):
    sales = dd.from_pandas(SALES, npartitions=6)

    def setUp(self) -> None:
        patient = mock.patch("meshnode.dask.computation._GRACE_SECONDS", machines.LIMIT)
        patient.start()  # when one task fails, another may still be importing a library
        self.addCleanup(patient.stop)
        self.workers = self.everywhere(os.getpid)

    def tearDown(self) -> None:
        self.assertCountEqual(self.everywhere(os.getpid), self.workers, "the workers must stay warm")

    def test_arrays(self) -> None:
        values = numpy.arange(360_000.0).reshape(600, 600)
        array = da.from_array(values, chunks=200)
        numpy.testing.assert_array_equal((array + array.T).rechunk(300).compute(), values + values.T)
        with self.assertRaisesRegex(meshnode.MeshError, "copy of the NumPy array"):
            da.store(array, numpy.empty_like(values))

    def test_bag_groups(self) -> None:
        want = [(key, list(range(key, 200, 7))) for key in range(7)]
        for partitions in (1, 5):
            bag = db.from_sequence(range(200), npartitions=partitions).groupby(lambda n: n % 7)
            self.assertEqual(sorted(bag.map(lambda group: (group[0], sorted(group[1])))), want)

    def test_a_shuffle(self) -> None:
        medians = self.sales.groupby("city").amount.median().compute()
        self.assertEqual(medians.to_dict(), SALES.groupby("city").amount.median().to_dict())

    @LONG
    def test_joins_and_sorts(self) -> None:
        other = SALES[["id", "amount"]].iloc[::-3]
        for method, direct in (("disk", shuffles.MAX_DIRECT), ("disk", 1), ("tasks", 1)):
            with self.subTest(method=method, direct=direct), mock.patch.object(shuffles, "MAX_DIRECT", direct):
                joined = self.sales.merge(dd.from_pandas(other, npartitions=5), on="id", shuffle_method=method)
                assert_frame_equal(by_id(joined.compute()), by_id(SALES.merge(other, on="id")), check_dtype=False)
        self.assertEqual(list(self.sales.sort_values("amount").compute().amount), sorted(SALES.amount))

    def test_results_do_not_pass_through_the_program(self) -> None:
        sizes, received = [], Link.received

        def count(link: Link, part: bytes) -> None:
            sizes.append(len(part))
            received(link, part)

        halves = on_each_node(meshnode.Barrier(2), lambda: numpy.ones(1 << 20))
        with mock.patch.object(Link, "received", count):
            self.assertEqual(dask.delayed(numpy.dot)(*halves).compute(), 1 << 20)
        self.assertLess(sum(sizes), 1 << 16)

    def test_persisted_results_stay_until_they_are_unused(self) -> None:
        def stored() -> int:
            return len(sys.modules["meshnode.dask.executor"]._runner().store._values)

        parts = db.range(4, npartitions=4).map(lambda _: os.urandom(8)).persist()
        first = parts.compute()
        self.assertEqual(parts.map(bytes).compute(), first)
        self.assertEqual(parts.compute(scheduler="synchronous"), first)
        self.assertEqual(self.sales.shuffle("city").persist().amount.sum().compute(), SALES.amount.sum())
        da.assert_eq(da.arange(4, chunks=2) + 1, numpy.arange(1, 5), scheduler=meshnode.dask.get)
        self.assertGreaterEqual(sum(self.everywhere(stored)), 4)
        try:
            dask.persist(good := dask.delayed(abs)(-1), dask.delayed(divmod)(good, 0))
        except ZeroDivisionError as e:
            self.addCleanup(id, e)  # its traceback must not keep results on the workers
        else:
            self.fail("persist did not raise the task's exception")
        del parts
        gc.collect()
        self.wait(lambda: sum(self.everywhere(stored)) == 0)

    def test_parquet_in_the_shared_tree(self) -> None:
        self.sales.to_parquet("mesh://sales")
        got = dd.read_parquet("mesh://sales").groupby("city").amount.mean().nlargest(10).compute()
        want = SALES.groupby("city").amount.mean().nlargest(10)
        assert_series_equal(got, want, check_index_type=False)
        self.assertEqual(dask.delayed(lambda: len(pandas.read_parquet("mesh://sales")))().compute(), len(SALES))

    def test_local_paths_are_those_of_the_program(self) -> None:
        if machines.unshare():
            with self.assertRaises(FileNotFoundError) as caught:
                dask.delayed(open)(self.home / "log").compute()
            if sys.version_info >= (3, 11):
                self.assertIn("use a mesh:// URL", caught.exception.__notes__[0])
        self.sales.to_csv(self.home / "csv" / "*.csv", index=False)
        self.sales.to_csv(self.home / "one.csv", index=False, single_file=True)
        dd.read_csv(self.home / "csv" / "*.csv", blocksize=4000).to_parquet(self.home / "parquet")
        arrow = dd.read_parquet(self.home / "parquet", filesystem="arrow")
        filtered = dd.read_parquet(self.home / "parquet", filters=[("id", ">=", 0)])
        frames = pandas.read_csv(self.home / "one.csv"), pandas.read_parquet(self.home / "parquet")
        for frame in (*frames, arrow.compute(), filtered.compute()):
            assert_frame_equal(by_id(frame), SALES, check_dtype=False)

    @unittest.skipUnless(machines.unshare(), "workers would run in the program's directory")
    def test_lost_files_are_named_when_the_computation_ends(self) -> None:
        with mock.patch("meshnode._files.stray_files.report") as report:
            dask.delayed(lambda: open("../weights", "w").close())().compute()
        self.assertRegex(report.call_args[0][0], r"on box. are lost: \.\./weights\. ")

    def test_workers_reach_only_the_paths_that_are_named(self) -> None:
        def read(file: Any, name: str) -> Any:
            return file.fs.cat_file(os.path.join(file.path if name[0] == "." else os.path.dirname(file.path), name))

        for name in ("named", "other"):
            (self.home / name).write_text(name)
        named, local = fsspec.open(self.home / "named"), fsspec.filesystem("file")
        self.assertEqual(dask.delayed(read)(named, "named").compute(), b"named")
        self.assertEqual(
            dask.delayed(lambda fs, path: fs.cat_file(path))(local, self.home / "other").compute(), b"other"
        )
        if not machines.unshare():
            self.skipTest("the workers share the program's disk")
        refused = (
            dask.delayed(read)(named, "other"),  # only the previous computation has named it
            dask.delayed(read)(named, "../other"),
            dask.delayed(lambda file: file.fs.find(os.path.dirname(file.path)))(named),
            dask.delayed(lambda file: file.fs.exists(file.path + "2"))(named),
            dask.delayed(lambda file: file.fs.pipe_file(file.path, b""))(named),
            dask.delayed(lambda file: file.fs.rm(file.path))(named),
        )
        for call in refused:
            with self.assertRaisesRegex(meshnode.MeshError, "does not name it"):
                call.compute()
        self.assertEqual((self.home / "named").read_text(), "named")

    def test_a_bad_parquet_file_is_named(self) -> None:
        SALES.to_parquet("mesh://bad/0.parquet")
        cases = (
            (SALES.to_parquet()[:1000], "cannot read the Parquet file mesh://bad/1.parquet"),
            (SALES.assign(id="x").to_parquet(), "'id' has the type .*string in the Parquet file mesh://bad/1.parquet"),
            (SALES[["city"]].to_parquet(), "mesh://bad/1.parquet lacks the column 'id'"),
        )
        for data, message in cases:
            fsspec.filesystem("mesh").pipe_file("bad/1.parquet", data)
            with self.assertRaisesRegex(ValueError, message):
                dd.read_parquet("mesh://bad").id.sum().compute()
        SALES.astype({"id": "int32"}).to_parquet("mesh://bad/1.parquet")
        self.assertEqual(dd.read_parquet("mesh://bad").id.sum().compute(), 2 * SALES.id.sum())

    @unittest.skipUnless(machines.unshare(), "the workers share the program's disk")
    def test_hdf_files_are_refused(self) -> None:
        with self.assertRaisesRegex(meshnode.MeshError, "cannot write an HDF file on box"):
            self.sales[["id"]].to_hdf(self.home / "sales.h5", "/sales")

    @unittest.skipUnless(machines.unshare(), "it needs unshare")
    def test_zarr_arrays(self) -> None:
        zarr, ones, path = importlib.import_module("zarr"), da.ones(8, chunks=2), str(self.home / "zarr")
        ones.to_zarr("mesh://zarr")
        self.assertEqual(da.from_zarr("mesh://zarr").sum().compute(), 8)
        ones.to_zarr(path, compute=False).compute(scheduler="synchronous")
        with self.assertRaisesRegex(meshnode.MeshError, "Zarr array with a local path"):
            da.from_zarr(zarr.open(path)).sum().compute()
        with self.assertRaisesRegex(meshnode.MeshError, "Zarr array with a local path"):
            ones.to_zarr(zarr.open(path))
        with self.assertRaisesRegex(meshnode.MeshError, "Zarr array, which is in memory"):
            ones.to_zarr(zarr.zeros((8,), chunks=(2,)))

    def test_callbacks(self) -> None:
        total, text = db.range(10, npartitions=5).sum(), io.StringIO()
        with ProgressBar(out=text), Profiler() as profiler:
            self.assertEqual(total.compute(), 45)
        self.assertIn("100% Completed", text.getvalue())
        self.assertGreater(len(profiler.results), 5)

    def test_an_exception_has_its_traceback(self) -> None:
        def check_stock(count: int) -> None:
            raise LookupError(f"only {count} left")

        with self.assertRaisesRegex(LookupError, "only 3 left") as caught:
            dask.delayed(check_stock)(3).compute()
        self.assertIn("in check_stock", str(caught.exception.__cause__))

    def test_values_that_cannot_be_pickled(self) -> None:
        with self.assertRaisesRegex(TypeError, "cannot pickle"):
            dask.delayed(id, pure=False)(threading.Lock()).compute()
        with self.assertRaisesRegex(Exception, "cannot be sent from box.*lock"):
            dask.delayed(max)(*on_each_node(meshnode.Barrier(2), threading.Lock)).compute()

    def test_bad_options(self) -> None:
        with dask.config.set({"meshnode.memroy": "1GiB"}), self.assertRaisesRegex(ValueError, "meshnode.memroy"):
            self.sales.compute()


class TestFiles(DaskTest):
    def test_warm_workers_get_a_rewritten_file(self) -> None:
        path = self.home / "setting"
        path.touch()
        read = dask.delayed(Path(os.path.relpath(path)).read_text, pure=False)
        with dask.config.set({"meshnode.files": [path]}):
            for text in "ab":
                path.write_text(text)
                self.assertEqual(read().compute(), text)


class TestFailures(DaskTest):
    def test_store_locks_across_workers(self) -> None:
        import zarr

        values = numpy.arange(1.0, 201).reshape(20, 10)
        target = zarr.create_array(f"mesh://{self.id()}.zarr", shape=values.shape, chunks=values.shape, dtype=float)
        self.everywhere(os.getpid)
        da.store(da.from_array(values, chunks=(1, 10)), target)
        numpy.testing.assert_array_equal(target[:], values)

    def test_persisted_results_are_recomputed_only_from_the_same_files(self) -> None:
        paths = (str(self.home / "kept.txt"), str(self.home / "changed.txt"), "mesh://changed.txt")

        def write(path: str, text: str) -> None:
            with fsspec.open(path, "w") as file:
                file.write(text)

        for path in paths:
            write(path, "old")
        kept, *changed = (db.read_text(path).persist() for path in paths)
        for path, lines in zip(paths[1:], changed):
            write(path, "newer")
            self.assertEqual(lines.compute(), ["old"])
        meshnode.dask.close()
        self.assertEqual(kept.compute(), ["old"])
        for path, lines in zip(paths[1:], changed):
            with self.assertRaisesRegex(meshnode.MeshError, f"{path} has changed"):
                lines.compute()

    def test_an_append_is_not_repeated(self) -> None:
        def append(target: Any) -> None:
            with target as file:
                file.write("row")
            os._exit(1)

        with self.assertRaisesRegex(meshnode.MeshError, "rows.txt may be incomplete"):
            dask.delayed(append)(fsspec.open(self.home / "rows.txt", "a")).compute()
        self.assertEqual((self.home / "rows.txt").read_text(), "row")

    @LONG
    def test_a_task_that_kills_its_workers(self) -> None:
        with self.assertRaisesRegex(meshnode.WorkerDiedError, "3 workers died .* task 'crash'.* status 7"):
            dask.delayed(os._exit)(7, dask_key_name="crash").compute()
        self.assertEqual(dask.delayed(abs)(-1).compute(), 1)


@LONG
class TestStoppedWorkers(DaskTest):
    flags = ("--allow-exec",)  # in a sandbox, the process ID of a worker would name another process here

    def test_lost_results_are_recomputed(self) -> None:
        workers = self.everywhere(os.getpid)
        numbers = db.range(400, npartitions=8).map(abs).persist()

        def kill(key: Any, *args: Any) -> None:
            if "collect" in str(key) and len(workers) == 2:
                os.kill(workers.pop(), signal.SIGKILL)

        with Callback(posttask=kill):
            sums = numbers.groupby(lambda n: n % 10).starmap(lambda key, group: (key, sum(group))).compute()
        self.assertEqual(len(workers), 1)
        self.assertEqual(dict(sums), {key: sum(range(key, 400, 10)) for key in range(10)})

    def test_a_shuffle_by_a_random_key_survives_a_loss(self) -> None:
        workers, read = self.everywhere(os.getpid), []

        def kill(key: Any, *args: Any) -> None:
            read.extend([key] * ("collect" in str(key)))
            if len(read) == 4 and len(workers) == 2:
                os.kill(workers.pop(), signal.SIGKILL)

        def slow_key(row: int) -> int:
            time.sleep(0.002)
            return os.urandom(1)[0]

        with Callback(posttask=kill):
            groups = db.range(400, npartitions=8).groupby(slow_key, npartitions=40).compute()
        self.assertEqual(len(workers), 1)
        self.assertEqual(sorted(row for _, rows in groups for row in rows), list(range(400)))

    def test_an_interrupt_stops_the_tasks(self) -> None:
        started: Any = meshnode.Queue()
        workers = []

        def hang() -> None:
            started.put(os.getpid())
            time.sleep(10 * machines.LIMIT)

        def interrupt() -> None:
            workers.append(started.get())
            os.kill(os.getpid(), signal.SIGINT)

        self.addCleanup(signal.signal, signal.SIGINT, signal.signal(signal.SIGINT, signal.default_int_handler))
        threading.Thread(target=interrupt, daemon=True).start()
        with self.assertRaises(KeyboardInterrupt):
            dask.delayed(hang)().compute()
        self.wait(lambda: subprocess.run(["kill", "-0", str(workers[0])], capture_output=True).returncode)
        self.assertEqual(dask.delayed(abs)(-1).compute(), 1)


@LONG
@unittest.skipUnless(machines.BINARY, "MESHNODE_BIN is not set")
class TestProgram(unittest.TestCase):
    def test_globals_without_a_running_node(self) -> None:
        source = """if True:
            import sys, meshnode
            get = meshnode.dask.get
            assert "dask" not in sys.modules
            import dask

            class Scaled:
                def __init__(self, n):
                    self.value = n * factor

            factor = 2
            early = dask.delayed(Scaled)(1).persist(scheduler=get)
            factor = 3
            late = dask.delayed(Scaled)(1)
            for _ in range(2):  # the second time, early is recomputed
                results = dask.compute(late, early, dask.delayed(lambda s: s.value * factor)(early), scheduler=get)
                print(results[0].value, results[1].value, results[2], type(results[1]) is Scaled)
                meshnode.dask.close()
        """
        with tempfile.TemporaryDirectory() as empty:
            environment = {**os.environ, "MESHNODE_DIR": empty}
            done = subprocess.run([sys.executable, "-c", source], env=environment, capture_output=True, text=True)
        self.assertEqual((done.stdout, done.stderr), ("3 2 6 True\n" * 2, ""))


@LONG
class TestLostNode(DaskTest):
    flags = ("--allow-exec",)  # it needs nodes of its own

    def test_a_join_survives(self) -> None:
        self.everywhere(os.getpid)
        sales, finished = dd.from_pandas(SALES, npartitions=12), collections.Counter[str]()

        def kill(key: Any, *args: Any) -> None:
            finished["tasks"] += 1
            if finished["tasks"] == 40:
                os.kill(process_id(self.home.parent / "box2" / ".meshnode"), signal.SIGKILL)

        with Callback(posttask=kill):
            joined = sales.merge(sales.assign(amount=1.0), on="id").compute()
        self.assertGreater(finished["tasks"], 40)
        assert_frame_equal(by_id(joined), SALES.merge(SALES.assign(amount=1.0), on="id"), check_dtype=False)


@LONG
class TestSpilling(DaskTest):
    flags = ("--allow-exec", "--task-memory", "256MiB")  # the node kills a worker that exceeds it

    def test_grouping_more_than_the_memory(self) -> None:
        rows, partitions = 1 << 19, 80  # 640 MiB, and 512 MiB for both workers

        def part(index: int) -> Any:
            return pandas.DataFrame({"key": numpy.arange(rows) % 5000, "value": numpy.full(rows, index)})

        with dask.config.set({"meshnode.memory": "256MiB"}):
            workers = self.everywhere(os.getpid)
            medians = dd.from_map(part, range(partitions)).groupby("key").value.median().compute()
            self.assertCountEqual(self.everywhere(os.getpid), workers)
        self.assertEqual(medians.to_dict(), dict.fromkeys(range(5000), (partitions - 1) / 2))


@LONG
@unittest.skipIf(sys.prefix == sys.base_prefix, "the nodes would use the program's environment")
class TestCopiedPackages(DaskTest):
    def test_only_the_program_has_dask_and_the_filesystem(self) -> None:
        meshnode.dask.close()  # the workers of an earlier test run on the program's interpreter
        self.addCleanup(meshnode.dask.close)
        SALES.to_parquet("mesh://sales.parquet")
        with mock.patch.object(sys, "executable", "/nonexistent/python"):
            self.assertNotIn(dask.__file__, self.everywhere(lambda: dask.__file__))
            got = dd.read_parquet("mesh://sales.parquet").groupby("city").amount.mean().nlargest(10).compute()
            rows = dask.delayed(lambda: len(pandas.read_parquet("mesh://sales.parquet")))().compute()
        assert_series_equal(got, SALES.groupby("city").amount.mean().nlargest(10), check_index_type=False)
        self.assertEqual(rows, len(SALES))
