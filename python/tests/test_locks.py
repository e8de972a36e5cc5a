"""A worker of another platform gets what the project's own tool would install there, or the job is refused.

The program takes this machine for a Mac. The tool's own installation, on the real platform, is the reference.
"""

from __future__ import annotations

import contextlib
import functools
import hashlib
import http.server
import io
import os
import shutil
import subprocess
import sys
import tempfile
import threading
import unittest
from pathlib import Path
from unittest import mock

import uv
from fake_packages import build_wheel, create_environment, install

from meshnode import MeshError
from meshnode._caller import builds, listings, worker_platforms
from meshnode._caller.worker_platforms import Worker
from meshnode._packages import distributions, modules, wheel_tags

LINUX = wheel_tags.current()
MAC = LINUX._replace(system="macOS", release=(14, 0), arch="arm64")
FOR_MAC, FOR_LINUX, PURE = "py3-none-macosx_11_0_arm64", f"py3-none-manylinux_2_17_{LINUX.arch}", "py3-none-any"
AS_MAC = ("--python-platform", "aarch64-apple-darwin")
LONG = unittest.skipUnless(os.environ.get("MESHNODE_TEST_LONG"), "MESHNODE_TEST_LONG is not set")

PROJECT = """[project]
name = "p"
version = "1"
requires-python = ">=3.9"
dependencies = [
    "core[fast]", "driver<2; sys_platform == 'linux'", "cocoa; sys_platform == 'darwin'", "private",
    "split==1; sys_platform == 'darwin'", "split==2; sys_platform == 'linux'", {more}
]
[project.optional-dependencies]
plot = ["chart", "xlib; sys_platform == 'linux'"]
unused = ["other", "helper; sys_platform == 'linux'"]
"""


class Index(http.server.SimpleHTTPRequestHandler):
    def do_GET(self):
        if self.admits():
            super().do_GET()

    def do_HEAD(self):
        if self.admits():
            super().do_HEAD()

    def admits(self):
        if self.path.startswith("/lab") and "Authorization" not in self.headers:
            self.send_error(401)
            return False
        return True

    def log_message(self, *args):
        pass


@unittest.skipUnless(LINUX.system == "glibc", "it needs glibc")
class TestLocks(unittest.TestCase):
    def setUp(self):
        stack = contextlib.ExitStack()
        self.addCleanup(stack.close)
        self.home = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        self.project = self.home / "p"
        (self.project / "wheels").mkdir(parents=True)
        handler = functools.partial(Index, directory=str(self.home))
        server = stack.enter_context(http.server.ThreadingHTTPServer(("127.0.0.1", 0), handler))
        threading.Thread(target=server.serve_forever, args=(0.01,)).start()
        stack.callback(server.shutdown)
        self.url = f"http://127.0.0.1:{server.server_port}"
        self.lab = self.url.replace("//", "//me:word@") + "/lab"

        variables = {"PATH": os.environ["PATH"], "HOME": str(self.home), "UV_PYTHON": sys.executable}
        variables.update(UV_DEFAULT_INDEX=f"{self.url}/public", UV_PYTHON_DOWNLOADS="never", PDM_CHECK_UPDATE="false")
        stack.enter_context(mock.patch.dict(os.environ, variables, clear=True))
        stack.enter_context(mock.patch.object(wheel_tags, "current", lambda: MAC))
        self.site = create_environment(self.home / "mac")
        stack.enter_context(mock.patch.object(modules, "sites", lambda: [str(self.site)]))
        self.printed = stack.enter_context(contextlib.redirect_stderr(io.StringIO()))
        stack.callback(os.chdir, os.getcwd())
        os.chdir(self.project)

        for name in ("core", "chart", "other", "private", "lint"):
            for tag in (FOR_MAC, FOR_LINUX):
                self.publish("public", name, tag=tag, requires=["turbo; extra == 'fast' and sys_platform == 'linux'"])
        for name in ("turbo", "cocoa", "xlib", "helper", "split", "driver"):
            for version in ("1", "2"):
                self.publish("public", name, version)
        for tag in (FOR_MAC, FOR_LINUX):
            self.publish("lab", "private", tag=tag)
            self.build(self.project / "wheels", "local", tag=tag)

    def build(self, directory, name, version="1", tag=PURE, requires=(), note=""):
        """Builds a wheel whose module says which file it came from."""
        directory.mkdir(parents=True, exist_ok=True)
        origin = f"{directory.relative_to(self.home)} {version} {tag} {note}"
        build_wheel(directory, name, version, requires, tag, {f"{name}.py": origin}, extras=["fast"])

    def publish(self, index, name, version="1", **wheel):
        directory = self.home / index / name
        self.build(directory, name, version, **wheel)
        links = ((p.name.replace("+", "%2B"), hashlib.sha256(p.read_bytes())) for p in directory.glob("*.whl"))
        page = "".join(f'<a href="{name}#sha256={digest.hexdigest()}">{name}</a>\n' for name, digest in links)
        (directory / "index.html").write_text(page)

    def run_tool(self, program, *words, into="mac"):
        prefix = str(self.home / into)
        variables = {"VIRTUAL_ENV": prefix, "UV_PROJECT_ENVIRONMENT": prefix, "PDM_PYTHON": f"{prefix}/bin/python"}
        command = [uv.find_uv_bin() if program == "uv" else program, *words]
        if words[0] == "pip":
            command += ["--python", prefix]
        done = subprocess.run(command, env={**os.environ, **variables}, capture_output=True, text=True)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)

    def sent(self, listing):
        installed = distributions.read_all([str(self.site)])
        worker = Worker("box", ("os=linux", "arch=any"), LINUX, False, 1, True)
        with mock.patch.object(worker_platforms, "capable", return_value=[worker]):
            build = builds.for_mesh(builds.Needs(installed, None, listing), {})
        self.assertEqual(build.problems, [])
        return origins(build.apply(installed))

    def compare(self, listing, *installation):
        shutil.rmtree(self.home / "linux", ignore_errors=True)
        reference = create_environment(self.home / "linux")
        self.run_tool(*installation, into="linux")
        before = snapshot(self.project)
        sent = self.sent(listing)
        self.assertEqual(sent, origins(distributions.read_all([str(reference)])))
        self.assertEqual(snapshot(self.project), before)
        return sent

    def write_uv_project(self):
        for index, version, tag in ("cpu", "2", FOR_MAC), ("cpu", "2+cpu", FOR_LINUX), ("gpu", "2+gpu", FOR_LINUX):
            self.publish(index, "flame", version, tag=tag)
        text = PROJECT.format(more='"flame", "local"') + (
            '[dependency-groups]\ndev = ["lint"]\n'
            "[tool.uv]\nenvironments = [\"sys_platform == 'darwin'\", \"sys_platform == 'linux'\"]\n"
            '[tool.uv.sources]\nprivate = { index = "lab" }\n'
        )
        for name, key, mac, linux in (
            ("flame", "index", "cpu", "gpu"),
            ("local", "path", f"wheels/local-1-{FOR_MAC}.whl", f"wheels/local-1-{FOR_LINUX}.whl"),
        ):
            text += f'{name} = [{{ {key} = "{mac}", marker = "sys_platform == \'darwin\'" }},'
            text += f'{{ {key} = "{linux}", marker = "sys_platform == \'linux\'" }}]\n'
        for name, url in ("lab", self.lab), ("cpu", f"{self.url}/cpu"), ("gpu", f"{self.url}/gpu"):
            text += f'[[tool.uv.index]]\nname = "{name}"\nurl = "{url}"\nexplicit = true\n'
        (self.project / "pyproject.toml").write_text(text)

    def test_uv_lock(self):
        self.write_uv_project()
        for flags in [], ["--no-dev"], ["--extra", "plot"], ["--all-extras"]:
            with self.subTest(flags):
                self.run_tool("uv", "sync", *flags, *AS_MAC)
                self.publish("public", "driver", "1.5")  # newer than the lock
                sent = self.compare(listings.named("uv.lock"), "uv", "sync", "--no-cache", *flags)
        self.assertRegex(f"{sent['flame']} {sent['private']} {sent['driver']}", "^gpu/.* lab/.* public/driver 1 ")

    def test_uv_project_without_a_lock(self):
        self.write_uv_project()
        self.run_tool("uv", "pip", "install", "-r", "pyproject.toml", "--group=dev", *AS_MAC)
        self.compare(listings.named("pyproject.toml", ["--group=dev"]), "uv", "sync")

    def test_extras_that_this_machine_cannot_tell_apart(self):
        self.write_uv_project()
        self.publish("gpu", "flame", "2", tag=FOR_MAC)
        head, sources = (self.project / "pyproject.toml").read_text().split("[tool.uv.sources]\n")
        head = head.replace('"flame", ', "").replace("plot =", 'cpu = ["flame"]\ngpu = ["flame"]\nplot =')
        head += 'conflicts = [[{ extra = "cpu" }, { extra = "gpu" }]]\n'
        for name, system in ("cpu", "darwin"), ("gpu", "linux"):
            sources = sources.replace(
                f'"{name}", marker = "sys_platform == \'{system}\'"', f'"{name}", extra = "{name}"'
            )
        (self.project / "pyproject.toml").write_text(f"{head}[tool.uv.sources]\n{sources}")
        self.run_tool("uv", "sync", "--extra=gpu", *AS_MAC)
        self.assertRaisesRegex(MeshError, "uv.lock cannot be followed.*conflict", self.sent, listings.named("uv.lock"))
        self.compare(listings.named("uv.lock", ["--extra=gpu"]), "uv", "sync", "--extra=gpu")

    def test_a_package_from_elsewhere_keeps_what_it_needs(self):
        self.write_uv_project()
        self.run_tool("uv", "sync", *AS_MAC)
        install(self.site, "tool", files={"tool.py": ""}, requires=["cocoa"])
        self.assertIn("cocoa", self.sent(listings.named("uv.lock")))

    def test_members_of_a_workspace_that_are_not_installed(self):
        self.write_uv_project()
        with open("pyproject.toml", "a") as root:
            root.write("[tool.uv.workspace]\nmembers = ['member']\n")
        (self.project / "member").mkdir()
        member = "[project]\nname = 'member'\nversion = '1'\ndependencies = [\"helper; sys_platform == 'linux'\"]\n"
        (self.project / "member" / "pyproject.toml").write_text(f"{member}optional-dependencies.plot = ['other']\n")
        self.run_tool("uv", "sync", "--extra=plot", *AS_MAC)
        self.compare(listings.named("uv.lock"), "uv", "sync", "--extra=plot")

    def test_what_a_lock_cannot_give(self):
        self.write_uv_project()
        self.run_tool("uv", "sync", *AS_MAC)
        install(self.site, "private", "0.9", {"private.py": ""}, tag=FOR_MAC)
        self.publish("public", "private", "0.9", tag=FOR_LINUX)
        with self.assertRaisesRegex(AssertionError, "private 0.9: your environment differs from uv.lock"):
            self.sent(listings.named("uv.lock"))
        shutil.rmtree(self.home / ".cache")
        shutil.rmtree(self.home / "public" / "driver")
        self.assertRaisesRegex(MeshError, "What uv.lock adds.*driver", self.sent, listings.named("uv.lock"))

    def test_requirements(self):
        (self.project / "more").mkdir()
        (self.project / "more" / "base.txt").write_text(f"--extra-index-url {self.lab}\nprivate==1\n-c limits.txt\n")
        (self.project / "more" / "limits.txt").write_text("driver<2\n")
        lines = ["-r more/base.txt", "--find-links wheels", "local", "core[fast]", "cocoa; sys_platform == 'darwin'"]
        (self.project / "all.txt").write_text("\n".join([*lines, "driver; sys_platform == 'linux'"]))
        self.run_tool("uv", "pip", "install", "-r", "all.txt", *AS_MAC)
        for note in "first", "rebuilt":
            self.build(self.project / "wheels", "local", tag=FOR_LINUX, note=note)
            sent = self.compare(listings.named("all.txt"), "uv", "pip", "install", "--no-cache", "-r", "all.txt")
            self.assertRegex(f"{sent['private']} {sent['local']}", f"^lab/.*{note}")

    def install_export(self):
        self.run_tool("uv", "pip", "sync", "--index-strategy=unsafe-first-match", f"{self.home}/export.txt", *AS_MAC)

    @LONG
    def test_poetry(self):
        text = PROJECT.format(more="") + "[tool.poetry]\npackage-mode = false\n[tool.poetry.dependencies]\n"
        text += 'private = { source = "lab" }\n[tool.poetry.group.dev.dependencies]\nlint = "*"\n'
        for name, priority in ("public", "primary"), ("lab", "explicit"):
            text += f'[[tool.poetry.source]]\nname = "{name}"\nurl = "{self.url}/{name}"\npriority = "{priority}"\n'
        (self.project / "pyproject.toml").write_text(text)
        os.environ.update(POETRY_HTTP_BASIC_LAB_USERNAME="me", POETRY_HTTP_BASIC_LAB_PASSWORD="word")
        self.run_tool("poetry", "lock")
        self.publish("public", "driver", "1.5")
        self.run_tool("poetry", "export", "--with-credentials", "-E", "plot", "--with=dev", "-o", "../export.txt")
        self.install_export()
        self.compare(listings.named("poetry.lock"), "poetry", "install", "-E", "plot")

    @LONG
    def test_pdm(self):
        text = PROJECT.format(more="").replace("\"split==1; sys_platform == 'darwin'\",", "")  # it locks one version
        text += '[dependency-groups]\ndev = ["lint"]\ndocs = ["helper"]\n[tool.pdm]\ndistribution = false\n'
        text += f'[[tool.pdm.source]]\nname = "pypi"\nurl = "{self.url}/public"\n'
        text += f'[[tool.pdm.source]]\nname = "lab"\nurl = "{self.lab}"\ninclude_packages = ["private"]\n'
        (self.project / "pyproject.toml").write_text(text)
        self.run_tool("pdm", "lock", "-G", ":all")
        self.publish("public", "driver", "1.5")
        self.run_tool("pdm", "export", "-G", "plot", "-G", "dev", "--without", "docs,unused", "-o", "../export.txt")
        self.install_export()
        self.compare(listings.named("pdm.lock"), "pdm", "sync", "-G", "plot", "-G", "dev", "--without", "docs,unused")


def origins(found):
    return {name: Path(d.root, f"{name}.py").read_text() for name, d in found.items()}


def snapshot(directory):
    return {path: path.stat().st_mtime_ns for path in directory.rglob("*")}


if __name__ == "__main__":
    unittest.main()
