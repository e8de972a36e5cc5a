"""Installs a requirements file, or the dependencies in a script's PEP 723 block, into a directory."""

from __future__ import annotations

import contextlib
import importlib
import importlib.util
import operator
import os
import re
import subprocess
import sys
from typing import Any

from .._caller import uv_builds
from ..errors import MeshError

_BLOCK = re.compile(r"(?m)^# /// script$\s((?:^#(?:| .*)$\s)+)^# ///$")
_CLAUSE = re.compile(r"\s*(~=|==|!=|<=|>=|<|>)\s*(\d+(?:\.\d+)*)(\.\*)?\s*")
_COMPARISONS = {
    "==": operator.eq,
    "!=": operator.ne,
    "<=": operator.le,
    ">=": operator.ge,
    "<": operator.lt,
    ">": operator.gt,
}


def install(source: str, scratch: str) -> tuple[str, str]:
    """Returns a new directory under scratch with the packages that a file asks for, and their requirements file."""
    with open(source, encoding="utf-8-sig", errors="replace") as file:
        text = file.read()
    target = os.path.join(scratch, "site-packages")
    if source.endswith(".py") or text.startswith("#!") or _BLOCK.search(text):
        if not (needed := dependencies(text)):
            return target, os.devnull
        source = os.path.join(scratch, "requirements.txt")
        with open(source, "w", encoding="utf-8") as file:
            file.write("\n".join(needed))
    if uv := uv_builds.program():
        name, command = "uv", [uv, "pip", "install", "--python", sys.executable]
    elif importlib.util.find_spec("pip") is not None:
        options = ["--no-compile", "--disable-pip-version-check", "--no-input", "--no-warn-conflicts"]
        name, command = "pip", [sys.executable, "-m", "pip", "install", *options]
    else:
        raise MeshError(f"installing it needs uv, or pip in {sys.executable}: install one of them")
    command += ["--quiet", "--target", target, "--requirement", os.path.abspath(source)]
    if subprocess.run(command, stdin=subprocess.DEVNULL).returncode != 0:
        raise MeshError(f"{name} could not install it, for the reason above")
    return target, source


def dependencies(script: str) -> list[str]:
    """Returns the dependencies that a script declares, and checks that it supports this Python."""
    block = _BLOCK.search(script)
    if block is None:
        raise MeshError('the script has no PEP 723 block: add one that starts with "# /// script"')
    try:
        table = _toml().loads("".join(line[2:] or "\n" for line in block[1].splitlines(keepends=True)))
    except ValueError as e:
        raise MeshError(f"the script's PEP 723 block is invalid: {e}") from None
    needed, python = table.get("dependencies", []), table.get("requires-python", "")
    if not isinstance(needed, list) or not all(isinstance(text, str) for text in (*needed, python)):
        raise MeshError("the script's dependencies must be a list of strings, and requires-python a string")
    if not all(_allows(clause, sys.version_info[:3]) for clause in python.split(",") if clause.strip()):
        version = sys.version.split()[0]
        raise MeshError(f"the script requires Python {python}, but {sys.executable} is {version}: activate another")
    return needed


def _allows(clause: str, version: tuple[int, ...]) -> bool:
    """Reports whether a version matches one clause of a version specifier."""
    match = _CLAUSE.fullmatch(clause)
    if match is None:
        raise MeshError(f"the script's requires-python has the unsupported clause {clause.strip()!r}")
    bound = tuple(map(int, match[2].split(".")))
    if match[1] == "~=":
        return version >= bound and version[: len(bound) - 1] == bound[:-1]
    left, right = (version[: len(bound)], bound) if match[3] else (version, (*bound, 0, 0)[:3])
    return bool(_COMPARISONS[match[1]](left, right))


def _toml() -> Any:
    for name in ("tomllib", "tomli", "pip._vendor.tomli"):
        with contextlib.suppress(ImportError):
            return importlib.import_module(name)
    raise MeshError("reading a PEP 723 block needs Python 3.11 or the package tomli: install one of them")
