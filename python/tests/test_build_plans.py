"""A job's environment is built for the platform of the workers that can take the job."""

from __future__ import annotations

import contextlib
import io
import itertools
import os
import tempfile
import unittest
from pathlib import Path
from typing import Any
from unittest import mock

from fake_packages import build_wheel, install
from packaging.markers import Marker

from meshnode import MeshError
from meshnode._caller import builds, conda_builds, worker_platforms
from meshnode._packages import distributions, markers, wheel_tags
from meshnode._packages.interpreters import VERSION

MAC = wheel_tags.current()._replace(system="macOS", release=(14, 0), arch="arm64")
FOR_MAC, FOR_AMD, FOR_ARM = (
    f"py3-none-{platform}" for platform in ("macosx_11_0_arm64", "manylinux_2_28_x86_64", "manylinux_2_28_aarch64")
)


def peer(name: str, arch: str, libc: str = "glibc-2.36", pythons: str = VERSION, **fields: Any) -> dict[str, Any]:
    return {
        "name": name,
        "id": name,
        "self": False,
        "state": "alive",
        "kinds": ["exec"],
        "slots": 2,
        "memory": 1 << 30,
        "platform": ["os=darwin" if libc.startswith("macOS") else "os=linux", f"arch={arch}"],
        "capabilities": [f"meshnode/libc={libc}", f"meshnode/pythons={pythons}"],
        **fields,
    }


class TestFromMac(unittest.TestCase):
    def setUp(self) -> None:
        stack = contextlib.ExitStack()
        self.addCleanup(stack.close)
        self.home = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        self.site = self.home / "site"
        (self.home / "uv.toml").write_text("offline = true\nno-index = true\nfind-links = ['.']\n")
        variables = {"XDG_CACHE_HOME": f"{self.home}/cache", "UV_CONFIG_FILE": f"{self.home}/uv.toml"}
        stack.enter_context(mock.patch.dict(os.environ, variables, UV_PYTHON_DOWNLOADS="never"))
        stack.enter_context(mock.patch.object(wheel_tags, "current", lambda: MAC))
        stack.enter_context(mock.patch.object(conda_builds, "program", lambda: None))
        self.printed = stack.enter_context(contextlib.redirect_stderr(io.StringIO()))
        install(self.site, "core", tag=FOR_MAC)
        for version in ("1.0", "2.0"):
            build_wheel(self.home, "core", version, tag=FOR_AMD)

    def plan(self, *peers: dict[str, Any], **require: Any) -> builds.Build:
        installed = distributions.read_all([str(self.site)])
        needs = builds.Needs(installed, None, lambda: distributions.read_requirements(f"{self.home}/locked.txt"))
        return builds.plan(needs, worker_platforms.among(list(peers), require))

    def test_which_workers_get_a_build(self) -> None:
        mac, server = peer("mac", "arm64", "macOS-14.5"), peer("server", "amd64", gpus=[{"memory": 8}])
        cases: list[tuple[dict[str, Any], dict[str, Any], list[str]]] = [
            (mac, {}, []),
            (mac, {"milli_gpus": 1000}, ["server"]),
            (mac, {"labels": ["os=linux"]}, ["server"]),
            (mac, {"nodes": ["server"]}, ["server"]),
            ({**mac, "state": "away"}, {}, ["server"]),
            ({**mac, "kinds": ["wasm"]}, {}, ["server"]),
            (peer("no wheel", "arm64", slots=64), {}, ["server"]),
            (peer("too old", "amd64", "glibc-2.17"), {}, ["server"]),
            (peer("older", "amd64", "glibc-2.31"), {}, ["older", "server"]),
            (peer("earlier release", "amd64", capabilities=[]), {}, ["earlier release", "server"]),
        ]
        for other, require, names in cases:
            with self.subTest(other=other, require=require):
                build = self.plan(other, server, **require)
                self.assertEqual(([worker.name for worker in build.workers], build.problems), (names, []))
                self.assertEqual(list(map(str, build.packages.values())), ["core 1.0"] if names else [])

    def test_dependencies_are_those_of_the_target(self) -> None:
        install(self.site, "app", requires=["cocoa; sys_platform == 'darwin'", "driver; sys_platform == 'linux'"])
        install(self.site, "cocoa", tag=FOR_MAC, requires=["metal", "core"])
        for name in ("metal", "meshnode"):
            install(self.site, name, tag=FOR_MAC)
        for version in ("5.0", "6.0"):
            build_wheel(self.home, "driver", version, tag=FOR_AMD)
        (self.home / "locked.txt").write_text("-e .\ncore==1.0\ndriver==5.0 \\\n  --hash=sha256:0\n  # via app\n")
        build = self.plan(peer("server", "amd64"))
        self.assertEqual(sorted(map(str, build.packages.values())), ["core 1.0", "driver 5.0"])
        self.assertEqual((build.dropped, build.problems), ({"cocoa", "metal"}, []))

    def test_all_that_is_missing_is_named(self) -> None:
        install(self.site, "private", tag=FOR_MAC, metadata={"direct_url.json": "{}"})
        build_wheel(self.home, "private", tag=FOR_ARM)  # a stranger's
        named = "(?s)incomplete for board .*aarch64 glibc 2.36.*core 1.0: .*private 1.0: .*not installed from a package"
        self.plan(peer("board", "arm64")).check()  # its Python may have both
        self.assertRegex(self.printed.getvalue(), named)
        with self.assertRaisesRegex(MeshError, f"{named}.*Python {VERSION}: .*add a worker"):
            self.plan(peer("board", "arm64", pythons="")).check()


class TestMarkers(unittest.TestCase):
    def test_they_agree_with_packaging(self) -> None:
        mac = {"sys_platform": "darwin", "platform_system": "Darwin", "platform_machine": "arm64", "os_name": "posix"}
        clauses = ["sys_platform == 'darwin'", '"Darwin" != platform_system', "platform_machine in 'arm64 aarch64'"]
        clauses += ["'arm' not in platform_machine", "os_name=='nt'", "python_version ~= '3.9'"]
        for three in itertools.product(clauses, repeat=3):
            for marker in ("{} or {} and {}".format(*three), "({} or {}) and {}".format(*three)):
                self.assertEqual(markers.applies(f"a>1 ; {marker}", MAC), Marker(marker).evaluate(mac), marker)


if __name__ == "__main__":
    unittest.main()
