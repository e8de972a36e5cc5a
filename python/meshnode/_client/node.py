"""Connects to the local node, or starts a private one if none is running."""

from __future__ import annotations

import multiprocessing.util
import os
import shutil
import signal
import subprocess
import tempfile
import threading
import time
from pathlib import Path
from typing import Any

from .._system.output import report
from ..errors import NotRunningError
from . import binary
from .connection import WARN_SECONDS, Connection, answers

# How long a node may take to answer after its start, on a busy machine.
_START_SECONDS = 60

# How long it may take to stop. The supervisor kills it after five seconds.
_STOP_SECONDS = 15

# A shell script that stops the node when its standard input closes, which happens however this
# process exits. A node that hangs ignores SIGTERM, so SIGKILL follows.
_SUPERVISOR = """
directory=$1
shift
exec 3<&0
"$@" </dev/null 3<&- &
node=$!
{ read -r _ <&3; : >"$directory/over"; kill "$node"; sleep 5; kill -9 "$node"; } >/dev/null 2>&1 &
supervisor=$!
wait "$node"
kill "$supervisor"
if [ -e "$directory/over" ]; then rm -rf "$directory"; fi
"""


def directory() -> str:
    """Returns the directory of the user's node."""
    return os.environ.get("MESHNODE_DIR") or str(Path.home() / ".meshnode")


def connect_running(other: str | None = None) -> Connection | None:
    """Connects to this machine's node, or to the one in the directory other. Returns None if it is not running."""
    try:
        return Connection(other or directory())
    except (FileNotFoundError, ConnectionRefusedError, NotADirectoryError):
        pass
    except PermissionError:
        if os.environ.get("MESHNODE_DIR") or os.access(directory(), os.X_OK):
            raise
        # Otherwise HOME belongs to another user, as it does after su.
    return None


def is_running() -> bool:
    """Reports whether this machine's node accepts connections."""
    if (connection := connect_running()) is not None:
        connection.socket.close()
    return connection is not None


def connect(slots: int = 0) -> Connection:
    """Returns a connection to this machine's node, or to a private one with at least slots slots."""
    connection = connect_running()
    return connection or Connection(private_directory(slots), own=True)


def private_directory(slots: int = 0) -> str:
    """Returns the directory of a private node with at least slots slots, which it starts if necessary."""
    with _starting:
        for private in _private:
            if private.slots >= slots and private.runs():
                break
        else:
            private = _PrivateNode(max(slots, os.cpu_count() or 1))
            _private.append(private)
    return private.directory


class _PrivateNode:
    """A node on loopback that no other node joins, and that exits with this process."""

    def __init__(self, slots: int) -> None:
        program = binary.find()
        self.slots = slots
        self.directory = tempfile.mkdtemp(prefix="meshnode-")
        self._log = os.path.join(self.directory, "log")
        command = [program, "--dir", self.directory, "start", "--name", "own", "--listen", "/ip4/127.0.0.1/tcp/0"]
        command += ["--slots", str(slots), "--allow-exec", "--stop-timeout", "0"]
        environment = {"PATH": os.defpath, **os.environ}  # the node needs PATH to find a shell
        environment["MESHNODE_NO_BATTERY"] = "1"
        with open(self._log, "wb") as log:
            self._process = subprocess.Popen(
                ["sh", "-c", _SUPERVISOR, "meshnode", self.directory, *command],
                stdin=subprocess.PIPE,
                stdout=log,
                stderr=log,
                env=environment,
                start_new_session=True,  # only the program handles Ctrl-C
            )
        self.lifeline: Any = self._process.stdin  # the node stops once every copy of this pipe is closed
        multiprocessing.util.Finalize(None, self.close, exitpriority=-10)  # after multiprocessing joins its children
        try:
            self._wait()
        except BaseException:
            self.close()
            raise

    def runs(self) -> bool:
        return self._process.poll() is None

    def close(self) -> None:
        """Stops the node and removes its directory."""
        self.lifeline.close()
        try:
            self._process.wait(_STOP_SECONDS)
        except subprocess.TimeoutExpired:  # the supervisor was killed or stopped
            os.killpg(self._process.pid, signal.SIGKILL)
            self._process.wait()
        shutil.rmtree(self.directory, ignore_errors=True)

    def _wait(self) -> None:
        start = time.monotonic()
        warned = False
        while self.runs() and time.monotonic() < start + _START_SECONDS:
            if answers(self.directory):  # the socket appears before the node serves requests
                return
            if not warned and time.monotonic() > start + WARN_SECONDS:
                warned = True
                report("waiting for this program's private node to start")
            time.sleep(0.01)
        why = "does not answer" if self.runs() else "exited immediately"
        with open(self._log, errors="replace") as log:
            output = log.read().strip()[-1000:]
        raise NotRunningError(f"this program's private node {why}: {output or 'it printed nothing'}")


def _forget() -> None:
    """Closes a fork's copies of the supervisors' pipes, which must close when the parent exits."""
    global _starting
    _starting = threading.Lock()  # some other thread of the parent may have held it
    for private in _private:
        private.lifeline.close()
    _private.clear()


_starting = threading.Lock()
_private: list[_PrivateNode] = []
os.register_at_fork(after_in_child=_forget)
