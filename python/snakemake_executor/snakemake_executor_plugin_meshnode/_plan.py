"""What the submitter tells a worker about a job. Every member can read it, so it holds no secret values."""

import hashlib
import os
import pickle
import sys
import tempfile
import zipfile
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from ._reading import JobKey, Observations

# The job's program: this package and the plan, so that the worker needs only Snakemake.
PROGRAM = ".meshnode-snakemake.pyz"

# If variables travel, this one has a random key for the digests, so that they do not help to guess a secret.
KEY_VARIABLE = "SNAKEMAKE_MESHNODE_KEY"

# A message lists this many names.
_SHOWN_NAMES = 5

_PLAN = "plan"
_MAIN = f"""import pickle
from {__package__}._worker import main
main(pickle.loads(__loader__.get_data({_PLAN!r})))
"""


@dataclass
class Expected:
    """One job as the submitter has derived it."""

    files: dict[str, list[str]]  # by directive
    digests: dict[str, str]  # of its facts
    outlines: dict[str, str]  # digests of the outlines of those that may be random text
    params: dict[int, Any]  # by index, those that the worker takes in place of its own
    steps: dict[str, Observations]  # by directive
    environment: int | None  # its index in the job's conda environments, if they travel


@dataclass
class Plan:
    """Paths are the submitter's, and absolute."""

    snakefile: str
    workdir: str
    start_dir: str  # where the Snakefile starts, before any workdir directive
    depth: int  # how many directories above workdir the worker has too
    caches: list[str]
    machine: list[str]
    start: Observations
    firsts: list[Observations]  # see Recording
    checkpoint_outputs: set[str]  # those that are complete, as the rules name them
    jobs: dict[JobKey, Expected]
    in_image: bool = False  # the task's root is the container of its rules

    def write(self, path: Path) -> None:
        """Writes the job's program."""
        with zipfile.ZipFile(path, "w") as archive:
            for source in sorted(Path(__file__).parent.glob("*.py")):
                archive.writestr(f"{__package__}/{source.name}", source.read_bytes())
            archive.writestr("__main__.py", _MAIN)
            archive.writestr(_PLAN, pickle.dumps(self, protocol=5), zipfile.ZIP_DEFLATED)


def digest(fact: str, key: str) -> str:
    return hashlib.blake2b(fact.encode(errors="backslashreplace"), key=key.encode(), digest_size=16).hexdigest()


def cache_places(workflow: Any) -> list[str]:
    """Returns where this process keeps the files of workflow.source_path."""
    return [str(workflow.sourcecache.runtime_cache_path), str(workflow.sourcecache.cache_path)]


def machine_places() -> list[str]:
    """Returns the paths that each machine has its own of, and that a workflow may put into a command."""
    return [sys.executable, sys.prefix, os.path.expanduser("~"), tempfile.gettempdir()]


def first_few(names: list[str]) -> str:
    shown = ", ".join(names[:_SHOWN_NAMES])
    return f"{shown} and {len(names) - _SHOWN_NAMES} more" if len(names) > _SHOWN_NAMES else shown
