package subprocess

import (
	"bytes"
	"errors"
	"math"
	"os"
	"runtime"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/meshnode/meshnode/internal/sys/proc"
)

const (
	// niceness is added to the node's own for children and their programs, so that a busy machine
	// still answers its peers.
	niceness = 10
	// priorityBase converts the result of getpriority, which is 20 minus the niceness.
	priorityBase = 20
	// killDeadline limits the time spent killing a task's processes.
	killDeadline = 10 * time.Second
	// deathSignals reports that the kernel can kill a process when its parent exits.
	deathSignals = true
)

// lowerPriority lowers a new child's priority and disables core dumps. On Linux, priority is per
// thread, so it is set for the process group, which contains all of this process's threads.
func lowerPriority() {
	if priority, err := unix.Getpriority(unix.PRIO_PROCESS, 0); err == nil {
		_ = unix.Setpriority(unix.PRIO_PGRP, 0, priorityBase-priority+niceness) // the system caps it
	}
	_ = unix.Setrlimit(unix.RLIMIT_CORE, &unix.Rlimit{})
}

// adoptOrphans makes this process the parent of its orphaned descendants, even those in another
// session, so that it can find and kill them.
func adoptOrphans() { _ = unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) }

// closeOnExecAll keeps commands from inheriting any open descriptor, including those that the
// node's parent leaked.
func closeOnExecAll() {
	if unix.CloseRange(3, math.MaxInt32, unix.CLOSE_RANGE_CLOEXEC) == nil {
		return
	}
	for fd := 3; fd < 1024; fd++ { // Linux before 5.11
		syscall.CloseOnExec(fd)
	}
}

// ownBinary returns the running executable, even if it has been replaced on disk, because parent
// and child must be the same version.
func ownBinary() (string, error) {
	const self = "/proc/self/exe"
	if _, err := os.Stat(self); err == nil {
		return self, nil
	}
	return os.Executable()
}

// ownGroup shields a child from the terminal's signals. A child needs no parent-death signal: when
// its pipe closes, it kills its descendants and exits.
func ownGroup() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }

// dieWithThread returns attributes that kill a command when the thread that started it exits.
func dieWithThread() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}

// dieWithParent locks this goroutine to its thread and makes the kernel kill the process if its
// parent exits, until release is called. Compiled code can keep a process from noticing that by
// itself.
func dieWithParent() (release func()) {
	runtime.LockOSThread()
	_ = unix.Prctl(unix.PR_SET_PDEATHSIG, uintptr(unix.SIGKILL), 0, 0, 0)
	return func() {
		_ = unix.Prctl(unix.PR_SET_PDEATHSIG, 0, 0, 0, 0)
		runtime.UnlockOSThread()
	}
}

// GrowPipe enlarges a pipe if the user's quota allows it.
func GrowPipe(f *os.File, size int) {
	if raw, err := f.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { _, _ = unix.FcntlInt(fd, unix.F_SETPIPE_SZ, size) })
	}
}

func maxResident(u *syscall.Rusage) int64 { return int64(u.Maxrss) << 10 }

// killAll kills and reaps all descendants of this process, including the shell's process group. The
// shell itself is left for its waiter to reap. killAll reports whether no descendant remains.
func killAll(group int) bool {
	deadline := time.Now().Add(killDeadline)
	for pause := 100 * time.Microsecond; hasChildren(); pause = min(2*pause, 10*time.Millisecond) {
		all := descendants()
		if onlyShellZombie(all, group) && onlyShellZombie(withoutGroupLeader(proc.Below(proc.All(), os.Getpid())), group) {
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
		live = slices.DeleteFunc(proc.Below(proc.All(), os.Getpid()), func(p proc.Process) bool { return p.Zombie })
	}
	for _, signal := range signals {
		for _, p := range live {
			_ = unix.Kill(p.PID, signal) // it may have exited
		}
	}
	return len(live) > 0
}

// onlyShellZombie reports whether the only process is the shell, and it has exited.
func onlyShellZombie(all []proc.Process, group int) bool {
	return len(all) == 1 && all[0].PID == group && all[0].Zombie
}

func killEach(all []proc.Process, group int) {
	for _, p := range all {
		if p.Group == group || p.Group > 0 && int64(p.Group) == groupLeader.Load() {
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
		_, _ = unix.Wait4(p.PID, nil, unix.WNOHANG, nil)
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

// killByDir kills every process whose HOME or folderVar is at or below folder. These are what a
// killed child leaves behind. A process has no environment for a moment during exec, so the scan
// repeats while it finds a match or a process without an environment.
func killByDir(folder string) {
	killed, giveUp := time.Now().Add(killDeadline), time.Now().Add(execWindow)
	for pause := 100 * time.Microsecond; ; pause = min(2*pause, 10*time.Millisecond) {
		found, bare := false, false
		for _, pid := range proc.PIDs() {
			switch matchEnv(pid, folder) {
			case envMatches:
				found = true
				_ = unix.Kill(pid, unix.SIGKILL)
			case envEmpty:
				bare = true
			}
		}
		now := time.Now()
		if found && now.After(killed) || !found && (!bare || now.After(giveUp)) {
			return
		}
		time.Sleep(pause)
	}
}

// execWindow is how long a process may lack an environment during exec on a busy machine.
const execWindow = time.Second

// envMatch classifies a process by whether its environment names a directory.
type envMatch int

const (
	envOther envMatch = iota
	envMatches
	envEmpty // the environment is empty, either during exec or by design
)

func matchEnv(pid int, folder string) envMatch {
	env, err := os.ReadFile(proc.Path(pid, "environ"))
	if err != nil || pid == os.Getpid() {
		return envOther
	}
	if len(env) == 0 {
		// Kernel threads and zombies have no environment either, but they also have no memory.
		if p, err := proc.Read(pid); err != nil || p.Virtual == 0 {
			return envOther
		}
		return envEmpty
	}
	for kv := range bytes.SplitSeq(env, []byte{0}) {
		for _, mark := range []string{"HOME=" + folder, folderVar + "=" + folder} {
			if rest, ok := bytes.CutPrefix(kv, []byte(mark)); ok && (len(rest) == 0 || rest[0] == '/') {
				return envMatches
			}
		}
	}
	return envOther
}
