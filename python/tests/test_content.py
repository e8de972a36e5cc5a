"""Reads of content through windows, on real nodes."""

from __future__ import annotations

import contextlib
import errno
import json
import os
import random
import subprocess
import sys
import tempfile
import threading
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any
from unittest import mock

import machines

from meshnode import NotRunningError
from meshnode._client import api, connection, content, window

MIB = 1 << 20

# Runs in a sandbox. It tries every way to change the memory of its own window, and prints what happened.
CONFINED = """
import ctypes, json, mmap, os, socket

assert os.environ["MESHNODE_SANDBOX"]
node = socket.socket(socket.AF_UNIX)
os.chdir(os.environ["MESHNODE_DIR"])
node.connect("meshnode.sock")
node.sendall(b"POST /v1/window HTTP/1.1\\r\\nHost: m\\r\\n")
node.sendall(b"Connection: Upgrade\\r\\nUpgrade: meshnode-window/1\\r\\n\\r\\n")
head = b""
while not head.endswith(b"\\r\\n\\r\\n"):
    head += node.recv(1) or exit(head)
_, (given,), _, _ = socket.recv_fds(node, 1, 1)
os.posix_fallocate(given, 0, os.fstat(given).st_size)
node.sendall(json.dumps({"cid": CID, "end": 1, "slots": [0]}).encode() + b"\\n")
node.recv(1000)
libc = ctypes.CDLL(None, use_errno=True)

def check(result):
    if result:
        raise OSError(ctypes.get_errno(), "")

def unprotect(fd):
    libc.mmap.restype = ctypes.c_void_p
    address = libc.mmap(None, ctypes.c_size_t(4096), mmap.PROT_READ, mmap.MAP_SHARED, fd, ctypes.c_long(0))
    check(libc.mprotect(ctypes.c_void_p(address), ctypes.c_size_t(4096), mmap.PROT_WRITE))

changes = {
    "write": lambda fd: os.pwrite(fd, b"x", 0),
    "map": lambda fd: mmap.mmap(fd, 4096),
    "unprotect": unprotect,
    "shrink": lambda fd: os.ftruncate(fd, 0),
    "grow": lambda fd: os.ftruncate(fd, 1 << 30),
    "punch": lambda fd: check(libc.fallocate(fd, 3, ctypes.c_long(0), ctypes.c_long(4096))),
    "reopen and truncate": lambda fd: os.open(f"/proc/self/fd/{fd}", os.O_RDWR | os.O_TRUNC),
}

def attempt(action, *args):
    try:
        return action(*args) or True
    except PermissionError:
        return None

attempt(os.fchmod, given, 0o666)  # either may succeed, but must not help
reopened = attempt(os.open, f"/proc/self/fd/{given}", os.O_RDWR)
done = [name for name, change in changes.items() for fd in (given, reopened) if fd and attempt(change, fd)]
unsealed = libc.memfd_create(b"control", 0)  # some builds of Python lack os.memfd_create
os.ftruncate(unsealed, 4096)
impossible = [name for name, change in changes.items() if not attempt(change, unsealed)]
head, rest = os.pread(given, 16, 0).hex(), any(os.pread(given, 8 << 20, 1 << 20))
mounts = os.readlink("/proc/self/ns/mnt")
print(json.dumps({"done": done, "impossible": impossible, "head": head, "rest": rest, "mounts": mounts}))
"""


def setUpModule() -> None:
    if not machines.BINARY:
        raise unittest.SkipTest("MESHNODE_BIN is not set")


class Node:
    """A node that runs until its stack is closed."""

    def __init__(self, stack: contextlib.ExitStack, *flags: str, **variables: str) -> None:
        self.home = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        self.directory = str(self.home / "node")
        self._variables = {"PATH": machines.path(), "HOME": str(self.home), "MESHNODE_NO_BATTERY": "1", **variables}
        self.start(*flags)
        stack.callback(self.kill)

    def start(self, *flags: str) -> None:
        command = [machines.BINARY, "--dir", self.directory, "start", "--listen", "/ip4/127.0.0.1/tcp/0", *flags]
        with open(self.home / "log", "ab") as log:
            self._process = subprocess.Popen(command, env=self._variables, stdout=log, stderr=log)
        machines.wait(lambda: connection.answers(self.directory), [self.home])

    def kill(self) -> None:
        self._process.kill()
        self._process.wait()

    def run(self, *args: str) -> str:
        command = [machines.BINARY, "--dir", self.directory, *args]
        done = subprocess.run(command, cwd=self.home, capture_output=True, text=True, timeout=machines.LIMIT)
        assert done.returncode == 0, done.stderr
        return done.stdout.strip()

    def await_peer(self) -> None:
        machines.wait(lambda: self.run("peer", "ls").count("alive") == 2, [self.home])

    def add(self, data: bytes, copies: int = 1) -> str:
        (self.home / "input").write_bytes(data)
        with api.at(self.directory):
            return str(api.finish("/v1/add", {"path": str(self.home / "input"), "copies": copies})["cid"])

    def lend(self, stack: contextlib.ExitStack, data: bytes) -> str:
        """Is like add, but the content stays on this node."""
        with api.at(self.directory):
            upload = stack.enter_context(contextlib.closing(api.Upload(api.connect(), "/v1/bundles")))
        upload.send(len(data).to_bytes(4, "big") + data + bytes(4))
        return str(upload.hold()["cid"])

    def block_file(self, data: bytes) -> Path | None:
        for path in Path(self.directory).rglob("*.data"):
            with contextlib.suppress(FileNotFoundError):
                if path.read_bytes() == data:
                    return path
        return None


def open_windows() -> int:
    return Path("/proc/self/maps").read_text().count("meshnode-window")


class WindowTest(unittest.TestCase):
    """Gives each test windows of its own, and records the requests that went through the socket instead."""

    def use(self, node: Node) -> None:
        stack = contextlib.ExitStack()
        self.addCleanup(stack.close)
        self.windows = stack.enter_context(mock.patch.object(content, "_windows", content._Windows()))
        stack.callback(self.windows.close)
        stack.enter_context(mock.patch.object(content, "_IDLE_SECONDS", machines.LIMIT))
        stack.enter_context(mock.patch.dict(os.environ, MESHNODE_DIR=node.directory))
        spy = mock.Mock(wraps=api, NO_LIMIT=api.NO_LIMIT)
        self.plain = stack.enter_context(mock.patch.object(content, "api", spy)).request

    def assert_same(self, got: bytes, want: bytes) -> None:
        self.assertTrue(got == want, f"got {len(got)} bytes that differ from the {len(want)} expected")


class TestReads(WindowTest):
    first: Node
    second: Node
    data = random.Random(0).randbytes(11 * MIB + 5)
    cid: str

    @classmethod
    def setUpClass(cls) -> None:
        stack = contextlib.ExitStack()
        cls.addClassCleanup(stack.close)
        cls.first = Node(stack)
        cls.cid = cls.first.lend(stack, cls.data)
        cls.second = Node(stack, "--join", cls.first.run("invite"))
        for node in cls.first, cls.second:
            node.await_peer()

    def setUp(self) -> None:
        self.use(self.first)

    def read_randomly(self, seed: int, count: int) -> None:
        rng, start = random.Random(seed), 0
        for _ in range(count):
            if rng.random() < 0.4:
                start = rng.choice([rng.randrange(13) * MIB, rng.randrange(12 * MIB)])
            end = start + rng.choice([0, 1, MIB, rng.randrange(MIB), rng.randrange(9 * MIB)])
            self.assert_same(content.read(self.cid, start, end), self.data[start:end])
            start = end

    def test_stored_and_fetched_ranges(self) -> None:
        for node, count in (self.first, 200), (self.second, 30):
            with api.at(node.directory):
                self.read_randomly(1, count)
                self.assert_same(content.read(self.cid), self.data)
        self.plain.assert_not_called()
        self.assertIsNotNone(self.first.block_file(self.data[:MIB]))
        self.assertIsNone(self.second.block_file(self.data[:MIB]))

    def test_small_files(self) -> None:
        for data in b"", b"x", bytes(5000):
            self.assertEqual(content.read(self.first.add(data)), data)
        self.plain.assert_not_called()

    def test_a_scan_needs_one_request_for_a_block(self) -> None:
        with mock.patch.object(api.Exchange, "converse", autospec=True, side_effect=api.Exchange.converse) as converse:
            for start in range(0, len(self.data), 100_000):
                content.read(self.cid, start, start + 100_000)
        self.assertEqual(converse.call_count, 12)

    def test_threads_beyond_the_limit_use_the_socket(self) -> None:
        count, before, real = content.MAX_WINDOWS + 2, open_windows(), window.Window.read
        together = threading.Barrier(count, timeout=machines.LIMIT)

        def after_all(function: Any, *args: Any) -> Any:
            together.wait()
            return function(*args)

        self.plain.side_effect = lambda *args: after_all(api.request, *args)
        with mock.patch.object(window.Window, "read", lambda *args: after_all(real, *args)):
            with ThreadPoolExecutor(count) as threads:
                got = list(threads.map(lambda i: content.read(self.cid, i, i + 1), range(count)))
        self.assertEqual(b"".join(got), self.data[:count])
        self.assertEqual(self.plain.call_count, 2)
        self.assertLessEqual(open_windows(), before + content.MAX_WINDOWS)

    def test_threads_share_windows(self) -> None:
        with ThreadPoolExecutor(4) as threads:
            list(threads.map(self.read_randomly, range(4), [30] * 4))
        self.plain.assert_not_called()

    def test_idle_windows_are_closed(self) -> None:
        with mock.patch.object(content, "_IDLE_SECONDS", 0.02):
            for _ in range(2):
                self.read_randomly(1, 3)
                machines.wait(lambda: open_windows() == 0 and not self.windows._all, [])
        self.plain.assert_not_called()

    def test_a_fork_has_its_own_windows(self) -> None:
        content.read(self.cid, 0, 1)
        if (child := os.fork()) == 0:
            status = 1
            try:
                self.assertEqual(open_windows(), 0)
                self.assert_same(content.read(self.cid, 1), self.data[1:])
                status = 0
            finally:
                os._exit(status)
        self.assertEqual(os.waitpid(child, 0)[1], 0)
        self.assert_same(content.read(self.cid, 0, 2 * MIB), self.data[: 2 * MIB])
        self.plain.assert_not_called()

    def test_an_interrupted_request_confuses_no_later_one(self) -> None:
        content.read(self.cid, 0, 1)
        real = api.Exchange.send

        def send(*args: Any) -> None:
            real(*args)
            raise KeyboardInterrupt

        with mock.patch.object(api.Exchange, "send", send), self.assertRaises(KeyboardInterrupt):
            content.read(self.cid, 5 * MIB, 6 * MIB)
        self.assert_same(content.read(self.cid, 2 * MIB, 3 * MIB), self.data[2 * MIB : 3 * MIB])

    def test_without_a_window_the_socket_is_used(self) -> None:
        real = connection.Connection.upgrade
        obstacles: dict[str, Any] = {
            "a node without the route": mock.patch.object(
                connection.Connection, "upgrade", lambda self, _, *args: real(self, "/v1/unknown", *args)
            ),
            "no memory": mock.patch.object(os, "posix_fallocate", side_effect=OSError(errno.ENOMEM, "")),
            "another system": mock.patch.object(sys, "platform", "darwin"),
        }
        for name, obstacle in obstacles.items():
            self.use(self.first)
            with self.subTest(name), obstacle:
                self.assert_same(content.read(self.cid, 5, 2 * MIB), self.data[5 : 2 * MIB])
                self.assert_same(content.read(self.cid), self.data)
                self.assertEqual(self.plain.call_count, 2)

    def test_a_damaged_block_is_read_elsewhere_and_repaired(self) -> None:
        data = random.Random(1).randbytes(3 * MIB)
        cid, block = self.first.add(data, copies=2), data[MIB : 2 * MIB]
        self.assert_same(content.read(cid), data)
        path = self.first.block_file(block)
        assert path is not None
        with open(path, "r+b") as file:
            file.write(b"damage")
        self.assert_same(content.read(cid), data)  # the window has a copy
        self.windows.close()
        self.assert_same(content.read(cid), data)
        self.plain.assert_not_called()
        machines.wait(lambda: self.first.block_file(block) is not None, [self.first.home])


class TestLosses(WindowTest):
    def test_collection_and_restarts(self) -> None:
        stack = contextlib.ExitStack()
        self.addCleanup(stack.close)
        node = Node(stack)
        self.use(node)
        kept, dropped = (random.Random(seed).randbytes(3 * MIB) for seed in (1, 2))
        cid = node.add(dropped)
        content.read(cid, 0, 1)
        node.run("unpin", cid)
        api.finish("/v1/collect", {"All": True})
        self.assertIsNone(node.block_file(dropped[:MIB]))
        self.assert_same(content.read(cid, 0, MIB), dropped[:MIB])
        with self.assertRaises(api.NodeError) as failure:
            content.read(cid, MIB, MIB + 1)
        self.assertEqual(failure.exception.code, "not_found")

        cid = node.add(kept)
        content.read(cid, 0, 1)
        node.kill()
        self.assert_same(content.read(cid, 0, MIB), kept[:MIB])
        node.start()
        self.assert_same(content.read(cid), kept)
        content.read(cid, 0, 1)
        self.assertEqual(self.plain.call_count, 1)
        node.kill()
        self.assertRaises(NotRunningError, content.read, cid)


class TestSandbox(unittest.TestCase):
    def test_a_task_cannot_change_its_window(self) -> None:
        if refusal := machines.sandbox_refusal():
            self.skipTest(refusal)
        data = random.Random(1).randbytes(2 * MIB)
        layers = {
            "namespaces": {"MESHNODE_TEST_LANDLOCK_ABI": "0"},
            "Landlock": {"MESHNODE_TEST_NO_NAMESPACES": "1"},
        }
        for layer, variables in layers.items():
            with self.subTest(layer), contextlib.ExitStack() as stack:
                node = Node(stack, "--sandbox", **variables)
                (node.home / "task.py").write_text(f"CID = {node.add(data)!r}\n{CONFINED}")
                got = json.loads(node.run("each", "--basefile", "task.py", "python3", ":::", "task.py"))
                self.assertEqual(got.pop("mounts") != os.readlink("/proc/self/ns/mnt"), layer == "namespaces")
                self.assertEqual(got, {"done": [], "impossible": [], "head": data[:16].hex(), "rest": False})


if __name__ == "__main__":
    unittest.main()
