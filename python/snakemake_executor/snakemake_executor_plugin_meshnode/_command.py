"""Runs the meshnode program."""

import os
import shutil
import subprocess

from snakemake_interface_common.exceptions import WorkflowError


def program() -> str:
    return os.environ.get("MESHNODE_BIN") or shutil.which("meshnode") or "meshnode"


def meshnode(*arguments: str, text: str = "") -> str:
    """Runs a short command with text as its standard input, and returns its output."""
    try:
        done = subprocess.run(
            [program(), *arguments], input=os.fsencode(text), capture_output=True, start_new_session=True
        )
    except OSError as e:
        raise WorkflowError(f"cannot run meshnode ({e}): install it, or set MESHNODE_BIN to its path") from None
    if done.returncode:
        raise WorkflowError(done.stderr.decode(errors="replace").strip())
    return done.stdout.decode()
