"""Dialing the port of a script on another node."""

from __future__ import annotations

import os
import signal
import socket
import subprocess
import tempfile
import unittest
from pathlib import Path

import isolated
import machines

import meshnode
from meshnode._client import api

# Greets first, so a byte that is lost behind the node's response would show. It answers after the end of its input.
_SERVER = """
import os, socket
with socket.create_server(("127.0.0.1", int(os.environ["PORT"]))) as server:
    while True:
        with server.accept()[0] as connection:
            connection.sendall(b"hello ")
            connection.sendall(connection.makefile("rb").read().upper())
"""

# Starts a response that ends with its connection, and then does what the request's path says.
_STREAMER = """
import http.server, os, socket, struct
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.wfile.write(b"HTTP/1.0 200 OK\\r\\n\\r\\npart\\n")
        if self.path != "/end":
            self.rfile.read(1)
        if self.path == "/reset":
            self.connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            os.close(self.connection.detach())
http.server.ThreadingHTTPServer(("127.0.0.1", int(os.environ["PORT"])), Handler).serve_forever()
"""


class Dial(isolated.MeshTest):
    def test_port_of_a_script(self) -> None:
        self.enterContext(api.at(self.node_folder))
        done = self.command("submit", "--name", "upper", "--port", "18767", "--", "python3", "-c", _SERVER)
        self.assertEqual(done.returncode, 0, done.stderr)

        for text in (b"world", b"x" * (8 << 20)):
            with meshnode.dial("upper") as connection, connection.makefile("rb") as reply:
                connection.sendall(text)
                connection.shutdown(socket.SHUT_WR)
                self.assertEqual(reply.read(), b"hello " + text.upper())

        with self.assertRaisesRegex(TimeoutError, "does not listen on port 1$"):
            meshnode.dial("upper", 1, timeout=1)
        with self.assertRaises(meshnode.UnknownJobError):
            meshnode.dial("lower")
        with self.assertRaises(ValueError):
            meshnode.dial("upper", task=7)

        self.assertEqual(self.command("job", "cancel", "upper").returncode, 0)
        self.command("job", "wait", "upper")
        with self.assertRaises(ConnectionRefusedError):
            meshnode.dial("upper", 1)


@unittest.skipUnless(machines.BINARY, "MESHNODE_BIN is not set")
class LostConnections(unittest.TestCase):
    def setUp(self) -> None:
        root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.laptop = self.enterContext(machines.mesh(root))
        self.enterContext(api.at(str(self.laptop / ".meshnode")))
        self.program = [machines.BINARY, "--dir", str(self.laptop / ".meshnode")]

    def submit(self, name: str, *flags: str) -> None:
        command = [*self.program, "submit", "--name", name, *flags, "--", "python3", "-c", _STREAMER]
        subprocess.run(command, check=True, capture_output=True)

    def forward(self, job: str) -> tuple[subprocess.Popen[str], socket.socket]:
        """Starts a forward, and returns it with a connection."""
        command = [*self.program, "forward", job]
        process = self.enterContext(
            subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True)
        )
        self.addCleanup(process.kill)
        assert process.stdout is not None
        host, _, port = process.stdout.readline().strip().rpartition(":")
        return process, socket.create_connection((host, int(port)))

    def begin(self, connection: socket.socket, path: str = "/wait") -> socket.socket:
        """Sends a request, and reads all that the server sends at first."""
        self.enterContext(connection)
        connection.settimeout(machines.LIMIT)
        connection.sendall(f"GET {path} HTTP/1.0\r\n\r\n".encode())
        with connection.makefile("rb") as response:
            self.assertIn(b"part\n", response)
        return connection

    def test_only_complete_data_ends_normally(self) -> None:
        self.submit("script", "--port", "18768")
        self.submit("tcp", "--port", "18769", "--replicas", "1")
        self.submit("http", "--port", "18770", "--replicas", "1", "--ready", "/end")
        jobs = ("script", "tcp", "http")

        for job in jobs:
            with self.subTest("the server closes", job=job):
                self.assertEqual(self.begin(meshnode.dial(job), "/end").recv(1), b"")

        for job in ("script", "tcp"):  # the balancer of HTTP would hold back the byte
            with self.subTest("the server resets", job=job):
                connection = self.begin(meshnode.dial(job), "/reset")
                connection.sendall(b"!")
                self.assertRaises(ConnectionResetError, connection.recv, 1)

        with self.subTest("the forward is killed"):
            process, connection = self.forward("script")
            self.begin(connection)
            process.kill()
            self.assertRaises(ConnectionResetError, connection.recv, 1)

        connections = {f"dial {job}": self.begin(meshnode.dial(job)) for job in jobs}
        connections |= {f"forward {job}": self.begin(self.forward(job)[1]) for job in jobs}
        os.kill(int((self.laptop / "pid").read_text()), signal.SIGKILL)
        for name, connection in connections.items():
            with self.subTest("the local node is killed", connection=name):
                self.assertRaises(ConnectionResetError, connection.recv, 1)
