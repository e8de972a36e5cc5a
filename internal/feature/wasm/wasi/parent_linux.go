package wasi

import (
	"runtime"

	"golang.org/x/sys/unix"
)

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
