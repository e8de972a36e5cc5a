"""Tests how a program learns the variables with which it has started, on a system without /proc."""

import json
import os
import subprocess
import sys
import unittest

from meshnode._system import variables

PROGRAM = """
import json, os, runpy, sys
from unittest import mock
os.environ.update(ADDED="1", CHANGED="a")
del os.environ["REMOVED"]
initial = runpy.run_path(sys.argv[1])["initial"]
with mock.patch("builtins.open", side_effect=FileNotFoundError):
    print(json.dumps(initial()))
"""


class InitialVariablesTest(unittest.TestCase):
    def test_changes_are_not_among_them(self):
        given = {"FLAGS": "-a X=1 -b", "X": "1", "TWO": "a\nb\tc", "EMPTY": "", "CHANGED": "a b", "REMOVED": "c"}
        command = [sys.executable, "-c", PROGRAM, variables.__file__, "ADDED=1"]
        got = json.loads(subprocess.check_output(command, env={**os.environ, **given}))
        self.assertEqual({name: got.get(name) for name in given}, given)
        self.assertNotIn("ADDED", got)

    def test_octal_escapes(self):
        self.assertEqual(variables.parse_listing(r" A=a\012b B=c", {"A": "a\nb"}), {"A": "a\nb", "B": "c"})


if __name__ == "__main__":
    unittest.main()
