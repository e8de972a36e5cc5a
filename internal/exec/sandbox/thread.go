//go:build linux && (amd64 || arm64)

package sandbox

import (
	"fmt"
	"os"
	"runtime"

	"golang.org/x/sys/unix"
)

// onOwnThread calls f in a new goroutine, on a thread that runs nothing else and exits when f
// returns. The Go runtime never clones a locked thread, so its restrictions cannot spread.
func onOwnThread(f func()) {
	go func() {
		runtime.LockOSThread()
		if unix.Gettid() != os.Getpid() {
			f()
			return
		}
		// The main thread cannot exit, and it represents the process in permission checks. Hold it
		// until another thread has taken over.
		defer runtime.UnlockOSThread()
		moved := make(chan struct{})
		onOwnThread(func() {
			close(moved)
			f()
		})
		<-moved
	}()
}

// restrictThread drops the calling thread's capabilities and limits its access to files.
func restrictThread(rules ruleset) error {
	// With no_new_privs, not even user 0 regains capabilities when it runs a program.
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return fmt.Errorf("setting no_new_privs: %w", err)
	}
	var none [2]unix.CapUserData
	if err := unix.Capset(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &none[0]); err != nil {
		return fmt.Errorf("dropping capabilities: %w", err)
	}
	return rules.enforce()
}

// confineThread applies all layers to the calling thread, and returns the descriptor on which the
// supervisor receives system calls.
func confineThread(rules ruleset, p *Policy) (listener *os.File, err error) {
	if err := restrictThread(rules); err != nil {
		return nil, err
	}
	return newFilter(p, os.Getpid(), unix.Gettid()).install()
}
