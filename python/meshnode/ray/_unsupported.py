"""Refuses the parts of Ray that are missing, by name."""

from __future__ import annotations

import sys
from typing import Any, NoReturn

_PACKAGE = __name__.rpartition(".")[0]

_REAL_RAY = "For all of its features, run Ray itself on the mesh: see docs/recipes/ray.md"

_ENVIRONMENT = "installed packages, modules and os.environ travel by themselves; pass other paths as init(files=...)"
_PLACEMENT = "use num_cpus, num_gpus and resources, or name machines with nodes and require"
_CONCURRENCY = "an actor runs one call at a time, so use several actors"
_STATUS = "use meshnode top, or meshnode peer ls --json"
_OFFERS = "omit it from init, because each node declares its own (see meshnode start --help)"

_ALTERNATIVES = {
    **dict.fromkeys(("runtime_env", "job_config"), _ENVIRONMENT),
    **dict.fromkeys(("scheduling_strategy", "accelerator_type", "label_selector"), _PLACEMENT),
    **dict.fromkeys(("placement_group", "scheduling_strategies"), _PLACEMENT),
    **dict.fromkeys(("max_concurrency", "concurrency_groups", "async methods"), _CONCURRENCY),
    **dict.fromkeys(("timeline", "state", "get_runtime_context"), _STATUS),
    **dict.fromkeys(("num_gpus", "resources", "labels"), _OFFERS),  # of init
    "retry_exceptions": "catch the exception in the task, and try again there",
    "generators": "return a list, or several values with num_returns",
    "namespace": "all durable actors of a mesh share one namespace, so put a prefix in the name",
    "await": "call get in another thread, as with asyncio.to_thread(ray.get, ref)",
    "bind": "use remote, and pass its references to other tasks",
    "get_gpu_ids": "read CUDA_VISIBLE_DEVICES",
    "data": "use meshnode.sql or meshnode.dask",
    "tune": "use meshnode.submit",
    "multiprocessing": "use meshnode.Pool",
    "joblib": "use meshnode.joblib",
}


class MissingError(AttributeError, NotImplementedError):
    """A module lacks a name of Ray's. hasattr needs the first base, and other refusals have the second."""


def refuse(name: str) -> NoReturn:
    raise NotImplementedError(_message(_PACKAGE, name))


def missing(module: str, name: str) -> NoReturn:
    """Is a module's __getattr__."""
    raise MissingError(_message(module, name))


def _message(module: str, name: str) -> str:
    alternative = f": {_ALTERNATIVES[name]}" if name in _ALTERNATIVES else ""
    return f"{module} does not support {name}{alternative}. {_REAL_RAY}"


class _LastFinder:
    """Explains a failed import of a part of this package. Python would discard the message of __getattr__."""

    def find_spec(self, name: str, path: Any, target: Any = None) -> None:
        if name.startswith(f"{_PACKAGE}."):
            module, _, part = name.rpartition(".")
            raise ModuleNotFoundError(_message(module, part))  # with a name, "from ... import" would discard it too


sys.meta_path.append(_LastFinder())
