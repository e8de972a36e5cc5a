"""The paths that the package names to a node. MESHNODE_BIN names the binary."""

from __future__ import annotations

import os
import sys
import tempfile
import unittest
from pathlib import Path
from unittest import mock

import machines

from meshnode._client import api
from meshnode._files import local_files
from meshnode.errors import MeshError


@unittest.skipUnless(machines.BINARY, "MESHNODE_BIN is not set")
class TestLocalFiles(unittest.TestCase):
    def test_the_node_reads_what_the_program_means(self) -> None:
        with tempfile.TemporaryDirectory() as name, machines.mesh(Path(name)) as home, api.at(str(home / ".meshnode")):
            root = home / "data"
            (root / "far" / "inner").mkdir(parents=True)
            (root / "link").symlink_to("far/inner")
            (root / "f").write_text("near")
            (root / "far" / "f").write_text("far")
            self.check_names(root)
            self.check_other_mounts(root)

    def stored(self, path: str) -> bytes:
        return b"".join(api.read(f"/v1/files/{local_files.add(path, 10**12)}"))

    def check_names(self, root: Path) -> None:
        self.assertEqual(self.stored(f"{root}/link/../f"), b"far")
        with tempfile.TemporaryFile() as removed:
            removed.write(b"removed")
            removed.seek(0)
            self.assertEqual(self.stored(f"/dev/fd/{removed.fileno()}"), b"removed")
        if sys.platform == "linux":
            self.assertEqual(self.stored("/proc/sys/kernel/ostype"), b"Linux\n")
            self.assertEqual(local_files.size_of("/proc/sys/kernel/ostype", os.stat("/proc/sys/kernel/ostype")), 6)
        with local_files.readable([str(root)]) as paths:
            self.assertEqual(paths, {str(root): str(root)})

    def check_other_mounts(self, root: Path) -> None:
        with mock.patch.object(local_files, "_identity", return_value="0:0"):
            with local_files.readable([str(root)]) as paths:
                self.assertNotEqual(paths[str(root)], str(root))
                self.assertEqual(self.stored(paths[str(root)] + "/far/f"), b"far")
            with self.assertRaisesRegex(MeshError, "does not see"):
                local_files.destination(f"{root}/new")
