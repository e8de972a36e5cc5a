"""A job's environment is built for the platform of the workers that can take the job."""

from __future__ import annotations

import contextlib
import io
import itertools
import json
import os
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path
from typing import Any
from unittest import mock

from fake_packages import build_wheel, install
from packaging.markers import Marker

from meshnode import MeshError
from meshnode._caller import builds, conda_builds, indexes, uv_builds, uv_command, worker_platforms
from meshnode._client import connection
from meshnode._jobs import command_submit, environment, program
from meshnode._packages import distributions, markers, package_source, wheel_tags
from meshnode._packages.interpreters import VERSION

MAC = wheel_tags.current()._replace(system="macOS", release=(14, 0), arch="arm64")
FOR_MAC, FOR_AMD, FOR_ARM = (
    f"py3-none-{platform}" for platform in ("macosx_11_0_arm64", "manylinux_2_28_x86_64", "manylinux_2_28_aarch64")
)

# Stands for "uv python install" of uv 0.7, which refuses later options such as --no-bin.
OLDEST_UV = """#!/bin/sh
while [ $# -gt 1 ]; do
    case $1 in
    python | install | --quiet) ;;
    --color) shift ;;
    --install-dir) directory=$2 && shift ;;
    *) echo "error: unexpected argument '$1' found" >&2 && exit 2 ;;
    esac
    shift
done
echo "links=$UV_PYTHON_INSTALL_BIN" >"$directory/$1"
"""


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


def members(*peers: dict[str, Any]) -> list[dict[str, Any]]:
    """Returns the node's answer for some peers, which may name their obstacle."""
    return [{"peer": one, "obstacle": one.get("obstacle", "")} for one in peers]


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
        return builds.plan(builds.Needs(installed, None), worker_platforms.among(members(*peers), require))

    def test_which_workers_get_a_build(self) -> None:
        mac, server = peer("mac", "arm64", "macOS-14.5"), peer("server", "amd64")
        cases: list[tuple[dict[str, Any], dict[str, Any], list[str]]] = [
            (mac, {}, []),
            ({**mac, "obstacle": "busy"}, {}, []),
            ({**mac, "obstacle": "unable"}, {"milli_gpus": 1000}, ["server"]),
            ({**mac, "obstacle": "region"}, {}, ["server"]),
            ({**mac, "obstacle": "offline", "state": "away"}, {}, ["server"]),
            (peer("no wheel", "arm64", slots=64), {}, ["server"]),
            (peer("too old", "amd64", "glibc-2.17"), {}, ["server"]),
            (peer("older", "amd64", "glibc-2.31"), {}, ["older", "server"]),
            (peer("new member", "amd64", capabilities=[]), {}, ["new member", "server"]),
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
        build = self.plan(peer("server", "amd64"))
        self.assertEqual(sorted(map(str, build.packages.values())), ["core 1.0", "driver 6.0"])
        self.assertEqual((build.dropped, build.problems), ({"cocoa", "metal"}, []))

    def test_all_that_is_missing_is_named(self) -> None:
        install(self.site, "private", tag=FOR_MAC, metadata={"direct_url.json": "{}"})
        build_wheel(self.home, "private", tag=FOR_ARM)  # a stranger's
        named = "(?s)incomplete for board .*aarch64 glibc 2.36.*core 1.0: .*private 1.0: .*not installed from a package"
        self.plan(peer("board", "arm64")).check()  # its Python may have both
        self.assertRegex(self.printed.getvalue(), named)
        with self.assertRaisesRegex(MeshError, f"{named}.*Python {VERSION}: .*add a worker"):
            self.plan(peer("board", "arm64", pythons="")).check()

    def test_only_a_dependency_of_this_platform_without_a_build_is_dropped(self) -> None:
        lines = ["core; sys_platform == 'darwin'", "cocoa; sys_platform == 'darwin'", "ffi; os_name == 'nt'"]
        install(self.site, "app", requires=lines)
        for name in ("cocoa", "ffi"):
            install(self.site, name, tag=FOR_MAC)
        build = self.plan(peer("server", "amd64"))
        build.warn()
        self.assertEqual((list(build.packages), build.dropped), (["core"], {"cocoa"}))
        self.assertRegex(self.printed.getvalue(), r"(?s)not sent.*\(cocoa\).*\n  ffi 1.0: ")

    def test_no_other_version_replaces_a_dropped_package(self) -> None:
        for dropped, problem in ({"core": "1.0", "absent": "1.0"}, ""), ({"core": "2.0"}, "it has core 1.0"):
            command = [sys.executable, "-c", command_submit._probe([], dropped, None), "own"]
            answer = json.loads(subprocess.check_output(command, cwd=self.site))
            self.assertEqual(answer["problem"].partition(":")[0], problem)

    def test_a_python_job_runs_only_its_builds(self) -> None:
        workers = worker_platforms.among(members(peer("server", "amd64")), {})
        with contextlib.ExitStack() as stack:
            stack.enter_context(mock.patch.object(sys, "path", [*sys.path, str(self.site)]))
            stack.enter_context(mock.patch("meshnode._packages.modules.sites", return_value=[str(self.site)]))
            stack.enter_context(mock.patch.object(worker_platforms, "capable", return_value=workers))
            stack.enter_context(mock.patch("meshnode._jobs.archives.store_interpreter", return_value=None))
            stack.enter_context(mock.patch("meshnode._caller.worker_file.worker_file", return_value=os.devnull))
            stack.enter_context(mock.patch("meshnode._jobs.archives.Archiver")).return_value.store_all = lambda _: {}
            shipped = program.ship_plain(
                0, "entry", str(self.home), env=package_source.CALLER, packages=["core"], variables={}, require={}
            )
            captured = environment.capture(["core"], package_source.Source(), self.plan(peer("server", "amd64")))
        assert shipped is not None
        self.assertEqual(shipped.restrict({"labels": ["big"]}), {"labels": ["arch=amd64", "big", "os=linux"]})
        os.environ["MESHNODE_DIR"] = str(self.home)
        with self.assertRaisesRegex(SystemExit, "its own core"):
            environment.Provider(captured, sys.exit, str(self.home))._ask(
                "package_warning", "core", "2.0", "its own core"
            )

    def test_an_interpreter_alone_excludes_no_worker(self) -> None:
        install(self.site, "core")
        self.plan(peer("bare", "amd64", pythons="")).check()
        self.assertIn(f"Python {VERSION}: ", self.printed.getvalue())
        with mock.patch.object(builds, "interpreter", return_value="python"):
            build = self.plan(peer("bare", "amd64", pythons=""))
        self.assertEqual((build.interpreter, build.required_labels()), ("python", ()))

    def test_a_worker_that_may_run_the_job_prevents_a_refusal(self) -> None:
        unreported = {"state": "away", "kinds": None, "memory": 0, "obstacle": "unknown"}
        others = [
            peer("asleep", "arm64", "macOS-14.5", **unreported),
            peer("never seen", "", platform=None, capabilities=None, **unreported),
            peer("wrapper", "arm64", pythons="unknown"),
            peer("alpine", "arm64", "musl", f"3.8+{VERSION}"),
        ]
        for number, other in enumerate(others):
            with self.subTest(other["name"]):
                self.plan(peer(f"board{number}", "arm64", pythons=""), other, memory=1).check()
                self.assertEqual(self.printed.getvalue().count("is incomplete"), number + 1)

    def test_starting_members_and_other_regions_count(self) -> None:
        server, mac = peer("server", "amd64"), peer("mac", "arm64", "macOS-14.5")
        starting = {**mac, "kinds": None, "obstacle": "unknown"}
        near, both = ({"members": members(*peers), "silent": []} for peers in ([server], [server, mac]))
        cases: list[tuple[list[Any], bool]] = [
            ([{"members": members(server, starting)}, both], True),
            ([near, both], True),
            ([near, {**near, "silent": ["far"]}], False),
        ]
        for answers, ready in cases:
            with mock.patch.object(connection, "ask", side_effect=answers):
                self.assertEqual([w.ready for w in worker_platforms.capable({}) if w.is_like_this_machine()], [ready])

    def test_an_index_of_pip_alone_stops_the_uv_in_path(self) -> None:
        (self.home / "pip.conf").write_text("[global]\nextra-index-url =\n  http://127.0.0.1:1/simple\n")
        os.environ["PIP_CONFIG_FILE"] = f"{self.home}/pip.conf"
        self.assertFalse(indexes.only_pip_knows("core"))
        (self.home / "uv.toml").write_text("offline = true\n")
        with mock.patch.multiple(uv_command, own_program=lambda: None, program=lambda: "uv"):
            self.assertIn("core 1.0: pip has an index", self.plan(peer("server", "amd64")).explain())

    def test_a_rebuilt_wheel_gets_another_download(self) -> None:
        for text in ("first", "second"):
            build_wheel(self.home, "core", tag=FOR_AMD, files={"core.py": text})
            self.assertEqual(
                Path(self.plan(peer("server", "amd64")).packages["core"].root, "core.py").read_text(), text
            )

    def test_another_index_gets_another_download(self) -> None:
        self.assertEqual(self.plan(peer("server", "amd64")).problems, [])
        (self.home / "uv.toml").write_text("offline = true\nno-index = true\n")
        self.assertIn("core 1.0", self.plan(peer("server", "amd64")).explain())

    def test_an_edited_package_is_not_replaced(self) -> None:
        with next(self.site.glob("core*/RECORD")).open("a") as record:
            record.write("\nempty.py,sha256=47DEQpj8HBSa-_TImW-5JCeuQeRkm5NMpJWZG3hSuFU,0\n")
        (self.site / "empty.py").write_text("")
        self.assertEqual(self.plan(peer("server", "amd64")).problems, [])
        (self.site / "empty.py").write_text("patched = True")
        self.assertIn("your changes to empty.py", self.plan(peer("server", "amd64")).explain())

    def test_the_oldest_supported_uv_installs_a_python(self) -> None:
        uv = self.home / "uv"
        uv.write_text(OLDEST_UV)
        uv.chmod(0o755)
        (worker,) = worker_platforms.among(members(peer("server", "amd64")), {})
        with mock.patch.object(uv_command, "program", lambda: str(uv)):
            uv_builds.install_python(worker.platform, str(self.home), "")
        self.assertEqual((self.home / f"cpython-{VERSION}-linux-x86_64-gnu").read_text(), "links=0\n")

    def test_only_other_machines_and_sandboxes_are_apart(self) -> None:
        loopback, lan = "/ip4/127.0.0.1/tcp/1", "/ip4/192.0.2.1/tcp/1"
        for fields, want in (
            ({"addrs": [loopback]}, False),
            ({"addrs": [loopback, lan]}, True),
            ({"addrs": [lan], "self": True}, False),
            ({"addrs": [loopback], "self": True, "sandbox": True}, True),
        ):
            (worker,) = worker_platforms.among(members(peer("server", "amd64", **fields)), {})
            self.assertEqual(worker.is_apart, want, fields)

    def test_conda_variants_are_kept(self) -> None:
        (self.home / "conda-meta").mkdir()
        specs = ["a=*=*mkl", "forge::b[build=*mkl]", "c 3.9.* *mkl", "exact=3.9=1_mkl", "replaced=*=*blis", "plain=3.*"]
        (self.home / "conda-meta" / "history").write_text(f"# update specs: {specs}\n")
        own = {name: {"build": "1_mkl"} for name in ("a", "b", "c", "exact", "replaced", "plain")}
        self.assertEqual(conda_builds._variants(str(self.home), own), dict.fromkeys("abc", "=*mkl"))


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
