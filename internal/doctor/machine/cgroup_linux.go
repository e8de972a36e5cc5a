package machine

import (
	"os"
	"path/filepath"
	"strings"
)

// groupRoot is the standard cgroup mount point.
const groupRoot = "/sys/fs/cgroup"

// maxDepth limits the ancestor cgroups that are read.
const maxDepth = 32

// OwnGroup returns the strictest limits of this process's cgroup and its ancestors. It also reads
// cgroup v1 limits if that version is mounted.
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
	path, found := groupPath(readText("/proc/self", "cgroup"))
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
