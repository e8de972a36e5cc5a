"""A node must not get a request of which it would ignore a part."""

from __future__ import annotations

import socket
import unittest
from typing import Callable
from unittest import mock

from meshnode._client import api, connection, release
from meshnode.errors import MeshError

# How each kind of node answers the probe, and a refusal of the request that follows.
UNSUPPORTED = b"HTTP/1.1 404 Not Found\r\n\r\n"
SUPPORTED = b"HTTP/1.1 405 Method Not Allowed\r\n\r\n"
REFUSAL = b'HTTP/1.1 403 Forbidden\r\nContent-Length: 14\r\n\r\n{"error":"no"}'


def submit(node: socket.socket) -> None:
    list(api.request(node, "/v1/jobs", {"name": "a"}))


def open_session(node: socket.socket) -> None:
    with mock.patch.object(connection, "_connect", return_value=node):
        connection.Connection(api.directory()).upgrade()


class TestOldNodes(unittest.TestCase):
    def exchange(self, client: Callable[[socket.socket], None], responses: bytes) -> tuple[bytes, str]:
        """Returns what a node with some responses receives, and the client's error."""
        ours, theirs = socket.socketpair()
        with theirs, theirs.makefile("rb") as received:
            theirs.sendall(responses)
            with ours, self.assertRaises(MeshError) as raised:
                client(ours)
            return received.read(), str(raised.exception)

    def test_an_unsupported_release_gets_no_request(self) -> None:
        for client in (submit, open_session):
            with self.subTest(client.__name__), mock.patch.object(release, "_supported", set()):
                for _ in range(2):
                    received, error = self.exchange(client, UNSUPPORTED)
                    self.assertNotIn(b"POST", received)
                    self.assertIn("before 0.6.0: update and restart it", error)

    def test_a_supported_release_is_probed_once_and_asked_to_be_strict(self) -> None:
        strict_request = rb"POST .*\r\nX-Meshnode-Strict: true\r\n"
        for client in (submit, open_session):
            with self.subTest(client.__name__), mock.patch.object(release, "_supported", set()):
                first, _ = self.exchange(client, SUPPORTED + REFUSAL)
                self.assertRegex(first, rb"(?s)^HEAD .*" + strict_request)
                second, _ = self.exchange(client, REFUSAL)
                self.assertRegex(second, rb"(?s)^" + strict_request)


if __name__ == "__main__":
    unittest.main()
