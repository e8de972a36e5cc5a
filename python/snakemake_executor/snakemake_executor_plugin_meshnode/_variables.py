"""Sends the variables that a workflow uses as a secret, which only the nodes that can run the job can read."""

import contextlib
import fnmatch
import json
import os
import re
import secrets
import shlex
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from snakemake_interface_common.exceptions import WorkflowError

from . import _facts
from ._command import meshnode
from ._plan import KEY_VARIABLE

# These describe a machine or a session. They travel only if the workflow declares them.
_MACHINE = [
    *("PATH", "HOME", "PWD", "OLDPWD", "SHELL", "SHLVL", "_", "TERM", "HOSTNAME", "DISPLAY", "LANG", "LC_*"),
    *("TMPDIR", "TMP", "TEMP", "TEMPDIR", "XDG_*", "SSH_*", "DBUS_*", "BASH*", "MESHNODE_*", "SLURM_*"),
    *("LD_*", "DYLD_*", "PYTHON*", "VIRTUAL_ENV*", "CONDA_*", "JAVA_HOME", "R_HOME", "R_LIBS*", "PERL5LIB"),
    *("MODULE*", "LOADEDMODULES", "LMOD*", "*_VISIBLE_DEVICES", "*_NUM_THREADS", "*_PROXY", "*_proxy"),
]

_NAME = re.compile(r"[A-Za-z_]\w*", re.ASCII)
_IN_SHELL = re.compile(r"\$\{*(\w+)")
_IN_CODE = re.compile(r"""(?:environ(?:\.get)?|getenv|ENV)\s*[(\[]\s*["']?(\w+)""")

_SECRET = re.compile(r"SNAKEMAKE_(\d+)_[0-9A-F]{12}")


def named_by(rule: Any) -> set[str]:
    """Returns the variables that a rule's command or script appears to read."""
    names: set[str] = set()
    for code in _facts.code_objects(rule.run_func.__code__):
        texts = [constant for constant in code.co_consts if isinstance(constant, str)]
        names.update(name for text in texts for name in _IN_SHELL.findall(text) + _IN_CODE.findall(text))
        if {"environ", "getenv"} & set(code.co_names):
            names.update(texts)
    if rule.script:
        script = Path(str(rule.basedir), str(rule.script))
        with contextlib.suppress(OSError):  # it may be remote, or have wildcards
            pattern = _IN_SHELL if script.suffix == ".sh" else _IN_CODE
            names.update(pattern.findall(script.read_text(errors="replace")))
    return names


def portable(variables: Mapping[str, str]) -> dict[str, str]:
    """Returns the variables that mean the same on another machine."""
    return {
        name: value
        for name, value in variables.items()
        if _NAME.fullmatch(name) and not any(fnmatch.fnmatchcase(name, pattern) for pattern in _MACHINE)
    }


class Vault:
    """Keeps each set of variables as one secret of the submitter's node, until close."""

    def __init__(self) -> None:
        self.key = secrets.token_hex(16)
        self._names: dict[str, str] = {}  # by value

    def store(self, variables: Mapping[str, str]) -> str:
        """Returns the name of a secret whose value is shell code that exports the variables and the key."""
        exported = {**variables, KEY_VARIABLE: self.key}
        lines = [f"export {name}={shlex.quote(value)}" for name, value in sorted(exported.items())]
        # A node removes each line of a secret from the logs, so each value also has lines of its own.
        end = f"END{self.key}"
        code = "\n".join([*lines, f": <<'{end}'", *sorted(variables.values()), end])
        if code not in self._names:
            if not self._names:
                _remove_abandoned()
            name = f"SNAKEMAKE_{os.getpid()}_{secrets.token_hex(6).upper()}"
            meshnode("secret", "set", name, text=code)
            self._names[code] = name
        return self._names[code]

    def close(self) -> None:
        if names := list(self._names.values()):
            self._names.clear()
            meshnode("secret", "rm", *names)


def _remove_abandoned() -> None:
    """Removes the secrets of workflows that were killed."""
    for secret in json.loads(meshnode("secret", "ls", "--json")) or ():
        match = _SECRET.fullmatch(secret["name"])
        if match and not _is_running(int(match[1])):
            with contextlib.suppress(WorkflowError):  # another workflow was faster
                meshnode("secret", "rm", secret["name"])


def _is_running(pid: int) -> bool:
    try:
        os.kill(pid, 0)
    except OSError as e:
        return not isinstance(e, ProcessLookupError)
    return True
