//go:build e2e

package main_test

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/internal/testkit/needs"
)

// mountTree mounts the shared tree until the test ends, and returns the directory.
func (p *process) mountTree() string {
	p.t.Helper()
	device, err := os.OpenFile("/dev/fuse", os.O_RDWR, 0)
	if err != nil || runtime.GOOS != "linux" || os.Geteuid() != 0 {
		needs.NotRun(p.t, "mounting needs Linux, FUSE and root: %v", err)
	}
	_ = device.Close()

	dir := p.t.TempDir()
	p.must("fs", "mkdir", "/mounted")
	cmd := p.in("", "mount", dir)
	if err := cmd.Start(); err != nil {
		p.t.Fatal(err)
	}
	p.t.Cleanup(func() {
		_ = cmd.Process.Signal(os.Interrupt)
		_ = cmd.Wait()
	})
	eventually(p.t, "the tree is mounted", func() bool {
		_, err := os.Stat(filepath.Join(dir, "mounted"))
		return err == nil
	})
	return dir
}

// TestResultInTheMeshIsReplicatedBeforeSuccess has a second node with room for small results, but not for large ones.
func TestResultInTheMeshIsReplicatedBeforeSuccess(t *testing.T) {
	m := newMachine(t)
	a := m.start("a", "--allow-exec")
	b := m.start("b", "--store-quota", "4MiB", "--join", a.invite())
	m.meets(a, b)
	mount, input := a.mountTree(), filepath.Join(m.dir, "input")
	if err := os.WriteFile(input, []byte("line\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	run := func(size int, out string, flags ...string) (stderr string, err error) {
		cmd := a.in("", append([]string{"run", "--in", input, "--map", fmt.Sprint("exec:base64 /dev/urandom | head -c ", size)}, flags...)...)
		var messages bytes.Buffer
		cmd.Stderr = &messages
		if out != "" {
			f, err := os.Create(out)
			if err != nil {
				t.Fatal(err)
			}
			defer f.Close()
			cmd.Stdout = f
		}
		err = cmd.Run()
		return messages.String(), err
	}
	const small, large = 100_000, 5 << 20

	for _, c := range []struct {
		redirection string
		flags       []string
	}{
		{"", []string{"--out", mount + "/large"}},
		{"", []string{"--out", mount + "/large-parts/"}},
		{mount + "/large-redirected", nil},
	} {
		if stderr, err := run(large, c.redirection, c.flags...); err == nil || !strings.Contains(stderr, "free some space") {
			t.Errorf("with room for one copy, %v ends with %v: %s", c, err, stderr)
		}
	}
	if stderr, err := run(large, "", "--out", filepath.Join(m.dir, "local")); err != nil {
		t.Errorf("a local result ends with %v: %s", err, stderr)
	}

	for _, out := range []string{mount + "/in-mount", "mesh:/in-tree"} {
		if stderr, err := run(small, "", "--out", out); err != nil {
			t.Fatalf("--out %s ends with %v: %s", out, err, stderr)
		}
	}
	a.kill()
	for _, name := range []string{"/in-mount", "/in-tree"} {
		if got := b.must("fs", "cat", name); len(got) < small {
			t.Errorf("without the first node, %s has %d bytes", name, len(got))
		}
	}
}
