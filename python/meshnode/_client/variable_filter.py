"""Asks the meshnode program, which has the only filter, which variables may travel."""

from __future__ import annotations

import os
from collections.abc import Mapping
from typing import NamedTuple

from .._system.variables import CREDENTIAL
from . import receiver_process

# The most verdicts that are remembered.
_MAX_VERDICTS = 4096


class Verdict(NamedTuple):
    kind: str
    sealable: bool
    is_setting: bool = False  # it is so evidently harmless that it travels unasked
    is_credential_in_code: bool = False  # if its name is that of a module's attribute


_verdicts: dict[tuple[str, str], Verdict] = {}


def is_known(name: str, value: str) -> bool:
    """Reports whether ask can answer without the program."""
    return (name, value) in _verdicts


def ask(values: Mapping[str, str]) -> dict[str, Verdict]:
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
        in_code = found.get("credential_in_code", found["kind"] == CREDENTIAL)
        verdict = Verdict(found["kind"], found["sealable"], found.get("setting", False), in_code)
        known[pair[0]] = _verdicts[pair] = verdict
    return known


def is_credential_in_code(name: str, value: str) -> bool:
    """Reports whether a module's attribute may hold a credential, such as one that it has read from a file."""
    text = value.encode(errors="replace").replace(b"\0", b" ").decode()
    return ask({name: text})[name].is_credential_in_code
