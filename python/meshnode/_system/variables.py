"""Where the environment variables of this process come from. _caller.variables selects those that travel."""

from __future__ import annotations

import os
import re
from typing import Callable

# The kinds of variables. The first three are those of the Go package jobenv.
ORDINARY, OF_MACHINE, CREDENTIAL, UNKNOWN = "ordinary", "machine", "credential", "unknown"

# Among a program's changes, a value that starts with this stands for one that is withheld. Its kind follows.
WITHHELD = "\0"

# In a task of a job, it lists the names of the job's secrets.
SECRET_NAMES = "MESHNODE_SECRETS"

# A worker records here what its program has given it, so that it can do the same for its own workers.
inherited: frozenset[str] | None = None  # the names that it started with; None if this process is no worker
are_filtered = True  # whether its program applies the filter to all that it sends
approved: dict[str, str] = {}  # the values that have passed that filter
withheld: dict[str, str] = {}  # the kinds of the program's other variables
ask: Callable[[str], str | None] | None = None  # returns one of those, if the program gives it on request

# Workers do not follow a program's assignments to these. The node or the worker's command sets them, or a terminal
# or a notebook's kernel does.
_OF_MACHINE = re.compile(
    r"(MESHNODE|LD|DYLD|LC|XDG|MALLOC|CONDA|QT|JPY|PYDEVD|PYTEST|KMP)_.*|PYTHON.*|.*_VISIBLE_DEVICES|.*_THREADS|.*PAGER"
    r"|PATH|HOME|USER|LOGNAME|SHELL|(OLD)?PWD|TE?MP(DIR)?|LANG|TERM|COLUMNS|LINES|.*COLOR.*|MPLBACKEND|VIRTUAL_ENV"
    r"|CUDA_DEVICE_ORDER|DISPLAY|(HTTPS?|ALL|NO)_PROXY",
    re.IGNORECASE,
)

_CONTROL_IN_PS = r"(?:[ ?.]|\\[0-7]{3}|\\?\^.)"


def inherit(values: dict[str, str], filtered: bool) -> None:
    """Records the variables that this worker has started with."""
    global inherited, are_filtered
    inherited, are_filtered = frozenset(values), filtered
    if filtered:
        approved.update(values)


def of_machine(name: str) -> bool:
    return _OF_MACHINE.fullmatch(name) is not None


def initial() -> dict[str, str]:
    """Returns the variables with which this process started. If they are unknown, it returns the current ones."""
    try:
        with open("/proc/self/environ", "rb") as file:
            pairs = [os.fsdecode(entry).partition("=") for entry in file.read().split(b"\0")]
    except OSError:
        return _initial_from_ps() or dict(os.environ)
    # A process that has set its title has overwritten them, and would seem to have set every variable.
    return {name: value for name, found, value in pairs if found} or dict(os.environ)


def _initial_from_ps() -> dict[str, str]:
    """Asks ps, which also exists on macOS. It prints the variables after the arguments."""
    import subprocess  # only here, because it takes milliseconds

    def show(options: str) -> str:
        command = ["/bin/ps", options, "-o", "command=", "-p", str(os.getpid())]
        return os.fsdecode(subprocess.check_output(command, stdin=subprocess.DEVNULL, stderr=subprocess.DEVNULL))[:-1]

    try:
        return parse_listing(show("eww")[len(show("ww")) :], dict(os.environ))
    except (OSError, subprocess.CalledProcessError):
        return {}


def parse_listing(listing: str, current: dict[str, str]) -> dict[str, str]:
    """Parses variables that each follow a space.

    A value may contain spaces too, and ps replaces control characters, so a current value is preferred if it fits.
    """
    end = r"(?= [^\s=]+=|\Z)"
    found = {}
    for name, value in sorted(current.items(), key=lambda pair: -len(pair[1])):  # a long value may quote a short pair
        printable = re.split(r"[\0-\x1f\x7f]", f" {name}={value}")
        pattern = _CONTROL_IN_PS.join(map(re.escape, printable))
        listing, count = re.subn(pattern + end, "", listing, count=1)
        if count:
            found[name] = value
    return {**dict(re.findall(r" ([^\s=]+)=(.*?)" + end, listing)), **found}
