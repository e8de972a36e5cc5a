//go:build linux && (amd64 || arm64)

package sandbox

import (
	"os"

	"golang.org/x/sys/unix"

	"github.com/meshnode/meshnode/internal/feature/sandbox/seccomp"
)

// The rules in syscalls.go are written in these terms.
type (
	action    = seccomp.Action
	clause    = seccomp.Clause
	condition = seccomp.Condition
)

const (
	allow  = seccomp.Allow
	notify = seccomp.Notify
	denied = seccomp.Denied
)

var (
	fail     = seccomp.Fail
	when     = seccomp.When
	equals   = seccomp.Equals
	hasFlags = seccomp.HasFlags
)

// filter holds the rules for a command's system calls.
type filter struct{ seccomp.Filter }

// install applies the filter to the calling thread. If the layers have a supervisor, it returns the descriptor
// on which that receives system calls.
func (f filter) install(l Layers) (listener *os.File, err error) {
	var flags uintptr
	if l.Supervisor {
		flags = unix.SECCOMP_FILTER_FLAG_NEW_LISTENER
	}
	if l.Supervisor && !l.Interruptible { // otherwise a call that a signal restarts runs twice
		flags |= unix.SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV
	}
	return f.Install(flags)
}
