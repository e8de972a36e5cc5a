"""The settings of libraries that silently change results. A new worker gets them, as a forked process would."""

from __future__ import annotations

import contextlib
import importlib
import sys
from typing import Any, Callable, NamedTuple


class _Setting(NamedTuple):
    read: Callable[[Any], Any]  # returns plain data, or None if the module has its default
    write: Callable[[Any, Any], object]


_DECIMAL_FIELDS = ("prec", "rounding", "Emin", "Emax", "capitals", "clamp")
_DECIMAL_DEFAULT = (28, "ROUND_HALF_EVEN", -999999, 999999, 1, 0), ["DivisionByZero", "InvalidOperation", "Overflow"]
_NUMPY_DEFAULT = {"divide": "warn", "over": "warn", "under": "ignore", "invalid": "warn"}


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


_SETTINGS = {
    "decimal": _Setting(_read_decimal, _write_decimal),
    "numpy": _Setting(_read_numpy, lambda numpy, modes: numpy.seterr(**modes)),
    "mpmath": _Setting(
        lambda mpmath: _unless(53, mpmath.mp.prec), lambda mpmath, bits: setattr(mpmath.mp, "prec", bits)
    ),
    "torch": _Setting(
        lambda torch: _unless("float32", str(torch.get_default_dtype()).removeprefix("torch.")),
        lambda torch, name: torch.set_default_dtype(getattr(torch, name)),
    ),
}


def read() -> dict[str, Any]:
    """Returns the settings that this thread has changed, by module."""
    changed = {}
    for name, setting in _SETTINGS.items():
        with contextlib.suppress(AttributeError):  # it is not imported, or is another module of that name
            if (state := setting.read(sys.modules.get(name))) is not None:
                changed[name] = state
    return changed


def write(changed: dict[str, Any]) -> None:
    for name, state in changed.items():
        with contextlib.suppress(ImportError):  # a task that needs the module fails by itself
            _SETTINGS[name].write(importlib.import_module(name), state)
