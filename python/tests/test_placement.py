"""The keywords that say what each worker needs from its node."""

from __future__ import annotations

import os
import tempfile
import unittest
from pathlib import Path
from typing import Any
from unittest import mock

import joblib
import machines
from test_pool import PoolTest

import meshnode
import meshnode.joblib
from meshnode._client import placement


class TestKeywords(unittest.TestCase):
    def test_valid(self) -> None:
        cases: list[tuple[dict[str, Any], dict[str, Any]]] = [
            ({}, {}),
            ({"gpus": 0}, {}),
            ({"cpus": 4.0, "memory": 1 << 20}, {"cores": 4, "memory": 1 << 20}),
            ({"memory": "8GiB"}, {"memory": 8 << 30}),
            ({"memory": "1.5 g"}, {"memory": 3 << 29}),
            ({"memory": "10MB"}, {"memory": 10**7}),
            ({"memory": 2e9}, {"memory": 2 * 10**9}),
            ({"require": "ssd", "nodes": ("a", "b", "a")}, {"labels": ["ssd"], "nodes": ["a", "b"]}),
            ({"gpus": 2}, {"milli_gpus": 2000}),
            ({"gpus": 0.29}, {"milli_gpus": 290}),
            ({"gpus": 1 / 6}, {"milli_gpus": 166}),
            ({"gpu_memory": "2048K"}, {"gpu_memory": 2 << 20}),
            ({"resources": {"b": 2, "a": 1}}, {"resources": [{"name": "a", "n": 1}, {"name": "b", "n": 2}]}),
        ]
        for keywords, expected in cases:
            with self.subTest(keywords):
                self.assertEqual(placement.check(**keywords), expected)

    def test_invalid(self) -> None:
        cases: dict[str, list[Any]] = {
            "cpus": [0, 0.5, 1.5, True, "2", 5000, float("nan")],
            "memory": [0, -1, 8, "512", "8 gallons", "", "1e9", [1], float("inf")],
            "require": ["", [1], {"zone": "a"}, 7],
            "nodes": [[], "x" * 300],
            "gpus": [1.5, -1, 0.0001, "1", float("nan")],
            "resources": [["license"], {"license": 0}, {"": 1}],
        }
        for keyword, values in cases.items():
            for value in values:
                keywords: dict[str, Any] = {keyword: value}
                with self.subTest(keywords), self.assertRaisesRegex((TypeError, ValueError), f"^{keyword}.* must"):
                    meshnode.Pool(**keywords)


class TestSessions(PoolTest):
    def test_every_interface_reserves(self) -> None:
        keywords: dict[str, Any] = {"cpus": 2, "gpus": 0.5, "nodes": "standin"}
        before = len(self.node.sessions)
        meshnode.Pool(require="ssd", **keywords).terminate()
        meshnode.Executor(require="ssd", **keywords).shutdown()
        process = meshnode.Process(require="ssd", **keywords)
        process.start()
        process.join()
        with joblib.parallel_config("meshnode", labels="ssd", **keywords):
            joblib.Parallel(2)([joblib.delayed(int)()])
        sent = [session.options["reserve"] for session in self.node.sessions[before:] if session.options]
        self.assertEqual(sent, [{"cores": 2, "labels": ["ssd"], "milli_gpus": 500, "nodes": ["standin"]}] * 4)

    def test_every_interface_names_secrets(self) -> None:
        before = len(self.node.sessions)
        meshnode.Pool(secrets=["TOKEN"]).terminate()
        meshnode.Executor(secrets="TOKEN").shutdown()
        process = meshnode.Process(secrets=["TOKEN"])
        process.start()
        process.join()
        with joblib.parallel_config("meshnode", secrets=["TOKEN"]):
            joblib.Parallel(2)([joblib.delayed(int)()])
        sent = [session.options["secrets"] for session in self.node.sessions[before:] if session.options]
        self.assertEqual(sent, [["TOKEN"]] * 4)
        values: Any = {"TOKEN": "hunter2"}
        with self.assertRaises(TypeError) as raised:
            meshnode.Pool(secrets=values)
        self.assertNotIn("hunter2", str(raised.exception))

    def test_workers_keep_their_devices_and_use_their_slots(self) -> None:
        program = mock.patch.dict(os.environ, CUDA_VISIBLE_DEVICES="0,1", MKL_NUM_THREADS="2")
        with program, mock.patch.dict(self.node.environment, CUDA_VISIBLE_DEVICES="1"):
            with meshnode.Pool(1, cpus=3, gpus=1) as pool:
                names = ["CUDA_VISIBLE_DEVICES", "OMP_NUM_THREADS", "MKL_NUM_THREADS"]
                self.assertEqual(pool.map(os.getenv, names), ["1", "3", "2"])


@unittest.skipUnless(machines.BINARY, "MESHNODE_BIN is not set")
class TestMesh(unittest.TestCase):
    def test_nodes_honor_the_keywords(self) -> None:
        with tempfile.TemporaryDirectory() as root, machines.mesh(Path(root)) as laptop:
            with mock.patch.dict(os.environ, MESHNODE_DIR=str(laptop / ".meshnode")):
                with meshnode.Executor(cpus=machines.SLOTS, memory="64MiB", nodes="box2") as executor:
                    self.assertEqual(executor.workers, 1)
                    self.assertEqual(set(executor.map(os.getenv, ["MESHNODE_NODE"] * 8)), {"box2"})
                self.assertRaisesRegex(meshnode.MeshError, "license", meshnode.Pool, resources={"license": 1})
                self.assertRaisesRegex(meshnode.MeshError, "ssd", meshnode.Process(require="ssd").start)


if __name__ == "__main__":
    unittest.main()
