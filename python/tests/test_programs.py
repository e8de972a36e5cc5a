"""Complete programs that were written for multiprocessing, with only the import changed."""

from __future__ import annotations

import os
import shutil
import signal
import subprocess
import sys
import tempfile
import textwrap
import time
import unittest
import zipfile
from pathlib import Path

from standin import StandIn

PACKAGE = Path(__file__).resolve().parents[1]

SQUARES = """
from meshnode import Pool

def f(x):
    return x*x

if __name__ == '__main__':
    with Pool(4) as p:
        print(p.map(f, [1, 2, 3]))
"""

RANDOM_NUMBER = """
import random
from meshnode import Process, Pipe

def f(conn):
    conn.send(random.randint(1, 6))
    conn.close()

if __name__ == '__main__':
    parent_conn, child_conn = Pipe()
    p = Process(target=f, args=(child_conn,))
    p.start()
    print(parent_conn.recv() in range(1, 7))
    p.join()
    print(p.exitcode)
"""

FUNCTIONS = """
from meshnode import Process, Queue

def double(x):
    return 2 * x

def work(todo, done):
    while True:
        f = todo.get()
        if f is None:
            break
        done.put(f(21))

if __name__ == '__main__':
    todo, done = Queue(), Queue()
    p = Process(target=work, args=(todo, done))
    p.start()
    for f in (double, lambda x: x + 1, abs):
        todo.put(f)
    todo.put(None)
    print([done.get() for _ in range(3)])
    p.join()
"""

BLOCK = """
from meshnode import Process, shared_memory

def fill(name):
    block = shared_memory.SharedMemory(name=name)
    block.buf[:5] = b'child'
    block.close()

if __name__ == '__main__':
    block = shared_memory.SharedMemory(create=True, size=1024)
    p = Process(target=fill, args=(block.name,))
    p.start()
    p.join()
    print(bytes(block.buf[:5]), block.size)
    block.close()
    block.unlink()
"""

# This works with the fork start method: there is no guard, and values are created before the pool.
UNGUARDED = """
import functools
from meshnode import Pool
import helper

class Point:
    made = 0
    def __init__(self, x):
        self.x = x
    def __eq__(self, other):
        return isinstance(other, Point) and self.x == other.x

class Shape(Point):
    def twice(self):
        return Shape(helper.twice(self.x))

table = {n: n * 10 for n in range(5)}
ready = None

def initialize(value):
    global ready
    ready = value

@functools.lru_cache(maxsize=None)
def fibonacci(n):
    return n if n < 2 else fibonacci(n - 1) + fibonacci(n - 2)

def look(n):
    return table[n] + ready

pool = Pool(2, initialize, (1,))
print(pool.map(look, range(5)))
print(pool.map(Shape.twice, [Shape(1), Shape(2)]) == [Shape(2), Shape(4)])
print(pool.apply(fibonacci, (50,)))
def look(n):
    return -n
print(pool.map(look, range(3)))
pool.close()
pool.join()
"""

INTERRUPTED = """
import signal, time
from meshnode import Pool

if __name__ == '__main__':
    signal.signal(signal.SIGINT, signal.default_int_handler)  # shells ignore SIGINT in background jobs
    with Pool(2) as pool:
        result = pool.map_async(time.sleep, [600] * 10)
        print('waiting', flush=True)
        result.get()
"""

# Without Ctrl-C, these programs would wait for their calls and processes.
INTERRUPTED_EXECUTOR = """
import signal, time
from meshnode import Executor

signal.signal(signal.SIGINT, signal.default_int_handler)
future = Executor(1).submit(time.sleep, 600)
with Executor(1) as executor:
    executor.submit(time.sleep, 600)
    print('waiting', flush=True)
    future.result()
"""

INTERRUPTED_PROCESS = """
import signal, time
from meshnode import Process

signal.signal(signal.SIGINT, signal.default_int_handler)
process = Process(target=time.sleep, args=(600,))
process.start()
print('waiting', flush=True)
process.join()
"""

ZIPPED = """
from meshnode import Pool

def f(x):
    import pkgutil
    from helper import late
    return late.twice(x), pkgutil.get_data("helper", "text")

with Pool(2) as pool:
    print(pool.map(f, [1, 2]))
"""

# The change to LARGE is too small, and too soon, for a search to find it.
OPEN_PARALLEL = """
import joblib, meshnode.joblib

LARGE, SEEN, READY = bytearray(8 << 20), [], None

def start():
    global READY
    READY = "set"

def look():
    SEEN.append(1)
    return LARGE[1], len(SEEN), READY

with joblib.Parallel(2, "meshnode", initializer=start) as parallel:
    for LARGE[1] in range(3):
        print(parallel([joblib.delayed(look)()]))
"""

REMOVED_FOLDER = """
import os
from meshnode import Pool

os.rmdir(os.getcwd())
with Pool(2) as pool:
    print(pool.map(abs, [-1, 2]))
"""


class TestPrograms(unittest.TestCase):
    def setUp(self) -> None:
        self.node = StandIn()
        self.addCleanup(self.node.close)
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.folder = Path(folder.name)
        self.environment = {**os.environ, "MESHNODE_DIR": self.node.folder, "PYTHONPATH": str(PACKAGE)}

    def run_program(self, *command: str, stdin: str = "") -> str:
        done = subprocess.run(
            [sys.executable, *command],
            cwd=self.folder,
            env=self.environment,
            input=stdin,
            capture_output=True,
            text=True,
            timeout=60,
        )
        self.assertEqual((done.returncode, done.stderr), (0, ""), done.stdout)
        return done.stdout

    def run_text(self, text: str) -> str:
        (self.folder / "program.py").write_text(textwrap.dedent(text))
        return self.run_program("program.py")

    def test_squares(self) -> None:
        self.assertEqual(self.run_text(SQUARES), "[1, 4, 9]\n")

    def test_random_number_through_a_pipe(self) -> None:
        self.assertEqual(self.run_text(RANDOM_NUMBER), "True\n0\n")

    def test_functions_through_a_queue(self) -> None:
        self.assertEqual(self.run_text(FUNCTIONS), "[42, 22, 21]\n")

    def test_shared_block(self) -> None:
        self.assertEqual(self.run_text(BLOCK), "b'child' 1024\n")

    def test_without_a_guard(self) -> None:
        (self.folder / "helper.py").write_text("def twice(x):\n    return 2 * x\n")
        self.assertEqual(self.run_text(UNGUARDED), "[1, 11, 21, 31, 41]\nTrue\n12586269025\n[0, -1, -2]\n")

    def test_each_call_of_an_open_parallel_gets_the_globals_again(self) -> None:
        self.assertEqual(self.run_text(OPEN_PARALLEL), "[(0, 1, 'set')]\n[(1, 1, 'set')]\n[(2, 1, 'set')]\n")

    def test_without_a_file(self) -> None:
        self.assertEqual(self.run_program("-c", SQUARES), "[1, 4, 9]\n")
        self.assertEqual(self.run_program("-", stdin=SQUARES), "[1, 4, 9]\n")

    def test_in_a_zip_file(self) -> None:
        with zipfile.ZipFile(self.folder / "program.pyz", "w") as archive:
            archive.writestr("__main__.py", ZIPPED)
            archive.writestr("helper/__init__.py", "")
            archive.writestr("helper/late.py", "def twice(x):\n    return 2 * x\n")
            archive.writestr("helper/text", "beside it")
        self.assertEqual(self.run_program("program.pyz"), "[(2, b'beside it'), (4, b'beside it')]\n")

    def test_examples(self) -> None:
        self.assertEqual(self.run_program(str(PACKAGE / "examples" / "primes.py"), "20000"), "2262\n")
        self.assertEqual(self.run_program(str(PACKAGE / "examples" / "functions.py")), "MESH hsem\n")

    def test_without_a_home(self) -> None:
        scratch = self.folder / "scratch"
        scratch.mkdir()
        self.environment.update(XDG_CACHE_HOME="/dev/null", TMPDIR=str(scratch))
        kept = scratch / f"meshnode-{os.getuid()}"
        for _ in range(2):
            self.assertEqual(self.run_text(SQUARES), "[1, 4, 9]\n")
            self.assertEqual(list(scratch.iterdir()), [kept])
            self.assertEqual(len(list(kept.iterdir())), 1)
        shutil.rmtree(kept)
        kept.touch()  # as if the name were taken
        self.assertEqual(self.run_text(SQUARES), "[1, 4, 9]\n")
        self.assertEqual(list(scratch.iterdir()), [kept])

    def test_removed_folder(self) -> None:
        folder = self.folder / "removed"
        folder.mkdir()
        (self.folder / "program.py").write_text(f"import os\nos.chdir({str(folder)!r})\n{REMOVED_FOLDER}")
        self.assertEqual(self.run_program("program.py"), "[1, 2]\n")

    def test_interrupt(self) -> None:
        for text in (INTERRUPTED, INTERRUPTED_EXECUTOR, INTERRUPTED_PROCESS):
            with self.subTest(text):
                self.interrupt(text)

    def ended_by_interrupts(self, program: subprocess.Popen[str]) -> str:
        """Sends SIGINT repeatedly, because Python misses one that arrives just before it starts waiting."""
        for _ in range(3):
            program.send_signal(signal.SIGINT)
            try:
                return program.communicate(timeout=20)[1]
            except subprocess.TimeoutExpired:
                pass
        program.send_signal(signal.SIGABRT)  # dumps the stacks of its threads
        self.fail(program.communicate()[1])

    def interrupt(self, text: str) -> None:
        (self.folder / "program.py").write_text(text)
        program = subprocess.Popen(
            [sys.executable, "-X", "faulthandler", "program.py"],
            cwd=self.folder,
            env=self.environment,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
        )
        assert program.stdout is not None
        self.assertEqual(program.stdout.readline(), "waiting\n")
        printed = self.ended_by_interrupts(program)
        self.assertEqual(program.returncode, -signal.SIGINT)
        self.assertEqual(printed.count("Traceback"), 1, printed)
        end = time.monotonic() + 60
        while self.node.pids():
            self.assertLess(time.monotonic(), end, "workers are left")
            time.sleep(0.01)


if __name__ == "__main__":
    unittest.main()
