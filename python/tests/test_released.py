"""Checks that the package and the Snakemake plugin keep the public names and signatures of the release.

Run as a program with the argument "package" or "plugin", this file prints the baseline for the one
that it imports.
"""

from __future__ import annotations

import dataclasses
import dis
import importlib
import inspect
import os
import pkgutil
import re
import subprocess
import sys
import typing
import unittest
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parents[2]
BASELINES = ROOT / ".ci" / "released"
SNAKEMAKE = os.environ.get("MESHNODE_TEST_SNAKEMAKE", "")  # an interpreter that has Snakemake
ACCEPTED = "python: "  # starts the entries of accepted.txt that concern this file
REQUIRES = " requires "
IMPORTS = " can be imported"
ADDRESS = re.compile(" at 0x[0-9a-f]+")

# The modules that users import, with their public names. "*" stands for the names in __all__, or else
# for those that the module defines. An object is described under its first name, so add modules last.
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
    "meshnode.spark.sql": "Builder SparkSession",
    "meshnode.spark.statcounter": "*",
    "meshnode.spark.storagelevel": "*",
    "meshnode.spark.taskcontext": "TaskContext",
    "meshnode.synchronize": "*",
    "meshnode.caching": "cache clear_cache",
    "meshnode.executor": "Executor",
    "meshnode.jobs": "Job Status attach submit",
    "meshnode.pipes": "Pipe",
    "meshnode.spark.job": "Job SparkException attach",
    "meshnode.spark.sql.session": "Builder SparkSession",
    "meshnode.ports": "dial",
}

# The same for names of which only the interface is promised: what a program can call, whichever class
# or package provides it.
INTERFACES = {
    "meshnode": "Query sql",
    "meshnode.ray": "* ActorHandle",
    "meshnode.ray.exceptions": "*",
    "meshnode.ray.util": "*",
    "meshnode.ray.util.actor_pool": "ActorPool",
    "meshnode.spark.sql": "Column DataFrame DataFrameReader DataFrameWriter GroupedData Row Window WindowSpec",
    "meshnode.spark.sql.column": "*",
    "meshnode.spark.sql.dataframe": "*",
    "meshnode.spark.sql.functions": "*",
    "meshnode.spark.sql.readwriter": "DataFrameReader DataFrameWriter",
    "meshnode.spark.sql.types": "*",
    "meshnode.spark.sql.window": "*",
    "meshnode.ray.util.queue": "*",
}

# The classes among those that programs construct. They get instances of the others from calls.
CONSTRUCTED = re.compile(r".*(ActorPool|Error|Queue|Type|StructField)")

# Names that only look public, by the last part of their owner's name.
INTERNAL = {
    "exceptions": "raised",
    "files": "announce remove",
    "SparkSession": "toDF",  # its constructor sets that on RDD
    "ObjectRef": "detach",
    "Column": (
        "alias_or_name binary_op column_alias_or_name column_expression copy dtype ensure_col ensure_cols "
        "ensure_literal inverse_binary_op invoke_anonymous_function invoke_expression_over_column is_alias "
        "is_column set_table_name sql unary_op"
    ),
    "DataFrame": ("copy latest_cte_name lineage pending_join_hints pending_partition_hints query spelled sql with_rdd"),
    "WindowSpec": "copy sql",
}

# Special methods that are only one of several ways to get their effect.
MECHANISMS = ("__copy__", "__del__", "__getattr__", "__init__", "__new__", "__reduce__", "__setattr__")

# A valid value for each option of ray.remote.
RAY_OPTIONS = {
    **dict.fromkeys(("num_cpus", "num_gpus", "num_returns", "max_retries", "max_restarts", "max_task_retries"), 1),
    **dict.fromkeys(("memory", "gpu_memory"), 1 << 30),
    **dict.fromkeys(("require", "nodes"), ("a",)),
    **dict.fromkeys(("network", "get_if_exists"), True),
    "resources": {"license": 1},
    "name": "a",
    "lifetime": "detached",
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
                yield from describe_fields(name, defined)


def describe_fields(name: str, constructor: Callable[..., Any]) -> Iterator[str]:
    for instruction in dis.get_instructions(constructor):
        field = instruction.argval
        if instruction.opname == "STORE_ATTR" and not field.startswith("_") and not is_internal(name, field):
            yield f"{name}.{field} exists"


def is_internal(owner: str, attribute: str) -> bool:
    return attribute in INTERNAL.get(owner.rpartition(".")[2], "").split()


def is_refusal(value: object) -> bool:
    """Reports whether a value stands in for a part of PySpark that is missing. It may get any signature later."""
    return getattr(value, "__module__", "") in ("meshnode.spark.unsupported", "meshnode.spark._unsupported")


def describe_interface(name: str, cls: type) -> Iterator[str]:
    """Yields the members of a class, including those of SQLFrame, without saying which base has them."""
    bases = [base for base in cls.__mro__ if base.__module__ not in ("builtins", "typing")]
    for attribute in {attribute for base in bases for attribute in vars(base)}:
        if attribute in MECHANISMS or is_internal(name, attribute):
            continue
        if attribute.startswith("__"):
            if inspect.isroutine(getattr(cls, attribute, None)):
                yield f"{name}.{attribute} exists"
        elif not attribute.startswith("_"):
            yield f"{name}.{attribute} exists"
            member = getattr(cls, attribute)
            if inspect.isroutine(member) and not is_refusal(member):
                yield from describe_function(f"{name}.{attribute}", member)
    constructor = inspect.getattr_static(cls, "__init__")
    if CONSTRUCTED.fullmatch(name) and inspect.isfunction(constructor):
        yield from describe_function(name, cls)
        yield from describe_fields(name, constructor)


def exported(modules: dict[str, str]) -> Iterator[tuple[str, Any]]:
    """Yields the full names and the values in a table such as PUBLIC."""
    for module_name, listed in modules.items():
        module = importlib.import_module(module_name)
        attributes = listed.split()
        if "*" in attributes:
            attributes.remove("*")
            defined = [n for n, v in vars(module).items() if getattr(v, "__module__", "") == module_name]
            attributes += getattr(module, "__all__", [n for n in defined if not n.startswith("_")])
        for attribute in attributes:
            if not is_internal(module_name, attribute):
                yield f"{module_name}.{attribute}", getattr(module, attribute)


def describe_public() -> Iterator[str]:
    first_names: dict[int, str] = {}
    for name, value in exported(PUBLIC):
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


def describe_interfaces() -> Iterator[str]:
    first_names: dict[type, str] = {}
    for name, value in exported(INTERFACES):
        yield f"{name} exists"
        if is_refusal(value):
            continue
        if not inspect.isclass(value):
            if callable(value):
                yield from describe_function(name, value)
        elif first_names.setdefault(value, name) != name:
            yield f"{name} is {first_names[value]}"
        else:
            yield from describe_interface(name, value)
    # Programs depend on the bases that they can name, in except clauses and with isinstance.
    for cls, name in first_names.items():
        for base in cls.__mro__[1:]:
            if base in first_names:
                yield f"{name} is a {first_names[base]}"
            elif base.__module__ in ("builtins", "meshnode.errors") and base is not object:
                yield f"{name} is a {base.__name__}"


def describe_results() -> Iterator[str]:
    """Yields the members of objects whose classes have no public name, by the expression that returns them.

    If those classes change, change how they are found here. The baseline stays the same.
    """
    from meshnode import ray
    from meshnode.spark.sql import DataFrame, session

    classes = {
        "SparkSession.conf": session.RuntimeConfig,
        "DataFrame.na": DataFrame._na,
        "DataFrame.stat": DataFrame._stat,
        "ActorHandle.method": typing.get_type_hints(ray.ActorHandle.__getattr__)["return"],
    }
    for name, cls in classes.items():
        yield from describe_interface(name, cls)
    for kind, target in (("function", lambda: None), ("class", type("Actor", (), {}))):
        name, remote = f"ray.remote({kind})", ray.remote(target)
        for owner, value in ((name, remote), (f"{name}.options()", remote.options())):
            yield from describe_function(f"{owner}.remote", value.remote)
            yield from describe_function(f"{owner}.options", value.options)
        for option, example in RAY_OPTIONS.items():
            try:
                remote.options(**{option: example})
            except (ValueError, NotImplementedError):  # it applies only to the other kind, or is gone
                continue
            yield f"{name} has the option {option}"


def describe_package() -> set[str]:
    return {*describe_public(), *describe_interfaces(), *describe_results()}


def describe_plugin() -> Iterator[str]:
    """Yields the plugin's names and options, as Snakemake finds them. It needs Snakemake's interpreter."""
    from snakemake_interface_executor_plugins.registry import ExecutorPluginRegistry

    for name, _ in exported({"snakemake_executor_plugin_meshnode": "*"}):
        yield f"{name} exists"
    plugin = ExecutorPluginRegistry().get_plugin("meshnode")
    yield f"--executor {plugin.name} exists"
    for position, field in enumerate(dataclasses.fields(plugin.settings_cls)):
        option = plugin.get_cli_arg(field.name)
        default = "the virtual environment" if field.default == sys.prefix else repr(field.default)
        yield f"ExecutorSettings takes {field.name} at position {position}"
        yield f"{option} is a {field.type.__name__}"
        yield f"{option} defaults to {default}"


def read_baseline(name: str) -> list[str]:
    return (BASELINES / name).read_text().splitlines()


def released_modules() -> list[str]:
    return [line.removesuffix(IMPORTS) for line in read_baseline("python.txt") if line.endswith(IMPORTS)]


def list_modules() -> Iterator[str]:
    """Yields the modules that do not look private. Programs and stored pickles may name any of them."""
    yield from released_modules()  # those that have moved since are no longer files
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
        released = {line for line in read_baseline("python.txt") if not line.endswith(IMPORTS)}
        for name in ("Pool", "sql", "ray.get", "spark.sql.DataFrame.limit", "spark.sql.functions.sum"):
            self.assertIn(f"meshnode.{name} exists", released, "the baseline is incomplete")
        accepted = [line.removeprefix(ACCEPTED) for line in read_baseline("accepted.txt") if line.startswith(ACCEPTED)]
        # A new process, because a SparkSession of another test would have changed RDD.
        current = subprocess.check_output([sys.executable, "-B", __file__, "package"], text=True)
        self.assertEqual(incompatibilities(released, set(current.splitlines())), sorted(accepted))

    @unittest.skipUnless(SNAKEMAKE, "MESHNODE_TEST_SNAKEMAKE is not set")
    def test_plugin_is_compatible(self) -> None:
        released = set(read_baseline("snakemake.txt"))
        self.assertIn("--meshnode-files is a str", released, "the baseline is incomplete")
        environment = {**os.environ, "PYTHONPATH": str(ROOT / "python" / "snakemake_executor")}
        current = subprocess.check_output([SNAKEMAKE, "-B", __file__, "plugin"], env=environment, text=True)
        self.assertEqual(incompatibilities(released, set(current.splitlines())), [])

    def test_modules_can_be_imported(self) -> None:
        names = released_modules()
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
    if sys.argv[1:] == ["package"]:
        lines = describe_package() | {name + IMPORTS for name in list_modules()}
    elif sys.argv[1:] == ["plugin"]:
        lines = set(describe_plugin())
    else:
        sys.exit("usage: test_released.py package|plugin")
    print("\n".join(sorted(lines)))
