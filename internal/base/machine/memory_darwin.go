package machine

import "golang.org/x/sys/unix"

// Memory returns the machine's physical memory in bytes, or 0 if unknown.
func Memory() int64 {
	n, err := unix.SysctlUint64("hw.memsize")
	if err != nil || n > 1<<62 {
		return 0
	}
	return int64(n)
}
