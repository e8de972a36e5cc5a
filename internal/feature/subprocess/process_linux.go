package subprocess

import (
	"bytes"
	"math"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/meshnode/meshnode/internal/base/backoff"
	"github.com/meshnode/meshnode/internal/base/proc"
)

const (
	// niceness is added to the node's own for children and their programs, so that a busy machine
	// still answers its peers.
	niceness = 10
	// priorityBase converts the result of getpriority, which is 20 minus the niceness.
	priorityBase = 20
	// killDeadline limits the time spent killing the processes that a child has left behind.
	killDeadline = 10 * time.Second
	// deathSignals reports that the kernel can kill a process when its parent exits.
	deathSignals = true
)

// CanSuspend reports whether a pool can suspend workers on this system; see Worker.Keep.
const CanSuspend = true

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

// ownGroup shields a child from the terminal's signals. When its pipe closes, a child kills its descendants and
// exits. The parent-death signal only wakes a suspended child, so that it can do so.
func ownGroup() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGCONT}
}

// GrowPipe enlarges a pipe if the user's quota allows it.
func GrowPipe(f *os.File, size int) {
	if raw, err := f.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { _, _ = unix.FcntlInt(fd, unix.F_SETPIPE_SZ, size) })
	}
}

// killBackoff spaces the scans for processes that are still alive.
var killBackoff = backoff.Policy{First: 100 * time.Microsecond, Max: 10 * time.Millisecond}

// killByDir kills every process whose HOME or DirVar is at or below dir. These are what a
// killed child leaves behind. A process has no environment for a moment during exec, so the scan
// repeats while it finds a match or a process without an environment.
func killByDir(dir string) {
	killed, giveUp := time.Now().Add(killDeadline), time.Now().Add(execWindow)
	for pause := killBackoff.First; ; pause = killBackoff.Next(pause) {
		found, bare := false, false
		for _, pid := range proc.PIDs() {
			switch matchEnv(pid, dir) {
			case envMatches:
				found = true
				_ = unix.Kill(pid, unix.SIGKILL)
			case envEmpty:
				bare = true
			}
		}
		deadline := giveUp
		if found {
			deadline = killed
		}
		if nothingLeft := !found && !bare; nothingLeft || time.Now().After(deadline) {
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

func matchEnv(pid int, dir string) envMatch {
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
		for _, mark := range []string{"HOME=" + dir, DirVar + "=" + dir} {
			if rest, ok := bytes.CutPrefix(kv, []byte(mark)); ok && (len(rest) == 0 || rest[0] == '/') {
				return envMatches
			}
		}
	}
	return envOther
}

// preferOOMKill makes the kernel's OOM killer choose this process and its descendants before the
// node and the owner's programs; see proc_pid_oom_score_adj(5). Raising the score needs no
// privilege.
func preferOOMKill() { _ = os.WriteFile("/proc/self/oom_score_adj", []byte("1000"), 0) }
