"""Tells the environment variables that belong to a program from those that describe its machine."""

from __future__ import annotations

import os
import re

# The node or the worker's command sets these, or a terminal or a notebook's kernel does.
_OF_MACHINE = re.compile(
    r"(MESHNODE|LD|DYLD|LC|XDG|MALLOC|CONDA|QT|JPY|PYDEVD|PYTEST|KMP)_.*|PYTHON.*|.*_VISIBLE_DEVICES|.*_THREADS|.*PAGER"
    r"|PATH|HOME|USER|LOGNAME|SHELL|(OLD)?PWD|TE?MP(DIR)?|LANG|TERM|COLUMNS|LINES|.*COLOR.*|MPLBACKEND|VIRTUAL_ENV"
    r"|CUDA_DEVICE_ORDER|DISPLAY|(HTTPS?|ALL|NO)_PROXY",
    re.IGNORECASE,
)

_SECRET_NAME = re.compile(
    r"SECRET|PASSW|CREDENTIAL|AUTHORIZATION|CONNECTION_STRING|WEBHOOK|_(PASS|PWD)$", re.IGNORECASE
)
# These names are common for other things too, such as SORT_KEY, so the value must be long enough for a key.
_KEY_NAME, _KEY_VALUE = re.compile(r"(KEY|TOKEN|AUTH|DSN|_PAT)\d*(_|$)", re.IGNORECASE), re.compile(r"[\w+/=.:-]{16}")
_SECRET_VALUE = re.compile(r"://[^/\s]*@|PRIVATE KEY|^Bearer |(?i:password|key|token|sig)=")


def of_machine(name: str) -> bool:
    return _OF_MACHINE.fullmatch(name) is not None


def is_secret(name: str, value: str) -> bool:
    """Reports whether a variable may hold a credential, such as one that load_dotenv has set."""
    is_key = _KEY_NAME.search(name) and _KEY_VALUE.search(value)
    return bool(is_key or _SECRET_NAME.search(name) or _SECRET_VALUE.search(value))


def initial() -> dict[str, str]:
    """Returns the variables with which this process started. Without /proc, it returns the current ones."""
    try:
        with open("/proc/self/environ", "rb") as file:
            pairs = [os.fsdecode(entry).partition("=") for entry in file.read().split(b"\0")]
    except OSError:
        pairs = []
    # A process that has set its title has overwritten them, and would seem to have set every variable.
    return {name: value for name, found, value in pairs if found} or dict(os.environ)
