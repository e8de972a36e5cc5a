"""Dialing the port of a script on another node."""

from __future__ import annotations

import socket

import isolated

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
