"""The options of init, remote functions, actors and methods."""

from __future__ import annotations

import json
import math
from typing import Any

from .._client import placement
from ._unsupported import refuse

_RESOURCES = ("num_cpus", "num_gpus", "memory", "resources", "gpu_memory", "require", "nodes", "network")

TASK = frozenset({*_RESOURCES, "name", "num_returns", "max_retries"})
ACTOR = frozenset({*_RESOURCES, "name", "lifetime", "get_if_exists", "max_restarts", "max_task_retries"})
METHOD = frozenset({"name", "num_returns", "max_task_retries"})

# These keywords of init concern only Ray's own processes: its dashboard, logs, store and addresses.
_IGNORED = frozenset({
    "include_dashboard", "dashboard_host", "dashboard_port", "_metrics_export_port",
    "configure_logging", "logging_level", "logging_format", "logging_config", "log_to_driver",
    "object_store_memory", "object_spilling_directory", "_driver_object_store_memory", "_plasma_directory", "_temp_dir",
    "_enable_object_reconstruction", "_memory", "_node_ip_address", "_node_name",
    "_redis_username", "_redis_password", "_redis_max_memory",
    "enable_resource_isolation", "cgroup_path", "system_reserved_cpu", "system_reserved_memory",
})  # fmt: skip

# These could change a result, unless they are zero, false or empty.
_IGNORED_IF_EMPTY = frozenset({"num_gpus", "resources", "labels", "local_mode", "runtime_env", "_system_config"})


def check_init(keywords: dict[str, Any]) -> None:
    """Refuses those of init's further keywords that it cannot ignore."""
    for name, value in keywords.items():
        is_empty = value is None or (name in _IGNORED_IF_EMPTY and not value)
        if not is_empty and name not in _IGNORED:
            refuse(name)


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
