"""The program's own client, which owns the runtime."""

from __future__ import annotations

import contextlib
import functools
import math
import multiprocessing.util
import os
import shutil
import tempfile
import threading
import time
from typing import Any

from .. import _durable
from .._caller.program import Settings, present
from .._client import node
from .._graph import peers
from .._graph.cluster import Cluster
from .._graph.store import Store
from .._graph.tasks import PROGRAM
from .._pickling.definitions import Definitions
from .._wire.link import Answer, Respond
from ..process import interrupted
from ._client import Client
from ._drift import Drift
from ._messages import Setup
from ._refs import ObjectRef
from ._runtime import Runtime
from .exceptions import RayError

# Shutdown waits for the calls of durable actors until none has been answered for this long.
_ANSWER_SECONDS = 10
_POLL_SECONDS = 0.02


class Driver(Client):
    def __init__(self, setup: Setup) -> None:
        workers, options = setup.cpus, setup.options
        connection = node.connect(workers)
        connection.socket.close()
        self.directory = connection.directory
        self._scratch = tempfile.mkdtemp(prefix="meshnode-objects-")
        store = Store(os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE"), self._scratch)
        self._cluster = Cluster(functools.partial(peers.join, store, self.directory))
        super().__init__(setup, PROGRAM, store, peers.Fetcher(self._connect, self.directory))
        self._definitions = definitions = Definitions(apart=True, secrets=options["secrets"])
        self._drift = Drift(definitions)
        requests: dict[str, Any] = {
            "bundle": lambda link, *args: present(definitions.bundle(*args)),
            "snapshot": lambda link, number: present(definitions.snapshot(number)),
            "define": lambda link, names: definitions.define(names),
            "ray_find_durable": lambda link, name: _durable.find(name),
            "ray_setup": lambda link: setup,
        }
        inline = {"ray_post": lambda link, *args: self._cluster.events.put(("request", *args))}
        settings = Settings(title="MeshTaskWorker", requests=requests, inline=inline, **options)
        runtime = Runtime(self._cluster, store, settings, workers, self.directory)
        self._thread = threading.Thread(target=self._run, args=(runtime,), name="meshnode-runtime", daemon=True)
        self._thread.start()
        self._finalizer = multiprocessing.util.Finalize(None, self._stop, exitpriority=15)  # before a private node

    def close(self) -> None:
        self._finalizer()

    def deliver(self, respond: Respond | None, changes: list[int], kind: str, args: tuple[Any, ...]) -> None:
        if self.closed.is_set():
            raise RayError("shutdown has been called")
        self._cluster.events.put(("request", respond, PROGRAM, changes, kind, args))

    def pack(self, call: Any, target: Any) -> tuple[list[ObjectRef], dict[str, Any]]:
        packed = self._definitions.pack(call)
        self._drift.check(target, packed)
        contained = [item for item in packed.held if isinstance(item, ObjectRef)]
        others = [item for item in packed.held if not isinstance(item, ObjectRef)]
        held, size = (others, packed.blobs, packed.prepared), sum(blob.size for blob in packed.blobs)
        return contained, {"data": packed.data, "here": packed.here, "held": held, "blob_bytes": size}

    def _connect(self, holder: int, pipe: str) -> int:
        answer = Answer()
        self._cluster.connect(answer.set, PROGRAM, holder, pipe)
        return int(answer.result())

    def _run(self, runtime: Runtime) -> None:
        try:
            runtime.run()
        finally:
            with self._lock:
                self.closed.set()
            while not self._cluster.events.empty():
                name, *args = self._cluster.events.get()
                if name == "request" and args[0] is not None:
                    args[0](False, RayError("shutdown has been called"))

    def _await_durable_calls(self) -> None:
        """A durable actor outlives the program, so its calls should take effect even if nothing waits for them."""
        fewest, deadline = math.inf, math.inf
        while not interrupted() and time.monotonic() < deadline and (count := self.ask("unanswered")):
            if count < fewest:
                fewest, deadline = count, time.monotonic() + _ANSWER_SECONDS
            time.sleep(_POLL_SECONDS)

    def _stop(self) -> None:
        try:
            with contextlib.suppress(RayError):  # the runtime has failed
                self._await_durable_calls()
        finally:
            self._stop_runtime()

    def _stop_runtime(self) -> None:
        self._cluster.events.put(("stop",))
        self._thread.join()
        self.fetcher.close()
        self._definitions.release()
        shutil.rmtree(self._scratch, ignore_errors=True)
