"""Selects the environment variables that workers get.

The meshnode program has the only filter, which is that of submit --project=all. A worker that shares this
machine needs none, and gets all variables. Any other gets the ordinary ones when it starts. It also follows
what the program assigns (see versions), unless that is a credential. Without a verdict, a variable stays here.
"""

from __future__ import annotations

import contextlib
import os
import threading
from collections.abc import Container, Iterable, Mapping
from typing import NamedTuple

from .._client import receiver_process
from .._packages import modules
from .._pickling import origins
from .._pickling.unpickling import Bundle
from .._system import variables
from .._system.output import first_few, report_once
from .._system.variables import CREDENTIAL, OF_MACHINE, ORDINARY, UNKNOWN

# A notebook's kernel sets it to a module that draws into the notebook.
_NEVER = ("MPLBACKEND",)

# The most verdicts that are remembered.
_MAX_VERDICTS = 4096

_SECRET_REMEDY = "store them with meshnode secret set, and pass secrets=[...]"
_REASONS = {
    CREDENTIAL: "looks like a credential and is not sent: store it with meshnode secret set, and pass secrets=[...]",
    OF_MACHINE: "describes this machine and is not sent: pass its value as an argument",
    UNKNOWN: "may be a secret and is not sent: pass its value as an argument",
}


class _Verdict(NamedTuple):
    kind: str
    sealable: bool


_verdicts: dict[tuple[str, str], _Verdict] = {}


class Selection:
    """The variables of this moment, for the workers of one pool or job.

    Without sends_all, they get only what the program assigns. reserved names those that they get in another way.
    """

    def __init__(self, sends_all: bool, reserved: Container[str]) -> None:
        environment = os.environ if sends_all else {}
        present = {name: value for name, value in environment.items() if name not in reserved and name not in _NEVER}
        self.candidates = {name: present[name] for name in _passable(present)}
        # By name, the kinds of those that the filter will not see.
        self._excluded = {name: kind for name, kind in variables.withheld.items() if sends_all and name not in reserved}
        if variables.inherited is None:
            unknown = (name for name in present if name not in self.candidates and not name.startswith("MESHNODE_"))
            self._excluded.update(dict.fromkeys(unknown, UNKNOWN))
        self._reported: set[str] = set()

    def prepare(self) -> None:
        """Asks the filter in the background, so that divide need not wait for its process to start."""

        def ask() -> None:
            with contextlib.suppress(OSError):  # divide asks again, and reports it
                _ask(unknown)

        unknown = {n: v for n, v in _unapproved(self.candidates).items() if (n, v) not in _verdicts}
        if unknown:
            with contextlib.suppress(RuntimeError):  # Python 3.12 starts no thread while the program exits
                threading.Thread(target=ask, name="meshnode-variables", daemon=True).start()

    def divide(self) -> tuple[dict[str, str], dict[str, str]]:
        """Returns the variables that a worker on another machine starts with, and the kinds of those that it lacks."""
        kinds = _kinds(self.candidates)
        values = {n: v for n, v in self.candidates.items() if kinds[n] == ORDINARY and not _is_librarys(n, v)}
        withheld = {name: kind for name, kind in kinds.items() if kind != ORDINARY}
        return values, {**self._excluded, **withheld}

    def without_credentials(self, bundle: Bundle) -> Bundle:
        """Returns a bundle for a worker on another machine. It deletes a variable that has become a credential."""
        if bundle.changes is None or not bundle.changes.variables:
            return bundle
        kinds = _kinds({name: value for name, value in bundle.changes.variables.items() if value})
        withheld = sorted(name for name, kind in kinds.items() if kind in (CREDENTIAL, UNKNOWN))
        if names := [name for name in withheld if kinds[name] == CREDENTIAL]:
            text = f"warning: variables that look like credentials are not sent to workers ({first_few(names)})"
            report_once(("withheld", *names), f"{text}: {_SECRET_REMEDY}")
            self._reported.update(names)
        sent = {**bundle.changes.variables, **dict.fromkeys(withheld)}
        return bundle._replace(changes=bundle.changes._replace(variables=sent))

    def seal(self, bundle: Bundle | None) -> tuple[dict[str, str], Bundle | None]:
        """Returns the sealed variables of a job, and its bundle without them."""
        values, _ = self.divide()
        changed = bundle.changes.variables if bundle and bundle.changes else {}
        values.update({name: value for name, value in changed.items() if value is not None})
        verdicts = _classify(values)
        sealed = {name: value for name, value in values.items() if verdicts[name].sealable}
        for name in sorted(values.keys() - sealed.keys() - changed.keys()):
            if name.isidentifier() and verdicts[name].kind != UNKNOWN:
                text = f"warning: the job does not get the variable {name}, which is too long or is not UTF-8"
                report_once(("unsealable", name), f"{text}: pass its value as an argument")
        if bundle is None or bundle.changes is None:
            return sealed, bundle
        rest = {name: value for name, value in changed.items() if name not in sealed}
        return sealed, bundle._replace(changes=bundle.changes._replace(variables=rest))

    def missed(self, name: str, kind: str) -> None:
        """Warns that a task has looked for a variable that was withheld."""
        if name not in self._reported:
            report_once(("missed", name), f"warning: a task has read the variable {name}, which {_REASONS[kind]}")


def _passable(names: Iterable[str]) -> list[str]:
    """Leaves out what a node has given to this process, since a secret may have any name and value."""
    own = [name for name in names if not name.startswith("MESHNODE_")]
    if variables.inherited is not None:
        return [name for name in own if name in variables.inherited]
    if "MESHNODE_JOB" in os.environ and variables.SECRET_NAMES in os.environ:
        secrets = os.environ[variables.SECRET_NAMES].split(",")
        return [name for name in own if name not in secrets]
    is_task = "MESHNODE_JOB" in os.environ or "MESHNODE_INSIDE" in os.environ
    return [] if is_task else own


def _is_librarys(name: str, value: str) -> bool:
    """Reports whether an imported library has set a variable to one of its own files."""
    return value != origins.first_variables.get(name) and os.path.isabs(value) and modules.installed(value)


def _unapproved(values: Mapping[str, str]) -> dict[str, str]:
    return {name: value for name, value in values.items() if variables.approved.get(name) != value}


def _kinds(values: Mapping[str, str]) -> dict[str, str]:
    """Returns each variable's kind. A worker needs no filter for what has passed its program's."""
    verdicts = _classify(_unapproved(values))
    return {name: verdicts[name].kind if name in verdicts else ORDINARY for name in values}


def _classify(values: Mapping[str, str]) -> dict[str, _Verdict]:
    try:
        return _ask(values)
    except OSError as e:
        text = f"warning: workers on other machines do not get this program's variables ({first_few(sorted(values))})"
        report_once("unfiltered", f"{text}, because {e.strerror or e}")
        return dict.fromkeys(values, _Verdict(UNKNOWN, False))


def _ask(values: Mapping[str, str]) -> dict[str, _Verdict]:
    """Returns the filter's verdicts, or raises OSError."""
    known = {name: verdict for name, value in values.items() if (verdict := _verdicts.get((name, value)))}
    pairs = [(name, value) for name, value in values.items() if name not in known]
    if not pairs:
        return known
    data = b"".join(os.fsencode(f"{name}={value}\0") for name, value in pairs)
    classes = receiver_process.ask({"action": "classify", "root": "Lw=="}, data).get("classes", ())  # "/" in base64
    if len(classes) != len(pairs):
        raise OSError("the meshnode program is older than this package: update it, or set MESHNODE_BIN")
    if len(_verdicts) > _MAX_VERDICTS:
        _verdicts.clear()
    for pair, found in zip(pairs, classes):
        known[pair[0]] = _verdicts[pair] = _Verdict(found["kind"], found["sealable"])
    return known
