//go:build e2e

package main_test

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/internal/testkit/needs"
)

// foreignRootsVar may name a directory that keeps the workers' Debian systems between runs.
const foreignRootsVar = "MESHNODE_TEST_ROOTS"

// foreignNode starts a node in another Debian, of which it sees nothing else, and runs other commands natively. Its
// arguments are the native binary, that root and the node's binary. qemu is registered only in the node's own user
// namespace, which needs Linux 6.7.
const foreignNode = `#!/bin/sh
[ "$3" = start ] || exec %[1]s "$@"
exec unshare --user --map-root-user --mount sh -ec '
mount -t binfmt_misc none %[2]s/binfmt
printf "%%s\n" ":aarch64:M:18:\xb7\x00::$(command -v qemu-aarch64-static):F" >%[2]s/binfmt/register
mount --rbind /proc %[2]s/proc
mount --rbind /dev %[2]s/dev
mount -t tmpfs none %[2]s/tmp
mount --bind "$2" %[2]s/node
mount --bind %[3]s %[2]s/usr/bin/meshnode
shift 2
exec env -i HOME=/tmp PATH=/usr/bin:/bin QEMU_CPU=cortex-a72 unshare --root %[2]s meshnode --dir /node "$@"
' foreign "$@"
`

const (
	foreignNumPy = "2.4.2"
	// foreignCheck calls compiled code, and says where.
	foreignCheck = `import os, sys, sysconfig, numpy
def check(_=None):
    assert round(numpy.linalg.det(2 * numpy.eye(3))) == 8
    assert os.path.exists(sysconfig.get_path("include") + "/Python.h")
    return "%s %d.%d %s" % (os.uname().machine, *sys.version_info[:2], numpy.__version__)
if __name__ == "__main__":
    print(check())
`
	foreignPool = `import meshnode, check
with meshnode.Pool(1) as pool:
    print(pool.apply(check.check))
`
	foreignJob = "import meshnode, check; print(*meshnode.submit(check.check, [0]).results())"
)

// foreignLab is a laptop that runs no tasks, with three projects. Only its commands reach the package indexes.
type foreignLab struct {
	*machine
	lan    *lan
	laptop *process
	nodes  []*process
	work   string
}

func newForeignLab(t *testing.T) *foreignLab {
	needs.Systems(t)
	if runtime.GOARCH != "amd64" || os.Geteuid() != 0 {
		t.Fatal("the test needs root on amd64")
	}
	for _, tool := range []string{"ip", "mmdebstrap", "qemu-aarch64-static", "uv", "micromamba"} {
		if _, err := exec.LookPath(tool); err != nil {
			t.Fatal(err)
		}
	}
	l := &foreignLab{lan: newLAN(t), machine: newMachine(t), work: t.TempDir()}
	l.laptop = l.add("laptop")
	// uv's interpreters are in no package index, so the workers get conda-forge's.
	l.laptop.env = []string{"XDG_CACHE_HOME=" + t.TempDir(), "UV_PYTHON_DOWNLOADS=never", "VIRTUAL_ENV=", "CONDA_PREFIX="}

	for _, project := range []string{"uv", "venv", "conda"} {
		write(t, filepath.Join(l.work, project, "check.py"), foreignCheck)
	}
	write(t, l.work+"/uv/pyproject.toml", `[project]
name = "lab"
version = "1"
requires-python = "==3.13.*"
dependencies = ["numpy==`+foreignNumPy+`", "six; platform_machine == 'aarch64'"]
`)
	outputOf(t, l.work, "sh", "-ec", `export MAMBA_REGISTER_ENVS=false UV_PYTHON_DOWNLOADS=never
micromamba create -qy -p "$PWD/science" -c conda-forge python=3.13 numpy=$0
micromamba create -qy -p "$PWD/tools" -c conda-forge zstd=1.5.7
uv pip install --python science cloudpickle markupsafe
uv sync --project uv --python "$PWD/science/bin/python"
science/bin/python -m venv --without-pip venv/.venv
uv pip install --python venv/.venv numpy==$0 'duckdb>=2,<3' fsspec cloudpickle`, foreignNumPy)
	return l
}

// add starts a node in a network namespace of its own.
func (l *foreignLab) add(name string, args ...string) *process {
	l.lan.host(name, fmt.Sprintf("10.9.0.%d/24", len(l.nodes)+1))
	if l.laptop != nil {
		args = append(args, "--allow-exec", "--join", l.laptop.invite())
	}
	p := l.startIn(l.lan.space(name), name, args...)
	l.nodes = append(l.nodes, p)
	l.meets(l.nodes...)
	eventually(l.t, "the workers have reported", func() bool {
		return strings.Count(l.nodes[0].must("peer", "ls", "--json"), "meshnode/libc=") == len(l.nodes)-1
	})
	return p
}

// addDebian starts a worker on a Debian that has no Python.
func (l *foreignLab) addDebian(name, suite, arch string) {
	t := l.t
	root := filepath.Join(cmp.Or(os.Getenv(foreignRootsVar), l.dir), suite+"-"+arch)
	if _, err := os.Stat(root); err != nil {
		outputOf(t, l.dir, "mmdebstrap", "--variant=extract", "--arch="+arch,
			"--include=bash,dash,coreutils,tar,sed,grep,findutils,libstdc++6,libc-bin", suite, root)
	}
	outputOf(t, root, "sh", "-ec", "mkdir -p binfmt proc dev tmp node; touch usr/bin/meshnode")
	bin := l.bin
	if arch != runtime.GOARCH {
		bin = filepath.Join(l.dir, arch)
		outputOf(t, ".", "env", "GOARCH="+arch, "CGO_ENABLED=0", "go", "build", "-o", bin, ".")
	}
	writeScript(t, l.dir+"/meshnode-"+name, fmt.Sprintf(foreignNode, l.bin, root, bin)) // launch takes it for the program
	l.add(name)
}

// run runs a program in a project with its environment active, and returns its output and its messages.
func (l *foreignLab) run(t *testing.T, project string, status int, words ...string) (string, string) {
	t.Helper()
	variable, prefix := "VIRTUAL_ENV=", filepath.Join(l.work, project, ".venv")
	if project == "conda" {
		variable, prefix = "CONDA_PREFIX=", l.work+"/science"
	}
	sources, err := filepath.Abs("../../python")
	if err != nil {
		t.Fatal(err)
	}
	var log strings.Builder
	cmd := exec.CommandContext(t.Context(), "timeout", append([]string{fmt.Sprint(longest.Seconds())}, words...)...)
	cmd.Dir, cmd.Stderr = filepath.Join(l.work, project), &log
	cmd.Env = append(cmd.Environ(), l.laptop.env...)
	cmd.Env = append(cmd.Env, variable+prefix, "PATH="+prefix+"/bin:"+os.Getenv("PATH"), "MESHNODE_DIR="+l.laptop.home)
	if words[0] == "python" {
		cmd.Env = append(cmd.Env, "PYTHONPATH="+sources)
	}
	out, err := cmd.Output()
	if cmd.ProcessState.ExitCode() != status {
		t.Fatalf("%q: %v, want status %d:\n%s%s", words, err, status, out, &log)
	}
	t.Log(&log)
	return strings.TrimSpace(string(out)), log.String()
}

// prints checks the output of a program in a subtest.
func (l *foreignLab) prints(name, project, want string, words ...string) {
	l.t.Run(name, func(t *testing.T) {
		out, _ := l.run(t, project, 0, words...)
		wantOutput(t, out, want)
	})
}

func TestSystemsPlatforms(t *testing.T) {
	const onARM, onAMD = "aarch64 3.13 " + foreignNumPy, "x86_64 3.13 " + foreignNumPy
	l := newForeignLab(t)
	submit := func(args ...string) []string {
		return append([]string{l.bin, "submit", "--wait", "--project"}, args...)
	}
	write(t, l.work+"/numbers.csv", "n\n"+strings.Repeat("7\n", 100_000))
	query := []string{l.bin, "sql", "--format", "csv", "--split", "32KiB", "select sum(n) as total from '../numbers.csv'"}

	l.addDebian("board", "bookworm", "arm64")
	l.prints("uv", "uv", onARM, submit("--", "python -c 'import six' && uv run check.py")...)
	l.prints("venv", "venv", onARM, l.bin, "each", "--project", "python", ":::", "check.py")
	l.prints("conda", "conda", onARM, submit("--", "python -c 'import markupsafe._speedups' && python check.py")...)
	l.prints("tools", "conda", "1.5.7", l.bin, "submit", "--wait", "--python-env", "../tools", "--", "zstd -qV")
	t.Run("sql", func(t *testing.T) {
		out, _ := l.run(t, "venv", 0, query...)
		wantOutput(t, out, "total\n700000")
		if cached := l.nodes[1].must("env", "ls"); !strings.Contains(cached, "duckdb") {
			t.Errorf("the query has not run on the worker, which has only:\n%s", cached)
		}
	})
	l.prints("pool", "venv", onARM, "python", "-c", foreignPool)
	l.prints("job", "conda", onARM, "python", "-c", foreignJob)
	t.Run("refusal", func(t *testing.T) {
		write(t, l.work+"/intel.txt", "tbb==2021.13.1\n") // it has no wheel for ARM
		_, log := l.run(t, "venv", 1, submit("--python-env", "../intel.txt", "check.py")...)
		if !strings.Contains(log, "tbb==2021.13.1") || !strings.Contains(log, "add a worker") || strings.Contains(log, "storing") {
			t.Error("the package is not named before the upload")
		}
	})

	l.addDebian("older", "bullseye", "amd64")
	l.prints("older uv", "uv", onAMD, submit("--require", "node=older", "check.py")...)
	l.prints("older conda", "conda", onAMD, submit("check.py")...)
	l.prints("mixed sql", "venv", "total\n700000", query...)
	l.prints("mixed require", "uv", onARM, submit("--require", "label=arch=arm64", "check.py")...)
	t.Run("mixed each", func(t *testing.T) {
		each := []string{l.bin, "each", "--project", "python check.py", ":::"}
		out, log := l.run(t, "uv", 0, append(each, strings.Fields("a b c d e f g h i j k l")...)...)
		wantOutput(t, out+"\n", strings.Repeat(onAMD+"\n", 12))
		if strings.Contains(log, "downloading") || strings.Contains(log, "fail") {
			t.Error("a worker of this platform should need no build, and cause no failure")
		}
	})
}
