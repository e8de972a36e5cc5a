"""Runs tests as unittest does, but fails if one was skipped while MESHNODE_TEST_EVERYTHING is set.

A slow test may still be skipped, unless the variable that enables it is set. Its reason must name that.
"""

from __future__ import annotations

import os
import sys
import unittest

EVERYTHING = "MESHNODE_TEST_EVERYTHING"
LONG = "MESHNODE_TEST_LONG"


def main() -> int:
    result = unittest.main(module=None, exit=False).result
    if result.testsRun == 0 and not result.skipped and result.wasSuccessful():
        print("no test ran", file=sys.stderr)
        return 1
    missed = [(test, reason) for test, reason in result.skipped if LONG not in reason or os.environ.get(LONG)]
    if missed and os.environ.get(EVERYTHING):
        for test, reason in missed:
            print(f"NOT RUN, and {EVERYTHING} is set: {test}: {reason}", file=sys.stderr)
        return 1
    return 0 if result.wasSuccessful() else 1


if __name__ == "__main__":
    sys.exit(main())
