//go:build e2e

package main_test

import (
	"context"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/internal/testkit/needs"
)

// TestExamplesOfLatestRelease runs what the latest release shows its users, unchanged, with this tree.
func TestExamplesOfLatestRelease(t *testing.T) {
	needs.Time(t, "it repeats the examples of an earlier release")
	source := releaseSource(t, latest)
	t.Run("go", func(t *testing.T) { runGoExamples(t, source) })
	t.Run("python", func(t *testing.T) { runPythonExamples(t, source) })
	t.Run("pages", func(t *testing.T) { runDocExamples(t, source, examplePages(t, source), "--allow-exec") })
}

// releaseSource returns a directory with the files of a release.
func releaseSource(t *testing.T, commit string) string {
	t.Helper()
	needCommit(t, commit)
	dir := filepath.Join(t.TempDir(), commit)
	if err := extractRelease(commit, dir); err != nil {
		t.Fatal(err)
	}
	return dir
}

// testnetHelpers replaces the release's own helpers for a test beside its examples, which import internal packages.
const testnetHelpers = `package testnet_test

import "github.com/meshnode/meshnode/testnet"

var simulate = testnet.Simulate
`

// runGoExamples compiles all examples of a release in a module of their own, and runs the Example functions and the
// programs with a known output. Together they contain every Go block of the release's pages.
func runGoExamples(t *testing.T, source string) {
	root, err := filepath.Abs(repoRoot)
	if err != nil {
		t.Fatal(err)
	}
	module := t.TempDir()
	copyGoExamples(t, source, module)
	write(t, filepath.Join(module, "testnet", "helpers_test.go"), testnetHelpers)
	goCommand := func(args ...string) string {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), "go", args...)
		cmd.Dir = module
		cmd.Env = append(os.Environ(), "GOWORK="+filepath.Join(module, "go.work"), "TOKEN=")
		return stdoutOf(t, cmd)
	}
	goCommand("mod", "init", "example.com/user")
	goCommand("work", "init", ".", root)
	t.Log(goCommand("test", "-tags", "e2e", "-vet=off", "./..."))

	for command, want := range map[string]string{
		"double":         "42 <nil>\n",
		"embed":          "[MANY! MACHINES! ONE! MESH!]\n",
		"queens -size 8": "92 solutions\n",
		"script":         "square-3.txt holds 9\n",
	} {
		if got := goCommand(strings.Fields("run ./examples/" + command)...); !strings.HasSuffix(got, want) {
			t.Errorf("the example %s prints %q, want it to end with %q", command, got, want)
		}
	}
}

// copyGoExamples copies the directory examples without its tests, the file that holds the manual's snippets, and
// the Example functions of the packages for users.
func copyGoExamples(t *testing.T, source, module string) {
	t.Helper()
	for _, dir := range []string{"examples", "node", "testnet"} {
		err := fs.WalkDir(os.DirFS(source), dir, func(name string, d fs.DirEntry, err error) error {
			if err != nil || d.IsDir() {
				return err
			}
			isWanted := dir == "examples"
			if strings.HasSuffix(name, "_test.go") {
				isWanted = strings.HasPrefix(d.Name(), "example") || d.Name() == "manual_test.go"
			}
			if !isWanted {
				return nil
			}

			if err := os.MkdirAll(filepath.Join(module, filepath.Dir(name)), 0o700); err != nil {
				return err
			}
			copyFile(t, filepath.Join(source, name), filepath.Join(module, name))
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}

// runPythonExamples runs the Python programs of a release with this tree's package.
func runPythonExamples(t *testing.T, source string) {
	m := newMachine(t)
	m.offerPython()
	a := m.startMesh("a", "b")[0]
	words := filepath.Join(t.TempDir(), "words.txt")
	write(t, words, "one two two\n")

	for _, tc := range []struct {
		program string
		args    []string
		want    string
	}{
		{"primes.py", []string{"20000"}, "2262"},
		{"functions.py", nil, "MESH hsem"},
		{"spark/wordcount.py", []string{words, filepath.Join(t.TempDir(), "counts")}, "two 2 one 1"},
	} {
		program := filepath.Join(source, "python", "examples", tc.program)
		got := a.runPython(repoRoot, append([]string{program}, tc.args...)...)
		if !slices.Equal(strings.Fields(got), strings.Fields(tc.want)) {
			t.Errorf("the example %s prints %q, want %q", tc.program, got, tc.want)
		}
	}
}

// stdoutOf returns the standard output of a command that must succeed.
func stdoutOf(t *testing.T, cmd *exec.Cmd) string {
	t.Helper()
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%q: %v\n%s%s", cmd.Args, err, out, &stderr)
	}
	return string(out)
}

// offerPython gives the tests' Python to the nodes that start next.
func (m *machine) offerPython() {
	m.t.Helper()
	python, err := exec.LookPath(needs.Python(m.t))
	if err != nil {
		m.t.Fatal(err)
	}
	m.env = append(m.env, "PATH="+filepath.Dir(python)+":"+os.Getenv("PATH"))
}

// runPython runs a program against a node, with the Python package of a source tree.
func (p *process) runPython(source string, args ...string) string {
	p.t.Helper()
	library, err := filepath.Abs(filepath.Join(source, "python"))
	if err != nil {
		p.t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(p.t.Context(), longest)
	defer cancel()
	cmd := exec.CommandContext(ctx, needs.Python(p.t), args...)
	cmd.Dir = p.t.TempDir()
	cmd.Env = append(os.Environ(), "MESHNODE_DIR="+p.home, "MESHNODE_BIN="+p.bin, "PYTHONPATH="+library, "PYTHONDONTWRITEBYTECODE=1")
	return stdoutOf(p.t, cmd)
}

// poolProgram maps until it has results from as many nodes as its argument says, and prints their names.
const poolProgram = `
import os, sys, time
from meshnode import Pool

def square(n):
    time.sleep(0.05)
    return n * n, os.environ["MESHNODE_NODE"]

if __name__ == "__main__":
    nodes = set()
    with Pool() as pool:
        while len(nodes) < int(sys.argv[1]):
            results = pool.map(square, range(30), 1)
            assert [n for n, _ in results] == [n * n for n in range(30)], results
            nodes |= {node for _, node in results}
    print(*sorted(nodes))
`

// wantPoolOn checks that a pool of the Python package in a source tree gets results from all the workers.
func (p *process) wantPoolOn(source string, workers ...*process) {
	p.t.Helper()
	program := filepath.Join(p.t.TempDir(), "squares.py")
	write(p.t, program, poolProgram)
	var names []string
	for _, worker := range workers {
		names = append(names, worker.name)
	}
	slices.Sort(names)
	if got := strings.Fields(p.runPython(source, program, strconv.Itoa(len(names)))); !slices.Equal(got, names) {
		p.t.Errorf("a pool of node %s ran on %q, want %q", p.name, got, names)
	}
}
