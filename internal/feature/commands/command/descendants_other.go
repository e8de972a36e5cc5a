//go:build unix && !linux

package command

import (
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/meshnode/meshnode/internal/base/proc"
)

// Without Linux's subreapers, parent-death signals and /proc, a command's process group is killed with
// it. However, a process that leaves its group survives, and the memory of commands is not limited.

func dieWithThread() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }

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

func backgroundPrograms(group int) []string {
	if unix.Kill(-group, 0) != nil {
		return nil
	}
	return []string{"at least one"}
}

func descendants() []proc.Process { return nil }

func allDescendants() []proc.Process { return nil }

func sample([]proc.Process, int, int64) (used int64, stopped bool) { return 0, false }

func newPipe() (r, w *os.File, err error) { return os.Pipe() }

func (*handler) finishQuickly(*process, time.Time) bool { return false }

// directGroup returns 0, so the shell starts every command.
func directGroup() int { return 0 }
