"""Implements meshnode sql. The command passes its options as JSON."""

from __future__ import annotations

import json
import os
import shutil
import signal
import sys
import tempfile
from pathlib import Path
from typing import TYPE_CHECKING

from . import opening

if TYPE_CHECKING:
    from .results import Rows

# The most rows that a terminal shows. Anything else gets all rows and columns.
_TERMINAL_ROWS, _UNLIMITED = 40, 1 << 30

_COPY = {"csv": "FORMAT csv", "json": "FORMAT json, ARRAY true"}


def main(directory: Path, argument: str) -> None:
    opening.open_ahead()
    from ..spark import attach
    from .engine import translated
    from .query import Query
    from .results import Rows, Target

    options = json.loads(argument)
    for number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(number, _interrupt)
    kind = options["format"] or "json" * options["json"]
    if options["attach"]:
        with translated():
            rows = attach(options["attach"]).result()
        if rows is not None and not isinstance(rows, Rows):
            raise ValueError(f"the job {options['attach']} is not a query")
        return _print(rows, kind)
    needs = {name: value for name, value in options["require"].items() if value}
    query = Query(options["query"], options["tables"], options["name"], needs, options["split"] or None)
    target = Target(options["out"], options["format"] or None) if options["out"] else None
    engine, statement = query.engine, query.statement
    if options["explain"]:
        plan = engine.plan(statement, target)
        print(json.dumps({"whole": bool(plan.reason), "plan": str(plan)}) if options["json"] else plan)
    elif options["detach"]:
        job = engine.submit(statement, target, query.name)
        print(json.dumps({"job": job.id}) if options["json"] else job.id)
    else:
        _print(engine.run(statement, target, query.name), kind)


def _interrupt(number: int, frame: object) -> None:
    """Cancels the job. The command passes on its own signal too, which must not interrupt that."""
    for other in (signal.SIGINT, signal.SIGTERM):
        signal.signal(other, signal.SIG_IGN)
    raise KeyboardInterrupt


def _print(rows: Rows | None, kind: str) -> None:
    if rows is None:
        return
    if kind in _COPY:
        with tempfile.TemporaryDirectory() as directory:
            rows.copy(f"{directory}/rows", _COPY[kind])
            with open(f"{directory}/rows", "rb") as file:
                shutil.copyfileobj(file, sys.stdout.buffer)
    elif sys.stdout.isatty():
        rows.relation.show(max_rows=_TERMINAL_ROWS, max_width=os.get_terminal_size().columns or None)
    else:
        rows.relation.show(max_rows=_UNLIMITED, max_width=_UNLIMITED, max_col_width=_UNLIMITED)
