package machine

import (
	"math"
	"strconv"
	"strings"
)

// Group is what the control group of this process grants. Zero means no limit,
// or none that is known.
type Group struct {
	Cores  float64 // of CPU time
	Memory int64   // bytes
}

// maxGrant is beyond what any machine has: version 1 of control groups writes
// no limit as a number near the largest.
const maxGrant = 1 << 52

// less is the stricter of two grants, of which 0 is none.
func less[T int64 | float64](a, b T) T {
	if a == 0 || b != 0 && b < a {
		return b
	}
	return a
}

// parseCPUMax reads cpu.max, "QUOTA PERIOD" in microseconds or "max PERIOD".
func parseCPUMax(text string) float64 {
	fields := strings.Fields(text)
	if len(fields) != 2 {
		return 0
	}
	quota, err := strconv.ParseFloat(fields[0], 64)
	period, err2 := strconv.ParseFloat(fields[1], 64)
	if err != nil || err2 != nil || !(quota > 0) || !(period > 0) || math.IsInf(quota, 0) {
		return 0
	}
	return quota / period
}

// parseMemoryMax reads memory.max, bytes or "max".
func parseMemoryMax(text string) int64 {
	n, err := strconv.ParseInt(strings.TrimSpace(text), 10, 64)
	if err != nil || n < 0 || n > maxGrant {
		return 0
	}
	return n
}

// groupPath finds the path of version 2 in the text of /proc/self/cgroup.
func groupPath(text string) (path string, found bool) {
	for line := range strings.Lines(text) {
		if rest, ok := strings.CutPrefix(line, "0::/"); ok {
			return "/" + strings.TrimSpace(rest), true
		}
	}
	return "", false
}
