"""Runs statements as jobs."""

from __future__ import annotations

import contextlib
import os
from collections.abc import Iterator
from typing import Any

import duckdb

from .._client import api
from .._system.output import report
from ..errors import QueryError
from ..spark._plan import Node
from ..spark._runner import Action, Runner
from ..spark.job import Finish, Job, SparkException, TaskFailedError
from . import execution, stages, task
from .databases import Session
from .results import Rows, Target
from .statement import Plan, Statement
from .task import Output
from .texts import TextTable


class Engine:
    """Plans and runs queries with a runner, whose workers stay warm between them.

    split is the size of a part in bytes, which by default depends on the table and the mesh.
    """

    def __init__(self, runner: Runner, split: int | None = None) -> None:
        self.runner, self._split = runner, split

    def plan(self, statement: Statement, target: Target | None = None) -> Plan:
        with self.errors():
            return statement.plan(max(1, self.runner.slots()), self._split, bool(target and target.needs_one_task))

    def run(self, statement: Statement, target: Target | None = None, name: str | None = None) -> Any:
        """Runs a statement, and returns its Rows, or None if it has a target."""
        self.runner.prepare()
        plan = self.plan(statement, target)
        with self.errors():
            try:
                return self._run(plan, target, name)
            except TaskFailedError as e:
                divided = [s.uses[s.division[0]].source for s in stages.in_order(plan.last) if s.parts]
                narrowed = [table for table in stages.tables(plan.last) if table.is_narrowed]
                if not any(isinstance(table, TextTable) for table in divided + narrowed):
                    raise
                # A part refuses what it might misread, such as a line break in quotes. DuckDB then decides.
                reason = _reason(e).splitlines()[0]
                report(f"a part of the text could not be read, so the query now runs whole: {reason}")
            return self._run(statement.whole("a part has failed"), target, name)

    def submit(self, statement: Statement, target: Target | None, name: str) -> Job:
        """Starts a statement's job, and does not wait for it."""
        with self.errors(), contextlib.ExitStack() as stack:
            node, action = self._compile(self.plan(statement, target), target, name, stack)
            return self.runner.submit(node, action, name)

    def lineage(self, plan: Plan, target: Target | None = None, stack: contextlib.ExitStack | None = None) -> Node:
        """Returns a node in which each partition has the bytes of one file of the result.

        With a stack, it reads local files in place, and must be submitted before the stack is closed.
        """
        session = Session(os.urandom(6).hex(), plan.settings, self.runner.require.get("memory", 0), plan.is_plain)
        output = target.output if target else Output("")
        with self.errors():
            return execution.compile_plan(self.runner, plan.last, session, output, stack)

    @contextlib.contextmanager
    def errors(self) -> Iterator[None]:
        """Directs requests to the runner's node, and reports the errors of DuckDB and of tasks as QueryError."""
        with api.at(self.runner.node_directory), translated():
            yield

    def _run(self, plan: Plan, target: Target | None, name: str | None) -> Any:
        with contextlib.ExitStack() as stack:
            node, action = self._compile(plan, target, name, stack)
            job = self.runner.run(node, action)
        assert action.finish is not None
        return action.finish(job)

    def _compile(
        self, plan: Plan, target: Target | None, name: str | None, stack: contextlib.ExitStack
    ) -> tuple[Node, Action]:
        finish: Finish = Rows
        if target:
            target.check()
            finish = target.save
        cores = self.runner.free_slots() if plan.reason else 0  # one task may as well use a whole node
        return self.lineage(plan, target, stack), Action("sql", finish, iter, name=name, cores=cores)


@contextlib.contextmanager
def translated() -> Iterator[None]:
    try:
        yield
    except duckdb.ParserException as e:
        raise QueryError(str(e)) from None
    except duckdb.Error as e:
        raise QueryError(task.message(e)) from None
    except TaskFailedError as e:
        raise QueryError(_reason(e)) from e
    except SparkException as e:
        raise QueryError(str(e)) from e


def _reason(error: TaskFailedError) -> str:
    return error.reason.rpartition(f"{QueryError.__name__}: ")[2]
