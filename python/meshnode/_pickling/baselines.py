"""Finds changes inside a value, in the quickest way that its type allows."""

from __future__ import annotations

import marshal
from typing import Any, Callable

from .._system import search_time
from . import constants, fingerprints, outlines

# Returns True only if a value is unchanged. False proves nothing.
_Shortcut = Callable[[], bool]


class Baseline:
    """A value as workers have it. take returns the fingerprint of a value, and mark is that of this state.

    Its owner replaces a baseline once the value has changed. A shortcut only ever proves that nothing
    has, so the answer is always the one that the fingerprint would give.
    """

    def __init__(self, name: str, value: Any, mark: bytes, take: Callable[[Any], bytes | None]) -> None:
        self.value, self.mark = value, mark
        self._take = take
        self._subject = None  # of a search that is worth timing
        if fingerprints.is_costly(mark):
            advice = f'if it no longer changes in place, call meshnode.constant("{name}")'
            self._subject = search_time.Subject(name, advice)
        self._comparisons = 0  # by fingerprint
        self._shortcut: _Shortcut | None = None
        self._is_settled = False  # whether it was found unchanged after it was declared constant

    def has_changed(self) -> bool:
        """Compares the value. One that is declared constant is compared once more, for changes before that."""
        is_constant = constants.includes(self.value)
        if is_constant and self._is_settled:
            return False
        changed = search_time.timed(self._subject, self._differs) if self._subject else self._differs()
        self._is_settled = is_constant and not changed
        return changed

    def _differs(self) -> bool:
        if self._shortcut is not None and self._shortcut():
            return False
        self._comparisons += 1
        # A value that changes for every call would never use a shortcut, so the second comparison creates it.
        # It precedes the fingerprint, which then proves that it describes the unchanged value.
        shortcut = self._new_shortcut() if self._shortcut or self._comparisons == 2 else None
        if self._take(self.value) != self.mark:
            return True
        self._shortcut = shortcut
        return False

    def _new_shortcut(self) -> _Shortcut | None:
        value = self.value
        if self._subject is not None:
            outline = outlines.of(value)
            return outline.is_intact if outline else None
        plain = _marshaled(value) if fingerprints.is_basic(self.mark) else None
        return (lambda: _marshaled(value) == plain) if plain else None


def _marshaled(value: Any) -> bytes | None:
    """Returns the whole of a small value of the basic types. Later formats depend on reference counts."""
    try:
        return marshal.dumps(value, 2)
    except ValueError:
        return None
