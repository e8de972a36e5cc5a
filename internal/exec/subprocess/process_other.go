//go:build unix && !linux

package subprocess

import (
	"os"
	"runtime"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const (
	niceness     = 10
	deathSignals = false
)

// Without Linux's subreapers, parent-death signals and /proc, the guarantees are weaker. A
// command's process group is killed with it, and a child exits when its parent does. However, a
// process that leaves its group survives, the memory of commands is not limited, and a module in an
// infinite loop outlives a killed node.

func lowerPriority() {
	if own, err := unix.Getpriority(unix.PRIO_PROCESS, 0); err == nil {
		_ = unix.Setpriority(unix.PRIO_PROCESS, 0, own+niceness) // the system caps it
	}
}

func ownBinary() (string, error) { return os.Executable() }

func adoptOrphans() {}

func closeOnExecAll() {
	for fd := 3; fd < 1024; fd++ {
		syscall.CloseOnExec(fd)
	}
}

func ownGroup() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }

func dieWithThread() *syscall.SysProcAttr { return ownGroup() }

func dieWithParent() (release func()) {
	runtime.LockOSThread()
	return runtime.UnlockOSThread
}

// GrowPipe does nothing, because only Linux can resize a pipe.
func GrowPipe(*os.File, int) {}

func maxResident(u *syscall.Rusage) int64 { return int64(u.Maxrss) }

func killAll(group int) bool {
	if group > 0 {
		_ = unix.Kill(-group, unix.SIGKILL)
	}
	return true
}

func signalAll(group int, signals ...syscall.Signal) (found bool) {
	for _, signal := range signals {
		found = unix.Kill(-group, signal) == nil
	}
	return found
}

func sample(int, int64) (used int64, stopped bool) { return 0, false }

func killByDir(string) {}

func newPipe() (r, w *os.File, err error) { return os.Pipe() }

func (*server) finishQuickly(*command, time.Time) bool { return false }

// directGroup returns 0, so the shell starts every command.
func directGroup() int { return 0 }
