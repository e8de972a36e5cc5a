"""The settings of the workers, which are under "meshnode" in Dask's configuration."""

from __future__ import annotations

import copy
import operator
import os
from typing import Any, NamedTuple

import dask.config

from .._caller.program import Settings, check_options
from .._client import placement
from .._system.machine import working_directory

_NAMES = ("workers", *placement.OPTIONS)

# The sections of Dask's configuration that affect running tasks. Others may hold credentials.
_SHARED_SECTIONS = ("array", "dataframe", "tokenize")


class Options(NamedTuple):
    """Workers serve later computations as long as these are equal."""

    workers: int  # the maximum; 0 means one per slot
    settings: Settings
    directory: str  # the program's, in which workers on its machine run


def current(num_workers: int | None) -> Options:
    """Returns the configured options. num_workers is the keyword of Dask's own schedulers."""
    given = {name.replace("-", "_"): value for name, value in dask.config.get("meshnode", {}).items()}
    for name in given:
        if name not in _NAMES:
            raise ValueError(f"Dask's configuration has the unknown key meshnode.{name}: use {', '.join(_NAMES)}")
    limits = (num_workers, given.pop("workers", None), dask.config.get("num_workers", None))
    workers = next((limit for limit in limits if limit is not None), None)
    if workers is not None and operator.index(workers) < 1:
        raise ValueError(f"the number of workers must be at least 1, not {workers}")
    settings = Settings(
        title="MeshDaskWorker",
        # Tasks that partition by hash must agree on the hash of a string.
        environment={} if os.environ.get("PYTHONHASHSEED", "").isdigit() else {"PYTHONHASHSEED": "1"},
        **check_options(**given),
    )
    return Options(workers or 0, settings, working_directory())


def for_tasks() -> dict[str, Any]:
    """Returns a copy of the part of Dask's configuration that workers get."""
    return {name: copy.deepcopy(dask.config.get(name, {})) for name in _SHARED_SECTIONS}
