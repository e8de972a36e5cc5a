//go:build unix && !linux

package subprocess

import (
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

const (
	niceness     = 10
	deathSignals = false
)

// CanSuspend reports whether a pool can suspend workers on this system; see Worker.Keep.
const CanSuspend = false

// Without Linux's subreapers and /proc, a child still exits when its parent does, but the processes of
// a child that was killed cannot be found.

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

// GrowPipe does nothing, because only Linux can resize a pipe.
func GrowPipe(*os.File, int) {}

func killByDir(string) {}

func preferOOMKill() {}
