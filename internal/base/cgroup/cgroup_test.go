package cgroup

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
)

// These tests read imitated files. TestSystemsBooted in cmd/meshnode runs the package against a kernel.

type files map[string]string

func (f files) create(t *testing.T) (dir string) {
	dir = t.TempDir()
	for name, text := range f {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func TestParsing(t *testing.T) {
	for text, want := range map[string]float64{
		"150000 100000\n": 1.5, "max 100000\n": 0, "": 0, "1": 0, "0 100000": 0, "-5 100000": 0, "5 0": 0, "NaN 5": 0, "+Inf 5": 0,
	} {
		if got := parseCPUMax(text); got != want {
			t.Errorf("cpu.max %q grants %v cores, want %v", text, got, want)
		}
	}
	for text, want := range map[string]int64{
		"1073741824\n": 1 << 30, "max\n": 0, "": 0, "-1": 0, "9223372036854771712\n": 0,
	} {
		if got := parseLimit(text); got != want {
			t.Errorf("memory.max %q grants %d bytes, want %d", text, got, want)
		}
	}
	if stricter(0, int64(5)) != 5 || stricter(int64(5), 0) != 5 || stricter(3, int64(5)) != 3 || stricter(0, int64(0)) != 0 {
		t.Error("stricter returned the wrong limit")
	}
}

func TestLimits(t *testing.T) {
	for name, c := range map[string]struct {
		membership string
		files      files
		want       Limits
	}{
		"no cgroups":   {},
		"v2 container": {"0::/\n", files{"memory.max": "500", "cpu.max": "150 100"}, Limits{Cores: 1.5, Memory: 500}},
		"v2 service in a stricter slice": {
			"0::/a/b:c\n", files{"a/memory.max": "300", "a/b:c/memory.max": "500", "a/b:c/pids.max": "9", "other/pids.max": "1"},
			Limits{Memory: 300, Processes: 9},
		},
		"v1 container with the host's paths": {"4:memory:/docker/1\n", files{"memory/memory.limit_in_bytes": "500"}, Limits{Memory: 500}},
		"v1 job of a batch system": {
			"4:memory:/job/step\n3:cpuset:/\n2:cpu,cpuacct:/job\n0::/\n",
			files{
				"memory/job/memory.limit_in_bytes": "700", "cpu/cpu.cfs_quota_us": "-1", "cpu/cpu.cfs_period_us": "100",
				"cpu/job/cpu.cfs_quota_us": "200", "cpu/job/cpu.cfs_period_us": "100",
			},
			Limits{Cores: 2, Memory: 700},
		},
	} {
		if got := (hierarchy{c.files.create(t), c.membership}).limits(); got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}

func TestUnusableDelegationChangesNothing(t *testing.T) {
	self := strconv.Itoa(os.Getpid())
	for want, group := range map[string]files{
		"not a cgroup v2":      {},
		"memory and pids":      {"cgroup.controllers": "cpu pids", "cgroup.procs": self},
		"not the only process": {"cgroup.controllers": "memory pids", "cgroup.procs": "1\n" + self},
	} {
		dir := group.create(t)
		if _, err := openTree(dir, 1000); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
		if entries, _ := os.ReadDir(dir); len(entries) != len(group) {
			t.Errorf("%s: the group now has %v", want, entries)
		}
	}
}

func TestBreach(t *testing.T) {
	for name, c := range map[string]struct {
		files files
		want  Breach
	}{
		"cache was reclaimed":   {files{"memory.events": "max 80\noom 0\noom_kill 0", "pids.events": "max 0"}, NoBreach},
		"own memory":            {files{"memory.events": "max 80\noom 1\noom_kill 1"}, OverMemory},
		"machine's memory":      {files{"memory.events": "max 0\noom 0\noom_kill 1"}, NodeMemory},
		"own processes":         {files{"pids.events": "max 3", "pids.peak": "100"}, OverProcesses},
		"neighbors' processes":  {files{"pids.events": "max 3", "pids.peak": "7"}, NoBreach},
		"kernel without a peak": {files{"pids.events": "max 3"}, OverProcesses},
	} {
		g := &Group{Dir: c.files.create(t), Processes: 100}
		if got := g.Breach(); got != c.want {
			t.Errorf("%s: got %d, want %d", name, got, c.want)
		}
	}
}
