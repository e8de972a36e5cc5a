"""Runs the actions of one context as jobs."""

from __future__ import annotations

import contextlib
import functools
import itertools
import linecache
import os
import tempfile
import threading
import time
from collections.abc import Container, Sequence
from typing import Any, Callable, NamedTuple

from .._client import api, node as local, placement
from .._files import local_files
from .._jobs import cipher
from .._jobs.naming import check_name
from .._system.streams import remove_with
from ..errors import MeshError
from . import _batches, _closures, _plan, _program, _stages, accumulators
from ._plan import Node
from ._shipment import Shipment
from .conf import SparkConf
from .job import Finish, Job, SparkException

_DAY = 24 * 3600
_SECOND_NS = 10**9

# The seconds for which a result is kept after its job's deadline.
_KEEP_READ, _KEEP_CACHED, _KEEP_NAMED = 600, _DAY, 7 * _DAY

_UNNAMED = "spark"


class Action(NamedTuple):
    """How a job ends."""

    site: str
    finish: Finish | None = None  # None if the job only prepares an action
    write: Callable[..., Any] = _batches.encode  # converts a partition to bytes
    only: Container[int] | None = None  # the partitions to compute; a range requires plan.is_separable
    name: str | None = None  # of the job, in place of the context's
    cores: int = 0  # for each task, unless the context has a setting


class Runner:
    """Submits jobs to the user's node, or to a private one if none is running. It is safe for concurrent use."""

    def __init__(self, conf: SparkConf, require: dict[str, Any] | None = None, only: Sequence[str] = ()) -> None:
        """require is the result of placement.check, and replaces the settings for it. See Shipment for only."""
        self._name = conf.get("spark.app.name") and check_name(conf.get("spark.app.name"))
        self._memory = conf.size("spark.python.worker.memory")
        self._life = conf.number("spark.meshnode.hours", 24) * 3600
        self._speculates = conf.flag("spark.speculation")
        self.require = require or placement.check(
            cpus=conf.number("spark.task.cpus", 0) or None,
            require=conf.names("spark.meshnode.require") or None,
            network=conf.flag("spark.meshnode.network"),
        )
        self.node_directory = None if local.is_running() else local.private_directory()
        self.directory = tempfile.mkdtemp(prefix="meshnode-spark-")
        self._remove = remove_with(self, self.directory)
        packages = conf.names("spark.meshnode.packages")
        private = self.node_directory is not None
        self.shipment = Shipment(self.directory, private, packages, conf.environment(), only, self.require)
        self.files: dict[str, str] = {}  # the paths of added files, by name
        self._numbers = itertools.count()
        self._running: set[Job] = set()
        self._storing = threading.RLock()

    def slots(self) -> int:
        """Returns the slots of the live nodes that run commands."""
        with api.at(self.node_directory):
            return api.slots(api.call("/v1/peers"))

    def free_slots(self) -> int:
        """Returns how many slots each of those nodes has free."""
        with api.at(self.node_directory):
            peers = api.workers(api.call("/v1/peers"))
        return min((peer["slots"] - peer["running"] for peer in peers if peer["slots"]), default=0)

    def prepare(self) -> None:
        """Starts to send the workers' packages while the caller plans a job, if they do not depend on the job."""

        def send() -> None:
            with api.at(self.node_directory), contextlib.suppress(Exception):  # the job tries again, and reports it
                self.shipment.plain_program()

        if self.shipment.is_plain:
            threading.Thread(target=send, name="meshnode-shipment", daemon=True).start()

    def close(self) -> None:
        self.cancel_all()
        self._remove()

    def cancel_all(self) -> None:
        for job in list(self._running):
            job.cancel()

    def scratch(self) -> str:
        """Returns the path of a new, empty file, which lasts at most as long as the context."""
        self._check_open()
        descriptor, path = tempfile.mkstemp(f"-{next(self._numbers)}", dir=self.directory)  # names must never recur
        os.close(descriptor)
        return path

    def run(self, node: Node, action: Action) -> Job:
        """Computes a node, and returns its finished job."""
        with api.at(self.node_directory):
            while True:
                try:
                    with self._storing:
                        for earlier in () if isinstance(action.only, range) else _plan.worth_storing(node):
                            self._store(earlier)
                    return self._run(node, action, _KEEP_READ)
                except _CacheLostError:
                    continue

    def submit(self, node: Node, action: Action, name: str) -> Job:
        """Starts one job that computes a node, and does not wait for it."""
        if self.node_directory is not None:
            raise MeshError("a submitted job needs a node that outlives this program: start one with meshnode start")
        if _stages.overflow(node) is not None:
            raise ValueError(
                f"{action.site}: the RDD needs too many stages for one job: cache and count an earlier one"
            )
        while True:
            with contextlib.suppress(_CacheLostError):
                return self._submit(node, action, check_name(name), _KEEP_NAMED, waits=False)[0]

    def count_partitions(self, root: Node) -> int:
        """Returns the exact number of a node's partitions. For files, it asks the node how it splits them."""
        for node in _plan.ancestry(root, lambda node: not node.estimated):
            if not node.estimated:
                continue
            if node.kind is _plan.Kind.SOURCE:
                with api.at(self.node_directory):
                    planned = local_files.submit("/v1/plan", {"stages": [{"name": "read", **node.fields}]})
                node.partitions = planned["stages"][0]["tasks"]
            else:
                counts = [parent.partitions for parent in node.parents]
                node.partitions = sum(counts) if node.kind is _plan.Kind.UNION else counts[0]
            node.estimated = False
        return root.partitions

    def _store(self, node: Node) -> None:
        if node.stored is None:
            until = time.time() + self._life
            job = self._run(node, Action(node.site), _KEEP_CACHED)
            sizes = [api.call(f"/v1/files/{part}/size")["bytes"] for part in api.call(f"/v1/jobs/{job.id}/parts")]
            node.stored = _plan.Stored(job.root, sizes, until)

    def _run(self, node: Node, action: Action, keep: int) -> Job:
        with self._storing:
            while (earlier := _stages.overflow(node)) is not None:
                self._store(earlier)
        job, compiled = self._submit(node, action, action.name or self._name, keep, waits=True)
        self._running.add(job)
        try:
            job.wait()
        except KeyboardInterrupt:
            with contextlib.suppress(MeshError):
                job.cancel()
            raise
        finally:
            self._running.discard(job)
        for (stage, index), updates in job.read_logs().items():
            if stage in compiled.shuffles:  # Spark keeps a shuffle's files, so these tasks count only in the first job
                shuffle, computed = compiled.shuffles[stage]
                if (id(computed), index) in shuffle.counted:
                    continue
                shuffle.counted.add((id(computed), index))
            accumulators.apply(updates)
        for shuffle, _ in compiled.shuffles.values():
            shuffle.computed = True
        return job

    def _submit(
        self, node: Node, action: Action, name: str | None, keep: int, waits: bool
    ) -> tuple[Job, _stages.Compiler]:
        self._check_open()
        compiled = _stages.Compiler()
        compiled.finish(node, action.site, action.write, action.only)
        described = self._describe(compiled, action.finish if name else None)
        shipped = self.shipment.program(compiled.needs.modules)
        key = None if self.shipment.is_plain else self.shipment.key
        step = {"kind": "exec", "command": shipped.command, "resident": True}
        record, data = self.scratch(), list(compiled.needs.data)
        spec = {
            "name": name or _UNNAMED,
            "stages": [{**spec, "steps": [step] if spec["name"] in compiled.stages else []} for spec in compiled.specs],
            "files": shipped.files,
            "sealed_env": shipped.sealed_env({cipher.RECORD_KEY: key.hex()} if key else {}),
            "content": [
                *shipped.content,
                *sorted(compiled.needs.content),
                *described.broadcasts.values(),
                *(cid for _, cid, _, _ in described.files.values()),
            ],
            "record": record,
            "require": shipped.restrict({"cores": action.cores, **self.require} if action.cores > 1 else self.require),
            "policy": {"wait_for_node": True, "no_backups": not self._speculates},
            "log_limit": _program.LOG_LIMIT if described.accumulates else 0,
            "output": api.NO_LIMIT,
            "timeout": self._life * _SECOND_NS,
            "expire": self._life * _SECOND_NS,
            "keep": keep * _SECOND_NS,
        }
        route = "/v1/jobs?attached=true"
        if data:
            spec["data"] = data
        if data and not waits:  # the files may change as soon as the caller continues
            route = "/v1/jobs"
        try:
            with open(record, "wb") as file:
                file.write((_sealed(described, action.finish, key) if key else described).encode(data))
            job = Job(local_files.submit(route, spec)["job"], name or _UNNAMED, described, self.node_directory)
        except api.NodeError as e:
            lost = [node for node in compiled.reused if node.stored is None or node.stored.root in str(e)]
            for node in lost:
                node.stored = None
            if lost:
                raise _CacheLostError from e
            _check_data(compiled.needs)  # which may be the cause
            raise SparkException(f"{action.site}: cannot submit the job: {api.with_names(str(e))}") from None
        finally:
            os.remove(record)
        try:
            _check_data(compiled.needs)  # from now on, the node does that
        except BaseException:
            job.cancel()
            raise
        return job, compiled

    def _describe(self, compiled: _stages.Compiler, finish: Finish | None) -> _program.Program:
        needs = compiled.needs
        if any(broadcast.destroyed for broadcast in needs.broadcasts.values()):
            raise SparkException("the job uses a broadcast variable that has been destroyed")
        return _program.Program(
            stages=compiled.stages,
            broadcasts={key: self.shipment.add(str(broadcast.path)) for key, broadcast in needs.broadcasts.items()},
            files={name: (*self.shipment.store(path),) for name, path in self.files.items()},
            sources={path: linecache.getlines(path) for path in needs.sources},
            accumulates=needs.accumulates,
            memory=self._memory,
            finish=None if finish is None else _closures.Needs().dumps(finish),
        )

    def _check_open(self) -> None:
        if not self._remove.alive:
            raise SparkException("the SparkContext has been stopped: create another")


def _sealed(described: _program.Program, finish: Finish | None, key: bytes) -> _program.Program:
    """Encrypts the functions. Any member may attach, so finish is encrypted only if it has the user's code."""
    seal = functools.partial(cipher.seal, key)
    if described.finish is not None and _closures.capture(finish, "attach").needs.sources:
        described = described._replace(finish=seal(described.finish))
    return described.with_functions(seal)


def _check_data(needs: _closures.Needs) -> None:
    for check in needs.data.values():
        check()


class _CacheLostError(Exception):
    """No live node has a stored partition. Its node has been marked, so that the next attempt computes it."""
