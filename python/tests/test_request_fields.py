"""A node must not get a request with a field that it would ignore."""

from __future__ import annotations

import socket
import unittest
from typing import Any

from meshnode._client import api
from meshnode.errors import MeshError

# How each kind of node answers the probe.
FIRST = b"HTTP/1.1 404 Not Found\r\n\r\n"
SECOND = b"HTTP/1.1 405 Method Not Allowed\r\n\r\n"
STRICT = b"HTTP/1.1 405 Method Not Allowed\r\nX-Meshnode-Strict: true\r\n\r\n"


class RequestFields(unittest.TestCase):
    def exchange(self, node: bytes, route: str, body: Any) -> tuple[bytes, str]:
        """Returns what a node receives, which answers the first request and then exits, and the caller's error."""
        ours, theirs = socket.socketpair()
        with theirs, theirs.makefile("rb") as received:
            theirs.sendall(node)
            theirs.shutdown(socket.SHUT_WR)
            with self.assertRaises(MeshError) as raised:
                list(api.request(ours, route, body))
            return received.read(), str(raised.exception)

    def test_only_a_node_that_would_ignore_a_field_is_refused(self) -> None:
        cases: list[tuple[str, Any, str, list[bytes]]] = [
            ("/v1/jobs", {"items": 3}, "items", [FIRST]),
            ("/v1/jobs", {"stages": [{}, {"steps": ({"resident": True},)}]}, "stages.steps.resident", [FIRST]),
            ("/v1/calls", {"files": {"any name": "/path"}, "reserve": {"cores": 2}}, "reserve", [FIRST]),
            ("/v1/jobs", {"policy": {"new": 1}}, "policy.new", [FIRST, SECOND]),
            ("/v1/fs/stat", {"new_field": "yes"}, "new_field", [FIRST, SECOND]),
        ]
        for route, body, field, refused in cases:
            for node in (FIRST, SECOND, STRICT):
                with self.subTest(field=field, node=node):
                    received, error = self.exchange(node, route, body)
                    self.assertEqual(b"POST" in received, node not in refused)
                    self.assertEqual(f"{field!r}: update and restart it" in error, node in refused)

    def test_fields_without_a_value_need_no_probe(self) -> None:
        received, _ = self.exchange(b"", "/v1/jobs", {"name": "a", "secrets": (), "new": {"a": 0, "b": None}})
        self.assertRegex(received, rb"(?s)^POST .*\r\nX-Meshnode-Strict: true\r\n")


if __name__ == "__main__":
    unittest.main()
