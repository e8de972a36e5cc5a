//go:build !darwin

package machine

import "github.com/meshnode/meshnode/internal/base/proc"

// Memory returns the machine's physical memory in bytes, or 0 if unknown. The node then offers 1 GiB
// per slot.
func Memory() int64 {
	m, _ := proc.MachineMemory()
	return m.Total
}
