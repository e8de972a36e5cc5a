"""Prints the output of workers and this package's own messages."""

from __future__ import annotations

import codecs
import io
import sys

_lost: set[str] = set()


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
        if name not in _lost:
            _lost.add(name)
            if name == "stdout":
                report(f"the output of workers is lost, because writing to standard output failed: {e}")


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
