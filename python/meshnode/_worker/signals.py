"""Delivers the signals of terminate and interrupt inside a worker."""

from __future__ import annotations

import signal
import threading
import time

# Seconds between the wake-ups that follow a signal.
_WAKE_DELAYS = (0.01, 0.1, 1)


def prepare() -> None:
    """Makes SIGURG, which is ignored by default, interrupt blocking calls. Call it in the main thread."""
    if signal.getsignal(signal.SIGURG) == signal.SIG_DFL:
        signal.signal(signal.SIGURG, _ignore)


def deliver(number: int) -> None:
    """Sends a signal to the main thread, so that it interrupts a blocking call there.

    This thread tends to run just when the main thread has released the interpreter lock to block.
    A signal that arrives before the system call does not interrupt it, and Python would run the
    handler only when the call returns. A few later wake-ups prevent that.
    """
    main = threading.main_thread().ident or 0
    try:
        threading.Thread(target=_wake, args=(main,), name="meshnode-signal", daemon=True).start()
    except RuntimeError:
        pass  # the interpreter is exiting
    signal.pthread_kill(main, number)


def _wake(thread: int) -> None:
    for delay in _WAKE_DELAYS:
        time.sleep(delay)
        if signal.getsignal(signal.SIGURG) is _ignore:
            signal.pthread_kill(thread, signal.SIGURG)


def _ignore(number: int, frame: object) -> None:
    """Does nothing. Python runs all pending handlers when it runs this one."""
