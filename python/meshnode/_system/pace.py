"""Limits the time that a rapid series of calls spends searching for changes to the program.

A skipped search can let a call run with earlier contents. So a small search is never skipped, whatever the
clock says, and a large one only after many have found nothing. Each skip is followed by a search, at the
latest when the pool, the notebook's cell or the program ends. If that finds a change, a warning names it.
"""

from __future__ import annotations

import atexit
import contextlib
import os
import time
from typing import Callable

from .output import first_few, report_once, shell

# Returns the names of the things that have changed.
Search = Callable[[], list[str]]

# Work is measured in bytes to compare. Each object or file that Python code looks at adds ITEM.
ITEM, SMALL_WORK = 256, 64 << 10

# Searches that find nothing get this many seconds at once, and then this share of the time.
_BURST_SECONDS, _SHARE = 0.5, 0.05

# The most seconds of waiting that count for one search, so that a suspended process does not skip the next ones.
_MAX_WAIT = 0.25

# The last search of each pace, if it was skipped.
_skipped: dict[Pace, Search] = {}


class Pace:
    """Schedules one kind of search.

    remedy ends the warning about a late change. It is empty if the search warns by itself, and None if
    a skipped search need not be repeated.
    """

    def __init__(self, remedy: str | None, burst: float = _BURST_SECONDS) -> None:
        self._remedy, self._burst = remedy, burst
        self._repaid = 0.0  # when the share will have made up for past searches
        self._cell: int | None = None  # of the last large search

    def run(self, search: Search, work: float) -> list[str]:
        """Returns what a search finds, or nothing if it is skipped."""
        if work <= SMALL_WORK:
            return self._conclude(search(), _skipped.pop(self, None) is not None)
        start, previous, self._cell = time.monotonic(), self._cell, cell()
        if self._repaid - start > self._burst / _SHARE and self._cell == previous:
            if self._remedy is not None:
                if not _skipped:
                    _settle_after_cells()
                _skipped[self] = search
            return []
        used = time.thread_time()
        is_late, found = _skipped.pop(self, None) is not None, search()
        cost = min(time.monotonic() - start, time.thread_time() - used + _MAX_WAIT)
        self._repaid = max(self._repaid, start) + cost / _SHARE
        return self._conclude(found, is_late)

    def settle(self) -> None:
        """Runs the last search if it was skipped, and warns of what it finds."""
        if search := _skipped.pop(self, None):
            self._conclude(search(), True)

    def _conclude(self, found: list[str], is_late: bool) -> list[str]:
        if found:
            self._repaid = 0.0  # a program that has made one change is likely to make more
        if found and is_late:
            text = f"warning: recent calls may have missed a change to {first_few(found)}"
            report_once(
                ("late", cell(), *found), f"{text}, since there is too much to compare for every call: {self._remedy}"
            )
        return found


@atexit.register
def settle(*event: object) -> None:
    """Settles every pace. IPython passes an event."""
    for pace in list(_skipped):
        pace.settle()


def cell() -> int | None:
    """Returns the number of the cell that IPython is running, or None in any other program."""
    return getattr(shell(), "execution_count", None)


def _settle_after_cells() -> None:
    if events := getattr(shell(), "events", None):
        with contextlib.suppress(ValueError):  # it is not registered yet
            events.unregister("post_run_cell", settle)
        events.register("post_run_cell", settle)


os.register_at_fork(after_in_child=_skipped.clear)
