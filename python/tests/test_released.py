"""Checks that the package keeps the public names and signatures of the release.

Run as a program, this file prints the baseline for the meshnode package that it imports.
"""

from __future__ import annotations

import dis
import importlib
import inspect
import pkgutil
import re
import unittest
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

BASELINE = Path(__file__).resolve().parents[2] / ".ci" / "released" / "python.txt"
REQUIRES = " requires "
IMPORTS = " can be imported"
ADDRESS = re.compile(" at 0x[0-9a-f]+")

# The modules that users import, with their public names. "*" stands for the names in __all__, or else
# for those that the module defines.
PUBLIC = {
    "meshnode": "*",
    "meshnode.connection": "wait",
    "meshnode.context": "*",
    "meshnode.dask": "*",
    "meshnode.errors": "*",
    "meshnode.fsspec": "*",
    "meshnode.handles": "Handle put",
    "meshnode.joblib": "*",
    "meshnode.jobs.job": "Job Status attach submit",
    "meshnode.managers": "*",
    "meshnode.pool": "*",
    "meshnode.process": "Process",
    "meshnode.queues": "*",
    "meshnode.shared_memory": "*",
    "meshnode.sharedctypes": "*",
    "meshnode.spark": "*",
    "meshnode.spark.accumulators": "Accumulator AccumulatorParam AddingAccumulatorParam",
    "meshnode.spark.broadcast": "*",
    "meshnode.spark.conf": "*",
    "meshnode.spark.context": "*",
    "meshnode.spark.files": "*",
    "meshnode.spark.rdd": "*",
    "meshnode.spark.resultiterable": "ResultIterable",
    "meshnode.spark.sql": "*",
    "meshnode.spark.statcounter": "*",
    "meshnode.spark.storagelevel": "*",
    "meshnode.spark.taskcontext": "TaskContext",
    "meshnode.synchronize": "*",
}


def is_ours(value: object) -> bool:
    return str(getattr(value, "__module__", "")).partition(".")[0] == "meshnode"


def describe_function(name: str, function: Callable[..., Any]) -> Iterator[str]:
    """Yields one line for each way in which a caller can depend on the signature."""
    yield f"{name} is callable"
    for position, p in enumerate(inspect.signature(function).parameters.values()):
        if p.kind in (p.VAR_POSITIONAL, p.VAR_KEYWORD):
            yield f"{name} takes {'*args' if p.kind is p.VAR_POSITIONAL else '**kwargs'}"
            continue
        if p.kind is not p.KEYWORD_ONLY:
            yield f"{name} takes {p.name} at position {position}"
        if p.kind is not p.POSITIONAL_ONLY:
            yield f"{name} takes {p.name} by keyword"
        if p.default is p.empty:
            yield f"{name}{REQUIRES}{p.name}"
        else:
            yield f"{name} defaults {p.name} to {ADDRESS.sub('', repr(p.default))}"


def describe_class(name: str, cls: type) -> Iterator[str]:
    """Yields the bases and members of a class.

    Members inherited from other packages vary with their versions, so only the base is listed.
    """
    for base in cls.__mro__:
        if not is_ours(base):
            continue
        for parent in base.__bases__:
            if parent is not object and not parent.__name__.startswith("_"):
                yield f"{name} is a {parent.__module__.partition('.')[0]} {parent.__name__}"
        for attribute, defined in vars(base).items():
            is_special = attribute.startswith("__") and inspect.isfunction(defined)
            if attribute.startswith("_") and not is_special:
                continue
            yield f"{name}.{attribute} exists"
            member = getattr(cls, attribute)
            if inspect.isroutine(member):
                yield from describe_function(f"{name}.{attribute}", member)
            if attribute == "__init__":
                for instruction in dis.get_instructions(defined):
                    if instruction.opname == "STORE_ATTR" and not instruction.argval.startswith("_"):
                        yield f"{name}.{instruction.argval} exists"


def describe_package() -> Iterator[str]:
    first_names: dict[int, str] = {}
    for module_name, listed in PUBLIC.items():
        module = importlib.import_module(module_name)
        defined = [n for n, v in vars(module).items() if getattr(v, "__module__", "") == module_name and n[0] != "_"]
        for attribute in getattr(module, "__all__", defined) if listed == "*" else listed.split():
            name, value = f"{module_name}.{attribute}", getattr(module, attribute)
            yield f"{name} exists"
            if first_names.setdefault(id(value), name) != name:
                yield f"{name} is {first_names[id(value)]}"
            elif inspect.isclass(value):
                yield from describe_class(name, value)
            elif inspect.isfunction(value):
                if is_ours(value):  # those of multiprocessing vary with Python's version
                    yield from describe_function(name, value)
            elif is_ours(type(value)):
                yield from describe_class(name, type(value))


def list_modules() -> Iterator[str]:
    """Yields the modules that do not look private. Programs and stored pickles may name any of them."""
    for module in pkgutil.walk_packages(importlib.import_module("meshnode").__path__, "meshnode."):
        if "._" not in module.name and module.name != "meshnode.worker_main":  # that one is a script
            yield module.name


def incompatibilities(released: set[str], current: set[str]) -> list[str]:
    """Returns what was removed or changed, and the required parameters added to released functions."""
    removed = [f"no longer true: {line}" for line in released - current if REQUIRES not in line]
    required = [
        f"new: {line}"
        for line in current - released
        if REQUIRES in line and f"{line.partition(REQUIRES)[0]} is callable" in released
    ]
    return sorted(removed + required)


class ReleasedTest(unittest.TestCase):
    maxDiff = None

    def test_package_is_compatible(self) -> None:
        released = {line for line in BASELINE.read_text().splitlines() if not line.endswith(IMPORTS)}
        self.assertIn("meshnode.Pool exists", released, "the baseline is incomplete")
        self.assertEqual(incompatibilities(released, set(describe_package())), [])

    def test_modules_can_be_imported(self) -> None:
        names = [line.removesuffix(IMPORTS) for line in BASELINE.read_text().splitlines() if line.endswith(IMPORTS)]
        self.assertIn("meshnode.pool", names, "the baseline is incomplete")
        for name in names:
            with self.subTest(name):
                importlib.import_module(name)

    def test_only_additions_pass(self) -> None:
        released = set(describe_function("f", lambda a, b=1: None))
        cases: list[tuple[str, Callable[..., None], bool]] = [
            ("optional parameter added", lambda a, b=1, c=2: None, True),
            ("parameter made optional", lambda a=0, b=1: None, True),
            ("required parameter added", lambda a, b=1, *, c: None, False),
            ("parameter removed", lambda a: None, False),
            ("parameter renamed", lambda x, b=1: None, False),
            ("parameter made keyword-only", lambda a, *, b=1: None, False),
            ("default changed", lambda a, b=2: None, False),
        ]
        for case, function, compatible in cases:
            with self.subTest(case):
                self.assertEqual(not incompatibilities(released, set(describe_function("f", function))), compatible)


if __name__ == "__main__":
    print("\n".join(sorted({*describe_package(), *(name + IMPORTS for name in list_modules())})))
