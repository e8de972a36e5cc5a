"""The settings of libraries that silently change results. A new worker gets them, as a forked process would."""

from __future__ import annotations

import builtins
import contextlib
import functools
import importlib
import pickle
import sys
from typing import Any, Callable, NamedTuple

from .._packages.modules import is_own
from .._system.machine import node_name
from .._system.output import report


class _Setting(NamedTuple):
    read: Callable[[Any], Any]  # returns plain data, or None if the module has its default
    write: Callable[[Any, Any], object]
    waits: bool = False  # until a task imports the module, which would slow the start of every worker


_DECIMAL_FIELDS = ("prec", "rounding", "Emin", "Emax", "capitals", "clamp")
_DECIMAL_DEFAULT = (28, "ROUND_HALF_EVEN", -999999, 999999, 1, 0), ["DivisionByZero", "InvalidOperation", "Overflow"]
_NUMPY_DEFAULT = {"divide": "warn", "over": "warn", "under": "ignore", "invalid": "warn"}
_CSV_FIELDS = ("delimiter", "doublequote", "escapechar", "lineterminator", "quotechar", "quoting", "skipinitialspace")
_CSV_DEFAULT: tuple[int, dict[str, Any]] = 128 << 10, {}
_LOCALE_CATEGORIES = ("LC_COLLATE", "LC_MONETARY", "LC_NUMERIC", "LC_TIME")


def _unless(default: Any, value: Any) -> Any:
    return None if value == default else value


def _read_decimal(decimal: Any) -> Any:
    context = decimal.getcontext()
    traps = sorted(signal.__name__ for signal, is_set in context.traps.items() if is_set)
    return _unless(_DECIMAL_DEFAULT, (tuple(getattr(context, field) for field in _DECIMAL_FIELDS), traps))


def _write_decimal(decimal: Any, state: Any) -> None:
    values, traps = state
    signals = [getattr(decimal, name) for name in traps]
    decimal.setcontext(decimal.Context(**dict(zip(_DECIMAL_FIELDS, values)), traps=signals))


def _read_numpy(numpy: Any) -> Any:
    # The other modes need a callback, which is not sent.
    modes = {error: "warn" if mode in ("call", "log") else mode for error, mode in numpy.geterr().items()}
    return _unless(_NUMPY_DEFAULT, modes)


def _read_printing(numpy: Any) -> Any:
    return {name: value for name, value in numpy.get_printoptions().items() if type(value) in (bool, int, str)}


def _write_printing(numpy: Any, printing: dict[str, Any]) -> None:
    known = numpy.get_printoptions()
    numpy.set_printoptions(**{name: value for name, value in printing.items() if known.get(name, value) != value})


def _read_sys(module: Any) -> Any:
    digits = module.get_int_max_str_digits() if hasattr(module, "get_int_max_str_digits") else None
    return module.getrecursionlimit(), digits


def _write_sys(module: Any, state: Any) -> None:
    depth, digits = state
    module.setrecursionlimit(depth)
    if digits is not None and hasattr(module, "set_int_max_str_digits"):
        module.set_int_max_str_digits(digits)


def _read_umask(os: Any) -> Any:
    """Asks Linux, because os.umask would change the mask of other threads for a moment."""
    with contextlib.suppress(OSError), open("/proc/self/status", "rb") as lines:
        return next((int(line.split()[1], 8) for line in lines if line.startswith(b"Umask:")), None)
    return None


def _read_stack_size(threading: Any) -> Any:
    size = threading.stack_size()  # which also resets it
    threading.stack_size(size)
    return _unless(0, size)


def _read_csv(csv: Any) -> Any:
    dialects = {}
    for name in set(csv.list_dialects()) - {"excel", "excel-tab", "unix"}:
        dialects[name] = {field: getattr(csv.get_dialect(name), field) for field in _CSV_FIELDS}
    return _unless(_CSV_DEFAULT, (csv.field_size_limit(), dialects))


def _write_csv(csv: Any, state: Any) -> None:
    limit, dialects = state
    csv.field_size_limit(limit)
    for name, fields in dialects.items():
        csv.register_dialect(name, **fields)


def _read_locale(locale: Any) -> Any:
    chosen = {category: locale.setlocale(getattr(locale, category)) for category in _LOCALE_CATEGORIES}
    return {category: name for category, name in chosen.items() if name != "C"} or None


def _write_locale(locale: Any, chosen: dict[str, str]) -> None:
    for category, name in chosen.items():
        locale.setlocale(getattr(locale, category), name)


class _Category(type):
    """Stands for a library's class of warnings in a filter, so that the worker need not import the library."""

    def __subclasscheck__(cls, other: type) -> bool:
        return any((base.__module__, base.__qualname__) == (cls.__module__, cls.__name__) for base in other.__mro__)


def _read_warnings(warnings: Any) -> Any:
    return [(*rule[:2], (rule[2].__module__, rule[2].__qualname__), *rule[3:]) for rule in warnings.filters]


def _write_warnings(warnings: Any, rules: Any) -> None:
    warnings.resetwarnings()
    for action, message, (home, name), module, line in rules:
        category = getattr(builtins, name, None) if home == "builtins" else None
        category = category or _Category(name, (Warning,), {"__module__": home})
        warnings.filters.append((action, message, category, module, line))


def _read_matplotlib(matplotlib: Any) -> Any:
    """Returns a pickle, since loading some values imports the library. The backend needs this machine's display."""
    defaults, changed = dict.copy(matplotlib.rcParamsDefault), {}
    for name, value in dict.items(matplotlib.rcParams):  # its own methods would choose a backend
        if name not in ("backend", "backend_fallback", "interactive") and repr(value) != repr(defaults.get(name)):
            changed[name] = value
    return pickle.dumps(changed) if changed else None


def _register_backend(joblib: Any, state: Any) -> None:
    def create(*args: Any, **options: Any) -> Any:  # most workers never need the module
        return importlib.import_module("meshnode.joblib").MeshBackend(*args, **options)

    joblib.register_parallel_backend("meshnode", create)


# Each name starts with that of a module.
_SETTINGS = {
    "sys": _Setting(_read_sys, _write_sys),
    "os": _Setting(_read_umask, lambda os, mask: os.umask(mask)),
    "threading": _Setting(_read_stack_size, lambda threading, size: threading.stack_size(size)),
    "warnings": _Setting(_read_warnings, _write_warnings),
    "locale": _Setting(_read_locale, _write_locale),
    "csv": _Setting(_read_csv, _write_csv),
    "socket": _Setting(lambda socket: socket.getdefaulttimeout(), lambda socket, wait: socket.setdefaulttimeout(wait)),
    "calendar": _Setting(lambda cal: _unless(0, cal.firstweekday()), lambda cal, day: cal.setfirstweekday(day)),
    "decimal": _Setting(_read_decimal, _write_decimal),
    "numpy": _Setting(_read_numpy, lambda numpy, modes: numpy.seterr(**modes)),
    "numpy.set_printoptions": _Setting(_read_printing, _write_printing, waits=True),
    "matplotlib": _Setting(_read_matplotlib, lambda module, data: module.rcParams.update(pickle.loads(data)), True),
    "joblib": _Setting(lambda joblib: "meshnode" in joblib.parallel.BACKENDS or None, _register_backend, waits=True),
    "mpmath": _Setting(
        lambda mpmath: _unless(53, mpmath.mp.prec), lambda mpmath, bits: setattr(mpmath.mp, "prec", bits)
    ),
    "torch": _Setting(
        lambda torch: _unless("float32", str(torch.get_default_dtype()).removeprefix("torch.")),
        lambda torch, name: torch.set_default_dtype(getattr(torch, name)),
    ),
}


def read() -> dict[str, Any]:
    """Returns the settings that this thread has, by name. It leaves out most defaults."""
    changed = {}
    for name, setting in _SETTINGS.items():
        module = sys.modules.get(name.partition(".")[0])
        if module is None:
            continue
        try:
            state = setting.read(module)
        except AttributeError:  # it is another module of that name
            continue
        except Exception as e:
            if not is_own(module):
                report(f"warning: workers do not get the program's settings of {name} ({e}): use an initializer")
            continue
        if state is not None:
            changed[name] = state
    return changed


def write(changed: dict[str, Any], after_import: Callable[[str, Callable[[Any], None]], None]) -> None:
    """Applies settings. after_import calls a function with a module once it is imported, which it may never be."""
    for name, state in changed.items():
        module = name.partition(".")[0]
        if _SETTINGS[name].waits:
            after_import(module, functools.partial(_write_one, name, state))
            continue
        with contextlib.suppress(ImportError):  # a task that needs the module fails by itself
            _write_one(name, state, importlib.import_module(module))


def _write_one(name: str, state: Any, module: Any) -> None:
    try:
        _SETTINGS[name].write(module, state)
    except Exception as e:  # for example, this machine lacks the locale, or has another version of the library
        text = f"warning: workers on {node_name()} do not get the program's settings of {name} ({e})"
        report(f"{text}: results that depend on them may differ")
