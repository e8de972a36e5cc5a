"""A mesh of real nodes that cannot see each other's files."""

from __future__ import annotations

import contextlib
import functools
import json
import os
import subprocess
import sys
import tempfile
import time
import unittest
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Callable

BINARY = os.environ.get("MESHNODE_BIN", "")
LIMIT = 120
WORKERS = ("box1", "box2")
SLOTS = 2

os.environ["MESHNODE_NO_BATTERY"] = "1"  # the nodes of all tests are stationary, also on a laptop

# Hides the directories before "--" and /dev/shm, and then runs the remaining arguments.
_HIDE = """
while [ "$1" != -- ]; do mount -t tmpfs none "$1" || exit; shift; done
shift
mount -t tmpfs none /dev/shm && exec "$@"
"""


@functools.cache
def unshare() -> tuple[str, ...]:
    """Returns a command prefix that enters a new mount namespace, or () if that is not allowed."""
    for prefix in (("unshare", "--mount"), ("unshare", "--map-root-user", "--mount")):
        with contextlib.suppress(FileNotFoundError):
            if subprocess.run([*prefix, "sh", "-c", _HIDE, "sh", "--", "true"], capture_output=True).returncode == 0:
                return prefix
    return ()


@functools.cache
def sandbox_refusal() -> str:
    """Returns why a node cannot start with --sandbox on this machine, or ""."""
    with tempfile.TemporaryDirectory() as folder, tempfile.TemporaryFile("w+") as log:
        command = [BINARY, "--dir", folder]
        start = [*command, "start", "--sandbox", "--listen", "/ip4/127.0.0.1/tcp/0"]
        with subprocess.Popen(start, stdout=log, stderr=log) as node:
            try:
                ask = functools.partial(subprocess.run, [*command, "status"], capture_output=True)
                wait(lambda: node.poll() is not None or ask().returncode == 0, [])
                if node.poll() is None:
                    return ""
            finally:
                node.terminate()
        log.seek(0)
        reason = log.read()
        assert "sandbox" in reason, reason
        return reason


def sandboxed(*prefixes: str) -> list[str]:
    """Returns the flags of workers that run as the README starts them, or skips the test if they cannot.

    Their tasks can read the tests' Python environment and the given ones, which would take long to send.
    """
    if reason := sandbox_refusal():
        raise unittest.SkipTest(reason)
    return ["--sandbox", *(f"--sandbox-read={prefix}" for prefix in (sys.prefix, *prefixes))]


def path() -> str:
    """Returns a PATH for nodes, which has a Python of this version."""
    return os.pathsep.join([os.path.dirname(os.path.realpath(sys.executable)), os.environ["PATH"]])


@contextlib.contextmanager
def mesh(root: Path, flags: Sequence[str] = ("--allow-exec",)) -> Iterator[Path]:
    """Runs three nodes, and yields the home of the one that runs no workers. The others get flags.

    If unshare is available, each of the other two sees only its own directory under root.
    """
    homes = [root / name for name in ("laptop", *WORKERS)]
    for home in homes:
        (home / "tmp").mkdir(parents=True)

    with contextlib.ExitStack() as stack:
        for home in homes:
            joining = (
                [*flags, "--slots", str(SLOTS), "--join", _ask(homes[0], "invite")] if home.name in WORKERS else []
            )
            _start(stack, home, joining)
        wait(lambda: _ask(homes[0], "peer", "ls").count("alive") == len(homes), homes)
        yield homes[0]


def restart(stack: contextlib.ExitStack, home: Path) -> None:
    """Starts a worker of mesh again after it was killed, and waits until it sees all nodes."""
    _start(stack, home, ["--allow-exec", "--slots", str(SLOTS)])
    wait(lambda: _ask(home, "peer", "ls").count("alive") == 1 + len(WORKERS), [home])


def await_voters(home: Path) -> None:
    """Waits until all nodes of mesh are voters, so that the keys outlast any one of them.

    The node that is asked must have stayed up, because one that restarts still lists the voters from before.
    """
    wait(lambda: len(json.loads(_ask(home, "status", "--json"))["voters"]["nodes"]) == 1 + len(WORKERS), [home])


def join(stack: contextlib.ExitStack, home: Path, flags: Sequence[str]) -> None:
    """Starts a further node, which sees all files, or starts it again. It waits until that has a peer."""
    (home / "tmp").mkdir(parents=True, exist_ok=True)
    _start(stack, home, flags, ready=home)
    wait(lambda: _ask(home, "peer", "ls").count("alive") > 1, [home])


def is_sleeping(root: Path) -> bool:
    """Reports whether a task of the nodes below root runs the program sleep."""
    for process in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):  # it has exited
            if (process / "comm").read_text() == "sleep\n" and os.readlink(process / "cwd").startswith(f"{root}/"):
                return True
    return False


def _ask(home: Path, *args: str) -> str:
    command = [BINARY, "--dir", str(home / ".meshnode"), *args]
    return subprocess.run(command, capture_output=True, text=True).stdout.strip()


def _start(stack: contextlib.ExitStack, home: Path, flags: Sequence[str], ready: Path | None = None) -> None:
    homes = [home.parent / name for name in ("laptop", *WORKERS)]
    command = [BINARY, "start", "--name", home.name, "--listen", "/ip4/127.0.0.1/tcp/0", "--stop-timeout", "0", *flags]
    if home.name in WORKERS and unshare():
        others = [str(other) for other in homes if other != home]
        command = [*unshare(), "sh", "-c", _HIDE, "sh", *others, "--", *command]
    environment = {"PATH": path(), "HOME": str(home), "TMPDIR": str(home / "tmp"), "MESHNODE_NO_BATTERY": "1"}
    log = stack.enter_context((home / "log").open("ab"))
    node = stack.enter_context(subprocess.Popen(command, cwd=home, env=environment, stdout=log, stderr=log))
    stack.callback(node.terminate)
    (home / "pid").write_text(str(node.pid))
    wait(lambda: bool(_ask(ready or homes[0], "status")), homes)


def wait(ready: Callable[[], bool], homes: list[Path]) -> None:
    deadline = time.monotonic() + LIMIT
    while not ready():
        if time.monotonic() > deadline:
            logs = "".join(log.read_text() for home in homes for log in home.glob("log"))
            raise TimeoutError(f"the condition did not hold within {LIMIT} s\n{logs}")
        time.sleep(0.05)
