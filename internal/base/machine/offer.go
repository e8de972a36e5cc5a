package machine

import (
	"math"
	"runtime"

	"github.com/meshnode/meshnode/internal/base/cgroup"
)

// maxNodeReserve limits the part of a cgroup's memory that a node keeps for itself.
const maxNodeReserve = 512 << 20

// Cores returns the number of cores that a process with the given limits can keep busy, rounded up.
func Cores(group cgroup.Limits) int {
	if group.Cores == 0 {
		return runtime.NumCPU()
	}
	return min(runtime.NumCPU(), int(math.Ceil(group.Cores)))
}

// TaskMemory returns as many of the wanted bytes as a node with the given limits can offer to tasks. It
// keeps a reserve, so that the node stops a task before the kernel acts, which may kill a whole container.
func TaskMemory(group cgroup.Limits, wanted int64) int64 {
	if group.Memory == 0 {
		return wanted
	}
	reserve := min(group.Memory/4, maxNodeReserve)
	return min(wanted, group.Memory-reserve)
}
