package command

import (
	"slices"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/meshnode/meshnode/internal/base/proc"
)

// A program that starts without the shell needs a process group that another process leads. In a
// group of its own, its setsid call would fail, and setsid(1) would fork and report success at once.
// In the child's group, as under make, its "kill 0" would kill the child. The leader is a zombie,
// which takes no memory and survives every signal. Commands run one at a time and leave no
// processes, so each has the group to itself.

// groupLeader is the ID of the zombie, or 0. It lasts until this process exits.
var groupLeader atomic.Int64

// directGroup returns the process group of programs that start without the shell, or 0 if there
// is none.
var directGroup = sync.OnceValue(func() int {
	pid, errno := forkZombie()
	if errno != 0 {
		return 0
	}
	groupLeader.Store(int64(pid))
	if syscall.Setpgid(int(pid), int(pid)) != nil {
		return 0
	}
	return int(pid)
})

// forkZombie creates a child that exits at once. It has no exit signal, which hides it from wait
// and so from hasChildren; see __WCLONE in wait(2).
//
//go:nosplit
//go:norace
func forkZombie() (pid uintptr, errno syscall.Errno) {
	pid, _, errno = syscall.RawSyscall6(syscall.SYS_CLONE, 0, 0, 0, 0, 0, 0)
	if errno == 0 && pid == 0 {
		_, _, _ = syscall.RawSyscall6(syscall.SYS_EXIT_GROUP, 0, 0, 0, 0, 0, 0)
	}
	return pid, errno
}

// withoutGroupLeader removes groupLeader from a list of processes.
func withoutGroupLeader(all []proc.Process) []proc.Process {
	return slices.DeleteFunc(all, func(p proc.Process) bool { return int64(p.PID) == groupLeader.Load() })
}
