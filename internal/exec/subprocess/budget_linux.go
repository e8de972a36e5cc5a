package subprocess

import (
	"os"
	"strconv"
	"strings"
	"syscall"
)

// preferOOMKill makes the kernel's OOM killer choose this process and its descendants before the
// node and the owner's programs; see proc_pid_oom_score_adj(5). Raising the score needs no
// privilege.
func preferOOMKill() { _ = os.WriteFile("/proc/self/oom_score_adj", []byte("1000"), 0) }

// processMemory returns the resident bytes of a process, or 0 if it has exited.
func processMemory(pid int) int64 {
	p, _ := readProcess(pid)
	return p.pages * int64(os.Getpagesize())
}

// descendantMemory returns the resident bytes of the descendants of a process. With exact, shared
// pages are divided among their users.
func descendantMemory(pid int, exact bool) int64 {
	var pages int64
	all := descendantsOf(pid)
	for _, p := range all {
		pages += p.pages
	}
	used := pages * int64(os.Getpagesize())
	if exact && hasPSS() {
		return min(used, totalPSS(all), totalPSS(descendantsOf(pid))) // twice, as in sample
	}
	return used
}

// availableMemory returns the bytes that the machine can provide without swapping.
func availableMemory() (bytes int64, known bool) {
	text, _ := os.ReadFile("/proc/meminfo")
	for line := range strings.Lines(string(text)) {
		if fields := strings.Fields(line); len(fields) == 3 && fields[0] == "MemAvailable:" {
			kB, err := strconv.ParseInt(fields[1], 10, 64)
			return kB << 10, err == nil
		}
	}
	return 0, false
}

// blockSize returns the unit of a file system's block counts.
func blockSize(st *syscall.Statfs_t) int64 { return int64(st.Frsize) }
