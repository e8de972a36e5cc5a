//go:build e2e

package main_test

import (
	"bufio"
	"fmt"
	"go/version"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/internal/testkit/needs"
)

// toolchainVariable names a GOTOOLCHAIN of Go 1.26, such as "go1.26.8". The released programs were built with that Go.
const toolchainVariable = "MESHNODE_TEST_GO"

// lastForGo126 is the last commit that Go 1.26 can build.
const lastForGo126 = "8c74843e5"

// goBuild is a node and an embedding program that one release of Go has built.
type goBuild struct {
	toolchain string
	source    string // the root of a tree
	node      *process
	version   string                           // of the program's function
	call      func(version, key string) string // see testdata/caller
}

// TestBuildsOfTwoGoReleases checks that each build in a mixed mesh finds the other's jobs, memos and keys.
func TestBuildsOfTwoGoReleases(t *testing.T) {
	needs.Time(t, "it builds the program with two releases of Go")
	older := os.Getenv(toolchainVariable)
	if older == "" {
		needs.NotRun(t, "%s is not set to a toolchain", toolchainVariable)
	}
	if version.Lang(older) != "go1.26" {
		t.Fatalf("%s must name a toolchain of Go 1.26, not %q", toolchainVariable, older)
	}
	t.Parallel()

	m := &machine{t: t, dir: t.TempDir()}
	a := &goBuild{toolchain: older, source: releaseSource(t, lastForGo126), version: "1"}
	b := &goBuild{toolchain: runtime.Version(), source: repoRoot, version: "2"}
	m.bin = a.build(t, ".")
	a.node = m.start("a", "--allow-exec", "--no-nat")
	m.bin = b.build(t, ".")
	b.node = m.start("b", "--allow-exec", "--no-nat", "--join", a.node.invite())
	m.meets(a.node, b.node)

	findsJobAndMemo(t, a.node, b.node)
	findsJobAndMemo(t, b.node, a.node)

	a.startCaller(t, a.node.invite())
	b.startCaller(t, a.node.invite())
	findsKeys(t, a, b)
	findsKeys(t, b, a)
}

// build returns the executable of a package.
func (g *goBuild) build(t *testing.T, pkg string) string {
	t.Helper()
	bin := filepath.Join(t.TempDir(), "program")
	cmd := exec.Command("go", "build", "-o", bin, pkg)
	cmd.Dir = filepath.Join(g.source, "cmd", "meshnode")
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0", "GOTOOLCHAIN="+g.toolchain)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("building %s with %s: %v\n%s", pkg, g.toolchain, err, out)
	}
	return bin
}

func (g *goBuild) startCaller(t *testing.T, token string) {
	t.Helper()
	cmd := exec.Command(g.build(t, "./testdata/caller"), filepath.Join(t.TempDir(), "node"), token, g.version)
	cmd.Stderr = t.Output()
	in, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Kill() // it may have exited
		_ = cmd.Wait()
	})

	answers := bufio.NewScanner(out)
	g.call = func(version, key string) string {
		t.Helper()
		if _, err := fmt.Fprintln(in, version, key); err != nil || !answers.Scan() {
			t.Fatalf("the caller of %s has exited", g.toolchain)
		}
		return answers.Text()
	}
}

// findsJobAndMemo runs a job on one node. The other node reads its result, reuses it, and agrees on a second job.
func findsJobAndMemo(t *testing.T, maker, finder *process) {
	t.Helper()
	dir := t.TempDir()
	write := func(name, text string) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	write("input", fmt.Sprintf(`{"<é>": %q, "list": [ 1.0E+1, "\u2028" ]}`+"\n", maker.name))
	const fields = "compress: true\nstages:\n  - {name: fields, in: input, json: ['<é>', list]}\n"

	// Each run of this command prints another number, so an equal result comes from the memo.
	random := write("random.yaml", fields+"  - {name: random, from: fields, reduce: 'exec:cat; od -An -N8 -tx8 /dev/urandom'}\n")
	memoized := func(p *process, flags ...string) string {
		return p.must(append([]string{"run", random, "--memo", "--mode", "strict", "--require", "node=" + p.name}, flags...)...)
	}
	job := strings.TrimSpace(memoized(maker, "--detach"))
	maker.must("job", "wait", job)
	want := maker.must("job", "result", job)
	if !strings.HasPrefix(want, maker.name+"\t") {
		t.Fatalf("the job of node %s has the result %q", maker.name, want)
	}
	if got := finder.must("job", "result", job); got != want {
		t.Errorf("node %s reads the result %q, want %q", finder.name, got, want)
	}
	if got := memoized(finder); got != want {
		t.Errorf("node %s has not found the memo: got %q, want %q", finder.name, got, want)
	}

	verified := write("verified.yaml", fields+"  - {name: copy, from: fields, reduce: 'exec:cat'}\n")
	if got := finder.must("run", verified, "--verify", "2"); got == "" || !strings.HasPrefix(want, got) {
		t.Errorf("the nodes agree on %q, want the first line of %q", got, want)
	}
}

// findsKeys makes calls that only the other build can run. That build then repeats them with the same keys, but with
// the first build's version of the function.
func findsKeys(t *testing.T, maker, finder *goBuild) {
	t.Helper()
	want := maker.call(finder.version, maker.toolchain)
	if !strings.Contains(want, finder.toolchain) || strings.Contains(want, maker.toolchain) {
		t.Errorf("the calls should have run on %s: %s", finder.toolchain, want)
	}
	if got := finder.call(maker.version, maker.toolchain); got != want {
		t.Errorf("%s has not found the keys of %s: got %s, want %s", finder.toolchain, maker.toolchain, got, want)
	}
}
