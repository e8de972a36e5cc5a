"""A fake node that implements the session protocol and runs workers as local processes.

It needs no binary and starts immediately. Tests can make it misbehave.
"""

from __future__ import annotations

import collections
import contextlib
import json
import os
import queue
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time
from typing import Any

from meshnode._wire import frames

MAX_DEATHS = 3
AHEAD = 2


class StandIn:
    """Serves sessions on a socket in its own directory until it is closed."""

    def __init__(self, slots: int = 2, refuse: dict[str, Any] | None = None, folder: str = "") -> None:
        self.folder = folder or tempfile.mkdtemp(prefix="standin-")
        self.slots = slots
        self.refuse = refuse  # if set, the fatal error that every session gets
        self.environment: dict[str, str] = {}  # of workers
        self.deaf = False  # whether new connections get no answer
        self.drops = 0  # how many new connections it closes, as a node does with one that stays unused
        self.cache: Any = None  # a FakeCache; without one, the program relays its files
        self.sessions: list[_Session] = []
        self._listener = socket.socket(socket.AF_UNIX)
        self._listener.bind(os.path.join(self.folder, "meshnode.sock"))
        self._listener.listen()
        threading.Thread(target=self._accept, daemon=True).start()

    def close(self) -> None:
        self._listener.shutdown(socket.SHUT_RDWR)
        self._listener.close()
        for session in self.sessions:
            session.end()
        shutil.rmtree(self.folder)

    def pids(self) -> list[int]:
        return [w.process.pid for s in self.sessions for w in list(s.workers.values())]

    def _accept(self) -> None:
        while True:
            try:
                connection, _ = self._listener.accept()
            except OSError:
                return
            session = _Session(self, connection)
            self.sessions.append(session)
            threading.Thread(target=session.serve, daemon=True).start()


def main() -> None:
    """Replaces the meshnode binary: --dir FOLDER start ... --slots N ..."""
    folder, slots = sys.argv[sys.argv.index("--dir") + 1], int(sys.argv[sys.argv.index("--slots") + 1])
    node = StandIn(slots, folder=folder)
    signal.signal(signal.SIGTERM, lambda number, frame: sys.exit(0))
    try:
        while True:
            time.sleep(0.1)  # signal.pause would miss a signal that arrives just before it
    finally:
        node.close()


class _Worker:
    def __init__(self, number: int, command: str, files: dict[str, str], environment: dict[str, str]) -> None:
        self.number = number
        self.given: collections.deque[tuple[int, bytes]] = collections.deque()
        self.started = False
        self.folder = tempfile.mkdtemp(prefix="standin-worker-")
        for name, path in files.items():
            shutil.copy(path, os.path.join(self.folder, name))
        self.log = open(os.path.join(self.folder, ".log"), "w+b")  # noqa: SIM115
        self.process: Any = subprocess.Popen(
            ["sh", "-c", command],
            cwd=self.folder,
            env={**os.environ, "MESHNODE_NODE": "standin", **environment},
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=self.log,
            start_new_session=True,
        )

    def send(self, kind: bytes, data: bytes) -> None:
        try:
            self.process.stdin.write(frames.frame(kind, data))
            self.process.stdin.flush()
        except (OSError, ValueError):
            pass  # the reader thread handles the worker's exit

    def kill(self) -> None:
        try:
            os.killpg(self.process.pid, signal.SIGKILL)
        except ProcessLookupError:
            pass


class _Session:
    def __init__(self, node: StandIn, connection: socket.socket) -> None:
        self.node = node
        self.connection = connection
        self.lock = threading.RLock()
        self.workers: dict[int, _Worker] = {}
        self.calls: collections.deque[tuple[int, bytes]] = collections.deque()
        self.deaths: collections.Counter[int] = collections.Counter()
        self.numbers = 0
        self.over = False  # no more calls
        self.ended = False
        self.options: dict[str, Any] = {}
        self._out: queue.SimpleQueue[bytes | None] = queue.SimpleQueue()

    def serve(self) -> None:
        if self.node.deaf:
            with self.connection:
                while self.connection.recv(1 << 10):
                    pass
            return
        if self.node.drops > 0:
            self.node.drops -= 1
            self.connection.close()
            return
        stream = self.connection.makefile("rb")
        while (head := b"".join(iter(lambda: stream.readline().strip(), b""))).startswith(b"HEAD"):  # a probe
            self.connection.sendall(b"HTTP/1.1 405 Method Not Allowed\r\nX-Meshnode-Strict: true\r\n\r\n")
        if not head:  # the program has only checked that the node runs
            self.node.sessions.remove(self)
            stream.close()
            self.connection.close()
            return
        route = head.partition(b" ")[2].partition(b" ")[0]
        if route.startswith((b"/v1/filesets", b"/v1/envs", b"/v1/fs/", b"/v1/peers")):
            self.node.sessions.remove(self)
            cache = None if route == b"/v1/peers" else self.node.cache
            status, body = (200, cache.answer(route, head, stream)) if cache else (404, b"")
            with self.connection, stream:
                self.connection.sendall(b"HTTP/1.1 %d -\r\nContent-Length: %d\r\n\r\n%s" % (status, len(body), body))
            return
        self.connection.sendall(
            b"HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: meshnode-calls/1\r\n\r\n"
        )
        writer = threading.Thread(target=self._write, daemon=True)
        writer.start()
        if self.node.refuse is not None:  # a node may refuse before it has read anything
            self._send(frames.FAILED, json.dumps(self.node.refuse).encode())
            self.end()
        try:
            while True:
                got = frames.read(stream)
                if got is None:
                    break
                with self.lock:
                    self._handle(*got)
        except OSError:
            pass
        finally:
            self.end()
            writer.join()
            stream.close()
            self.connection.close()

    def end(self) -> None:
        with self.lock:
            self.ended = True
            workers = list(self.workers.values())
        for worker in workers:
            worker.kill()
        self._out.put(None)

    def log(self, node: str, text: str) -> None:
        """Sends the program a line of a worker's standard error."""
        self._send(frames.LOG, json.dumps({"node": node, "text": text}).encode())

    def _handle(self, kind: bytes, body: bytes) -> None:
        if kind == frames.OPEN:
            self.options = json.loads(body)
            wanted = 1 if self.options["process"] else min(self.options["workers"] or self.node.slots, self.node.slots)
            self.wanted = wanted
            self._send(frames.WORKERS, json.dumps({"workers": wanted, "nodes": ["standin"]}).encode())
        elif kind == frames.CALL:
            while self.numbers < self.wanted:  # like a node, it starts no worker before the first call
                self._start()
            self.calls.append((frames.NUMBER.unpack_from(body)[0], body[8:]))
            self._give()
        elif kind == frames.MESSAGE:
            worker = self.workers.get(frames.NUMBER.unpack_from(body)[0])
            if worker is not None:
                worker.send(frames.MESSAGE, body[8:])
        elif kind == frames.END:
            self.over = True
            self._finish()

    def _start(self) -> None:
        self.numbers += 1
        environment = {"MESHNODE_DIR": self.node.folder, **self.node.environment}
        worker = _Worker(self.numbers, self.options["command"], self.options["files"], environment)
        self.workers[worker.number] = worker
        threading.Thread(target=self._watch, args=(worker,), daemon=True).start()

    def _give(self) -> None:
        for ahead in range(1, AHEAD + 1):
            for worker in self.workers.values():
                if self.calls and len(worker.given) < ahead:
                    call = self.calls.popleft()
                    worker.given.append(call)
                    worker.send(frames.CALL, call[1])

    def _finish(self) -> None:
        if self.over and not self.calls and not any(w.given for w in self.workers.values()):
            for worker in self.workers.values():
                worker.process.stdin.close()
            if not self.workers:
                self.end()

    def _watch(self, worker: _Worker) -> None:
        number = frames.NUMBER.pack(worker.number)
        while True:
            got = frames.read(worker.process.stdout)
            if got is None:
                break
            with self.lock:
                if got[0] == frames.STARTED:
                    worker.started = True
                elif got[0] == frames.REPLY:
                    call, _ = worker.given.popleft()
                    self._send(frames.REPLY, frames.NUMBER.pack(call), got[1])
                    self._give()
                    self._finish()
                else:
                    self._send(frames.MESSAGE, number, got[1])
        status = worker.process.wait()
        worker.log.seek(0)
        log = worker.log.read().decode(errors="replace")
        worker.log.close()
        worker.process.stdout.close()
        with contextlib.suppress(OSError):
            worker.process.stdin.close()
        shutil.rmtree(worker.folder)
        with self.lock:
            self._gone(worker, status, log)

    def _gone(self, worker: _Worker, status: int, log: str) -> None:
        del self.workers[worker.number]
        gone = {"node": "standin", "status": status, "log": log}
        self._send(frames.GONE, frames.NUMBER.pack(worker.number), json.dumps(gone).encode())
        if self.ended:
            return
        if not worker.started:
            self._send(frames.FAILED, json.dumps({"error": "no node can run this", "hint": log}).encode())
            return
        if worker.given and (status != 0 or self.options["process"]):
            call, _ = worker.given[0]
            self.deaths[call] += 1
            if self.deaths[call] >= MAX_DEATHS or self.options["process"]:
                worker.given.popleft()
                details = {"node": "standin", "message": f"its worker ended with status {status}", "log": log}
                self._send(frames.GIVEN_UP, frames.NUMBER.pack(call), json.dumps(details).encode())
        self.calls.extendleft(reversed(worker.given))
        if self.options["process"]:
            self._out.put(None)
        elif not self.over or self.calls:
            self._start()
            self._give()
        self._finish()

    def _send(self, kind: bytes, *parts: bytes) -> None:
        self._out.put(frames.frame(kind, *parts))

    def _write(self) -> None:
        """Sends frames from a queue, since a node keeps reading while the program does not."""
        with contextlib.suppress(OSError):  # the program has exited
            for data in iter(self._out.get, None):
                self.connection.sendall(data)
            self.connection.shutdown(socket.SHUT_RDWR)


if __name__ == "__main__":
    main()
