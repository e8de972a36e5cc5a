"""Files that tasks write on other machines come back to the program."""

from __future__ import annotations

import io
import os
import random
import shutil
import subprocess
import sys
import tempfile
import time
import unittest
from pathlib import Path
from typing import Any
from unittest import mock

import machines
from test_pool import LIMIT, PoolTest

import meshnode
from meshnode._caller import program
from meshnode._client import receiver_process
from meshnode._files import file_watch, project_files, stray_files


def write(path: str, text: str, mode: str = "w") -> None:
    with open(path, mode) as file:
        file.write(text)


def in_turn(barrier: Any, path: str, mode: str) -> None:
    """Writes a line in each of two workers."""
    write(path, f"{barrier.wait(LIMIT)}\n", mode)


def after(barrier: Any, path: str, text: str) -> None:
    """Writes once the program has acted between two meetings."""
    barrier.wait(LIMIT)
    barrier.wait(LIMIT)
    write(path, text)


def number_a_line(barrier: Any) -> None:
    with open("journal", "a+") as file:
        file.seek(0)
        print(len(file.readlines()), file=file)
    barrier.wait(LIMIT)


def write_during_the_next_copy(path: str) -> None:
    copy = shutil.copy
    shutil.copy = lambda *args: (write(path, "late"), copy(*args))


def use_directories() -> None:
    if not os.path.exists("out"):
        os.mkdir("out")
    with tempfile.TemporaryDirectory() as directory:
        os.mkdir(os.path.join(directory, "data"))


def leave_files_open() -> None:
    raw: Any = type("Nameless", (io.BytesIO,), {"name": None})()
    files = [open(file, "w") for file in ("by name", os.open("by descriptor", os.O_WRONLY | os.O_CREAT, 0o600))]  # noqa: SIM115
    vars(os)["unclosed"] = files = [io.TextIOWrapper(raw), *files]
    for file in files:
        file.write("text")
    os.chdir("/")


def write_and_fail(path: str) -> None:
    write(path, "before the error")
    raise KeyError(path)


def listing(root: Path) -> dict[str, bytes | None]:
    return {str(path.relative_to(root)): path.read_bytes() if path.is_file() else None for path in root.rglob("*")}


@unittest.skipUnless(machines.BINARY, "MESHNODE_BIN is not set")
class TestReturn(PoolTest):
    def setUp(self) -> None:
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.addCleanup(os.chdir, os.getcwd())
        self.outside = Path(directory.name)
        (self.outside / "project").mkdir()
        os.chdir(self.outside / "project")
        self.warnings: list[str] = []
        for patch in (
            mock.patch.object(program, "machine", lambda: "another"),
            mock.patch.object(program, "identity", lambda path: None),
            mock.patch("meshnode._system.output.show", lambda stream, text: self.warnings.append(text)),
        ):
            patch.start()
            self.addCleanup(patch.stop)

    def warned(self) -> list[str]:
        return [text for text in self.warnings if "warning" in text or "note" in text]

    def backups(self) -> list[str]:
        return sorted(path.read_text() for path in Path(".meshnode-backup").glob("*/**/*") if path.is_file())

    def test_files_are_there_when_the_result_is(self) -> None:
        os.mkdir("out")
        with meshnode.Pool(1) as pool:
            self.assertNotEqual(pool.apply(os.getcwd), os.getcwd())
            for text in map(str, range(50)):  # many have the same size and timestamp
                pool.apply(write, ("out/n", text))
                self.assertEqual(Path("out/n").read_text(), text)
            large = os.urandom(9 << 20)
            pool.apply(Path("large").write_bytes, (large,))
            pool.apply(os.system, ("mkdir -p a/empty && echo true >a/run && chmod +x a/run && mv out/n a/n",))
            self.assertRaises(KeyError, pool.apply, write_and_fail, ("log",))
        process = meshnode.Process(target=write, args=("by process", ""))
        process.start()
        process.join()
        expected = {"a": None, "a/empty": None, "a/n": b"49", "a/run": b"true\n", "by process": b"", "out": None}
        self.assertTrue(listing(Path()) == {**expected, "large": large, "log": b"before the error"}, os.listdir())
        self.assertTrue(os.access("a/run", os.X_OK))
        self.assertEqual(self.warned(), [])

    def test_appended_lines_are_merged(self) -> None:
        for files in ([], ["log"]):
            write("log", "old\n")
            with self.subTest(files), meshnode.Pool(2, files=files) as pool:
                for _ in range(3):
                    pool.starmap(in_turn, [(meshnode.Barrier(2), "log", "a")] * 2, 1)
                self.assertEqual(sorted(Path("log").read_text().split()), [*"000111", "old"])
        stale = "meshnode: warning: log has changed, but workers on other machines keep their copy"  # if it was sent
        stale += ": a new pool sends it again\n"
        self.assertEqual((self.warned(), os.listdir()), ([stale], ["log"]))

    def test_journal_that_two_workers_read_causes_a_warning(self) -> None:
        with meshnode.Pool(1) as pool:
            pool.map(number_a_line, [meshnode.Barrier(1)] * 2, 1)
        self.assertEqual((Path("journal").read_text(), self.warned()), ("0\n1\n", []))
        os.remove("journal")
        with meshnode.Pool(2) as pool:
            pool.map(number_a_line, [meshnode.Barrier(2)] * 2, 1)
        self.assertRegex("".join(self.warned()), "own copy of journal.*a Manager or mesh://")

    def test_two_writers_lose_nothing(self) -> None:
        with meshnode.Pool(2) as pool:
            pool.starmap(in_turn, [(meshnode.Barrier(2), "result", "w")] * 2, 1)
            self.assertEqual(sorted([Path("result").read_text(), *self.backups()]), ["0\n", "1\n"])
            for _ in range(10):
                pool.starmap(in_turn, [(meshnode.Barrier(2), "result", "w")] * 2, 1)
        self.assertLessEqual(len(self.backups()), 2)
        self.assertRegex(self.warned()[0], "several tasks returned result.*meshnode-backup")

    def test_only_unseen_versions_are_backed_up(self) -> None:
        for name in ("sent", "edited", "removed", "unsent", "equal"):
            write(name, name)
        with meshnode.Pool(1, files=["sent", "edited", "removed"]) as pool:
            running = pool.apply_async(after, (barrier := meshnode.Barrier(2), "edited", "equal"))
            barrier.wait(LIMIT)
            write("edited", "by the program")
            barrier.wait(LIMIT)
            running.get(LIMIT)
            pool.starmap(write, [(name, "equal") for name in ("sent", "unsent", "equal")])
            pool.apply(os.remove, ("removed",))
        self.assertEqual(self.backups(), ["by the program", "removed", "unsent"])
        self.assertEqual({path.read_text() for path in Path().glob("[!.]*")}, {"equal"})
        self.assertEqual(sorted(os.listdir()), [".meshnode-backup", "edited", "equal", "sent", "unsent"])

    def test_removal_spares_a_file_that_the_program_has_changed(self) -> None:
        with meshnode.Pool(1) as pool:
            pool.starmap(write, [("own", "task"), ("changed", "task"), ("consumed", "task")])
            write("changed", "mine")
            os.remove("consumed")
            pool.map(os.remove, ["own", "changed", "consumed"])
        self.assertEqual(listing(Path()), {"changed": b"mine"})
        self.assertRegex(
            "".join(self.warned()), r"\Ameshnode: warning: a task removed or moved changed, but [^\n]*\n\Z"
        )

    def test_links_come_and_go(self) -> None:
        with meshnode.Pool(1) as pool:
            pool.apply(os.system, ("mkdir 1 2 && ln -s 1 latest && ln -s 1 gone",))
            pool.apply(os.system, ("ln -sfn 2 latest && rm gone && mkdir gone && touch gone/file",))
        self.assertEqual((os.readlink("latest"), os.listdir("gone"), self.warned()), ("2", ["file"], []))

    def test_program_that_is_too_old_fails_only_the_calls_that_write(self) -> None:
        old = mock.patch.dict(os.environ, MESHNODE_BIN=str(shutil.which("false")))
        with old, mock.patch.object(receiver_process, "_process", None), meshnode.Pool(1) as pool:
            self.assertRaisesRegex(meshnode.MeshError, "result: .*too old", pool.apply, write, ("result", ""))
            self.assertEqual(pool.apply(abs, (-1,)), 1)

    def test_new_versions_do_not_swallow_what_threads_write(self) -> None:
        write("input", "old")
        with meshnode.Pool(1, files=["input"]) as pool:
            pool.apply(write_during_the_next_copy, ("output",))
            write("input", "newer")
            self.assertEqual(pool.apply(Path("input").read_text), "newer")
        self.assertEqual(listing(Path()), {"input": b"newer", "output": b"late"})

    def test_patterns_follow_only_their_matches(self) -> None:
        os.makedirs("data/old")
        write("a.csv", "")
        write("data/old/b.csv", "")
        with meshnode.Pool(1, files=["*.csv", "data/**/*.csv"]) as pool:
            pool.apply(write, ("output.csv", ""))
            running = pool.apply_async((barrier := meshnode.Barrier(2)).wait, (LIMIT,))
            write("unrelated", "")
            copied = pool.apply_async(os.path.getmtime, ("a.csv",))
            barrier.wait(LIMIT)
            running.get(LIMIT)
            self.assertEqual(copied.get(LIMIT), pool.apply(os.path.getmtime, ("a.csv",)))
            os.mkdir("data/new")
            write("data/new/c.csv", "")
            self.assertTrue(pool.apply(os.path.exists, ("data/new/c.csv",)))
        self.assertEqual(self.warned(), [])

    def test_program_and_task_rewrite_a_file_in_turn(self) -> None:
        write("state", "")
        with meshnode.Pool(1, files=["state"]) as pool:
            for text in "abc":
                write("state", text)
                self.assertEqual(pool.apply(Path("state").read_text), text)
                pool.apply(write, ("state", "by a task"))
        self.assertEqual(self.backups(), [])

    def test_file_is_read_only_once_a_write_would_change_its_time(self) -> None:
        source = project_files.Source(("input",))
        write("input", "a")
        source.read("input")
        self.assertGreater(time.time() - os.path.getmtime("input"), 0.01)

    def test_own_and_temporary_directories_are_not_reported_as_unsent(self) -> None:
        os.mkdir("data")
        with meshnode.Pool(1) as pool:
            pool.apply(use_directories)
        self.assertEqual((sorted(os.listdir()), self.warned()), (["data", "out"], []))

    def test_finding_an_own_file_does_not_search_the_others(self) -> None:
        write("out", "")
        known = mock.MagicMock(**{"__contains__.return_value": True})
        self.assertEqual(stray_files.Unsent(os.getcwd(), str).check(["out"], known), "")
        known.__iter__.assert_not_called()

    def test_directory_that_the_program_cannot_list_is_skipped(self) -> None:
        with mock.patch("os.listdir", side_effect=PermissionError):  # as in a sandbox
            self.assertEqual(stray_files.Unsent(os.getcwd(), str).check(["./"], ()), "")

    def test_open_files_are_flushed_whatever_their_names(self) -> None:
        process = meshnode.Process(target=leave_files_open)
        process.start()
        process.join()
        self.assertEqual(listing(Path()), {"by name": b"text", "by descriptor": b"text"})

    def test_shutdown_does_not_wait_for_a_worker_that_is_still_starting(self) -> None:
        with mock.patch.object(program, "_EXIT_SECONDS", 0.01):
            caller = program.Program()
            caller._hello(link := mock.Mock(), 1, "elsewhere", "")
            caller.retire_workers()
        self.assertEqual((link.post.called, self.warned()), (False, []))

    def test_later_workers_get_the_original(self) -> None:
        write("input", "original")
        with meshnode.Pool(1, maxtasksperchild=1, files=["input"]) as pool:
            pool.apply(os.system, ('echo changed >input && rm -rf "$MESHNODE_DIR/pkgs"',))
            self.assertEqual(pool.apply(Path("input").read_text), "original")
        self.assertEqual(listing(Path()), {"input": b"changed\n"})

    def test_links_of_the_program(self) -> None:
        os.symlink("real", "inside")
        os.symlink(self.outside, "outside")
        os.symlink(self.outside / "target", "dangling")
        os.mkdir("directory")
        with meshnode.Pool(1) as pool:
            pool.apply(write, ("inside", "text"))
            pool.apply(write, ("dangling", "text"))
            pool.apply(write, ("outside/x", "text"))
            with self.assertRaisesRegex(meshnode.MeshError, "cannot bring back .*directory: Is a directory"):
                pool.apply(write, ("directory", "text"))
            pool.apply(os.symlink, ("/", "root"))
            pool.apply(write, ("../above", "text"))
        process = meshnode.Process(target=write, args=("directory", "text"))
        process.start()
        process.join()
        self.assertEqual((process.exitcode, sorted(os.listdir(self.outside))), (1, ["project", "x"]))
        self.assertEqual((os.readlink("inside"), Path("real").read_text()), ("real", "text"))
        self.assertEqual((os.path.islink("dangling"), Path("dangling").read_text()), (False, "text"))
        self.assertEqual(
            sorted(os.listdir()), [".meshnode-backup", "dangling", "directory", "inside", "outside", "real"]
        )
        self.assertRegex("".join(self.warned()), r"are lost: \.\./above, root\. ")

    def test_nothing_is_removed_behind_a_link_that_leaves_the_directory(self) -> None:
        (self.outside / "data" / "empty").mkdir(parents=True)
        os.symlink(self.outside / "data", "data")
        write("data/input", "old")
        with meshnode.Pool(1, files=["data"]) as pool:
            pool.apply(shutil.rmtree, ("data",))
        self.assertEqual(listing(self.outside / "data"), {"empty": None, "input": b"old"})
        self.assertRegex("".join(self.warned()), "data/input, but what is here stays")

    def test_input_that_becomes_a_link_is_kept(self) -> None:
        write("input", "original")
        with meshnode.Pool(1, maxtasksperchild=1, files=["input"]) as pool:
            pool.apply(os.system, ('ln -sf other input && rm -rf "$MESHNODE_DIR/pkgs"',))
            self.assertEqual(pool.apply(Path("input").read_text), "original")
        self.assertEqual((os.readlink("input"), self.backups()), ("other", ["original"]))

    def test_task_finds_the_program_of_its_node(self) -> None:
        with mock.patch.dict(os.environ, MESHNODE_BIN=str(shutil.which("false")), MESHNODE_PROGRAM=machines.BINARY):
            receiver_process._start().close()

    def test_finalizer_that_interrupts_a_request_does_not_hang(self) -> None:
        interrupted = mock.Mock(ask=receiver_process.ask)
        with mock.patch.object(receiver_process, "_process", interrupted):
            self.assertRaisesRegex(OSError, "already receiving", receiver_process.ask, {}, b"")

    def test_file_that_cannot_be_saved_fails_the_task_and_keeps_the_old_one(self) -> None:
        write("result", "old")
        write(".meshnode-backup", "not a directory")
        with meshnode.Pool(1) as pool:
            self.assertRaisesRegex(meshnode.MeshError, "result: Not a directory", pool.apply, write, ("result", "new"))
        self.assertEqual(listing(Path()), {"result": b"old", ".meshnode-backup": b"not a directory"})


class TestLookups(unittest.TestCase):
    def missed(self, before: str, task: str) -> str:
        source = f"""if True:
            import contextlib, os, pathlib, sqlite3
            from meshnode._files.lookups import Lookups
            {before}
            lookups = Lookups(os.getcwd(), os.getcwd(), "/mirror")
            {task}
            print(*lookups.take())
        """
        with tempfile.TemporaryDirectory() as directory:
            paths = os.pathsep.join(map(os.path.abspath, sys.path))
            environment = {**os.environ, "MESHNODE_DIR": directory, "PYTHONPATH": paths}
            return subprocess.check_output([sys.executable, "-c", source], cwd=directory, env=environment, text=True)

    def test_pathlib_that_has_bound_stat(self) -> None:
        old = "vars(pathlib).setdefault('_NormalAccessor', type('A', (), dict(stat=os.stat)))"  # before Python 3.11
        task = "with contextlib.suppress(OSError): pathlib._NormalAccessor().stat('a')"
        self.assertEqual(self.missed(old, task), "a\n")

    def test_database_in_memory_is_no_path(self) -> None:
        self.assertEqual(self.missed("", "sqlite3.connect(':memory:').close()"), "\n")


class TestTree(unittest.TestCase):
    def test_replaying_the_changes_gives_the_same_tree(self) -> None:
        for small in (0, 10**6):  # with and without inotify
            with tempfile.TemporaryDirectory() as directory, mock.patch.object(file_watch, "_SMALL", small):
                root, chance = Path(directory), random.Random(small)
                tree, copy = file_watch.Tree(directory), dict[str, "bytes | None"]()
                for _ in range(300):
                    for _ in range(chance.randint(1, 4)):
                        self.change(root, chance)
                    for path, _, after in tree.changes():
                        if after is None:
                            del copy[path]
                        else:
                            copy[path] = (root / path).read_bytes() if after.is_file else None
                    self.assertEqual(copy, listing(root))

    def change(self, root: Path, chance: random.Random) -> None:
        path, other = (root.joinpath(*chance.choices("abc", k=chance.randint(1, 3))) for _ in range(2))
        actions: list[Any] = [
            lambda: path.mkdir(parents=True),
            lambda: path.write_bytes(chance.randbytes(2)),
            lambda: path.write_bytes(chance.randbytes(2)),
            lambda: path.rename(other),
            lambda: shutil.rmtree(path) if path.is_dir() else path.unlink(),
        ]
        try:
            chance.choice(actions)()
        except OSError:
            pass  # the action does not apply to this path


if __name__ == "__main__":
    unittest.main()
