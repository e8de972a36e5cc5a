"""Brings the log records of workers to the handlers that the program had when it created them.

A worker's loggers get the program's levels, and a stand-in for each of its handlers. So as after a fork,
logging.basicConfig does nothing in a worker whose program has called it.
"""

from __future__ import annotations

import contextlib
import os
import pickle
import sys
from typing import TYPE_CHECKING, Any, NamedTuple

from .._wire.link import Link, LinkClosedError

if TYPE_CHECKING:
    import logging

# The program computes these fields of a record itself.
_LOCAL_FIELDS = ("args", "exc_info", "relativeCreated")

_BASIC = (type(None), bool, int, float, str)


class _Handler(NamedTuple):
    number: int
    level: int
    destination: tuple[str, str]


class _Logger(NamedTuple):
    name: str
    level: int
    propagate: bool
    disabled: bool
    handlers: list[_Handler]


class Configuration(NamedTuple):
    """The state of the program's logging module."""

    loggers: list[_Logger]
    level_names: dict[int, str]
    disabled_level: int
    captures_warnings: bool


_LEVEL_NAMES = {0: "NOTSET", 10: "DEBUG", 20: "INFO", 30: "WARNING", 40: "ERROR", 50: "CRITICAL"}
_DEFAULT = Configuration([_Logger("", 30, True, False, [])], _LEVEL_NAMES, 0, False)


class Handlers:
    """The program's side. configuration is None if the program has not configured logging."""

    def __init__(self) -> None:
        self._handlers: list[logging.Handler] = []
        self.configuration: Configuration | None = None
        module: Any = sys.modules.get("logging")
        if not hasattr(module, "captureWarnings"):
            return
        named = sorted(module.root.manager.loggerDict.copy().items())
        loggers = [module.root, *(logger for _, logger in named if isinstance(logger, module.Logger))]
        described = [self._describe(logger) for logger in loggers]
        changed = [logger for logger in described if logger[1:] != (module.NOTSET, True, False, [])]
        captures = module._warnings_showwarning is not None
        configuration = Configuration(changed, dict(module._levelToName), module.root.manager.disable, captures)
        if configuration != _DEFAULT:
            self.configuration = configuration

    def _describe(self, logger: Any) -> _Logger:
        handlers = []
        for handler in list(logger.handlers):
            handlers.append(_Handler(len(self._handlers), handler.level, _destination(handler)))
            self._handlers.append(handler)
        name = "" if logger is logger.root else logger.name
        return _Logger(name, logger.level, bool(logger.propagate), bool(logger.disabled), handlers)

    def handle(self, link: Link, number: int, fields: dict[str, Any], pickles: dict[str, bytes]) -> None:
        """Passes a worker's record to a handler. fields has a string in place of each value in pickles."""
        import logging

        for name, data in pickles.items():
            with contextlib.suppress(Exception):  # only the worker has its class
                fields[name] = pickle.loads(data)
        record = logging.makeLogRecord(fields)
        if logging.getLogger(record.name).filter(record):
            self._handlers[number].handle(record)


def _destination(handler: Any) -> tuple[str, str]:
    """Returns a value that is equal for the handlers that one statement creates in two processes."""
    if hasattr(handler, "meshnode_destination"):
        destination: tuple[str, str] = handler.meshnode_destination
        return destination
    return type(handler).__name__, os.path.basename(getattr(handler, "baseFilename", ""))


def forward(module: Any, configuration: Configuration, link: Link, title: str) -> None:
    """Configures a worker's logging module. title is the worker's name as a process."""

    class StandIn(module.Handler):  # type: ignore[misc]
        def __init__(self, logger: logging.Logger, original: _Handler) -> None:
            super().__init__(original.level)
            self._logger, self._number = logger, original.number
            self.meshnode_destination = original.destination

        def emit(self, record: logging.LogRecord) -> None:
            # A module that adds a handler when it is imported has added it here too.
            own = (handler for handler in self._logger.handlers if not isinstance(handler, StandIn))
            if self.meshnode_destination in map(_destination, own):
                return
            try:
                message = _encode(record, self.formatter or module.Formatter(), title)
            except Exception:
                self.handleError(record)
                return
            with contextlib.suppress(OSError, LinkClosedError):  # the program has exited
                link.post("log", self._number, *message)

    for level, name in configuration.level_names.items():
        module.addLevelName(level, name)
    for described in configuration.loggers:
        logger = module.getLogger(described.name)
        logger.setLevel(described.level)
        logger.propagate, logger.disabled = described.propagate, described.disabled
        for handler in described.handlers:
            is_null = handler.destination[0] == "NullHandler"
            logger.addHandler(module.NullHandler() if is_null else StandIn(logger, handler))
    module.disable(configuration.disabled_level)
    module.captureWarnings(configuration.captures_warnings)


def _encode(
    record: logging.LogRecord, formatter: logging.Formatter, title: str
) -> tuple[dict[str, Any], dict[str, bytes]]:
    """Returns the arguments of Handlers.handle. Like a QueueHandler, it formats the arguments and the exception."""
    fields = {name: value for name, value in vars(record).items() if name not in _LOCAL_FIELDS}
    if record.args or type(record.msg) is not dict:  # a structured logger passes a dict to its formatter
        fields["msg"] = record.getMessage()
    if record.exc_info and not record.exc_text:
        fields["exc_text"] = formatter.formatException(record.exc_info)
    if record.processName == "MainProcess":  # multiprocessing has not been imported
        fields["processName"] = title
    pickles = {}
    for name, value in fields.items():
        if type(value) not in _BASIC:
            fields[name] = str(value)
            with contextlib.suppress(Exception):
                pickles[name] = pickle.dumps(value)
    return fields, pickles
