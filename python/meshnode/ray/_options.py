"""The options of remote functions, actors and methods, and the parts of Ray that are missing."""

from __future__ import annotations

import json
import math
from typing import Any, NoReturn

from .._client import placement

_RESOURCES = ("num_cpus", "num_gpus", "memory", "resources", "gpu_memory", "require", "nodes", "network")

TASK = frozenset({*_RESOURCES, "name", "num_returns", "max_retries"})
ACTOR = frozenset({*_RESOURCES, "name", "lifetime", "get_if_exists", "max_restarts", "max_task_retries"})
METHOD = frozenset({"name", "num_returns", "max_task_retries"})

_ENVIRONMENT = "installed packages, modules and os.environ travel by themselves; pass other paths as init(files=...)"
_PLACEMENT = "use num_cpus, num_gpus and resources, or name machines with nodes and require"
_CONCURRENCY = "an actor runs one call at a time, so use several actors"
_STATUS = "use meshnode top, or meshnode peer ls --json"
_REFERENCE = "docs/reference/ray.md lists what it has"

_ALTERNATIVES = {
    **dict.fromkeys(("runtime_env", "job_config"), _ENVIRONMENT),
    **dict.fromkeys(("scheduling_strategy", "accelerator_type", "label_selector"), _PLACEMENT),
    **dict.fromkeys(("placement_group", "scheduling_strategies"), _PLACEMENT),
    **dict.fromkeys(("max_concurrency", "concurrency_groups", "async methods"), _CONCURRENCY),
    **dict.fromkeys(("nodes", "available_resources", "timeline", "state", "get_runtime_context"), _STATUS),
    "retry_exceptions": "catch the exception in the task, and try again there",
    "generators": "return a list, or several values with num_returns",
    "namespace": "all durable actors of a mesh share one namespace, so put a prefix in the name",
    "await": "call get in another thread, as with asyncio.to_thread(ray.get, ref)",
    "bind": "use remote, and pass its references to other tasks",
    "get_gpu_ids": "read CUDA_VISIBLE_DEVICES",
    "data": "use meshnode.sql or meshnode.dask",
    "tune": "use meshnode.submit",
    "queue": "use meshnode.Queue",
    "multiprocessing": "use meshnode.Pool",
    "joblib": "use meshnode.joblib",
}


def refuse(name: str) -> NoReturn:
    raise NotImplementedError(f"meshnode.ray does not support {name}: {_ALTERNATIVES.get(name, _REFERENCE)}")


def check(options: dict[str, Any], known: frozenset[str]) -> dict[str, Any]:
    """Validates options, and returns those that are not None."""
    given = {name: value for name, value in options.items() if value is not None}
    for name, value in given.items():
        if name not in known and name in TASK | ACTOR:
            raise ValueError(f"the option {name} does not apply here: use {', '.join(sorted(known))}")
        if name == "num_returns" and isinstance(value, str):
            refuse("generators")
        if name not in known and (name, value) not in (("max_concurrency", 1), ("retry_exceptions", False)):
            refuse(name)
        least = 1 if name == "num_returns" else -1
        if name.startswith(("max_", "num_returns")) and (type(value) is not int or value < least):
            raise ValueError(f"{name} must be a whole number of at least {least}, not {value!r}")
    if given.get("lifetime", "detached") not in ("detached", "non_detached"):
        raise ValueError(f'lifetime must be "detached" or "non_detached", not {given["lifetime"]!r}')
    placement.check(**needs(given, True))
    return given


def needs(options: dict[str, Any], is_actor: bool) -> dict[str, Any]:
    """Returns the keywords of placement.check. A task has one slot without asking, and an actor only whole ones."""
    cpus = (math.floor if is_actor else math.ceil)(options.get("num_cpus", 0))
    found = {name: options.get(name) for name in _RESOURCES[2:]}
    found.update(cpus=cpus if is_actor or cpus != 1 else 0, gpus=options.get("num_gpus"))
    return {name: value for name, value in found.items() if value}


def reservation(options: dict[str, Any], is_actor: bool) -> str:
    """Returns what a worker must reserve, as JSON, which is equal for equal needs."""
    return json.dumps(placement.check(**needs(options, is_actor)))


def missing(module: str, name: str) -> NoReturn:
    """Is a module's __getattr__. Tools look for arbitrary names in modules, and expect an AttributeError."""
    if name in _ALTERNATIVES:
        refuse(name)
    raise AttributeError(f"{module} does not support {name}: {_REFERENCE}")
