// Package proc reads the state of processes from /proc; see proc(5). On a system without /proc, it
// finds no processes.
//
// Processes come and go during a scan, so a list is not a snapshot. All functions are safe for
// concurrent use.
package proc

import (
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"
)

// Tick is the unit of CPU time in /proc on every Linux platform that Go supports.
const Tick = 10 * time.Millisecond

// Process is the state of a process.
type Process struct {
	PID, Parent, Group int
	Zombie             bool
	Stopped            bool          // by a signal
	CPU                time.Duration // user and system time so far
	Reaped             time.Duration // the same for the descendants that have been waited for
	Virtual, Resident  int64         // bytes
}

// Path returns the path of a file in the directory of a process or thread.
func Path(pid int, name string) string { return "/proc/" + strconv.Itoa(pid) + "/" + name }

// Read returns the state of a process. It fails if the process has been reaped.
func Read(pid int) (Process, error) {
	stat, err := os.ReadFile(Path(pid, "stat"))
	if err != nil {
		return Process{}, err
	}
	return parseStat(pid, string(stat))
}

// parseStat parses proc_pid_stat(5). The name, in parentheses, may contain anything, so the fields are
// counted from its end.
func parseStat(pid int, stat string) (p Process, err error) {
	const state, parent, group, user, system, reapedUser, reapedSystem, virtual, pages = 0, 1, 2, 11, 12, 13, 14, 20, 21
	fields := strings.Fields(stat[strings.LastIndexByte(stat, ')')+1:])
	if len(fields) <= pages {
		return p, fmt.Errorf("too few fields in %q", stat)
	}
	number := func(i int) int64 {
		n, invalid := strconv.ParseInt(fields[i], 10, 64)
		err = errors.Join(err, invalid)
		return n
	}
	p = Process{
		PID: pid, Parent: int(number(parent)), Group: int(number(group)),
		Zombie: fields[state] == "Z" || fields[state] == "X", Stopped: fields[state] == "T",
		CPU:     time.Duration(number(user)+number(system)) * Tick,
		Reaped:  time.Duration(number(reapedUser)+number(reapedSystem)) * Tick,
		Virtual: number(virtual), Resident: number(pages) * int64(os.Getpagesize()),
	}
	return p, err
}

// Field returns the number in a line such as "PPid: 1" or "Pss: 4 kB" of a file. It converts kB to
// bytes. The kernel escapes newlines in the name of a process, so a process cannot forge a line.
func Field(path, name string) (int64, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return 0, err
	}
	_, rest, _ := strings.Cut("\n"+string(text), "\n"+name+":")
	line, _, _ := strings.Cut(rest, "\n")
	digits, inKB := strings.CutSuffix(line, " kB")
	n, err := strconv.ParseInt(strings.TrimSpace(digits), 10, 64)
	if err != nil || n < 0 {
		return 0, fmt.Errorf("%s has no valid %s", path, name)
	}
	if inKB {
		n <<= 10
	}
	return n, nil
}
