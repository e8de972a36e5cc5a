"""Installs a requirements file, or the dependencies in a script's PEP 723 block, below a new prefix."""

from __future__ import annotations

import contextlib
import importlib
import importlib.util
import operator
import os
import re
import subprocess
import sys
from pathlib import Path
from typing import Any

from .._caller import downloads, uv_command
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


def install(source: str, prefix: str) -> str:
    """Installs the packages that a file asks for below a prefix. Returns the file in a form that uv reads, or ""."""
    with open(source, encoding="utf-8-sig", errors="replace") as file:
        text = file.read()
    uv = uv_command.program()
    if source.endswith(".py") or text.startswith("#!") or _BLOCK.search(text):
        if not (needed := dependencies(text)):
            return ""
        if not uv and "[tool.uv" in text:
            raise MeshError("only uv can follow the script's settings for uv: install it")
        if not uv:
            source = _write(f"{prefix}.txt", "\n".join(needed))
        elif not source.endswith(".py") or not Path(source).read_bytes().startswith(text[:1].encode()):
            source = _write(f"{prefix}.py", text)  # uv needs that extension, and accepts no byte order mark

    if uv:
        name, command = "uv", [uv, "pip", "install", "--python", sys.executable]
    elif importlib.util.find_spec("pip") is not None:
        options = ["--no-compile", "--disable-pip-version-check", "--no-input", "--no-warn-conflicts"]
        options += ["--ignore-installed", "--no-warn-script-location"]
        name, command = "pip", [sys.executable, "-m", "pip", "install", *options]
    else:
        raise MeshError(f"installing it needs uv, or pip in {sys.executable}: install one of them")
    command += ["--quiet", "--prefix", prefix, "--requirement", os.path.abspath(source)]
    with downloads.clean_builds() as variables:
        done = subprocess.run(command, stdin=subprocess.DEVNULL, env={**os.environ, **variables})
    if done.returncode != 0:
        raise MeshError(f"{name} could not install it, for the reason above")
    return source


def sites(prefix: str) -> list[str]:
    """Returns the directories below a prefix that have the packages. Debian's pip puts them below local."""
    patterns = ("lib*/*/*-packages", "local/lib*/*/*-packages")
    return sorted(str(site) for pattern in patterns for site in Path(prefix).glob(pattern))


def _write(path: str, text: str) -> str:
    Path(path).write_text(text, encoding="utf-8")
    return path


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
    """Reports whether a version matches one clause of a version specifier.

    It accepts only release numbers. It cannot use packaging, which an environment from uv lacks.
    """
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
