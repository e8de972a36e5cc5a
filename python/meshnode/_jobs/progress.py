"""Shows a job's progress while a program waits for it."""

from __future__ import annotations

import html
import shutil
import sys
import time
from typing import Any

from .._system.output import is_terminal, report, shell, show

# A wait that is shorter shows nothing.
_DELAY_SECONDS = 0.5
_REFRESH_SECONDS = 0.2

# Without a display, the reason that nothing runs is printed after this long.
_WARN_SECONDS = 10


class Progress:
    """A line on a terminal, or a bar in a notebook. Elsewhere it only says why a job is stalled."""

    def __init__(self, name: str, total: int, unit: str = "items") -> None:
        self._unit = unit
        self._name = name
        self._total = total
        self._terminal = is_terminal()
        self._display = _notebook_display()
        self._handle: Any = None
        self._due = time.monotonic() + _DELAY_SECONDS
        self._first: tuple[float, int] | None = None  # when the count first rose, and to what
        self._state = 0, 0, ""
        self._stalled = float("inf")
        self._warned = self._drawn = False

    def update(self, done: int, failed: int, waiting: str) -> None:
        now, self._state = time.monotonic(), (done, failed, waiting)
        if now < self._due:
            return
        self._due = now + _REFRESH_SECONDS
        if self._first is None and done:
            self._first = now, done
        self._stalled = min(self._stalled, now) if waiting else float("inf")
        if self._display is not None:
            self._publish()
        elif self._terminal:
            show("stderr", f"\x1b[K{self._text()[: shutil.get_terminal_size().columns - 1]}\r")
            self._drawn = True
        elif now > self._stalled + _WARN_SECONDS and not self._warned:
            self._warned = True
            report(f"job {self._name!r} is waiting: {waiting}")

    def hide(self) -> None:
        """Erases the terminal's line, so that the program can print."""
        if self._drawn:
            self._drawn = False
            show("stderr", "\x1b[K")

    def close(self) -> None:
        self.hide()
        if self._handle is not None:
            self._publish()

    def _text(self) -> str:
        done, failed, waiting = self._state
        parts = [f"{self._name}: {done:,} of {self._total:,} {self._unit}"]
        if failed:
            parts.append(f"{failed:,} failed")
        if waiting and done < self._total:
            parts.append("waiting: " + "".join(c if c.isprintable() else " " for c in waiting))
        elif self._first is not None and self._first[1] < done < self._total:
            left = round((time.monotonic() - self._first[0]) / (done - self._first[1]) * (self._total - done))
            parts.append(f"{left // 3600}:{left // 60 % 60:02}:{left % 60:02} left")
        return ", ".join(parts)

    def _publish(self) -> None:
        text = self._text()
        bar = f'<progress value="{self._state[0]}" max="{self._total}"></progress> {html.escape(text)}'
        bundle = {"text/plain": text, "text/html": bar}
        if self._handle is None:
            self._handle = self._display(bundle, raw=True, display_id=True)
        else:
            self._handle.update(bundle, raw=True)


def _notebook_display() -> Any:
    """Returns IPython's display function if this is a notebook's kernel, and otherwise None."""
    return sys.modules["IPython"].display.display if hasattr(shell(), "kernel") else None
