package cluster

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"syscall"
	"time"

	"github.com/meshnode/meshnode/internal/base/proc"
)

// Usage is the resource usage of a process.
type Usage struct {
	CPU   time.Duration // user and system time so far
	RSS   int64         // current resident bytes
	Reads int64         // bytes read by system calls so far, from both sockets and files
}

// ReadUsage returns the resource usage of a process. It needs Linux.
func ReadUsage(pid int) (Usage, error) {
	p, err := proc.Read(pid)
	u := Usage{CPU: p.CPU, RSS: p.Resident}
	if err == nil {
		u.Reads, _, err = proc.IO(pid)
	}
	if err != nil {
		return u, fmt.Errorf("reading the resource usage of process %d (this needs Linux): %w", pid, err)
	}
	return u, nil
}

// CPUSeconds returns the CPU time that a process has used, or 0 if that is unknown.
func CPUSeconds(pid int) float64 {
	p, _ := proc.Read(pid)
	return p.CPU.Seconds()
}

// PeakRSS returns the peak resident size of a process in bytes, or 0 if that is unknown.
func PeakRSS(pid int) int64 {
	_, peak := proc.RSS(pid)
	return peak
}

// DiskUsage returns the bytes that a directory takes on its disk, as du(1) does. A node may be running in it.
func DiskUsage(dir string) (used int64, err error) {
	const blockSize = 512 // the unit of Stat_t.Blocks
	err = filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		var stat syscall.Stat_t
		if err == nil {
			err = syscall.Lstat(path, &stat)
		}
		if path != dir && errors.Is(err, fs.ErrNotExist) { // the node has just deleted it
			return nil
		}
		used += stat.Blocks * blockSize
		return err
	})
	return used, err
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
		for _, p := range m.family() {
			sum += (p.CPU + p.Reaped).Seconds()
		}
	}
	return sum
}

// Written returns the bytes that the member and the processes that it started have written to disk.
// The kernel counts a page when it becomes dirty. Without Linux, the result is 0.
func (m *Member) Written() (sum int64) {
	for _, p := range m.family() {
		_, n, _ := proc.IO(p.PID) // the count of an exited process passes to its parent
		sum += n
	}
	return sum
}

// family returns the member's process and its descendants.
func (m *Member) family() []proc.Process {
	self, err := proc.Read(m.Pid())
	if err != nil {
		return nil // it has exited
	}
	return append(proc.Descendants(self.PID), self)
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
