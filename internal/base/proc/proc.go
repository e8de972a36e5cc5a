// Package proc reads the state of processes from /proc; see proc(5). On a system without /proc, it
// finds no processes.
//
// Processes come and go during a scan, so a list is not a snapshot. All functions are safe for
// concurrent use.
package proc

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/prometheus/procfs"
)

// Tick is the unit of CPU time in /proc on every Linux platform that Go supports.
const Tick = 10 * time.Millisecond

// Process is the state of a process.
type Process struct {
	PID, Parent, Group, Session int
	Name                        string // of its program, abbreviated
	Zombie                      bool
	Stopped                     bool          // by a signal
	CPU                         time.Duration // user and system time so far
	Reaped                      time.Duration // the same for the descendants that have been waited for
	Virtual, Resident           int64         // bytes
}

// Path returns the path of a file in the directory of a process or thread.
func Path(pid int, name string) string { return "/proc/" + strconv.Itoa(pid) + "/" + name }

// Read returns the state of a process. It fails if the process has been reaped.
func Read(pid int) (Process, error) {
	stat, err := read(pid, procfs.Proc.Stat)
	if err != nil {
		return Process{}, err
	}
	return fromStat(stat), nil
}

func fromStat(s procfs.ProcStat) Process {
	return Process{
		Name:     s.Comm,
		PID:      s.PID,
		Parent:   s.PPID,
		Group:    s.PGRP,
		Session:  s.Session,
		Zombie:   s.State == "Z" || s.State == "X",
		Stopped:  s.State == "T",
		CPU:      time.Duration(s.UTime+s.STime) * Tick,
		Reaped:   time.Duration(s.CUTime+s.CSTime) * Tick,
		Virtual:  int64(s.VSize),
		Resident: int64(s.RSS) * int64(os.Getpagesize()),
	}
}

// StatusField returns the number in a line such as "PPid: 1" of proc_pid_status(5). The sandbox needs
// that for a system call that waits, and procfs omits PPid. The kernel escapes newlines in the name of
// a process, so a process cannot forge a line.
func StatusField(pid int, name string) (int, error) {
	status, err := os.ReadFile(Path(pid, "status"))
	if err != nil {
		return 0, err
	}
	return parseStatusField(string(status), name)
}

// HasPending reports whether any of the signals awaits delivery to a thread or to its process. A signal that
// kills the process shows as SIGKILL.
func HasPending(thread int, signals ...syscall.Signal) (bool, error) {
	return inSignalSets(thread, signals, "SigPnd", "ShdPnd")
}

// Catches reports whether a process exists and has a handler for a signal.
func Catches(pid int, signal syscall.Signal) bool {
	caught, _ := inSignalSets(pid, []syscall.Signal{signal}, "SigCgt")
	return caught
}

// inSignalSets reports whether any of the named sets in proc_pid_status(5) has any of the signals.
func inSignalSets(pid int, signals []syscall.Signal, names ...string) (bool, error) {
	status, err := os.ReadFile(Path(pid, "status"))
	if err != nil {
		return false, err
	}
	for _, name := range names {
		set, err := strconv.ParseUint(statusValue(string(status), name), 16, 64)
		if err != nil {
			return false, fmt.Errorf("the status of the process has no valid %s", name)
		}
		if slices.ContainsFunc(signals, func(s syscall.Signal) bool { return set&(1<<(s-1)) != 0 }) {
			return true, nil
		}
	}
	return false, nil
}

// statusValue returns the value in a line of proc_pid_status(5), or "".
func statusValue(status, name string) string {
	_, rest, _ := strings.Cut("\n"+status, "\n"+name+":")
	line, _, _ := strings.Cut(rest, "\n")
	return strings.TrimSpace(line)
}

func parseStatusField(status, name string) (int, error) {
	n, err := strconv.Atoi(statusValue(status, name))
	if err != nil || n < 0 {
		return 0, fmt.Errorf("the status of the process has no valid %s", name)
	}
	return n, nil
}
