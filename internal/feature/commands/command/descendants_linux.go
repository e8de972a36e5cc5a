package command

import (
	"errors"
	"os"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/meshnode/meshnode/internal/base/backoff"
	"github.com/meshnode/meshnode/internal/base/proc"
	"github.com/meshnode/meshnode/internal/core/task/resource"
)

// killDeadline limits the time spent killing a task's processes.
const killDeadline = 10 * time.Second

// killBackoff spaces the scans for processes that are still alive.
var killBackoff = backoff.Policy{First: 100 * time.Microsecond, Max: 10 * time.Millisecond}

// dieWithThread returns attributes that kill a command when the thread that started it exits.
func dieWithThread() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}

func maxResident(u *syscall.Rusage) int64 { return int64(u.Maxrss) << 10 }

// sample returns the resident bytes of all, which are the descendants of this process, and whether any is
// stopped by a signal. It also reaps orphans.
func sample(all []proc.Process, group int, limit int64) (used int64, stopped bool) {
	for _, p := range all {
		if p.Stopped {
			stopped = true
		}
		if p.Zombie {
			reap(p, group)
		}
	}
	return resource.TotalMemory(os.Getpid(), all, limit), stopped
}

// killAll kills and reaps all descendants of this process, including the shell's process group. The
// shell itself is left for its waiter to reap. killAll reports whether no descendant remains.
func killAll(group int) bool {
	deadline := time.Now().Add(killDeadline)
	for pause := killBackoff.First; hasChildren(); pause = killBackoff.Next(pause) {
		all := descendants()
		if onlyShellZombie(all, group) && onlyShellZombie(allDescendants(), group) {
			return true
		}
		killEach(all, group)
		if time.Now().After(deadline) {
			return false
		}
		time.Sleep(pause)
	}
	return true
}

// signalAll sends signals to all live descendants of this process, and reports whether there are any. Each
// signal reaches all of them before the next is sent.
func signalAll(_ int, signals ...syscall.Signal) bool {
	live := slices.DeleteFunc(descendants(), func(p proc.Process) bool { return p.Zombie })
	if len(live) == 0 { // that list can be incomplete while processes exit
		live = slices.DeleteFunc(allDescendants(), func(p proc.Process) bool { return p.Zombie })
	}
	for _, signal := range signals {
		for _, p := range live {
			_ = unix.Kill(p.PID, signal) // it may have exited
		}
	}
	return len(live) > 0
}

// backgroundPrograms returns the names of the live descendants that have not started a session of their own.
func backgroundPrograms(group int) (names []string) {
	if !hasChildren() {
		return nil
	}
	self, _ := proc.Read(os.Getpid()) // without /proc, there are no descendants either
	for _, p := range descendants() {
		isHelper := p.Name == self.Name && !inGroup(p, group)
		isAttached := p.Session == self.Session || p.Session == group
		if isAttached && !p.Zombie && !isHelper {
			names = append(names, p.Name)
		}
	}
	return names
}

func inGroup(p proc.Process, group int) bool {
	return p.Group == group || (p.Group > 0 && int64(p.Group) == groupLeader.Load())
}

// onlyShellZombie reports whether the only process is the shell, and it has exited.
func onlyShellZombie(all []proc.Process, group int) bool {
	return len(all) == 1 && all[0].PID == group && all[0].Zombie
}

func killEach(all []proc.Process, group int) {
	for _, p := range all {
		if inGroup(p, group) {
			// Kill the group atomically, so that not even a fork bomb escapes.
			_ = unix.Kill(-p.Group, unix.SIGKILL)
			break
		}
	}
	for _, p := range all {
		if !p.Zombie {
			_ = unix.Kill(p.PID, unix.SIGKILL)
		} else {
			reap(p, group)
		}
	}
}

// reap collects an orphan that has exited.
func reap(p proc.Process, group int) {
	if p.PID != group && p.Parent == os.Getpid() {
		leaders.unlessAwaited(p.PID, func() { _, _ = unix.Wait4(p.PID, nil, unix.WNOHANG, nil) })
	}
}

// hasChildren reports, with one system call, whether this process has children. If it has none, it
// has no descendants.
func hasChildren() bool {
	err := unix.Waitid(unix.P_ALL, 0, nil, unix.WEXITED|unix.WNOHANG|unix.WNOWAIT, nil)
	return !errors.Is(err, unix.ECHILD)
}

// descendants returns the descendants of this process. The list can be incomplete while processes exit.
func descendants() []proc.Process { return withoutGroupLeader(proc.Descendants(os.Getpid())) }

// allDescendants reads every process on the machine, and so also finds the descendants whose parents are exiting.
func allDescendants() []proc.Process { return withoutGroupLeader(proc.Below(proc.All(), os.Getpid())) }
