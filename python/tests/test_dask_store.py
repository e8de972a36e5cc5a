"""A Dask worker's store of results."""

from __future__ import annotations

import os
import tempfile
import threading
import unittest
import weakref
from typing import Any

import numpy

from meshnode._graph.store import Store

MIB = 1 << 20


class TestStore(unittest.TestCase):
    def setUp(self) -> None:
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.directory = directory.name
        self.store = Store(MIB, self.directory)

    def load(self, number: int) -> Any:
        loader = self.store.loader(number)
        assert loader is not None
        return loader()

    def test_spilled_results_leave_memory_and_come_back(self) -> None:
        descriptors = len(os.listdir("/dev/fd"))
        references = []
        for number in range(4):
            array = numpy.full(MIB, number)
            references.append(weakref.ref(array))
            self.store.add(number, {"array": array, "text": "x" * (number * MIB)}, array.nbytes)
            del array
            self.store.make_room()
        self.assertEqual([reference() is None for reference in references], [True] * 4)
        for number in range(4):
            split = self.store.encoded(number)
            assert split is not None
            for value in (split.load(), self.load(number)):
                self.assertEqual((value["array"].sum(), len(value["text"])), (number * MIB, number * MIB))
                self.assertTrue(value["array"].flags.writeable)
        self.store.drop(range(4))
        self.assertIsNone(self.store.loader(0))
        self.assertEqual(len(os.listdir("/dev/fd")), descriptors)

    def test_a_value_that_cannot_be_pickled_stays(self) -> None:
        lock = threading.Lock()
        self.store.add(1, lock, 2 * MIB)
        self.store.make_room()
        self.assertIs(self.load(1), lock)

    def test_a_failed_spill_says_where(self) -> None:
        store = Store(MIB, os.path.join(self.directory, "missing"))
        store.add(1, bytes(MIB), MIB)
        with self.assertRaisesRegex(OSError, "cannot spill results to .*missing"):
            store.make_room()
