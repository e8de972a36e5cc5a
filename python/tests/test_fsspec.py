"""The filesystem mesh:// on a mesh of real nodes."""

from __future__ import annotations

import contextlib
import errno
import gc
import io
import os
import pickle
import random
import subprocess
import tempfile
import threading
import tracemalloc
import unittest
import weakref
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any, Callable
from unittest import mock

import fsspec
import isolated
import machines
import pandas  # type: ignore[import-untyped, unused-ignore]

from meshnode import NotRunningError
from meshnode._client import api
from meshnode.fsspec import MeshFileSystem, UnavailableError, retention, tree

MIB = 1 << 20
ODD_NAMES = ["a b ", "100%25", "#1", "why?", "ä€😀", "a[1]", "*", "new\nline", "x=1&y+2", "back\\slash"]

stack = contextlib.ExitStack()
laptop: Path


def setUpModule() -> None:
    global laptop
    if not machines.BINARY:
        raise unittest.SkipTest("MESHNODE_BIN is not set")
    root = Path(stack.enter_context(tempfile.TemporaryDirectory()))
    laptop = stack.enter_context(machines.mesh(root, machines.sandboxed()))
    stack.enter_context(mock.patch.dict(os.environ, MESHNODE_DIR=str(laptop / ".meshnode")))


def tearDownModule() -> None:
    stack.close()


class FilesystemTest(unittest.TestCase):
    def setUp(self) -> None:
        self.fs = MeshFileSystem()
        self.dir = "/" + self.id().rpartition(".")[2]
        self.file = self.dir + "/file"

    def contents(self) -> dict[str, bytes]:
        return {name[len(self.dir) + 1 :]: self.fs.cat_file(name) for name in self.fs.find(self.dir)}

    def create(self, *names: str) -> None:
        self.fs.pipe({f"{self.dir}/{name}": name.encode() for name in names})


class TestReading(FilesystemTest):
    def test_random_reads_agree_with_bytesio(self) -> None:
        rng = random.Random(1)
        data = rng.randbytes(3 * MIB)
        self.fs.pipe(self.file, data)
        model = io.BytesIO(data)
        with self.fs.open(self.file, block_size=200_000) as file:
            for _ in range(300):
                method = rng.choice(["seek", "read", "read", "readline"])
                n = rng.randrange(len(data) + 9) if method == "seek" else rng.randrange(10 ** rng.randrange(7))
                self.assertEqual(getattr(file, method)(n), getattr(model, method)(n))
            self.assertEqual(file.readlines(), model.readlines())
        for start, end in [(None, 5), (-5, None), (MIB - 1, MIB + 1), (9, 3), (-9, -3), (4 * MIB, None)]:
            self.assertEqual(self.fs.cat_file(self.file, start, end), data[start:end])

    def test_a_small_read_fetches_little(self) -> None:
        self.fs.pipe(self.file, bytes(2 * MIB))
        with mock.patch.object(tree, "read", wraps=tree.read) as read, self.fs.open(self.file) as file:
            file.seek(MIB)
            file.read(10)
        self.assertEqual([call.args[1:] for call in read.call_args_list], [(MIB, MIB + (64 << 10))])

    def test_an_open_file_and_its_pickle_are_snapshots(self) -> None:
        self.fs.pipe(self.file, b"first")
        with self.fs.open(self.file, cache_type="none") as file:
            file.read(2)
            pickled = pickle.dumps(file)
            self.fs.pipe(self.file, b"the second")
            self.assertEqual((file.read(), pickle.loads(pickled).read()), (b"rst", b"rst"))

    def test_an_open_file_is_retained_until_it_is_closed(self) -> None:
        self.fs.pipe(self.file, b"retained")
        cid, sets, real = self.fs.ukey(self.file), [], tree.retain
        retainer = retention._Retainer()

        def retain(holder: str, epoch: int, cids: list[str]) -> None:
            real(holder, epoch, cids)
            if holder.startswith(retainer._holder):  # the thread that served earlier tests may still run
                sets.append(cids)

        with mock.patch.multiple(retention, _TICK_SECONDS=0.01, _retainer=retainer):
            with mock.patch.object(tree, "retain", retain):
                with self.fs.open(self.file):
                    machines.wait(lambda: [cid] in sets, [])
                machines.wait(lambda: sets[-1] == [], [])

    def test_a_dropped_file_is_released_without_the_cycle_collector(self) -> None:
        self.fs.pipe(self.file, b"dropped")
        gc.disable()
        self.addCleanup(gc.enable)
        for cache_type in None, "none", "readahead":
            with self.subTest(cache_type):
                file = self.fs.open(self.file, cache_type=cache_type)
                claim = weakref.ref(file._claim)
                self.assertEqual(file.read(4), b"drop")
                del file
                self.assertIsNone(claim())


class TestWriting(FilesystemTest):
    def test_a_large_file_appears_at_close_and_needs_little_memory(self) -> None:
        piece = bytes(range(256)) * 1000
        tracemalloc.start()
        self.addCleanup(tracemalloc.stop)
        with self.fs.open(self.file, "wb") as file:
            for _ in range(64):
                file.write(piece)
            self.assertFalse(self.fs.exists(self.file))
        self.assertLess(tracemalloc.get_traced_memory()[1], 4 * MIB)
        self.assertTrue(self.fs.cat_file(self.file) == piece * 64)

    def test_an_exception_in_with_publishes_nothing(self) -> None:
        self.fs.pipe(self.file, b"old")
        openers: list[tuple[Callable[[], Any], Any]] = [
            (lambda: self.fs.open(self.file, "wb"), bytes(2 * MIB)),
            (lambda: self.fs.open(self.file, "ab"), b"x"),
            (lambda: self.fs.open(self.file, "w"), "x"),
            (lambda: fsspec.open("mesh://" + self.file, "wt", compression="gzip"), "x"),
        ]
        for opener, data in openers:
            with self.assertRaises(KeyError), opener() as file:
                file.write(data)
                raise KeyError
            self.assertEqual(self.contents(), {"file": b"old"})

    def test_closing_in_an_except_clause_publishes(self) -> None:
        file = self.fs.open(self.file, "w")
        try:
            file.write("whole")
            raise StopIteration
        except StopIteration:
            file.close()
        self.assertEqual(self.contents(), {"file": b"whole"})

    def test_an_unclosed_file_is_discarded_with_a_warning(self) -> None:
        with self.assertWarnsRegex(RuntimeWarning, "never closed"):
            self.fs.open(self.file, "wb").write(b"x")
            gc.collect()
        self.assertEqual(self.contents(), {})

    def test_a_failed_write_fails_the_close(self) -> None:
        file = self.fs.open(self.file, "wb")
        with mock.patch.object(tree.Upload, "send", side_effect=OSError("lost")), self.assertRaises(OSError):
            file.write(bytes(2 * MIB))
        self.assertRaisesRegex(OSError, "earlier error", file.close)
        self.assertEqual(self.contents(), {})

    def test_only_one_exclusive_create_succeeds(self) -> None:
        with self.assertRaises(FileExistsError), self.fs.open(self.file, "xb") as late:
            late.write(b"same")
            self.fs.pipe_file(self.file, b"same", mode="create")
        self.assertRaises(FileExistsError, self.fs.open, self.file, "xb")

    def test_concurrent_appends_lose_nothing(self) -> None:
        opened = threading.Barrier(4)

        def append(i: int) -> None:
            with self.fs.open(self.file, "ab") as file:
                file.write(b"%d" % i)
                opened.wait(machines.LIMIT)

        with ThreadPoolExecutor(4) as threads:
            list(threads.map(append, range(4)))
        self.assertEqual({name: bytes(sorted(data)) for name, data in self.contents().items()}, {"file": b"0123"})

    def test_transactions(self) -> None:
        with self.assertRaises(KeyError), self.fs.transaction:
            self.create("discarded")
            raise KeyError
        with self.fs.transaction:
            self.create("a", "b")
            self.assertEqual(self.contents(), {})
        self.assertEqual(self.contents(), {"a": b"a", "b": b"b"})

    def test_pandas(self) -> None:
        frame = pandas.DataFrame({"city": ["Köln", "a,b"], "amount": [1, 2]})
        frame.to_csv(f"mesh:/{self.file}.csv.gz", index=False)
        self.assertTrue(pandas.read_csv(f"mesh://{self.file}.csv.gz").equals(frame))


class TestNames(FilesystemTest):
    def test_odd_names_are_literal(self) -> None:
        self.create("a1", *ODD_NAMES)
        for name in ODD_NAMES:
            path = f"mesh:/{self.dir}/{name}"
            self.fs.cp(path, path + "c")
            self.fs.mv(path + "c", path + "m")
            with tempfile.TemporaryDirectory() as local:
                self.fs.get(path + "m", local + "/got")
                self.assertEqual(Path(local, "got").read_bytes(), name.encode())
            self.fs.rm([path, path + "m"])
        self.assertEqual(self.contents(), {"a1": b"a1"})

    def test_copy_and_move_read_no_content(self) -> None:
        self.create("d/a", "d/e/b", "d/c.txt")
        with mock.patch.object(tree, "pieces", None), mock.patch.object(tree, "Upload", None):
            self.fs.cp(f"{self.dir}/d", f"{self.dir}/new/copy", recursive=True)
            self.fs.mv(f"{self.dir}/d/*.txt", f"{self.dir}/texts/")
            self.fs.mv(f"{self.dir}/d", f"{self.dir}/new", recursive=True)
        want = ["new/copy/a", "new/copy/c.txt", "new/copy/e/b", "new/d/a", "new/d/e/b", "texts/c.txt"]
        self.assertEqual(list(self.contents()), want)
        self.assertFalse(self.fs.exists(f"{self.dir}/d"))

    def test_refusals_change_nothing(self) -> None:
        self.create("a/x", "b/x")
        a, b = f"{self.dir}/a", f"{self.dir}/b"
        self.assertRaises(FileExistsError, self.fs.mv, [f"{a}/x", f"{b}/x"], self.dir)
        self.assertRaisesRegex(OSError, "itself", self.fs.mv, a, f"{a}/inside/", recursive=True)
        self.assertRaises(IsADirectoryError, self.fs.rm, [f"{a}/x", b])
        self.assertRaises(FileNotFoundError, self.fs.rm, [f"{a}/x", f"{a}/missing"])
        self.assertRaises(IsADirectoryError, self.fs.open, a, "wb")
        self.assertRaises(NotADirectoryError, self.fs.pipe, f"{a}/x/y", b"")
        self.assertRaises(NotADirectoryError, self.fs.rmdir, f"{a}/x")
        self.assertRaises(ValueError, self.fs.touch, f"{a}/\udcff")
        self.assertEqual(list(self.contents()), ["a/x", "b/x"])

    def test_reads_follow_links_and_removals_do_not(self) -> None:
        self.create("data/x")
        for link, target in [("latest", "data"), ("data/loop", ".."), ("dangling", "nothing")]:
            tree.change("symlink", f"{self.dir}/{link}", to=target)
        self.assertEqual(self.fs.glob(f"{self.dir}/**/x"), [f"{self.dir}/data/x", f"{self.dir}/latest/x"])
        self.assertEqual(self.fs.cat(f"{self.dir}/latest/x"), b"data/x")
        self.fs.rm([f"{self.dir}/latest", f"{self.dir}/dangling"], recursive=True, maxdepth=5)
        self.assertEqual(self.contents(), {"data/x": b"data/x"})

    def test_another_nodes_change_is_seen_at_once(self) -> None:
        self.create("a", "b")
        self.assertEqual(len(self.fs.ls(self.dir)), 2)
        box = laptop.parent / machines.WORKERS[0] / ".meshnode"
        subprocess.run([machines.BINARY, "--dir", str(box), "fs", "rm", f"{self.dir}/a"], check=True)
        self.assertEqual(self.fs.ls(self.dir, detail=False), [f"{self.dir}/b"])

    def test_unavailable_is_not_missing(self) -> None:
        self.create("a/x", "b/c/x")
        lost, real = f"{self.dir}/b/c", api.request

        def request(connection: Any, route: str, body: Any) -> Iterator[bytes]:
            if body.get("path") == lost:
                connection.close()
                raise api.NodeError("box1 is offline", "unreachable")
            return real(connection, route, body)

        fs = self.fs
        with mock.patch.object(api, "request", request):
            for method in (fs.exists, fs.lexists, fs.isdir, fs.isfile, fs.ls, fs.glob, fs.open):
                self.assertRaisesRegex(UnavailableError, "b/c is unavailable: box1 is offline", method, lost)
            for method in (fs.find, fs.du, lambda path: list(fs.walk(path)), lambda path: fs.glob(path + "/**/x")):
                self.assertRaises(UnavailableError, method, self.dir)
        with mock.patch.dict(os.environ, MESHNODE_DIR=str(laptop / "none")):
            self.assertRaises(NotRunningError, fs.exists, self.dir)
        with self.assertRaises(FileNotFoundError) as missing:
            fs.ls(f"{self.dir}/missing")
        self.assertEqual(missing.exception.errno, errno.ENOENT)


class TestWorkers(isolated.ProgramTest):
    def test_pools_and_jobs_need_no_entry_point(self) -> None:
        self.node_folder = str(laptop / ".meshnode")
        self.create_caller(Path(tempfile.mkdtemp(dir=laptop)))
        for path in Path(fsspec.__file__).parents[1].glob("fsspec*"):
            (self.caller / path.name).symlink_to(path)
        out, _ = self.run_program(
            """
            import fsspec, meshnode.fsspec

            def by_url(name):
                import fsspec
                with fsspec.open(f"mesh://workers/{name}", "w") as file:
                    file.write(os.environ["MESHNODE_NODE"])

            fs = fsspec.filesystem("mesh")
            fs.pipe("workers/input", b"snapshot")
            opened = fs.open("workers/input")
            fs.rm("workers/input")
            run(by_url, "pool")
            run(lambda file: file.read(), opened)
            list(meshnode.submit(by_url, ["job"]).results())
            print(*(fs.cat(f"workers/{name}")[:3] for name in ("pool", "job")))
            """
        )
        self.assertEqual(out, ["None", "b'snapshot'", "b'box' b'box'"])
