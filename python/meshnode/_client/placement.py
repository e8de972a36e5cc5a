"""The keywords that say what each worker or task needs from its node."""

from __future__ import annotations

import numbers
import re
from collections.abc import Iterable, Mapping
from typing import Any, Union

from .mounts import parse as parse_mounts

Size = Union[int, float, str]  # bytes, or a string such as "8GiB"
Names = Union[str, Iterable[str]]

KEYWORDS = ("cpus", "memory", "require", "nodes", "gpus", "gpu_memory", "resources", "network", "mounts")

# With these, they are all the keywords that pools, executors and processes have in common.
OPTIONS = ("env", "files", "secrets", "variables", *KEYWORDS)

# These limits are those of the Go package protocol.
_MAX_CORES = 4096
_MAX_NAMES = 64
_MAX_NAME = 256
_WHOLE_GPU = 1000

# A smaller size was meant in gigabytes or megabytes.
_MIN_SIZE = 1 << 20

_SIZE = re.compile(r"(\d+\.?\d*|\.\d+) ?(?:([kmgt])(i?b?)|b?)", re.IGNORECASE)


def options_in(arguments: Mapping[str, Any]) -> dict[str, Any]:
    """Selects the OPTIONS among a function's arguments."""
    return {name: arguments[name] for name in OPTIONS if name in arguments}


def check(
    *,
    cpus: int | None = None,
    memory: Size | None = None,
    require: Names | None = None,
    nodes: Names | None = None,
    gpus: float | None = None,
    gpu_memory: Size | None = None,
    resources: Mapping[str, int] | None = None,
    network: bool = False,
    mounts: Names | None = None,
) -> dict[str, Any]:
    """Validates the keywords, and returns them as the JSON object of a node's protocol.Require.

    The object is empty if the keywords ask for nothing.
    """
    if resources is not None and not isinstance(resources, Mapping):
        raise TypeError(f'resources must be a dict, such as {{"license": 1}}, not {resources!r}')
    amounts = resources or {}
    fields: dict[str, Any] = {
        "cores": cpus is not None and _count("cpus", cpus, _MAX_CORES),
        "memory": memory is not None and parse_size("memory", memory),
        "labels": require is not None and _names("require", require),
        "nodes": nodes is not None and _names("nodes", nodes),
        "milli_gpus": gpus is not None and _milli_gpus(gpus),
        "gpu_memory": gpu_memory is not None and parse_size("gpu_memory", gpu_memory),
        "network": bool(network),
        "mounts": mounts is not None and parse_mounts(mounts),
        "resources": [
            {"name": name, "n": _count(f"resources[{name!r}]", amounts[name], 2**31 - 1)}
            for name in sorted(_names("resources", amounts.keys()))
        ],
    }
    if nodes is not None and not fields["nodes"]:  # an empty list would select every node
        raise ValueError("nodes must name at least one node")
    if gpus == 0 and gpu_memory is not None:
        raise ValueError("gpu_memory cannot be combined with gpus=0")
    return {name: value for name, value in fields.items() if value}


def check_secrets(secrets: Names) -> tuple[str, ...]:
    """Returns the names in the keyword secrets. Its errors do not quote it, because it may hold values by mistake."""
    try:
        return tuple(_names("secrets", secrets))
    except TypeError:
        raise TypeError('secrets must be a list of names, such as ["API_TOKEN"]; see: meshnode secret --help') from None


def check_variables(option: bool | None) -> bool | None:
    """Returns the keyword variables if it is valid. The error does not quote it, because it may hold values."""
    if option is not None and type(option) is not bool:
        raise TypeError("variables must be True or False: to give workers a variable, set it in os.environ")
    return option


def parse_size(keyword: str, size: Size, least: int = _MIN_SIZE) -> int:
    """Returns a size in bytes. As on the command line, K and KiB mean 1024, and KB means 1000."""
    problem = f'{keyword} must be a number of bytes or a size such as "8GiB", not {size!r}'
    if isinstance(size, str):
        match = _SIZE.fullmatch(size.strip().lower())
        if match is None:
            raise ValueError(problem)
        power = "kmgt".index(match[2]) + 1 if match[2] else 0
        base = 1000 if match[3] == "b" else 1024
        size = float(match[1]) * base**power
    elif not _is_number(size):
        raise TypeError(problem)
    if not 1 <= size < 2**63:
        raise ValueError(problem)
    if size < least:
        raise ValueError(f'{keyword} must be at least 1 MiB, not {size:g} bytes: add a unit, as in "8GiB"')
    return int(size)


def _is_number(value: object) -> bool:
    return isinstance(value, numbers.Real) and not isinstance(value, bool)


def _count(keyword: str, value: int, limit: int) -> int:
    problem = f"{keyword} must be a whole number from 1 to {limit}, not {value!r}"
    if not _is_number(value):
        raise TypeError(problem)
    if not 1 <= value <= limit or value != int(value):
        raise ValueError(problem)
    return int(value)


def _milli_gpus(gpus: float) -> int:
    problem = f"gpus must be a whole number, or a fraction of one GPU from 0.001 to 1, not {gpus!r}"
    if not _is_number(gpus):
        raise TypeError(problem)
    if not (0.001 <= gpus < 1 or (0 <= gpus <= _MAX_CORES and gpus == int(gpus))):
        raise ValueError(problem)
    return int(round(gpus * _WHOLE_GPU, 6))  # rounds down, so that six workers with 1/6 share one GPU


def _names(keyword: str, names: Names) -> list[str]:
    problem = f"{keyword} must be a name or a list of names, not {names!r}"
    if isinstance(names, Mapping) or not isinstance(names, Iterable):
        raise TypeError(problem)
    found = [names] if isinstance(names, str) else list(names)
    if not all(isinstance(name, str) for name in found):
        raise TypeError(problem)
    if len(found) > _MAX_NAMES or not all(0 < len(name.encode()) <= _MAX_NAME for name in found):
        raise ValueError(f"{keyword} must have at most {_MAX_NAMES} names of 1 to {_MAX_NAME} bytes each")
    return list(dict.fromkeys(found))
