"""Leaves a durable actor and an unfinished job on a node ("write"), or checks that they continue ("read").

Release 38942461 wrote them, and the current package reads them.
"""

from __future__ import annotations

import os
import sys
from pathlib import Path

import meshnode
import meshnode.ray as ray


@ray.remote
class Ledger:
    def __init__(self) -> None:
        self.entries: list[str] = []

    def add(self, entry: str) -> list[str]:
        self.entries.append(entry)
        return self.entries


def train(name: str) -> str:
    checkpoint = Path(os.environ["MESHNODE_CHECKPOINT"])
    if checkpoint.exists():
        return f"{name} resumed at {checkpoint.read_text()}"
    checkpoint.with_suffix(".tmp").write_text("epoch 7")
    checkpoint.with_suffix(".tmp").replace(checkpoint)
    os.system("meshnode-hold 2>/dev/null")
    return f"{name} started again"


def write() -> None:
    ledger = Ledger.options(name="ledger", lifetime="detached").remote()
    ray.get([ledger.add.remote("one"), ledger.add.remote("two")], timeout=120)
    meshnode.submit(train, ["model"], name="train", checkpoint=True)


def read() -> None:
    entries = ray.get(ray.get_actor("ledger").add.remote("three"), timeout=120)
    assert entries == ["one", "two", "three"], entries
    results = list(meshnode.attach("train").results(timeout=120))
    assert results == ["model resumed at epoch 7"], results


if __name__ == "__main__":
    if sys.argv[1] == "write":
        write()
    else:
        read()
