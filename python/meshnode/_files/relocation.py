"""Makes a copy of a Python installation work at another path, as conda-pack does.

A file set has no symbolic links, so an installation comes with a manifest. Its first line is the path
to replace in the files, if any. Each further pair of lines is a link's target and its name.
"""

from __future__ import annotations

import mmap
import os
import re
import sys
from collections.abc import Iterable

from .contents import File, is_inside

MANIFEST = ".meshnode-links"

# conda builds its packages under a path of this length, and pads the one that replaces it with zeros.
_PLACEHOLDER = 255


def relocate(root: str, files: Iterable[File], final: str) -> None:
    """Creates the links of the installation in root, and prepares its files for the path final."""
    with open(os.path.join(root, MANIFEST), "rb") as manifest:
        old, *lines = manifest.read().split(b"\n")
    for file in files if old else ():
        if file.size and file.path != MANIFEST:
            _rewrite(os.path.join(root, file.path), old, os.fsencode(final))
    for target, name in zip(map(os.fsdecode, lines[::2]), map(os.fsdecode, lines[1::2])):
        if not is_inside(name) or not is_inside(os.path.normpath(os.path.join(os.path.dirname(name), target))):
            raise ValueError(f"the link {name!r} leads out of the cache")
        os.makedirs(os.path.dirname(path := os.path.join(root, name)), exist_ok=True)
        if not os.path.lexists(path):
            os.symlink(target, path)


def _rewrite(path: str, old: bytes, new: bytes) -> None:
    prefix = re.compile(re.escape(old) + rb"(?![\w.-])")

    def in_string(match: re.Match[bytes]) -> bytes:
        text, padded = prefix.sub(lambda _: new, match[1]), len(match[2]) > _PLACEHOLDER - len(old)
        return text.ljust(len(match[0]), b"\0") if padded and len(text) < len(match[0]) else match[0]

    with open(path, "r+b") as file:
        with mmap.mmap(file.fileno(), 0) as mapped:
            if mapped.find(old) < 0:
                return
        if b"\0" not in (data := file.read()):
            data = prefix.sub(lambda _: new, data)
        elif sys.platform != "darwin":  # which would reject the program's signature
            data = re.sub(b"(" + prefix.pattern + rb"[^\0]*)(\0+)", in_string, data)
        file.seek(0)
        file.write(data)
        file.truncate()
