package machine

import (
	"os"
	"path/filepath"
	"strings"
)

// groupRoot is where control groups are mounted on every distribution.
const groupRoot = "/sys/fs/cgroup"

// maxDepth bounds the groups above this process's that are asked.
const maxDepth = 32

// OwnGroup asks what this process's control group and those above it grant:
// the strictest of them counts. Version 1 is asked where it is mounted instead.
func OwnGroup() Group {
	var g Group
	dir := ownGroupDir()
	for range maxDepth {
		if dir == "" {
			break
		}
		g.Cores = less(g.Cores, parseCPUMax(readText(dir, "cpu.max")))
		g.Memory = less(g.Memory, parseMemoryMax(readText(dir, "memory.max")))
		if dir == groupRoot {
			break
		}
		dir = filepath.Dir(dir)
	}
	if quota := strings.TrimSpace(readText(groupRoot, "cpu", "cpu.cfs_quota_us")); quota != "" && quota != "-1" {
		g.Cores = less(g.Cores, parseCPUMax(quota+" "+readText(groupRoot, "cpu", "cpu.cfs_period_us")))
	}
	g.Memory = less(g.Memory, parseMemoryMax(readText(groupRoot, "memory", "memory.limit_in_bytes")))
	return g
}

// ownGroupDir is the folder of this process's group of version 2, or "". Inside
// a container the path may be one of the host's, of which the root is shown.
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
	text, err := os.ReadFile(filepath.Join(elem...))
	if err != nil {
		return ""
	}
	return string(text)
}
