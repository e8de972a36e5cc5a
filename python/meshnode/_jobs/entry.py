"""Runs a module for the meshnode command; see the Go package internal/cli/jobs/pyrun."""

from __future__ import annotations

import atexit
import contextlib
import gc
import importlib
import os
import sys
from pathlib import Path

from ..errors import MeshError

# Imports create many objects and no garbage, so the default of 700 wastes a tenth of their time.
_GC_THRESHOLD = 200_000


def main() -> None:
    """Calls main(directory, argument) of the module in the first argument, and leaves its error in a file."""
    gc.set_threshold(_GC_THRESHOLD)
    directory = Path(sys.argv[2])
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
        _keep_bytecode()
        _exit_quickly()


def _keep_bytecode() -> None:
    """Compiles the imported modules of this package, if PYTHONDONTWRITEBYTECODE has kept Python from doing so.

    An installer would have compiled them despite that variable. Otherwise every query takes 0.3 seconds longer.
    """
    if not sys.dont_write_bytecode:
        return
    own = [module for name, module in list(sys.modules.items()) if name.partition(".")[0] == "meshnode"]
    for spec in filter(None, (module.__spec__ for module in own)):
        if spec.origin and spec.cached and not os.path.exists(spec.cached):
            import py_compile

            with contextlib.suppress(OSError):  # it only saves time
                py_compile.compile(spec.origin, spec.cached)


def _exit_quickly() -> None:
    """Runs the exit handlers, but does not free all objects, which takes a tenth of a second after a query."""
    atexit._run_exitfuncs()
    sys.stderr.flush()
    os._exit(0)
