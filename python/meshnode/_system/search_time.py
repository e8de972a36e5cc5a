"""Tells the user once what makes the search for changes slow.

Every call searches, whatever that costs. The clock decides only whether the hint is printed.
"""

from __future__ import annotations

import math
import time
from collections.abc import Callable
from typing import NamedTuple

from .output import report_once

# The processor time of all searches at which the hint is printed.
HINT_SECONDS = 1.0


class Subject(NamedTuple):
    """Something that is searched, and the advice that avoids the search."""

    name: str
    advice: str


class _Account:
    """The time spent on each subject since it last changed. Threads may lose an update, which only moves the hint."""

    def __init__(self) -> None:
        self._seconds: dict[Subject, float] = {}
        self._total = 0.0

    def add(self, subject: Subject, seconds: float) -> None:
        self._seconds[subject] = self._seconds.get(subject, 0) + seconds
        self._total += seconds
        if self._total > HINT_SECONDS:
            self._total = -math.inf
            spent = self._seconds.copy()
            slowest = max(spent, key=spent.__getitem__, default=subject)
            text = f"hint: calls have spent over {HINT_SECONDS:g} s looking for changes, mostly in {slowest.name}"
            report_once("slow search", f"{text}: {slowest.advice}")

    def clear(self, subject: Subject) -> None:
        self._total -= self._seconds.pop(subject, 0)


_account = _Account()


def timed(subject: Subject, has_changed: Callable[[], bool]) -> bool:
    """Returns the result of a search. What changes needs its searches, so they do not count."""
    start = time.thread_time()
    if has_changed():
        _account.clear(subject)
        return True
    _account.add(subject, time.thread_time() - start)
    return False
