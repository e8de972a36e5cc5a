"""The routes with which the fake node stores file sets and caches their files."""

from __future__ import annotations

import hashlib
import io
import json
import tarfile
import threading
from pathlib import Path


class FakeCache:
    def __init__(self, folder: str) -> None:
        self.labels: dict[str, str] = {}  # of the entries, by key
        self.failures: list[str] = []  # the error codes for the next entries
        self._root = Path(folder, "pkgs")
        self._sets: dict[str, bytes] = {}
        self._lock = threading.Lock()

    def answer(self, route: bytes, head: bytes, stream) -> bytes:
        """Reads the body of a request, and returns that of the response."""
        if route == b"/v1/filesets":
            data = b""
            while size := int(stream.readline(), 16):
                data += stream.read(size + 2)[:-2]
            stream.readline()
            self._sets[cid := hashlib.sha256(data).hexdigest()] = data
            return json.dumps({"report": {"cid": cid}}).encode()
        request = json.loads(stream.read(int(head.rpartition(b"Content-Length:")[2])))
        with self._lock:
            return json.dumps(self._provide(request) if route == b"/v1/envs" else {}).encode()

    def _provide(self, request):
        site = self._root / request["key"] / "site-packages"
        if not site.exists():
            if "sets" not in request or self.failures:
                code = self.failures.pop(0) if "sets" in request else "not_found"
                return {"error": {"code": code, "error": code}}
            with tarfile.open(fileobj=io.BytesIO(self._sets[request["sets"][0]])) as archive:
                archive.extractall(site)
            self.labels[request["key"]] = "{name} {version}".format(**request)
        return {"result": {"path": str(site)}, "done": True}
