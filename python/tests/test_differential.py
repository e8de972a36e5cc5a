"""The programs in corpus must print the same under multiprocessing and under meshnode.

All workers run on real nodes that cannot see the program's files. MESHNODE_BIN names the binary.
"""

from __future__ import annotations

import concurrent.futures
import contextlib
import importlib.util
import os
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

import machines

TESTS = Path(__file__).resolve().parent
IMPORT = "import multiprocessing as mp\n"
STANDARD = 'import multiprocessing as mp; mp.set_start_method("spawn", force=True)\n'
MESH = "import meshnode as mp\n"

WRITES_FILES = """
import os
import meshnode

def write(i):
    os.makedirs("results", exist_ok=True)
    with open(f"results/{i}.txt", "w") as file:
        file.write("text")
    return os.path.exists(__file__)

with meshnode.Pool(2) as pool:
    print(pool.map(write, range(4), 1))
    print([open(f"results/{i}.txt").read() for i in range(4)])
"""


def create_package(directory: Path) -> None:
    """Creates a package with a data file and a copy of one of Python's extension modules."""
    (directory / "data").mkdir(parents=True)
    (directory / "data" / "words.txt").write_text("some words")
    (directory / "late.py").write_text("def double(x):\n    return 2 * x\n")
    spec = importlib.util.find_spec("_bisect")
    if spec is not None and spec.origin is not None and spec.has_location:
        shutil.copy(spec.origin, directory)
        (directory / "__init__.py").write_text("from . import _bisect as extension\n")
    else:
        print("NOT RUN: shipping an extension module, because _bisect is built into this Python", file=sys.stderr)
        (directory / "__init__.py").write_text("import _bisect as extension\n")


@unittest.skipUnless(machines.BINARY, "MESHNODE_BIN is not set")
class TestDifferential(unittest.TestCase):
    home: Path
    maxDiff = None

    @classmethod
    def setUpClass(cls) -> None:
        if not machines.unshare():
            print("NOT RUN: isolating the nodes, because mount namespaces are unavailable", file=sys.stderr)
        stack = contextlib.ExitStack()
        cls.addClassCleanup(stack.close)
        cls.home = stack.enter_context(machines.mesh(Path(stack.enter_context(tempfile.TemporaryDirectory()))))

    def run_program(self, source: str) -> subprocess.CompletedProcess[str]:
        directory = Path(tempfile.mkdtemp(dir=self.home))
        (directory / "main.py").write_text(source)
        if "import own\n" in source:
            create_package(directory / "own")
        environment = {
            **os.environ,
            "MESHNODE_DIR": str(self.home / ".meshnode"),
            "PYTHONPATH": str(TESTS.parent),
            "PYTHONDONTWRITEBYTECODE": "1",
            "PYTHONHASHSEED": "4711",
            "TZ": "XYZ-7",
        }
        command = [sys.executable, "main.py"]
        done = subprocess.run(
            command, cwd=directory, env=environment, capture_output=True, text=True, timeout=machines.LIMIT
        )
        self.assertEqual(done.returncode, 0, done.stderr)
        return done

    def test_corpus(self) -> None:
        programs = sorted((TESTS / "corpus").glob("*.py"))
        self.assertTrue(programs)
        with concurrent.futures.ThreadPoolExecutor(1) as background:
            for program in programs:
                with self.subTest(program.name):
                    source = program.read_text()
                    self.assertIn(IMPORT, source)
                    reference = background.submit(self.run_program, source.replace(IMPORT, STANDARD))
                    got = self.run_program(source.replace(IMPORT, MESH))
                    want = reference.result()
                    self.assertTrue(want.stdout)
                    self.assertEqual(got.stdout, want.stdout)
                    self.assertEqual(got.stderr, "")

    def test_cpu_count_is_the_number_of_slots(self) -> None:
        done = self.run_program("import meshnode; print(meshnode.cpu_count())")
        self.assertEqual(int(done.stdout), len(machines.WORKERS) * machines.SLOTS)

    def test_files_written_on_other_machines_come_back(self) -> None:
        if not machines.unshare():
            self.skipTest("mount namespaces are unavailable")
        done = self.run_program(WRITES_FILES)
        self.assertEqual((done.stdout.splitlines(), done.stderr), ([str([False] * 4), str(["text"] * 4)], ""))
