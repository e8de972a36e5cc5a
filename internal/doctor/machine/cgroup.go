package machine

import (
	"math"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/meshnode/meshnode/internal/sys/proc"
)

// Group holds the cgroup limits of this process. Zero means unlimited or unknown.
type Group struct {
	Cores  float64 // CPU quota, in cores
	Memory int64   // bytes
}

// maxMemoryLimit exceeds the memory of any machine. Cgroup v1 represents "unlimited" as a number
// close to the maximum int64.
const maxMemoryLimit = 1 << 52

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

// parseMemoryMax parses memory.max, which is a byte count or "max".
func parseMemoryMax(text string) int64 {
	n, err := strconv.ParseInt(strings.TrimSpace(text), 10, 64)
	if err != nil || n < 0 || n > maxMemoryLimit {
		return 0
	}
	return n
}

// groupRoot is the standard cgroup mount point.
const groupRoot = "/sys/fs/cgroup"

// maxDepth limits the ancestor cgroups that are read.
const maxDepth = 32

// OwnGroup returns the strictest limits of this process's cgroup and its ancestors. It also reads
// cgroup v1 limits if that version is mounted. Systems other than Linux lack the files, and so have no limits.
func OwnGroup() Group {
	var g Group
	dir := ownGroupDir()
	for range maxDepth {
		if dir == "" {
			break
		}
		g.Cores = stricter(g.Cores, parseCPUMax(readText(dir, "cpu.max")))
		g.Memory = stricter(g.Memory, parseMemoryMax(readText(dir, "memory.max")))
		if dir == groupRoot {
			break
		}
		dir = filepath.Dir(dir)
	}
	if quota := strings.TrimSpace(readText(groupRoot, "cpu", "cpu.cfs_quota_us")); quota != "" && quota != "-1" {
		g.Cores = stricter(g.Cores, parseCPUMax(quota+" "+readText(groupRoot, "cpu", "cpu.cfs_period_us")))
	}
	g.Memory = stricter(g.Memory, parseMemoryMax(readText(groupRoot, "memory", "memory.limit_in_bytes")))
	return g
}

// ownGroupDir returns the cgroup v2 directory of this process, or "". In a container the path may
// refer to the host's hierarchy, in which case the mounted root is the process's group.
func ownGroupDir() string {
	path, found := proc.OwnCgroup()
	if !found {
		return ""
	}
	dir := filepath.Join(groupRoot, path)
	if _, err := os.Stat(dir); err != nil {
		dir = groupRoot
	}
	return dir
}

func readText(elem ...string) string {
	text, _ := os.ReadFile(filepath.Join(elem...))
	return string(text)
}
