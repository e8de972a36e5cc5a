//go:build e2e

package cluster

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func writeBelow(t *testing.T, root, name, content string) {
	t.Helper()
	path := filepath.Join(root, name)
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(content), 0o600)); err != nil {
		t.Fatal(err)
	}
}

// TestCgroupVersions uses plain directories, because a machine has the CPU controller in only one version.
func TestCgroupVersions(t *testing.T) {
	for _, c := range []struct {
		rootFiles                   []string
		usageFile, usage, quotaFile string
		quotas                      map[float64]string
	}{
		{
			[]string{"cpu/cpu.cfs_quota_us", "cpuacct/tasks"}, "cpuacct/g/cpuacct.usage", "2000000000\n",
			"cpu/g/cpu.cfs_quota_us", map[float64]string{0.1: "5000", 0: "-1"},
		},
		{
			[]string{"cgroup.subtree_control"}, "g/cpu.stat", "usage_usec 2000000\nuser_usec 1\n",
			"g/cpu.max", map[float64]string{0.1: "5000 50000", 0: "max"},
		},
	} {
		root := t.TempDir()
		for _, name := range c.rootFiles {
			writeBelow(t, root, name, "cpuset cpu io\n")
		}
		g, err := newCgroup(root, "g")
		if err != nil {
			t.Fatal(err)
		}
		if _, err := newCgroup(root, "g"); err == nil {
			t.Error("an existing group was adopted")
		}

		writeBelow(t, root, c.usageFile, c.usage)
		if got, err := g.cpu(); err != nil || got != 2*time.Second {
			t.Errorf("%s: got %s, %v; want 2s", c.usageFile, got, err)
		}
		for share, want := range c.quotas {
			err := g.limit(share)
			if got, _ := os.ReadFile(filepath.Join(root, c.quotaFile)); err != nil || string(got) != want {
				t.Errorf("%s: got %q, %v; want %q", c.quotaFile, got, err, want)
			}
		}
	}
}

func TestCgroupNeedsCPUController(t *testing.T) {
	root := t.TempDir()
	writeBelow(t, root, "cgroup.subtree_control", "cpuset io\n")
	if _, err := newCgroup(root, "g"); err == nil || !strings.Contains(err.Error(), "no CPU controller") {
		t.Errorf("got %v, want a refusal", err)
	}
}
