package cgroup

import (
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// Limits are what a process may use. Zero means unlimited or unknown.
type Limits struct {
	Cores     float64 // CPU quota, in cores
	Memory    int64   // bytes
	Processes int64   // including threads; only from version 2
}

// maxLimit exceeds the memory of any machine. Cgroup v1 represents "unlimited" as a number
// close to the maximum int64.
const maxLimit = 1 << 52

// stricter returns the lower of two limits, where 0 means unlimited.
func stricter[T int64 | float64](a, b T) T {
	if a == 0 || b != 0 && b < a {
		return b
	}
	return a
}

// parseCPUMax parses cpu.max, which is "QUOTA PERIOD" in microseconds or "max PERIOD".
func parseCPUMax(text string) float64 {
	fields := strings.Fields(text)
	if len(fields) != 2 {
		return 0
	}
	quota, err := strconv.ParseFloat(fields[0], 64)
	period, err2 := strconv.ParseFloat(fields[1], 64)
	if err != nil || err2 != nil {
		return 0
	}
	isLimit := quota > 0 && period > 0 && !math.IsInf(quota, 0) // false for NaN
	if !isLimit {
		return 0
	}
	return quota / period
}

// parseLimit parses a file such as memory.max, which has a number or "max".
func parseLimit(text string) int64 {
	n, err := strconv.ParseInt(strings.TrimSpace(text), 10, 64)
	if err != nil || n < 0 || n > maxLimit {
		return 0
	}
	return n
}

// hierarchy is a process's view of cgroups.
type hierarchy struct {
	root       string // where they are mounted
	membership string // the content of /proc/PID/cgroup
}

func ownHierarchy() hierarchy {
	return hierarchy{root: "/sys/fs/cgroup", membership: readText("/proc/self/cgroup")}
}

// unified stands for version 2 where version 1 names a controller.
const unified = ""

// OwnLimits returns the strictest limits of this process's cgroup and its ancestors.
func OwnLimits() Limits { return ownHierarchy().limits() }

func (h hierarchy) limits() (l Limits) {
	for _, dir := range h.lineage(unified) {
		l.Cores = stricter(l.Cores, parseCPUMax(readText(dir, "cpu.max")))
		l.Memory = stricter(l.Memory, parseLimit(readText(dir, "memory.max")))
		l.Processes = stricter(l.Processes, parseLimit(readText(dir, "pids.max")))
	}
	for _, dir := range h.lineage("cpu") {
		quota := readText(dir, "cpu.cfs_quota_us") + " " + readText(dir, "cpu.cfs_period_us")
		l.Cores = stricter(l.Cores, parseCPUMax(quota))
	}
	for _, dir := range h.lineage("memory") {
		l.Memory = stricter(l.Memory, parseLimit(readText(dir, "memory.limit_in_bytes")))
	}
	return l
}

// path returns the absolute path of the process's group in the hierarchy of a controller.
func (h hierarchy) path(controller string) string {
	for line := range strings.Lines(h.membership) {
		fields := strings.SplitN(strings.TrimSpace(line), ":", 3) // ID:CONTROLLERS:PATH
		if len(fields) == 3 && slices.Contains(strings.Split(fields[1], ","), controller) {
			return filepath.Join("/", fields[2])
		}
	}
	return "/"
}

// lineage returns the directories of the process's group and of its ancestors. In a container, the path
// may be the host's. Only the last directory exists then, and it is the container's group.
func (h hierarchy) lineage(controller string) (dirs []string) {
	mount := filepath.Join(h.root, controller)
	for path := h.path(controller); path != "/"; path = filepath.Dir(path) {
		dirs = append(dirs, filepath.Join(mount, path))
	}
	return append(dirs, mount)
}

func readText(elem ...string) string {
	text, _ := os.ReadFile(filepath.Join(elem...))
	return string(text)
}
