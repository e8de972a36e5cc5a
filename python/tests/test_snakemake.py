"""The Snakemake executor, on machines that share no disk."""

from __future__ import annotations

import contextlib
import os
import signal
import subprocess
import tempfile
import unittest
from pathlib import Path

import machines

PYTHON = os.environ.get("MESHNODE_TEST_SNAKEMAKE", "")  # an interpreter that has Snakemake
PLUGIN = Path(__file__).parents[1] / "snakemake_executor"

SNAKEFILE = """
rule join:
    input: expand("parts/{n}.txt", n=range(2))
    output: "total.txt", directory("copies")
    shell: "cat {input} >{output[0]}; mkdir copies; cp {input} copies"

rule part:
    input: "data/{n}.txt"
    output: "parts/{n}.txt"
    log: "logs/{n}.log"
    threads: 64
    resources: mem_mb=100, runtime=10
    shell: "echo started >{log}; %s; tr a-z A-Z <{input} >{output}; echo {threads} >>{output}"

rule broken:
    output: "never"
    log: "logs/broken.log"
    shell: "echo the reference is missing >{log}; exit 3"
"""

# The first run of a part on box1 kills that node.
KILL = "[ ! -e ~/pid ] || [ $(basename ~) != box1 ] || kill -9 $(cat ~/pid)"


@unittest.skipUnless(machines.BINARY, "MESHNODE_BIN is not set")
@unittest.skipUnless(PYTHON, "MESHNODE_TEST_SNAKEMAKE is not set")
@unittest.skipUnless(machines.unshare(), "the machines need mount namespaces")
class TestSnakemake(unittest.TestCase):
    def setUp(self) -> None:
        stack = contextlib.ExitStack()
        self.addCleanup(stack.close)
        self.home = stack.enter_context(machines.mesh(Path(stack.enter_context(tempfile.TemporaryDirectory()))))

    def project(self, name: str, command: str) -> Path:
        (data := self.home / name / "data").mkdir(parents=True)
        for n, text in enumerate(["one\n", "two\n"]):
            (data / f"{n}.txt").write_text(text)
        (data.parent / "Snakefile").write_text(SNAKEFILE % command)
        return data.parent

    def snakemake(self, project: Path, *args: str) -> subprocess.CompletedProcess[str]:
        environment = {**os.environ, "MESHNODE_DIR": str(self.home / ".meshnode"), "PYTHONPATH": str(PLUGIN)}
        command = [PYTHON, "-m", "snakemake", *args]
        return subprocess.run(
            command, cwd=project, env=environment, capture_output=True, text=True, timeout=3 * machines.LIMIT
        )

    def on_mesh(self, project: Path, *args: str) -> subprocess.CompletedProcess[str]:
        installed = f"PATH={os.path.dirname(PYTHON)}:$PATH"  # sending the tests' packages would take long
        options = "--executor=meshnode", "--jobs=4", "--meshnode-python-env=none", f"--precommand={installed}"
        return self.snakemake(project, *args, *options)

    def test_workflow(self) -> None:
        local, remote = self.project("local", "true"), self.project("remote", KILL)
        for done in (self.snakemake(local, f"--cores={machines.SLOTS}"), self.on_mesh(remote)):
            self.assertEqual(done.returncode, 0, done.stderr)
        self.assertEqual(files(remote), files(local))
        self.assertEqual(files(remote)["total.txt"], "ONE\n2\nTWO\n2\n")
        pid = int((self.home.parent / "box1" / "pid").read_text())
        self.assertEqual(os.waitid(os.P_PID, pid, os.WEXITED | os.WNOHANG | os.WNOWAIT).si_status, signal.SIGKILL)

        failed = self.on_mesh(remote, "never")
        self.assertEqual(failed.returncode, 1)
        self.assertIn("==> logs/broken.log <==\nthe reference is missing", failed.stderr)


def files(root: Path) -> dict[str, str]:
    found = {str(path.relative_to(root)): path for path in root.rglob("*") if path.is_file()}
    return {name: path.read_text() for name, path in found.items() if not name.startswith((".snakemake/", "Snakefile"))}


if __name__ == "__main__":
    unittest.main()
