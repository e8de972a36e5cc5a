"""The programs in corpus, and drawn ones, must do the same under multiprocessing and under meshnode.

All workers run on sandboxed nodes that cannot see the program's files. MESHNODE_BIN names the binary.
MESHNODE_TEST_SEEDS selects the drawn programs, as in 7 or 0-499.
"""

from __future__ import annotations

import concurrent.futures
import contextlib
import importlib.util
import os
import re
import shutil
import subprocess
import sys
import tempfile
import unittest
from collections import Counter
from pathlib import Path
from typing import NamedTuple

import drawn_programs
import machines

TESTS = Path(__file__).resolve().parent
IMPORT = "import multiprocessing as mp\n"
STANDARD = 'import multiprocessing as mp; mp.set_start_method("spawn", force=True)\n'
MESH = "import meshnode as mp\n"

# The seeds of an ordinary run are spread over the kinds of steps.
FEW_SEEDS = range(0, len(drawn_programs.STEPS), 9)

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


def seeds() -> range:
    chosen = os.environ.get("MESHNODE_TEST_SEEDS") or ("0-499" if os.environ.get("MESHNODE_TEST_LONG") else "")
    if not chosen:
        return FEW_SEEDS
    first, _, last = chosen.partition("-")
    return range(int(first), int(last or first) + 1)


class Run(NamedTuple):
    """What a drawn program did."""

    status: int
    effects: Counter[str]  # the lines of its output and of its files, in any order
    warnings: list[str]
    errors: str  # all of its standard error

    def explanations(self) -> list[str]:
        """Returns the warnings and the messages of exceptions. A traceback's quotes of the source explain nothing."""
        unindented = [line for line in self.errors.splitlines() if not line.startswith(" ")]
        return unindented if self.status else self.warnings


def file_lines(root: Path) -> list[str]:
    """Returns each line of the files below root with its path, in which the names of temporary directories are cut."""
    lines = []
    for path in root.rglob("*"):
        name = re.sub(r"/tmp\w{8}/", "/tmp/", str(path.relative_to(root)))
        if path.is_file() and path.name != "main.py" and "/.cache/" not in name:
            lines += [f"{name}: {line!r}" for line in path.read_bytes().split(b"\n")]
    return lines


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
        root = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        cls.home = stack.enter_context(machines.mesh(root, machines.sandboxed()))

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

    def run_drawn(self, program: drawn_programs.Program, module: str) -> Run:
        with tempfile.TemporaryDirectory(dir=self.home) as name:
            root = Path(name)
            for directory in ("project", "home", "temporary"):
                (root / directory).mkdir()
            source = program.source.replace("MODULE", module)
            if module == "multiprocessing":  # which most scripts on Linux were written for
                source = source.replace(" as mp\n", " as mp; mp.set_start_method('fork')\n")
                # It forks replacements from another thread, so they would lack the context of decimal and of NumPy.
                source = source.replace(drawn_programs.REPLACES_WORKERS, "")
            for file, text in {**drawn_programs.FILES, "main.py": source}.items():
                (root / "project" / file).write_text(text)
            environment = {
                **drawn_programs.VARIABLES,
                "PATH": os.environ["PATH"],
                "HOME": str(root / "home"),
                "TMPDIR": str(root / "temporary"),
                "XDG_CACHE_HOME": str(self.home / "cache"),
                "MESHNODE_BIN": machines.BINARY,
                "MESHNODE_DIR": str(self.home / ".meshnode"),
                "PYTHONPATH": str(TESTS.parent),
                "PYTHONPYCACHEPREFIX": str(self.home / "bytecode"),
            }
            command = [sys.executable, "main.py", "--size", "3"]
            done = subprocess.run(
                command, cwd=root / "project", env=environment, capture_output=True, text=True, timeout=machines.LIMIT
            )
            output = [line for line in (done.stdout + done.stderr).splitlines() if not line.startswith("meshnode: ")]
            warnings = [line for line in done.stderr.splitlines() if line.startswith("meshnode: warning: ")]
            return Run(done.returncode, Counter(output + file_lines(root)), warnings, done.stderr)

    def check_drawn(self, program: drawn_programs.Program, got: Run, want: Run) -> None:
        """Only the risky step may differ, fail or warn, and a message must then name the cause."""
        self.assertEqual(want.status, 0, want.errors)
        if got.status == 0:
            missing, extra = want.effects - got.effects, got.effects - want.effects
            unexplained = [line for line in missing + extra if not program.risky or program.risky not in line]
            self.assertFalse(unexplained, f"missing: {[*missing]}\nextra: {[*extra]}\n{got.errors}")
            needless = [text for text in got.warnings if not program.risky or not re.search(program.cause, text)]
            self.assertEqual(needless, [])
            if not missing and not extra:
                return
        self.assertTrue(program.risky, got.errors)
        self.assertRegex("\n".join(got.explanations()), program.cause, got.errors)

    def test_drawn_programs(self) -> None:
        with concurrent.futures.ThreadPoolExecutor(1) as background:
            for seed in seeds():
                with self.subTest(seed=seed):
                    program = drawn_programs.draw(seed)
                    reference = background.submit(self.run_drawn, program, "multiprocessing")
                    self.check_drawn(program, self.run_drawn(program, "meshnode"), reference.result())

    def test_cpu_count_is_the_number_of_slots(self) -> None:
        done = self.run_program("import meshnode; print(meshnode.cpu_count())")
        self.assertEqual(int(done.stdout), len(machines.WORKERS) * machines.SLOTS)

    def test_files_written_on_other_machines_come_back(self) -> None:
        if not machines.unshare():
            self.skipTest("mount namespaces are unavailable")
        done = self.run_program(WRITES_FILES)
        self.assertEqual((done.stdout.splitlines(), done.stderr), ([str([False] * 4), str(["text"] * 4)], ""))
