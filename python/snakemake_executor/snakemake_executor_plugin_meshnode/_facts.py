"""Describes what decides a job's result, as text that the submitter and the worker can compare."""

import datetime
import dis
import enum
import functools
import numbers
import os
import re
import string
import sys
import sysconfig
import types
import uuid
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any

# A field of a shell command, such as {config[genome]}.
_FIELD = re.compile(r"(?<!\{)\{(([A-Za-z_]\w*)(?:\.\w+|\[[^\]]*\])*)")

# The arguments of a params function that the worker's slots and disk decide.
_WORKER_ARGUMENTS = {"threads", "resources"}

# A year among digits and separators, such as 2030-01-31T12:00.
_TIMESTAMP = re.compile(r"[\d :./_-]{0,20}20\d\d[\d :./_TZ+-]{0,30}")

# An import of a module that makes random text.
_CHANCE = re.compile(r"^\s*(import|from)\s.*\b(uuid|random|secrets|tempfile)\b|\burandom\(", re.MULTILINE)

_SCALARS = (bytes, numbers.Number, range, enum.Enum, datetime.date, datetime.time, datetime.timedelta, uuid.UUID)

_STANDARD_LIBRARY = sysconfig.get_path("stdlib") + os.sep


def is_library(path: str) -> bool:
    """Reports whether a file belongs to Python or to an installed package, and not to the workflow."""
    import snakemake

    is_installed = "/site-packages/" in path or "/dist-packages/" in path
    return is_installed or path.startswith(("<frozen ", _STANDARD_LIBRARY, snakemake.__path__[0] + os.sep))


def files(listed: Any) -> list[str]:
    """Returns the paths of a directive. Each machine has its own place for a copy of a remote file."""
    return [str(path.storage_object.print_query if path.is_storage else path) for path in listed]


def of_rule(rule: Any) -> dict[str, str]:
    """Describes a rule's command and the globals that it uses. Call it right after the Snakefile has run."""
    from snakemake.shell import shell

    facts = {
        "the command": describe([rule.shellcmd, rule.script, rule.notebook, rule.wrapper]),
        "the shell's prefix and suffix": describe([shell._process_prefix, shell._process_suffix]),
    }
    # of_job leaves out the results of some functions, so their globals are compared instead.
    derived = [_function(param) for param in rule.params if _arguments(param) & {"input", *_WORKER_ARGUMENTS}]
    seen: set[types.CodeType] = set()
    for function in (rule.run_func, *derived):
        facts.update((f"the value of {name}", describe(value)) for name, value in _globals(function, seen))
    return facts


def of_job(job: Any, has_inputs: bool = True) -> dict[str, str]:
    """Describes a job's directives. Without has_inputs, the files of its input are not on this machine."""
    facts = {
        "the naming of its files": describe([dict(f._get_names()) for f in (job.input, job.output, job.log)]),
        "the benchmark": describe(files([job.benchmark] if job.benchmark else [])),
        "the number of params": describe(len(job.params)),
        "the container": describe(job.container_img_url),
    }
    names = {start: name for name, (start, _) in job.params._get_names()}
    for index, value in _params(job, has_inputs):
        facts[f"params.{names[index]}" if index in names else f"params[{index}]"] = describe(value)
    return facts


def uses_chance(workflow: Any) -> bool:
    """Reports whether a Snakefile can make random text, such as the name of a temporary directory."""
    paths = filter(os.path.isfile, map(str, workflow.included))
    return any(_CHANCE.search(Path(path).read_text(errors="replace")) for path in paths)


def is_text(label: str, fact: str) -> bool:
    """Reports whether a fact is a param or a global that has text as its value."""
    return label.startswith(("params", "the value of")) and fact.startswith(("'", '"', "UUID("))


def outline(fact: str) -> str:
    """Returns what two draws of a random text have in common. A text that lacks a file's content has another."""
    return re.sub(r"[\w-]", "x", fact)


def public_params(job: Any, has_inputs: bool, variables: Iterable[str]) -> dict[int, Any]:
    """Returns by index the params that every member may read: numbers and times, unless a variable has them.

    These differ in each process if they come from the clock or from chance. Other text may be a credential.
    """
    secret = {value.strip().lstrip("0") for value in variables}
    public = {index: value for index, value in _params(job, has_inputs) if _is_number_or_time(value)}
    return {index: value for index, value in public.items() if str(value).strip().lstrip("0") not in secret}


def _is_number_or_time(value: Any) -> bool:
    """Subclasses do not count, because the worker may be unable to load them."""
    if type(value) is str:
        return _TIMESTAMP.fullmatch(value) is not None
    if type(value) is datetime.datetime:
        return value.tzinfo is None or type(value.tzinfo) is datetime.timezone
    return type(value) in (int, float, datetime.date)


def _params(job: Any, has_inputs: bool) -> Iterator[tuple[int, Any]]:
    """Yields the index and the value of each of the params that the submitter decides."""
    unknown = _WORKER_ARGUMENTS if has_inputs else {"input", *_WORKER_ARGUMENTS}
    for index, (declared, value) in enumerate(zip(job.rule.params, job.params)):
        if not _arguments(declared) & unknown:
            yield index, value


def _function(param: Any) -> Any:
    return getattr(param, "callable", None) if isinstance(param, str) else param


def _arguments(param: Any) -> set[str]:
    from snakemake.common import get_function_params

    function = _function(param)
    return set(get_function_params(function)) if callable(function) else set()


def code_objects(code: types.CodeType) -> Iterator[types.CodeType]:
    """Yields the code of a function, and that of the functions and comprehensions inside it."""
    yield code
    for constant in code.co_consts:
        if isinstance(constant, types.CodeType):
            yield from code_objects(constant)


def _globals(function: Any, seen: set[types.CodeType]) -> Iterator[tuple[str, Any]]:
    """Yields the globals that a function of the workflow uses, itself or through others."""
    while isinstance(function, functools.partial):
        function = function.func
    function = getattr(function, "__wrapped__", function)
    if not isinstance(function, types.FunctionType) or function.__code__ in seen:
        return
    if is_library(function.__code__.co_filename):
        return
    seen.add(function.__code__)
    if function.__defaults__:
        yield f"the defaults of {function.__name__}", function.__defaults__
    for code in code_objects(function.__code__):
        for name, value in _named(code, function.__globals__, set(function.__code__.co_varnames)):
            if callable(value):
                yield from _globals(value, seen)
            else:
                yield name, value


def _named(code: types.CodeType, scope: dict[str, Any], local_names: set[str]) -> Iterator[tuple[str, Any]]:
    loaded = {i.argval for i in dis.get_instructions(code) if i.opname == "LOAD_GLOBAL"}
    for name in sorted(loaded & scope.keys()):
        value = scope[name]
        if not isinstance(value, types.ModuleType):
            yield name, value
        elif not is_library(getattr(value, "__file__", None) or _STANDARD_LIBRARY):
            yield from ((f"{name}.{each}", vars(value)[each]) for each in code.co_names if each in vars(value))
    texts = [constant for constant in code.co_consts if isinstance(constant, str)]
    for field, name in (match for text in texts for match in _FIELD.findall(text)):
        if name in local_names or name == "workflow":  # the worker has its own cores and directories
            continue
        try:
            value, _ = string.Formatter().get_field(field, (), scope)
        except (LookupError, AttributeError, TypeError):  # the text was no template, or the command will fail
            continue
        yield field, value


def describe(value: Any) -> str:
    """Returns text that is equal for equal data in two processes. Of other objects it gives only the type."""
    return _describe(value, (), set())


def _describe(value: Any, outer: tuple[int, ...], records: set[int]) -> str:
    """outer identifies the containers around value, and records the objects that are described already."""
    if isinstance(value, (str, os.PathLike)):
        return repr(str(os.fspath(value)))
    if value is None or isinstance(value, _SCALARS):
        return repr(value)
    if id(value) in outer or id(value) in records:
        return "..."
    inner = functools.partial(_describe, outer=(*outer, id(value)), records=records)
    if isinstance(value, dict):
        return "{" + ", ".join(f"{inner(key)}: {inner(item)}" for key, item in value.items()) + "}"
    if isinstance(value, (list, tuple, type({}.keys()), type({}.values()))):
        return "[" + ", ".join(map(inner, value)) + "]"
    if isinstance(value, (set, frozenset)):
        return "{" + ", ".join(sorted(map(inner, value))) + "}"
    package = type(value).__module__.partition(".")[0]
    if package == "pandas" and hasattr(value, "to_csv"):
        return inner(value.to_csv())
    if package in ("pandas", "numpy") and hasattr(value, "tolist"):
        return inner(value.tolist())
    if package == "polars" and hasattr(value, "rows"):
        return inner(value.rows())
    if _is_record(value):
        records.add(id(value))
        return type(value).__name__ + inner(vars(value))
    return f"<{type(value).__name__}>"


def _is_record(value: Any) -> bool:
    """Reports whether an object's attributes are the workflow's data."""
    from snakemake.workflow import Workflow

    if not hasattr(value, "__dict__") or isinstance(value, (type, types.ModuleType, Workflow)):
        return False
    module = type(value).__module__
    if isinstance(value, types.SimpleNamespace) or module == Workflow.__module__:  # in which Snakefiles run
        return True
    return not is_library(getattr(sys.modules.get(module), "__file__", None) or _STANDARD_LIBRARY)
