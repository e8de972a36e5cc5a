//go:build e2e

package main_test

import (
	"crypto/sha256"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/internal/base/filetree"
	"github.com/meshnode/meshnode/internal/core/data/dag/dagtest"
)

// printLibraries prints the digest that writeConda returns.
const printLibraries = `cat "$CONDA_PREFIX"/lib/*.so | sha256sum | cut -c 1-64`

// writeConda writes an environment with a file of each size class, and returns the digest of their content.
func writeConda(t *testing.T, prefix string, seed uint64, size int) (digest string) {
	t.Helper()
	for _, dir := range []string{"conda-meta", "lib"} {
		if err := os.MkdirAll(filepath.Join(prefix, dir), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	sum := sha256.New()
	for i, size := range []int{100, 100_000, size} {
		data := dagtest.Noise(seed+uint64(i), size)
		write(t, filepath.Join(prefix, "lib", fmt.Sprint(i, ".so")), string(data))
		sum.Write(data)
	}
	return fmt.Sprintf("%x", sum.Sum(nil))
}

// contentBytes measures a node's blocks and environments, with each file once.
func (p *process) contentBytes() (size int64) {
	seen := map[uint64]bool{}
	for _, dir := range []string{"store/blocks", "store/joined", "pool", "pkgs", "sandbox"} {
		_ = filepath.Walk(filepath.Join(p.home, dir), func(_ string, info fs.FileInfo, err error) error {
			if err == nil && info.Mode().IsRegular() && !seen[filetree.StampOf(info).Inode] {
				seen[filetree.StampOf(info).Inode] = true
				size += info.Size()
			}
			return nil
		})
	}
	return size
}

// inEnvironment runs a command in the environment in dir/env, and fails unless it prints want.
func (p *process) inEnvironment(dir, want, command string) {
	p.t.Helper()
	if got := p.expect(dir, 0, "", "submit", "--wait", "--python-env", "env", "--", command); got != want {
		p.t.Fatalf("%s printed %q, want %q", command, got, want)
	}
}

func TestEnvironmentIsOnTheDiskOnce(t *testing.T) {
	needsSandbox(t)
	const size = 8 << 20
	m, dir := newMachine(t), t.TempDir()
	a := m.start("a")
	b := m.start("b", "--sandbox", "--join", a.invite())
	m.meets(a, b)
	digest := writeConda(t, dir+"/env", 1, size)
	const overwrite = `for f in "$CONDA_PREFIX"/lib/*.so; do chmod u+w "$f"; echo x | dd of="$f" conv=notrunc && printf written; done 2>/dev/null; true`

	a.inEnvironment(dir, "", overwrite)
	write(t, dir+"/env/lib/new", "four")
	a.inEnvironment(dir, digest, printLibraries)
	var rows []struct {
		Name   string
		Stored int64 `json:"stored_bytes"`
		Envs   int64 `json:"env_bytes"`
	}
	b.json(&rows, "df")
	for _, r := range rows {
		if counted, held := r.Stored+r.Envs, b.contentBytes(); r.Name == "b" && (min(counted, held) < size || max(counted, held) > size*11/10) {
			t.Errorf("two versions of %d bytes take %d, and df counts %d", size, held, counted)
		}
	}

	b.interrupt()
	b = m.start("b", "--allow-exec")
	m.meets(a, b)
	a.inEnvironment(dir, strings.Repeat("written", 3), overwrite)
	a.inEnvironment(dir, digest, printLibraries)
	sandboxed, _ := filepath.Glob(b.home + "/sandbox/*/pkgs/*/site-packages/lib/*.so")
	for _, path := range sandboxed {
		if data, _ := os.ReadFile(path); strings.HasPrefix(string(data), "x\n") {
			t.Errorf("an unconfined task has changed %s, which the store counts as a copy", path)
		}
	}
	if len(sandboxed) != 6 {
		t.Errorf("the sandbox has the files %q, want three in each version", sandboxed)
	}
}

func TestUnusedEnvironmentGivesWayToAFile(t *testing.T) {
	needsSandbox(t)
	m, dir := newMachine(t), t.TempDir()
	a := m.start("a", "--sandbox", "--store-quota", "32MiB")
	a.inEnvironment(dir, writeConda(t, dir+"/env", 1, 20<<20), printLibraries)
	var jobs []struct{ Job string }
	a.json(&jobs, "job", "ls")
	a.must("job", "rm", jobs[0].Job)
	a.must("gc", "--all")
	if notes := a.expect(dir, 0, "", "env", "ls"); !strings.Contains(notes, "conda environment") {
		t.Errorf("a collection has left only\n%s", notes)
	}

	write(t, dir+"/file", string(dagtest.Noise(9, 20<<20)))
	a.must("put", dir+"/file", "/file")
	if held := a.contentBytes(); held > 22<<20 {
		t.Errorf("the node holds %d bytes", held)
	}
}

func TestEnvironmentOnAFullDisk(t *testing.T) {
	m, dir := newMachine(t), t.TempDir()
	m.smallDisk("b", "64m")
	a := m.start("a")
	b := m.start("b", "--allow-exec", "--join", inviteToken.FindString(a.must("invite", "--roles", "work")))
	m.meets(a, b)

	writeConda(t, dir+"/env", 1, 70<<20)
	a.expect(dir, 1, "it needs more space", "submit", "--wait", "--python-env", "env", "--", "true")
	// The disk has room for each of these, but not for its blocks too, or for both.
	for seed := range uint64(2) {
		a.inEnvironment(dir, writeConda(t, dir+"/env", 10*seed, 36<<20), printLibraries)
	}
}
