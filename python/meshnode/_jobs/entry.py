"""Runs a module for the meshnode command; see the Go package internal/cli/jobs/pyrun."""

from __future__ import annotations

import atexit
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
        _exit_quickly()


def _exit_quickly() -> None:
    """Runs the exit handlers, but does not free all objects, which takes a tenth of a second after a query."""
    atexit._run_exitfuncs()
    sys.stderr.flush()
    os._exit(0)
