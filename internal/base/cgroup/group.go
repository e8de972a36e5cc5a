package cgroup

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"syscall"
	"time"
)

// Remove waits this long for killed processes to exit, and checks this often.
const (
	removeWait = 5 * time.Second
	removePoll = 10 * time.Millisecond
)

// Group is the cgroup of one run. The node creates and removes it, and sends it to the subprocess that
// starts the run's command. A nil *Group limits nothing.
type Group struct {
	Dir       string
	Home      string // the directory of the subprocess's own group
	Processes int64  // its limit on processes and threads
}

func (g *Group) setLimits(memory int64) error {
	if err := set(g.Dir, "memory.max", memory); err != nil {
		return err
	}
	// A group at its limit would otherwise fill the machine's swap space. The kernel may have no swap.
	if err := set(g.Dir, "memory.swap.max", 0); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return set(g.Dir, "pids.max", g.Processes)
}

// Start calls start, whose new processes belong to the group from their first instruction. Calls in one
// process must not overlap. After an error, Remove kills whatever has started.
//
// The caller is a member for the duration of the call. CLONE_INTO_CGROUP would avoid that, but it needs
// clone3, which a sandbox must refuse because seccomp cannot see its flags.
func (g *Group) Start(start func() error) error {
	if g == nil {
		return start()
	}
	if err := moveSelf(g.Dir); err != nil {
		return fmt.Errorf("entering the task's cgroup: %w", err)
	}
	startErr := start()
	if err := moveSelf(g.Home); err != nil {
		return fmt.Errorf("leaving the task's cgroup: %w", err)
	}
	return startErr
}

// Breach is the reason why the kernel has interfered with a group's processes.
type Breach int

const (
	NoBreach      Breach = iota
	OverMemory           // it killed one at the group's own limit
	NodeMemory           // it killed one because the service or the machine had no memory left
	OverProcesses        // it refused a new one at the group's own limit
)

// Breach reports whether the kernel has enforced a limit since the group was created.
func (g *Group) Breach() Breach {
	if g == nil {
		return NoBreach
	}

	memory := readText(g.Dir, "memory.events")
	if hasEvent(memory, "oom_kill") {
		if hasEvent(memory, "oom") {
			return OverMemory
		}
		return NodeMemory
	}

	if !hasEvent(readText(g.Dir, "pids.events"), "max") {
		return NoBreach
	}
	// Some kernels also count what the limit of an ancestor has refused, which is not this group's fault.
	if peak := parseLimit(readText(g.Dir, "pids.peak")); peak > 0 && peak < g.Processes {
		return NoBreach
	}
	return OverProcesses
}

// hasEvent reports whether a counter is positive in lines of the form "NAME COUNT".
func hasEvent(events, name string) bool {
	for line := range strings.Lines(events) {
		if count, found := strings.CutPrefix(line, name+" "); found {
			return strings.TrimSpace(count) != "0"
		}
	}
	return false
}

// Remove kills the processes that remain in the group, and removes it.
func (g *Group) Remove() error {
	if g == nil {
		return nil
	}
	for deadline := time.Now().Add(removeWait); ; time.Sleep(removePoll) {
		err := os.Remove(g.Dir)
		if !errors.Is(err, syscall.EBUSY) || time.Now().After(deadline) {
			return err
		}
		_ = set(g.Dir, "cgroup.kill", 1) // before Linux 5.14, the group may stay until the service stops
	}
}
