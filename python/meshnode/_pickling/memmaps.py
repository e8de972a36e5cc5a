"""Sends a writable numpy.memmap by reference, so that a task's writes reach the file.

A task that receives one runs on the caller's machine.
"""

from __future__ import annotations

import mmap
import os
import pickle
import sys
from typing import Any


def reduce(packer: Any, obj: Any) -> Any:
    """Returns a reduce value for an array that is backed by a writable file, or NotImplemented."""
    numpy = sys.modules.get("numpy")
    if numpy is None or not isinstance(obj, numpy.ndarray):
        return NotImplemented
    root = obj
    while getattr(root, "base", None) is not None and not isinstance(root.base, mmap.mmap):
        root = root.base
    is_mapped = isinstance(root, numpy.memmap) and root.base is not None
    if not is_mapped or root.mode not in ("r+", "w+") or not obj.size:
        return NotImplemented  # a copy behaves the same
    if root.filename is None or not os.path.isfile(root.filename):
        raise pickle.PicklingError("cannot share a writable memmap whose file has no name")
    packer.here = True
    offset = root.offset + obj.ctypes.data - root.ctypes.data
    layout = obj.shape, obj.dtype, offset, obj.strides
    return _open, (os.fspath(root.filename), isinstance(obj, numpy.memmap), layout, obj.flags.writeable)


def _open(path: str, is_memmap: bool, layout: Any, writable: bool) -> Any:
    numpy: Any = __import__("numpy")
    shape, dtype, offset, strides = layout
    whole = numpy.memmap(path, "u1", "r+")
    array = numpy.ndarray.__new__(numpy.memmap if is_memmap else numpy.ndarray, shape, dtype, whole, offset, strides)
    if is_memmap:
        array._mmap, array.filename, array.offset, array.mode = whole._mmap, whole.filename, offset, whole.mode
    array.flags.writeable = writable
    return array
