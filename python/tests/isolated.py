"""Runs programs in a virtual environment that their workers do not have."""

from __future__ import annotations

import contextlib
import os
import subprocess
import tempfile
import textwrap
import unittest
from pathlib import Path

import cloudpickle
import machines
from fake_packages import create_environment

import meshnode

# The program's interpreter does not exist on the node, so workers use the one in the node's PATH.
PRELUDE = """
import importlib, importlib.metadata, importlib.util, os, sys
import meshnode
sys.executable = "/nonexistent/python"

def versions(*names):
    return " ".join(importlib.import_module(name).version for name in names)

def run(function, *args, **options):
    with meshnode.Pool(2, **options) as pool:
        try:
            print(pool.apply(function, args))
        except Exception as e:
            print(f"{type(e).__name__}: {e}")
"""


class ProgramTest(unittest.TestCase):
    """Runs programs in a virtual environment of their own."""

    node_folder: str

    def create_caller(self, home: Path) -> None:
        self.home = home
        self.caller = create_environment(home / "venv")
        for package in (meshnode, cloudpickle):
            (self.caller / package.__name__).symlink_to(Path(str(package.__file__)).parent)

    def path_without_uv(self) -> str:
        """Returns PATH without the developer's uv, so that a program has one only if its test provides it."""
        directories = os.get_exec_path()
        for i, directory in enumerate(directories):
            if not os.path.exists(os.path.join(directory, "uv")):
                continue
            directories[i] = tempfile.mkdtemp(dir=self.home)
            for program in Path(directory).absolute().iterdir():
                if program.name != "uv":
                    Path(directories[i], program.name).symlink_to(program)
        return os.pathsep.join(directories)

    def run_program(self, source: str) -> tuple[list[str], list[str]]:
        """Returns the lines of the program's standard output and standard error."""
        environment = {
            "PATH": self.path_without_uv(),
            "MESHNODE_DIR": self.node_folder,
            "XDG_CACHE_HOME": str(self.home / "cache"),
            "UV_OFFLINE": "1",  # a public index may have the names of the fake packages
            "PYTHONDONTWRITEBYTECODE": "1",
        }
        (self.home / "project").mkdir(exist_ok=True)
        (self.home / "project" / "main.py").write_text(PRELUDE + textwrap.dedent(source))
        command = [str(self.home / "venv" / "bin" / "python"), "main.py"]
        done = subprocess.run(
            command, cwd=self.home / "project", env=environment, capture_output=True, text=True, timeout=machines.LIMIT
        )
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout.splitlines(), done.stderr.splitlines()


@unittest.skipUnless(machines.BINARY, "MESHNODE_BIN is not set")
class MeshTest(ProgramTest):
    """Runs one mesh for all its tests. Each has its own environment and project on the laptop."""

    root: Path

    @classmethod
    def setUpClass(cls) -> None:
        stack = contextlib.ExitStack()
        cls.addClassCleanup(stack.close)
        cls.root = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        cls.node_folder = str(stack.enter_context(machines.mesh(cls.root)) / ".meshnode")

    def setUp(self) -> None:
        self.create_caller(Path(tempfile.mkdtemp(dir=self.root / "laptop")))
        self.project = self.home / "project"
        self.project.mkdir()

    def command(self, *args: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run([machines.BINARY, "--dir", self.node_folder, *args], capture_output=True, text=True)
