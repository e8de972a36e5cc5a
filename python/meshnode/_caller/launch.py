"""The shell command that starts a worker.

Python and the dynamic linker read some environment variables only at startup, so the command sets
those. The rest of the environment reaches workers later (see variables).
"""

from __future__ import annotations

import json
import os
import re
import shlex
import sys
from collections.abc import Mapping

from .._files.contents import Archive
from .._packages import interpreters
from .._packages.environments import PROGRAMS
from .._packages.interpreters import VERSION, Offer
from .._system import machine

# A worker occupies one slot, so these libraries default to one thread.
THREAD_LIMITS = (
    "OMP_NUM_THREADS",
    "OPENBLAS_NUM_THREADS",
    "MKL_NUM_THREADS",
    "BLIS_NUM_THREADS",
    "VECLIB_MAXIMUM_THREADS",
    "NUMBA_NUM_THREADS",
    "NUMEXPR_NUM_THREADS",
)

# These select the GPUs that a process uses.
GPU_VARIABLES = ("CUDA_VISIBLE_DEVICES", "CUDA_DEVICE_ORDER", "ROCR_VISIBLE_DEVICES", "HIP_VISIBLE_DEVICES")

# These mean the same on every machine.
_PORTABLE = ("TZ", "PYTHONHASHSEED", "PYTHONUTF8", "PYTHONDEVMODE", "PYTHONINTMAXSTRDIGITS", *THREAD_LIMITS)

# Python, the dynamic linker and the C library read these, which apply to the caller's machine only. Every worker
# gets them, so a prefix such as LANG is not enough: it would include LANGCHAIN_API_KEY.
_LOCAL = re.compile(
    r"PYTHON[A-Z]+|PYTHON_(COLORS|CPU_COUNT|FROZEN_MODULES|GIL|JIT|PERF_JIT_SUPPORT|TLBC)"
    r"|LD_(AUDIT|BIND_NOW|DEBUG|LIBRARY_PATH|PRELOAD)|DYLD_(\w+_PATH|INSERT_LIBRARIES)|LANG|LANGUAGE"
    r"|LC_(ADDRESS|ALL|COLLATE|CTYPE|IDENTIFICATION|MEASUREMENT|MESSAGES|MONETARY|NAME|NUMERIC|PAPER|TELEPHONE|TIME)"
    r"|MALLOC_(\w+_|ARENA_MAX|ARENA_TEST|CONF)",
    re.ASCII,
)
_NEVER = ("PYTHONINSPECT", "PYTHONSTARTUP")

# In a job, this sealed variable has the commands that set the startup variables.
_STARTUP = "_MESHNODE_STARTUP"


# Runs the program's interpreter on a node that has none, if the node's own program can provide it and it starts.
_BOOTSTRAP = """m="${{MESHNODE_PROGRAM:-meshnode}}"
set -- "$m" env run {description} -- sh -c 'exec "$MESHNODE_INTERPRETER/{executable}" "$@"' sh
if [ "$(uname -sm)" = {platform} ] && "$@" -c pass 2>/dev/null </dev/null; then
    exec "$@" {arguments}
fi"""


def _bootstrap(python: Offer, archive: Archive | None, arguments: str) -> list[str]:
    """Returns commands that run the offered interpreter on a node that has none, if it can get that."""
    if archive is None or archive.plain:
        return []
    tree = {"kind": "python", "name": VERSION, "digest": archive.digest, "size": archive.size, "sets": [archive.cid]}
    kernel = "Darwin" if python.system == "macOS" else "Linux"
    fields = {
        "description": shlex.quote(json.dumps({**tree, "variable": "MESHNODE_INTERPRETER"})),
        "platform": shlex.quote(f"{kernel} {python.arch}"),
    }
    return [_BOOTSTRAP.format(executable=interpreters.EXECUTABLE, arguments=arguments, **fields)]


def command(overrides: Mapping[str, str], python: Offer | None = None, alone: Archive | None = None) -> str:
    """Returns the command. It prefers this very interpreter, and otherwise one of the same version.

    python offers this interpreter to the workers. alone has its files, unless the offer does.
    """
    return _command(_startup(), overrides, python, alone)


def stored_command(overrides: Mapping[str, str], python: Offer | None) -> tuple[str, dict[str, str]]:
    """Is like command for a job, whose command every member can read. It also returns a variable to seal."""
    startup = _startup()
    command = _command([f'eval "${_STARTUP}"', f"unset {_STARTUP}"], overrides, python, None)
    return command, {_STARTUP: "\n".join(startup)} if startup else {}


def _startup() -> list[str]:
    """Returns the commands that set this program's startup variables."""
    lines = _exports({name: os.environ[name] for name in _PORTABLE if name in os.environ})
    if local := _exports(_local_environment()):
        executable = machine.executable() or "python3"
        same = f'[ -x {shlex.quote(executable)} ] && [ "$(uname -n)" = {shlex.quote(os.uname().nodename)} ]'
        lines += [f'if [ -z "$MESHNODE_SANDBOX" ] && {same}; then', *local, "fi"]
    return lines


def _command(startup: list[str], overrides: Mapping[str, str], python: Offer | None, alone: Archive | None) -> str:
    if "OMP_NUM_THREADS" in os.environ:  # a default for a library's own variable would override it
        lines = ["unset " + " ".join(THREAD_LIMITS)]
    else:
        lines = [f'export {name}="${{{name}:-1}}"' for name in THREAD_LIMITS]
    lines += startup
    lines += _exports(overrides)
    if python is not None:
        lines += _exports({interpreters.VARIABLE: python.encode()})
    lines += _prefer(machine.executable() or "python3")
    arguments = shlex.join([*machine.interpreter_options(), "worker.pyz", VERSION])
    lines.append(f'command -v "$own" >/dev/null 2>&1 && exec "$own" {arguments}')
    # pyenv has a command for each installed version, which fails unless that version is selected.
    works = '"$p" -V >/dev/null 2>&1 </dev/null'
    lines.append(f'for p in {" ".join(PROGRAMS)}; do {works} && exec "$p" {arguments}; done')
    if python is not None:
        lines += _bootstrap(python, alone or next(iter(python.archives()), None), arguments)
    lines.append('echo "no Python is installed on $MESHNODE_NODE" >&2; exit 69')
    return "\n".join(lines)


def _prefer(executable: str) -> list[str]:
    """Returns commands that set $own to this interpreter, or in a sandbox to one that the worker may read."""
    base = os.path.realpath(getattr(sys, "_base_executable", None) or executable)
    needed = [executable]
    if sys.prefix != sys.base_prefix:
        needed.append(os.path.join(sys.prefix, "pyvenv.cfg"))

    def readable(paths: list[str]) -> str:  # test -r does not see a sandbox's rules
        return "{ " + " && ".join(f"true <{shlex.quote(path)}" for path in paths) + "; } 2>/dev/null"

    return [
        f'if [ -z "$MESHNODE_SANDBOX" ] || {readable(needed)}; then own={shlex.quote(executable)}',
        f"elif {readable([base])}; then own={shlex.quote(base)}",
        "else own=; fi",
    ]


def thread_limits(cpus: int | None) -> dict[str, str]:
    """Returns the thread limits of a worker that reserves cpus slots, except those that the user has set."""
    chosen = () if "MESHNODE_INSIDE" in os.environ else os.environ  # in a worker, they describe its own slots
    if cpus is None or "OMP_NUM_THREADS" in chosen:
        return {}
    return {name: str(cpus) for name in THREAD_LIMITS if name not in chosen}


def _local_environment() -> dict[str, str]:
    local = {
        name: value for name, value in os.environ.items() if _LOCAL.fullmatch(name) and name not in _NEVER + _PORTABLE
    }
    if local.get("PYTHONPATH"):  # the worker starts in another directory
        try:
            local["PYTHONPATH"] = os.pathsep.join(map(os.path.abspath, local["PYTHONPATH"].split(os.pathsep)))
        except FileNotFoundError:
            pass  # the working directory has been removed
    return local


def _exports(variables: Mapping[str, str]) -> list[str]:
    return [f"export {name}={shlex.quote(value)}" for name, value in variables.items()]
