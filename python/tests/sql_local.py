"""Runs the plans of meshnode._sql in this process, so that a test can afford many queries.

Everything but the mesh is real: the planner, the lineage, the tasks and the files between them.
"""

import atexit
import contextlib
import hashlib
import os
import pickle
import tempfile
import types
from pathlib import Path
from unittest import mock

from meshnode import QueryError
from meshnode._sql import content, results
from meshnode._sql.engine import Engine
from meshnode._sql.statement import Statement
from meshnode.spark import taskcontext
from meshnode.spark._plan import Kind
from meshnode.spark.job import TaskFailedError

# Like a worker, this process keeps its directory and its database between queries.
_HOME = tempfile.TemporaryDirectory()
atexit.register(_HOME.cleanup)


class Runner:
    """Stands for the runner of meshnode.spark. A CID is the digest of some stored bytes."""

    node_directory = None

    def __init__(self, directory):
        self.require = {"memory": 1 << 30}
        self.shipment = self
        self._directory = directory
        self._data = {}
        self._stored = {}
        self._result = []

    def slots(self):
        return 2

    def free_slots(self):
        return 2

    def scratch(self):
        descriptor, path = tempfile.mkstemp(dir=self._directory)
        os.close(descriptor)
        return path

    def add(self, path, key=None):
        data = Path(path).read_bytes()
        self._stored[cid := hashlib.sha256(data).hexdigest()] = data
        return cid

    def prepare(self):
        pass

    def read(self, entry, start, end):
        return self._stored[entry["cid"]][start : min(end, entry["size"])]

    def run(self, node, action):
        self._result = self._partitions(node, {})
        return types.SimpleNamespace(id="local")

    def save_parts(self, route, body):
        os.mkdir(body["path"])
        for index, pieces in enumerate(self._result):
            Path(body["path"], str(index)).write_bytes(b"".join(pieces))

    def _partitions(self, node, known):
        if node not in known:
            known[node] = self._compute(node, [self._partitions(parent, known) for parent in node.inputs()])
        return known[node]

    def _compute(self, node, inputs):
        everything = [partition for parent in inputs for partition in parent]
        if node.kind is Kind.SOURCE:
            return [[] for _ in range(node.partitions)]
        if node.kind is Kind.UNION:
            return everything
        if node.kind is Kind.GATHER:
            return [_joined(everything)]
        if node.kind is Kind.SHUFFLE:
            pairs = _joined(everything)
            return [[chunk for target, chunk in pairs if target == i] for i in range(node.partitions)]
        beside = [_joined(inputs.pop())] if node.beside else []
        self._data.update({path: self.add(path) for path in node.closure.needs.data})
        function = pickle.loads(node.closure.data)
        return [self._task(function, i, [*(parent[i] for parent in inputs), *beside]) for i in range(node.partitions)]

    def _task(self, function, index, inputs):
        taskcontext.enter(types.SimpleNamespace(index=index, directory=_HOME.name, slots=1, data=self._data))
        try:
            return list(function(*inputs))
        except QueryError as e:
            raise TaskFailedError("a task has failed", str(e)) from e
        finally:
            taskcontext.enter(None)


@contextlib.contextmanager
def _runner():
    with contextlib.ExitStack() as stack:
        runner = Runner(stack.enter_context(tempfile.TemporaryDirectory()))
        stack.enter_context(mock.patch.dict(os.environ, OMP_NUM_THREADS="1"))
        stack.enter_context(mock.patch.multiple(content, tree=runner, Claim=str))
        stack.enter_context(mock.patch.object(results, "api", types.SimpleNamespace(call=runner.save_parts)))
        stack.enter_context(mock.patch.object(results, "local_files", types.SimpleNamespace(destination=str)))
        yield runner


def run(query, split, tables=None):
    """Returns a query's plan and its Rows. It raises QueryError."""
    with _runner() as runner:
        engine = Engine(runner, split)
        with engine.errors():
            statement = Statement(query, tables or {}, runner.scratch)
        plan = engine.plan(statement)
        with mock.patch.object(engine, "plan", return_value=plan):
            return plan, engine.run(statement)


def _joined(partitions):
    return [element for partition in partitions for element in partition]
