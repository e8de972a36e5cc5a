"""Whole reads of a file, with and without preadv."""

from __future__ import annotations

import os
import tempfile
import unittest
from unittest import mock

from meshnode._system import streams


class TestScratchFile(unittest.TestCase):
    @mock.patch.object(streams, "_MAX_READ", 3)
    def test_reads_take_several_system_calls(self) -> None:
        file = streams.ScratchFile(tempfile.gettempdir())
        file.append(b"before")
        extent = file.append(b"0123456789")
        # With preadv, a read must not go through a copy.
        for absent in ("pread", "preadv") if hasattr(os, "preadv") else ("preadv",):
            with self.subTest(absent=absent), mock.patch.dict(vars(os)):
                vars(os).pop(absent, None)
                self.assertEqual(file.read(extent), b"0123456789")
                with self.assertRaisesRegex(EOFError, "truncated at byte 16 of 17"):
                    file.read((6, 11))
