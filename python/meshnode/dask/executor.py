"""The part of a pool worker that runs Dask's steps."""

from __future__ import annotations

import functools
from time import monotonic
from typing import Any

import dask.config
from dask.sizeof import sizeof

from .._graph.runner import Runner
from .._worker import startup
from ..errors import MeshError
from . import guards, local_files
from .steps import USE_TASK_SHUFFLE, Step


@functools.cache
def _runner() -> Runner:
    runner = Runner()
    runner.link.handle({"dask_configure": lambda link, config: dask.config.set(config)})
    dask.config.set(scheduler="synchronous")  # a task that computes a collection of its own has one slot
    local_files.prepare_worker(None if startup.home is None else runner.link)
    guards.install()
    return runner


def shift() -> int:
    """Runs queued tasks for a while, and returns the worker's number."""
    return _runner().shift()


def run_step(step: Step, deliver: bool) -> Any:
    """Runs the step of the current order. With deliver, it returns the value for the program."""
    try:
        return _run_step(_runner(), step, deliver)
    except FileNotFoundError as e:
        local_files.add_hint(e)
        raise


def _run_step(runner: Runner, step: Step, deliver: bool) -> Any:
    running, store = runner.local.running, runner.store
    assert running is not None
    order, report = running.order, running.report
    values = {}
    for number, holder, keep in dict.fromkeys(order.inputs):
        values[number] = running.loaders.pop(number)()
        if keep and holder != runner.number:
            store.add(number, values[number], sizeof(values[number]))
            report.copies.append(number)
    began = monotonic()
    value = step.run({key: values[source.number] for key, source in zip(step.inputs, order.inputs)})
    del values
    if type(value).__module__.partition(".")[0] == "partd":  # a disk shuffle that shuffles did not recognize
        raise MeshError(f"a task has created a store on its local disk: {USE_TASK_SHUFFLE}")
    outputs = value if step.pieces else [value]
    running.report = report._replace(seconds=monotonic() - began, division=value.division if step.pieces else 0)
    for number, output in enumerate(outputs, order.number):
        report.sizes.append(sizeof(output))
        store.add(number, output, report.sizes[-1])
    store.make_room()
    return outputs[0] if deliver else None
