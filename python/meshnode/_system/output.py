"""Prints the output of workers and this package's own messages."""

from __future__ import annotations

import codecs
import io
import os
import sys
from collections.abc import Hashable, Sequence
from typing import Any

_reported: set[Hashable] = set()


def show(name: str, text: str) -> None:
    """Prints to "stdout" or "stderr". If the stream fails, the text is dropped and the session continues."""
    stream = getattr(sys, name)
    if stream is None:
        return
    try:
        try:
            stream.write(text)
        except UnicodeEncodeError as e:  # the stream's encoding lacks some of the characters
            stream.write(text.encode(e.encoding, "backslashreplace").decode(e.encoding))
        stream.flush()
    except (OSError, ValueError) as e:  # a full disk, a broken pipe or a closed file
        if name == "stdout":
            report_once("stdout", f"the output of workers is lost, because writing to standard output failed: {e}")


class Relay:
    """Prints the bytes that one worker wrote to one of its standard streams."""

    def __init__(self, name: str) -> None:
        self._name = name
        self._decoder = codecs.getincrementaldecoder("utf-8")("replace")  # a write may split a character

    def write(self, data: bytes) -> None:
        stream = getattr(sys, self._name)
        if type(stream) is io.TextIOWrapper and stream.encoding.lower() in ("utf-8", "utf8"):
            try:
                stream.flush()
                stream.buffer.write(data)  # keeps binary output intact
                stream.buffer.flush()
                return
            except (OSError, ValueError):
                pass  # show reports it
        show(self._name, self._decoder.decode(data))


def report(text: str) -> None:
    """Prints a warning or progress message to standard error."""
    show("stderr", f"meshnode: {text}\n")


def report_once(subject: Hashable, text: str) -> None:
    """Is like report, but prints only the first message of this process about a subject."""
    if subject not in _reported:
        _reported.add(subject)
        report(text)


def first_few(names: Sequence[str], most: int = 5, separator: str = ", ") -> str:
    """Lists names for a message, and counts those beyond the first most."""
    return separator.join(names[:most]) + (f" and {len(names) - most} more" if len(names) > most else "")


def is_terminal() -> bool:
    """Reports whether standard error is a terminal on which a line can be rewritten."""
    try:
        return sys.stderr.isatty() and os.environ.get("TERM") != "dumb"
    except (AttributeError, ValueError):  # it is missing or closed
        return False


def shell() -> Any:
    """Returns the IPython shell in which this program runs, or None."""
    return getattr(sys.modules.get("IPython"), "get_ipython", lambda: None)()
