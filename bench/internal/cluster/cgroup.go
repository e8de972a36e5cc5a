package cluster

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
)

const (
	cgroupRoot = "/sys/fs/cgroup"
	// quotaPeriod is the interval, in microseconds, in which a cgroup gets its share of a core.
	quotaPeriod = 50_000
	// MinShare is the smallest share of a core, because the kernel's smallest quota is a millisecond.
	MinShare = 1000.0 / quotaPeriod
	// removeTimeout limits the wait for the killed processes of a cgroup.
	removeTimeout = 30 * time.Second
)

// cgroup is a control group that this process created. Only descendants of this process enter it.
type cgroup struct {
	unified bool // version 2
	// These directories limit and count CPU time. They differ only in version 1.
	limiting, counting string
}

// newCgroup creates a group in the hierarchy below root that has the CPU controller.
func newCgroup(root, name string) (cgroup, error) {
	var g cgroup
	controllers, _ := os.ReadFile(filepath.Join(root, "cgroup.subtree_control")) // only version 2 has it
	_, errV1 := os.Stat(filepath.Join(root, "cpu", "cpu.cfs_quota_us"))
	switch {
	case slices.Contains(strings.Fields(string(controllers)), "cpu"):
		g = cgroup{unified: true, limiting: filepath.Join(root, name), counting: filepath.Join(root, name)}
	case errV1 == nil:
		g = cgroup{limiting: filepath.Join(root, "cpu", name), counting: filepath.Join(root, "cpuacct", name)}
	default:
		return g, fmt.Errorf("%s has no CPU controller; with cgroup v2, write +cpu to its cgroup.subtree_control", root)
	}

	if err := os.Mkdir(g.limiting, 0o755); err != nil {
		return g, fmt.Errorf("creating a cgroup: %w", err)
	}
	// Both paths may lead to one directory.
	if err := os.Mkdir(g.counting, 0o755); err != nil && !errors.Is(err, fs.ErrExist) {
		return g, errors.Join(fmt.Errorf("creating a cgroup: %w", err), os.Remove(g.limiting))
	}
	return g, nil
}

// limit allows the group a share of one core. Zero removes the limit.
func (g cgroup) limit(share float64) error {
	write := func(file, value string) error {
		return os.WriteFile(filepath.Join(g.limiting, file), []byte(value), 0o644)
	}
	quota, period := strconv.Itoa(int(share*quotaPeriod)), strconv.Itoa(quotaPeriod)
	switch {
	case g.unified && share == 0:
		return write("cpu.max", "max")
	case g.unified:
		return write("cpu.max", quota+" "+period)
	case share == 0:
		return write("cpu.cfs_quota_us", "-1")
	}
	return errors.Join(write("cpu.cfs_period_us", period), write("cpu.cfs_quota_us", quota))
}

// cpu returns the CPU time of all processes that have been in the group.
func (g cgroup) cpu() (time.Duration, error) {
	if g.unified {
		n, err := readNumber(filepath.Join(g.counting, "cpu.stat"), "usage_usec ")
		return time.Duration(n) * time.Microsecond, err
	}
	n, err := readNumber(filepath.Join(g.counting, "cpuacct.usage"), "")
	return time.Duration(n), err
}

// readNumber returns the number on the first line of a file that has the prefix.
func readNumber(path, prefix string) (int64, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return 0, err
	}
	for line := range strings.Lines(string(text)) {
		if number, ok := strings.CutPrefix(line, prefix); ok {
			return strconv.ParseInt(strings.TrimSpace(number), 10, 64)
		}
	}
	return 0, fmt.Errorf("%s has no line that starts with %q", path, prefix)
}

// pids returns the group's processes, or none if it has been removed.
func (g cgroup) pids() (pids []int) {
	text, _ := os.ReadFile(filepath.Join(g.counting, "cgroup.procs"))
	for field := range strings.FieldsSeq(string(text)) {
		if pid, err := strconv.Atoi(field); err == nil && pid > 0 {
			pids = append(pids, pid)
		}
	}
	return pids
}

// remove kills the group's processes and deletes it. It may be called twice.
func (g cgroup) remove() error {
	_ = g.limit(0) // the processes exit in any case, but sooner without a limit
	ctx, cancel := context.WithTimeout(context.Background(), removeTimeout)
	defer cancel()
	return Poll(ctx, func() error {
		for _, pid := range g.pids() {
			_ = syscall.Kill(pid, syscall.SIGKILL) // it may have exited already
		}
		for _, dir := range []string{g.limiting, g.counting} {
			if err := os.Remove(dir); err != nil && !errors.Is(err, fs.ErrNotExist) {
				return err
			}
		}
		return nil
	})
}
