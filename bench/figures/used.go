package figures

import (
	"fmt"
	"os"
	"strings"
)

// PeakOf is the most memory that a process ever had, in bytes, as proc(5) says;
// 0 where that is not known.
func PeakOf(pid int) int64 {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		return 0
	}
	_, rest, found := strings.Cut(string(status), "VmHWM:")
	var kib int64
	if _, err := fmt.Sscan(rest, &kib); !found || err != nil {
		return 0
	}
	return kib << 10
}

// ProcessorOf is how many seconds of a processor a process has used, as proc(5) says;
// 0 where that is not known.
func ProcessorOf(pid int) float64 {
	const ticks = 100 // a second, on every Linux that Go runs on
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return 0
	}
	_, rest, _ := strings.Cut(string(stat), ") ") // a name may hold anything else
	fields := strings.Fields(rest)
	var user, system float64 // the 14th and the 15th of all fields
	if len(fields) < 13 {
		return 0
	}
	if _, err := fmt.Sscan(fields[11]+" "+fields[12], &user, &system); err != nil {
		return 0
	}
	return (user + system) / ticks
}
