"""Keeps the bytecode of a node's packages in a directory that tasks can write, because the packages are read-only.

The node puts this file into every environment, so it must import nothing from this package, and must run on
any Python 3. It runs at each start of the interpreter, so it uses only modules that are already loaded.
"""

import _imp
import os
import sys

# The modification time of the files in the node's cache; see disk.SharedTime in Go.
_SHARED_TIME = 946684800
_BY_TIME = bytes(4)


def install() -> None:
    """Makes imports use the directory for those files whose submitter has sent no valid bytecode."""
    if sys.hexversion < 0x03070000 or "MESHNODE_DIR" not in os.environ:
        return
    loader = sys.modules["_frozen_importlib_external"].SourceFileLoader  # that of importlib.machinery
    if hasattr(loader, "meshnode_bytecode"):
        return
    loader.meshnode_bytecode = os.path.join(os.environ["MESHNODE_DIR"], "envs", "bytecode")
    read, write = loader.get_data, loader.set_data

    def place(self: object, path: str) -> str:
        """Returns where a module's bytecode is kept. The name depends on the content, since the time cannot."""
        source = vars(self)["path"]
        try:
            if os.stat(source).st_mtime != _SHARED_TIME:
                return path
            digest = _imp.source_hash(0, read(self, source)).hex()
        except OSError:
            return path
        return os.path.join(loader.meshnode_bytecode, digest + "-" + os.path.basename(path))

    def get_data(self: object, path: str) -> object:
        if not _is_bytecode(path):
            return read(self, path)
        try:
            data = read(self, path)
            if data[4:8] != _BY_TIME or int.from_bytes(data[8:12], "little") == _SHARED_TIME:
                return data
        except OSError:
            pass
        return read(self, place(self, path))

    def set_data(self: object, path: str, data: bytes, **options: int) -> None:
        write(self, place(self, path) if _is_bytecode(path) else path, data, **options)

    loader.get_data, loader.set_data = get_data, set_data


def _is_bytecode(path: object) -> bool:
    return isinstance(path, str) and path.endswith(".pyc")
