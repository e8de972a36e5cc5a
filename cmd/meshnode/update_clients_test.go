//go:build e2e

package main_test

import (
	"context"
	"encoding/json"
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

// TestClientsOfEveryRelease uses the Python package and the examples of each release with this build. It builds
// none of those releases.
func TestClientsOfEveryRelease(t *testing.T) {
	needs.Time(t, "it compiles the examples of every release")
	m := newMachine(t)
	m.offerPython()
	nodes := m.startMesh("a", "b")
	words := filepath.Join(t.TempDir(), "words.txt")
	write(t, words, "one two two\n")

	for _, release := range []string{format1, earlier, wholeFiles, plainJobs, noEvents, noPeople, latest} {
		t.Run(release, func(t *testing.T) {
			source := releaseSource(t, release)
			client := &process{t: t, name: "a", bin: m.bin, home: nodes[0].home}
			want := func(example, got, want string) {
				t.Helper()
				if !slices.Equal(strings.Fields(got), strings.Fields(want)) {
					t.Errorf("the example %s prints %q, want %q", example, got, want)
				}
			}

			want("embed", runGoExamples(t, source), "[MANY! MACHINES! ONE! MESH!]")
			modules := filepath.Join(source, "examples", "wordcount")
			mapper, reducer := filepath.Join(modules, "map.wasm"), filepath.Join(modules, "reduce.wasm")
			want("wordcount", client.must("run", "--map", mapper, "--reduce", reducer, "--partitions", "1", "--in", words), "one 1 two 2")
			if release == format1 {
				return // it has no Python package
			}

			client.wantPoolOn(source, nodes...)
			examples := filepath.Join(source, "python", "examples")
			want("primes.py", client.runPython(source, filepath.Join(examples, "primes.py"), "20000"), "2262")
			want("functions.py", client.runPython(source, filepath.Join(examples, "functions.py")), "MESH hsem")
			if release == earlier {
				return // it has no Spark
			}
			counts := client.runPython(source, filepath.Join(examples, "spark", "wordcount.py"), words, filepath.Join(t.TempDir(), "counts"))
			want("spark/wordcount.py", counts, "two 2 one 1")
		})
	}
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

// runGoExamples compiles all Go examples of a release against this tree, and returns the output of the example embed.
func runGoExamples(t *testing.T, source string) string {
	t.Helper()
	root, err := filepath.Abs(repoRoot)
	if err != nil {
		t.Fatal(err)
	}
	replaced := map[string]string{}
	for _, name := range exampleFiles(t, root) {
		replaced[filepath.Join(root, name)] = "" // hidden
	}
	for _, name := range exampleFiles(t, source) {
		replaced[filepath.Join(root, name)] = filepath.Join(source, name)
	}
	text, err := json.Marshal(map[string]any{"Replace": replaced})
	if err != nil {
		t.Fatal(err)
	}
	overlay := filepath.Join(t.TempDir(), "overlay.json")
	write(t, overlay, string(text))

	if err := runStep("go", "build", "-C", root, "-overlay", overlay, "./examples/..."); err != nil {
		t.Fatal(err)
	}
	return stdoutOf(t, exec.CommandContext(t.Context(), "go", "run", "-C", root, "-overlay", overlay, "./examples/embed"))
}

// exampleFiles lists the files of the Go examples in a source tree, relative to it.
func exampleFiles(t *testing.T, source string) (names []string) {
	t.Helper()
	err := fs.WalkDir(os.DirFS(source), "examples", func(name string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			names = append(names, name)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return names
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
