"""Runs a module for the meshnode command; see the Go package internal/cli/jobs/pyrun."""

from __future__ import annotations

import atexit
import contextlib
import gc
import importlib
import os
import sys
from importlib.machinery import SourceFileLoader
from pathlib import Path

from .._system.machine import cache_directory
from ..errors import MeshError

# Imports create many objects and no garbage, so the default of 700 wastes a tenth of their time.
_GC_THRESHOLD = 200_000


def main() -> None:
    """Calls main(directory, argument) of the module in the first argument, and leaves its error in a file."""
    gc.set_threshold(_GC_THRESHOLD)
    directory = Path(sys.argv[2])
    bytecode = _Bytecode()
    bytecode.install()
    try:
        importlib.import_module(sys.argv[1]).main(directory, os.fsdecode((directory / "argument").read_bytes()))
        sys.stdout.flush()
    except BrokenPipeError:  # the reader has seen enough
        os.dup2(os.open(os.devnull, os.O_WRONLY), 1)
    except (MeshError, OSError, ImportError, ValueError, NotImplementedError) as e:
        (directory / "error").write_text(str(e), "utf-8", "replace")
        sys.exit(1)
    except KeyboardInterrupt:
        sys.exit(1)
    else:
        bytecode.keep()
        _exit_quickly()


class _Bytecode:
    """Compiles the imported modules once, if PYTHONDONTWRITEBYTECODE keeps Python from doing so.

    pip would have compiled them despite that variable, but uv does not, and this package is not installed. The
    bytecode of other packages goes to the cache, so their directories stay unchanged. Python validates it as usual.
    """

    def __init__(self) -> None:
        self._directory = os.path.join(cache_directory(), "bytecode")
        self._others: dict[str, str] = {}  # paths in the directory, by source

    def install(self) -> None:
        """Makes imports look in the cache for bytecode that is not in its usual place."""
        if not sys.dont_write_bytecode or not os.path.isabs(self._directory):
            return
        read = SourceFileLoader.get_data

        def get_data(loader: SourceFileLoader, path: str) -> bytes:
            try:
                return read(loader, path)
            except FileNotFoundError:
                if not str(path).endswith(".pyc") or _is_own(loader.name):
                    raise
            kept = self._directory + os.path.abspath(path)
            self._others[loader.path] = kept
            return read(loader, kept)

        SourceFileLoader.get_data = get_data  # type: ignore[assignment]

    def keep(self) -> None:
        if not sys.dont_write_bytecode:
            return
        specs = [module.__spec__ for name, module in list(sys.modules.items()) if _is_own(name)]
        own = {spec.origin: spec.cached for spec in specs if spec and spec.origin and spec.cached}
        for source, kept in {**own, **self._others}.items():
            with contextlib.suppress(OSError):  # it only saves time
                if not os.path.exists(kept) or os.path.getmtime(kept) < os.path.getctime(source):
                    import py_compile

                    py_compile.compile(source, kept, quiet=2)


def _is_own(module: str) -> bool:
    return module.partition(".")[0] == "meshnode"


def _exit_quickly() -> None:
    """Runs the exit handlers, but does not free all objects, which takes a tenth of a second after a query."""
    atexit._run_exitfuncs()
    sys.stderr.flush()
    os._exit(0)
