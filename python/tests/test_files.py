"""The files argument, and the hint for a file that was not sent."""

from __future__ import annotations

import contextlib
import tempfile
import unittest
from pathlib import Path
from typing import Any

import joblib
import machines
from fake_packages import install
from isolated import ProgramTest

import meshnode


@unittest.skipUnless(machines.BINARY, "MESHNODE_BIN is not set")
@unittest.skipUnless(machines.unshare(), "workers use files in place unless mount namespaces isolate them")
class TestFiles(ProgramTest):
    laptop: Path

    @classmethod
    def setUpClass(cls) -> None:
        stack = contextlib.ExitStack()
        cls.addClassCleanup(stack.close)
        cls.laptop = stack.enter_context(machines.mesh(Path(stack.enter_context(tempfile.TemporaryDirectory()))))

    def setUp(self) -> None:
        self.create_caller(Path(tempfile.mkdtemp(dir=self.laptop)))
        self.node_folder = str(self.laptop / ".meshnode")
        project = self.home / "project"
        (project / "data" / "empty").mkdir(parents=True)
        (project / "data" / "cycle").symlink_to(".")
        (project / "data" / ".hidden").write_text("text")
        (project / "data" / "blank").touch()
        (project / "config.txt").write_text("one")

    def test_files_arrive_once_and_changes_are_sent(self) -> None:
        program = """
            def read(barrier):
                barrier.wait()
                return open("config.txt").read(), *sorted(os.listdir("data"))
            with meshnode.Pool(files=["data", "data/blank", os.path.abspath("config.txt")]) as pool:
                print(*set(pool.map(read, [meshnode.Barrier(4)] * 4, 1)))
        """
        expected = ["('one', '.hidden', 'blank', 'empty')"]
        output, errors = self.run_program(program)
        self.assertEqual((output, len(errors)), (expected, 1), errors)
        self.assertEqual(self.run_program(program), (expected, []))
        (self.home / "project" / "config.txt").write_text("two")
        output, errors = self.run_program(program)
        self.assertEqual(output, [expected[0].replace("one", "two")])
        self.assertIn("sending config.txt", errors[0])

    def test_every_interface(self) -> None:
        package = Path(joblib.__file__).parent
        sources = {
            str(path.relative_to(package.parent)): path.read_text("utf-8", "replace") for path in package.rglob("*.py")
        }
        install(self.caller, "joblib", files=sources)
        output, _ = self.run_program("""
            import joblib, meshnode.joblib
            def show():
                print(open("config.txt").read())
            with meshnode.Executor(files=["config.txt"]) as executor:
                executor.submit(show).result()
            process = meshnode.Process(target=show, files=["config.txt"])
            process.start()
            process.join()
            with joblib.parallel_config("meshnode", files=["config.txt"]):
                joblib.Parallel(2)([joblib.delayed(show)()])
        """)
        self.assertEqual(output, ["one"] * 3)

    def test_diverging_copies_cause_warnings(self) -> None:
        output, errors = self.run_program("""
            import pathlib
            config = pathlib.Path("config.txt")
            with meshnode.Pool(1, files=[config]) as pool:
                pool.apply(config.write_text, ("by a task",))
            with meshnode.Pool(1, files=[config]) as pool:
                print(pool.apply(config.read_text))
                config.write_text("by the program")
                pool.apply(config.read_text)
        """)
        self.assertEqual(output, ["by a task"])
        self.assertIn("config.txt has changed", errors[-1])

    def test_file_that_was_removed_fails_the_call(self) -> None:
        output, _ = self.run_program("""
            with meshnode.Pool(1, files=["config.txt"]) as pool:
                os.remove("config.txt")
                try:
                    pool.apply(int)
                except meshnode.MeshError as e:
                    print(e)
        """)
        self.assertRegex(output[0], "^cannot copy config.txt to box.: .*No such file")

    def test_missing_file_has_a_hint(self) -> None:
        output, errors = self.run_program("""
            def numpy_style():
                raise FileNotFoundError("config.txt not found.")
            run(open, "config.txt")
            run(numpy_style)
            run(open, os.path.abspath("config.txt"))
            run(open, "nowhere.txt")
            process = meshnode.Process(target=open, args=("config.txt",))
            process.start()
            process.join()
        """)
        for line in (*output[:3], errors[-1]):
            self.assertRegex(line, r"^FileNotFoundError: .*not on box.: pass files=\['config.txt'\]")
        self.assertIn("use that relative path", output[2])
        self.assertEqual(output[3], "FileNotFoundError: [Errno 2] No such file or directory: 'nowhere.txt'")

    def test_files_that_are_written_late(self) -> None:
        output, errors = self.run_program("""
            import atexit, pathlib, threading, time
            def when_told(told):
                threading.Thread(target=lambda: (told.wait(), pathlib.Path("by a thread").touch())).start()
            def at_exit():
                sys.unclosed = open("buffered", "w")
                sys.unclosed.write("text")
                atexit.register(lambda: [open(path, "w").close() for path in ("a", "../b")])
            with meshnode.Pool(1) as pool:
                pool.apply(when_told, (told := meshnode.Event(),))
                told.set()
                while not os.path.exists("by a thread"):
                    time.sleep(0.05)
            process = meshnode.Process(target=at_exit)
            process.start()
            process.join()
            print(open("buffered").read(), os.remove("buffered"), os.remove("a"))
            with meshnode.Executor(1) as executor:
                executor.submit(at_exit)
            print(open("buffered").read(), os.remove("buffered"), os.remove("a"))
        """)
        self.assertEqual(output, ["text None None"] * 2)
        self.assertEqual([line.partition("are lost: ")[2].split()[0] for line in errors], ["../b."] * 2)


class TestInvalidFiles(unittest.TestCase):
    def test_invalid_files(self) -> None:
        cases: list[tuple[Any, type[Exception], str]] = [
            ("data", TypeError, "a list of paths"),
            (["no such file"], FileNotFoundError, "no such file"),
            ([".."], ValueError, "below the working directory"),
            (["."], ValueError, "below the working directory"),
            (["worker.pyz"], ValueError, "reserve"),
        ]
        for files, error, text in cases:
            with self.subTest(files), self.assertRaisesRegex(error, text):
                meshnode.Pool(files=files)


if __name__ == "__main__":
    unittest.main()
