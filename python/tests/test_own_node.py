"""A program without a node starts one, and leaves nothing behind."""

from __future__ import annotations

import os
import subprocess
import sys
import tempfile
import time
import unittest
from pathlib import Path

TESTS = Path(__file__).resolve().parent

PROGRAM = """
import os, signal, sys
from meshnode import Pool, Process, node

if __name__ == "__main__":
    with Pool(3) as pool:
        print(pool.map(abs, [-1, 2]), len(pool._pool), node._private[0].directory, flush=True)
    if len(sys.argv) > 1:
        os.kill(os.getpid(), signal.SIGKILL)
    Process(target=print, args=("printed at the end",)).start()
"""

# Calls finish even if the program does not wait for them, as in concurrent.futures.
SUBMITS = """
import threading, time
from meshnode import Executor

def late(text):
    time.sleep(0.2)
    print(text)

def submit_at_the_end():
    threading.main_thread().join()
    try:
        while True:
            executor.submit(abs, -1)
            time.sleep(0.01)
    except RuntimeError:
        print("refused")

executor = Executor(1)
threading.Thread(target=submit_at_the_end).start()
executor.submit(late, "first")
executor.submit(late, "second")
Executor(1).submit(late, "third")
"""

# The supervisor, which would stop the node, receives SIGSTOP.
STOPPED = """
import os, signal
from meshnode import Pool
from meshnode._client import node

with Pool(1) as pool:
    pool.apply(abs, (1,))
own = node._private[0]
node._STOP_SECONDS = 1
os.kill(own._process.pid, signal.SIGSTOP)
print(own.directory)
"""

# HOME belongs to another user. The error is simulated, because root can read any directory.
REFUSED = """
from meshnode import Pool
from meshnode._client import node

def connection(folder, own=False, real=node.Connection):
    if own:
        return real(folder, own)
    raise PermissionError(13, "Permission denied", folder)

node.Connection = connection
with Pool(1) as pool:
    print(pool.apply(abs, (-1,)))
"""


class TestOwnNode(unittest.TestCase):
    def setUp(self) -> None:
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        program = Path(folder.name) / "meshnode"
        program.write_text(f'#!/bin/sh\nexec "{sys.executable}" "{TESTS / "standin.py"}" "$@"\n')
        program.chmod(0o755)
        self.environment = {
            **os.environ,
            "MESHNODE_DIR": str(Path(folder.name) / "nothing"),
            "MESHNODE_BIN": str(program),
            "PYTHONPATH": str(TESTS.parent),
        }

    def run_program(self, *args: str, text: str = PROGRAM) -> subprocess.CompletedProcess[str]:
        return subprocess.run(
            [sys.executable, "-c", text, *args], env=self.environment, capture_output=True, text=True, timeout=60
        )

    def test_ends_with_the_program(self) -> None:
        done = self.run_program()
        self.assertEqual((done.returncode, done.stderr), (0, ""))
        first, last = done.stdout.splitlines()
        self.assertEqual(first.rpartition(" ")[0], "[1, 2] 3")
        self.assertEqual(last, "printed at the end")
        self.assertFalse(os.path.exists(first.rpartition(" ")[2]))

    def test_ends_when_the_program_is_killed(self) -> None:
        folder = self.run_program("kill").stdout.split()[-1]
        end = time.monotonic() + 60
        while os.path.exists(folder):
            self.assertLess(time.monotonic(), end, "the node is still running")
            time.sleep(0.01)

    def test_stops_even_if_the_supervisor_hangs(self) -> None:
        done = self.run_program(text=STOPPED)
        self.assertEqual((done.returncode, done.stderr), (0, ""))
        self.assertFalse(os.path.exists(done.stdout.strip()))

    def test_without_a_path(self) -> None:
        program = Path(self.environment["MESHNODE_BIN"])
        program.write_text("#!/bin/sh\nenv | grep ^PATH=\n")  # a node needs PATH to find sh
        del self.environment["PATH"]
        self.assertIn("exited immediately: PATH=/", self.run_program().stderr)

    def test_home_of_another_user(self) -> None:
        self.environment["HOME"] = self.environment.pop("MESHNODE_DIR")
        done = self.run_program(text=REFUSED)
        self.assertEqual((done.stdout, done.stderr), ("1\n", ""))

    def test_executor_finishes(self) -> None:
        done = self.run_program(text=SUBMITS)
        self.assertEqual((done.returncode, done.stderr), (0, ""))
        self.assertEqual(sorted(done.stdout.splitlines()), ["first", "refused", "second", "third"])

    def test_program_that_fails(self) -> None:
        self.environment["MESHNODE_BIN"] = "/bin/false"
        done = self.run_program()
        self.assertIn("NotRunningError: this program's private node exited immediately", done.stderr)


if __name__ == "__main__":
    unittest.main()
