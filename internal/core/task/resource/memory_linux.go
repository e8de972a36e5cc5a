package resource

import (
	"os"
	"sync"

	"github.com/meshnode/meshnode/internal/base/proc"
)

// processMemory returns the resident bytes of a process, or 0 if it has exited.
func processMemory(pid int) int64 {
	p, _ := proc.Read(pid)
	return p.Resident
}

// descendantMemory returns the resident bytes of the descendants of a process; see TotalMemory.
func descendantMemory(pid int, exactAbove int64) int64 {
	return TotalMemory(pid, proc.Descendants(pid), exactAbove)
}

// TotalMemory returns the resident bytes of all, which are the descendants of a process. Shared pages
// are divided among their users only if the total appears to exceed exactAbove, because that makes
// the kernel walk all of their memory.
func TotalMemory(pid int, all []proc.Process, exactAbove int64) (used int64) {
	for _, p := range all {
		used += p.Resident
	}
	if used > exactAbove && hasPSS() {
		// Measure twice, because when a process exits mid-scan, its shared pages count toward those
		// that are read later.
		return min(used, totalPSS(all), totalPSS(proc.Descendants(pid)))
	}
	return used
}

// totalPSS returns the total proportional set size (PSS) of processes; see proc_pid_smaps(5).
func totalPSS(all []proc.Process) (sum int64) {
	for _, p := range all {
		sum += proc.PSS(p.PID) // 0 if it has exited
	}
	return sum
}

// hasPSS reports whether the kernel provides smaps_rollup, which Linux 4.14 added.
var hasPSS = sync.OnceValue(func() bool {
	_, err := os.Stat("/proc/self/smaps_rollup")
	return err == nil
})

// availableMemory returns the bytes that the machine can provide without swapping.
func availableMemory() (bytes int64, known bool) {
	m, err := proc.MachineMemory()
	return m.Available, err == nil && m.Available >= 0
}
