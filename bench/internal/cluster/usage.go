package cluster

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// clockTick is the unit of CPU time in /proc on every Linux platform that Go supports.
const clockTick = 10 * time.Millisecond

// Usage is the resource usage of a process.
type Usage struct {
	CPU time.Duration // user and system time so far
	// Reaped is the same for the descendants that have exited.
	Reaped time.Duration
	RSS    int64 // current resident bytes
	Reads  int64 // bytes read by system calls so far, from both sockets and files
}

// ReadUsage returns the resource usage of a process. It needs Linux.
func ReadUsage(pid int) (Usage, error) {
	u, err := readStat(pid)
	if err == nil {
		u.Reads, err = readField(pid, "io", "rchar:")
	}
	if err != nil {
		return u, fmt.Errorf("reading the resource usage of process %d (this needs Linux): %w", pid, err)
	}
	return u, nil
}

// CPUSeconds returns the CPU time that a process has used, or 0 if that is unknown.
func CPUSeconds(pid int) float64 {
	u, _ := readStat(pid)
	return u.CPU.Seconds()
}

// PeakRSS returns the peak resident size of a process in bytes, or 0 if that is unknown.
func PeakRSS(pid int) int64 {
	kib, _ := readField(pid, "status", "VmHWM:")
	return kib << 10
}

// MemberCPUSeconds returns the CPU time that the members' current processes have used.
func (c *Cluster) MemberCPUSeconds() float64 {
	sum := 0.0
	for _, m := range c.Members {
		sum += CPUSeconds(m.Pid())
	}
	return sum
}

// FamilyCPUSeconds is like MemberCPUSeconds, but includes the processes that the members started.
func (c *Cluster) FamilyCPUSeconds() float64 {
	sum := 0.0
	for _, m := range c.Members {
		for _, pid := range family(m.Pid()) {
			u, _ := readStat(pid) // the process may have exited
			sum += (u.CPU + u.Reaped).Seconds()
		}
	}
	return sum
}

// Written returns the bytes that the member and the processes that it started have written to disk.
// The kernel counts a page when it becomes dirty. Without Linux, the result is 0.
func (m *Member) Written() (sum int64) {
	for _, pid := range family(m.Pid()) {
		n, _ := readField(pid, "io", "write_bytes:") // the count of an exited process passes to its parent
		sum += n
	}
	return sum
}

// family returns a process and its descendants.
func family(pid int) []int {
	pids := []int{pid}
	lists, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", pid))
	for _, list := range lists {
		children, _ := os.ReadFile(list)
		for field := range strings.FieldsSeq(string(children)) {
			if child, err := strconv.Atoi(field); err == nil {
				pids = append(pids, family(child)...)
			}
		}
	}
	return pids
}

// CPUSeconds returns the CPU time of all processes that run nodes, which may include this one.
func (c *Cluster) CPUSeconds() float64 {
	sum := c.MemberCPUSeconds()
	var u syscall.Rusage
	if c.Local() != nil && syscall.Getrusage(syscall.RUSAGE_SELF, &u) == nil {
		sum += time.Duration(u.Utime.Nano() + u.Stime.Nano()).Seconds()
	}
	return sum
}

// readStat returns the CPU time and resident size from /proc/PID/stat.
func readStat(pid int) (Usage, error) {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return Usage{}, err
	}
	// The command name, in parentheses, may contain anything. Count the fields after it.
	fields := strings.Fields(string(stat[bytes.LastIndexByte(stat, ')')+1:]))
	const user, system, reapedUser, reapedSystem, pages = 11, 12, 13, 14, 21
	if len(fields) <= pages {
		return Usage{}, fmt.Errorf("too few fields in %q", stat)
	}
	number := func(i int) int64 {
		n, _ := strconv.ParseInt(fields[i], 10, 64) // the kernel prints integers here
		return n
	}
	return Usage{
		CPU:    time.Duration(number(user)+number(system)) * clockTick,
		Reaped: time.Duration(number(reapedUser)+number(reapedSystem)) * clockTick,
		RSS:    number(pages) * int64(os.Getpagesize()),
	}, nil
}

// readField returns the number that follows label in /proc/PID/file.
func readField(pid int, file, label string) (n int64, err error) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/%s", pid, file))
	if err != nil {
		return 0, err
	}
	_, rest, _ := strings.Cut(string(text), label)
	_, err = fmt.Sscan(rest, &n)
	return n, err
}
