"""Which changes to a module's arrays and tables get a warning."""

import mmap
import unittest
from unittest import mock

import numpy
import pandas

from meshnode._pickling import edits


def table():
    days = pandas.date_range("2020-01-01", periods=3)
    return pandas.DataFrame({"n": [1.0, 2, 3], "day": days, "text": list("abc"), "kind": pandas.Categorical([1, 2, 1])})


class TestEdits(unittest.TestCase):
    def warns(self, value, statement):
        with mock.patch.object(edits, "_watched", {}), mock.patch.object(edits, "report_once") as report:
            edits.watch("model", "X", value, None)
            exec(statement, {"X": value})
            edits.check()
        return report.called

    def test_changes(self):
        for value, statement in [
            (numpy.zeros(4), "X[3] = 1"),
            (numpy.zeros((2000, 1000))[:, :-1], "X += 1"),
            (table(), "X.loc[1, 'n'] = 9"),
            (table(), "X.loc[1, 'text'] = 'z'"),
            (table(), "X.loc[1, 'kind'] = 1"),
            (table(), "X['new'] = 0"),
        ]:
            with self.subTest(statement):
                self.assertTrue(self.warns(value, statement))

    def test_reading_is_no_change(self):
        self.assertFalse(self.warns(table(), "X.loc[0], X.values, X[X.n > 1], X.groupby('text').size()"))

    def test_shared_memory_is_not_read(self):
        array = numpy.ndarray(4, buffer=mmap.mmap(-1, 32))
        for value in array, pandas.DataFrame(array, copy=False):
            array[:] = 0
            before = edits._digest(value)
            array[:] = 1
            self.assertEqual(edits._digest(value), before)
