"""Asks the meshnode program, which has the only filter, which files travel only if the user names them."""

from __future__ import annotations

import os
from collections.abc import Sequence
from typing import Callable

from .._client import receiver_process
from .._system.output import first_few, report_once


def among(root: str, paths: Sequence[str]) -> list[str]:
    """Returns the credentials among some paths from root. It raises OSError if the filter does not answer."""
    if not paths:
        return []
    data = b"".join(os.fsencode(os.path.join(root, path)) + b"\0" for path in paths)
    reasons = receiver_process.ask({"action": "screen", "root": "Lw=="}, data).get("reasons", ())  # "/" in base64
    if len(reasons) != len(paths):
        raise OSError("the meshnode program is older than this package: update it, or set MESHNODE_BIN")
    return [path for path, reason in zip(paths, reasons) if reason]


def refuse(paths: Sequence[str], error: Callable[[str], Exception] = ValueError) -> None:
    """Raises if a directory or a pattern has selected a credential as input. Leaving it out would change the result."""
    if found := among(os.getcwd(), paths):
        text = f"every member could read the job's input, and these files may hold credentials ({first_few(found)})"
        raise error(f"{text}: move them elsewhere, or name each file that the job is to read")


def leave_out(
    root: str, named: str, entries: list[str], also_named: Sequence[str], remedy: str = "name it in the files argument"
) -> list[str]:
    """Returns the entries of a named directory or pattern without the credentials, and tells the user."""
    found = among(root, [entry for entry in entries if entry != named])
    if not found:
        return entries
    below = tuple(path + "/" for path in found)
    if unsent := [path for path in found if path not in also_named and not path.startswith(below)]:
        text = f"note: these files may hold credentials and are not sent ({first_few(unsent)})"
        report_once(("credentials", *unsent), f"{text}: to send one, {remedy}")
    return [entry for entry in entries if not (entry + "/").startswith(below)]
