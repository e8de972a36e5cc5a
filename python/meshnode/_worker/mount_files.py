"""Saves the files that tasks have left open or mapped in writable mounts, before their results are sent.

The node does not know when a task ends, unless its result is the reply to a call. If a save fails, the node kills this
worker and names the file, so errors are ignored here.
"""

from __future__ import annotations

import contextlib
import fcntl
import os
from collections.abc import Iterable

_MS_SYNC = 4  # on Linux, the only system with mounts


class MountFiles:
    """The files of this process in the mounts at some targets."""

    def __init__(self, targets: Iterable[str]) -> None:
        self._devices = {os.stat(target).st_dev for target in targets}

    def save(self) -> None:
        self._save_mapped()
        for name in os.listdir("/proc/self/fd"):
            with contextlib.suppress(OSError):  # such as for the descriptor of that listing
                self._save_open(int(name))

    def _save_open(self, descriptor: int) -> None:
        is_writable = fcntl.fcntl(descriptor, fcntl.F_GETFL) & os.O_ACCMODE != os.O_RDONLY
        if is_writable and os.fstat(descriptor).st_dev in self._devices:
            os.fsync(descriptor)

    def _save_mapped(self) -> None:
        # A line begins with the range, the permissions, the offset and the device:
        #   7f3a5c000000-7f3a5c001000 rw-s 00000000 00:2f 1234   /out/array
        with open("/proc/self/maps", "rb") as maps:
            shared = [line.split() for line in maps if b" rw-s " in line]
        for addresses, _, _, device, *_ in shared:
            major, minor = (int(number, 16) for number in device.split(b":"))
            if os.makedev(major, minor) in self._devices:
                start, end = (int(address, 16) for address in addresses.split(b"-"))
                _msync(start, end - start)


def _msync(address: int, length: int) -> None:
    import ctypes  # which some builds of Python lack

    ctypes.CDLL(None).msync(ctypes.c_void_p(address), ctypes.c_size_t(length), _MS_SYNC)
