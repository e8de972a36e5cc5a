"""Gives the interpreters that tasks start, such as joblib's, the modules that their worker can import."""

from __future__ import annotations

import _thread
import contextlib
import importlib.util
import os
import signal
import sys

from .._packages.environments import Environment, write
from .._system import machine


def serve(environment: Environment) -> None:
    """Makes sys.executable and python in PATH the environment's interpreter, and answers its requests."""
    prefix = environment.prefix
    _add_hook(environment, "child_finder.py", "_meshnode_child", f"Finder({prefix!a}).install()")
    _add_hook(environment, "bytecode_cache.py", "_meshnode_bytecode", "install()")
    os.makedirs(answers := os.path.join(prefix, "answers"), exist_ok=True)
    with contextlib.suppress(FileExistsError):
        os.mkfifo(os.path.join(prefix, "requests"))
    # Unlike those of threading, this thread is hidden from tasks that count or join them. It inherits the mask,
    # because a signal that it received would not wake a task that sleeps.
    mask = signal.pthread_sigmask(signal.SIG_BLOCK, signal.valid_signals())
    _thread.start_new_thread(_answer, (os.open(os.path.join(prefix, "requests"), os.O_RDWR), answers))
    signal.pthread_sigmask(signal.SIG_SETMASK, mask)
    machine.replaced_executable, sys.executable = sys.executable, os.path.join(environment.scripts, "python")
    os.environ["PATH"] = os.pathsep.join([environment.scripts, *os.get_exec_path()])


def _add_hook(environment: Environment, file: str, module: str, call: str) -> None:
    """Makes the environment's interpreter import a file of this directory when it starts, and call into it."""
    source = __loader__.get_data(os.path.join(os.path.dirname(__file__), file))  # type: ignore[name-defined]
    write(os.path.join(environment.site, f"{module}.py"), source.decode())
    write(os.path.join(environment.site, f"zz{module}.pth"), f"import {module} as m; m.{call}")


def _answer(requests: int, answers: str) -> None:
    pending = b""
    with contextlib.suppress(OSError):  # a task has closed the descriptor
        while data := os.read(requests, 4096):
            *names, pending = (pending + data).split(b"\n")
            for name in filter(str.isidentifier, map(os.fsdecode, names)):
                with contextlib.suppress(FileExistsError):
                    os.symlink(_directory_of(name), os.path.join(answers, name))


def _directory_of(name: str) -> str:
    """Fetches a top-level module if necessary, and returns the directory that has it."""
    try:
        spec = importlib.util.find_spec(name)
    except Exception as e:
        os.write(2, f"meshnode: cannot provide {name} to a subprocess: {e}\n".encode(errors="replace"))
        return os.devnull
    places = [] if spec is None else [*(spec.submodule_search_locations or ()), spec.origin]
    return os.path.dirname(next(filter(None, places), "")) or os.devnull
