package subprocess

import (
	"bytes"
	"errors"
	"math"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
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
		if onlyShellZombie(all, group) && onlyShellZombie(withoutGroupLeader(scanDescendants(os.Getpid())), group) {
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

// onlyShellZombie reports whether the only process is the shell, and it has exited.
func onlyShellZombie(all []process, group int) bool {
	return len(all) == 1 && all[0].pid == group && all[0].zombie
}

func killEach(all []process, group int) {
	for _, p := range all {
		if p.group == group || p.group > 0 && int64(p.group) == groupLeader.Load() {
			// Kill the group atomically, so that not even a fork bomb escapes.
			_ = unix.Kill(-p.group, unix.SIGKILL)
			break
		}
	}
	for _, p := range all {
		if !p.zombie {
			_ = unix.Kill(p.pid, unix.SIGKILL)
		} else {
			reap(p, group)
		}
	}
}

// reap collects an orphan that has exited.
func reap(p process, group int) {
	if p.pid != group && p.parent == os.Getpid() {
		_, _ = unix.Wait4(p.pid, nil, unix.WNOHANG, nil)
	}
}

// hasChildren reports, with one system call, whether this process has children. If it has none, it
// has no descendants.
func hasChildren() bool {
	err := unix.Waitid(unix.P_ALL, 0, nil, unix.WEXITED|unix.WNOHANG|unix.WNOWAIT, nil)
	return !errors.Is(err, unix.ECHILD)
}

type process struct {
	pid, parent, group int
	zombie, stopped    bool
	pages              int64 // resident
	size               int64 // virtual size in bytes
}

// descendants returns the descendants of this process. If the kernel lists each thread's children,
// it reads only those instead of every process on the machine. These lists can be incomplete while
// processes exit.
func descendants() []process { return withoutGroupLeader(descendantsOf(os.Getpid())) }

func descendantsOf(self int) []process {
	if !listsChildren() {
		return scanDescendants(self)
	}
	var found []process
	for todo := childrenOf(self); len(todo) > 0; todo = todo[1:] {
		if p, ok := readProcess(todo[0]); ok {
			found = append(found, p)
			todo = append(todo, childrenOf(p.pid)...)
		}
	}
	return found
}

// listsChildren reports whether the kernel has the files that childrenOf reads
// (CONFIG_PROC_CHILDREN, see proc_pid_children(5)).
var listsChildren = sync.OnceValue(func() bool {
	_, err := os.Stat("/proc/self/task/" + strconv.Itoa(os.Getpid()) + "/children")
	return err == nil
})

// childrenOf returns the children of all threads of a process, including adopted orphans.
func childrenOf(pid int) []int {
	var children []int
	task := filepath.Join("/proc", strconv.Itoa(pid), "task")
	for _, thread := range numericEntries(task) {
		list, err := os.ReadFile(filepath.Join(task, strconv.Itoa(thread), "children"))
		if err != nil {
			continue // the thread has exited
		}
		for _, child := range strings.Fields(string(list)) {
			if id, err := strconv.Atoi(child); err == nil {
				children = append(children, id)
			}
		}
	}
	return children
}

// scanDescendants finds the descendants of a process by scanning all processes.
func scanDescendants(pid int) []process {
	children := map[int][]process{}
	for _, pid := range processes() {
		if p, ok := readProcess(pid); ok {
			children[p.parent] = append(children[p.parent], p)
		}
	}
	found := children[pid]
	for i := 0; i < len(found); i++ {
		found = append(found, children[found[i].pid]...)
	}
	return found
}

func processes() []int { return numericEntries("/proc") }

// numericEntries returns the numeric names in a directory.
func numericEntries(folder string) []int {
	dir, err := os.Open(folder)
	if err != nil {
		return nil
	}
	defer dir.Close()
	names, _ := dir.Readdirnames(-1)
	pids := make([]int, 0, len(names))
	for _, name := range names {
		if pid, err := strconv.Atoi(name); err == nil {
			pids = append(pids, pid)
		}
	}
	return pids
}

// readProcess parses /proc/PID/stat; see proc(5). The name is in parentheses and may contain
// anything. It is followed by the state, the parent, the process group and, 18 fields later, the
// virtual size and the resident pages.
func readProcess(pid int) (process, bool) {
	stat, err := os.ReadFile(filepath.Join("/proc", strconv.Itoa(pid), "stat"))
	if err != nil {
		return process{}, false
	}
	fields := strings.Fields(string(stat[bytes.LastIndexByte(stat, ')')+1:]))
	if len(fields) < 22 {
		return process{}, false
	}
	parent, err := strconv.Atoi(fields[1])
	group, err2 := strconv.Atoi(fields[2])
	size, err3 := strconv.ParseInt(fields[20], 10, 64)
	pages, err4 := strconv.ParseInt(fields[21], 10, 64)
	ended := fields[0] == "Z" || fields[0] == "X"
	return process{pid, parent, group, ended, fields[0] == "T", pages, size}, errors.Join(err, err2, err3, err4) == nil
}

// killByDir kills every process whose HOME or folderVar is at or below folder. These are what a
// killed child leaves behind. A process has no environment for a moment during exec, so the scan
// repeats while it finds a match or a process without an environment.
func killByDir(folder string) {
	killed, giveUp := time.Now().Add(killDeadline), time.Now().Add(execWindow)
	for pause := 100 * time.Microsecond; ; pause = min(2*pause, 10*time.Millisecond) {
		found, bare := false, false
		for _, pid := range processes() {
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
	env, err := os.ReadFile(filepath.Join("/proc", strconv.Itoa(pid), "environ"))
	if err != nil || pid == os.Getpid() {
		return envOther
	}
	if len(env) == 0 {
		// Kernel threads and zombies have no environment either, but they also have no memory.
		if p, ok := readProcess(pid); !ok || p.size == 0 {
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
