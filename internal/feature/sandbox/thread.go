//go:build linux && (amd64 || arm64)

package sandbox

import (
	"fmt"
	"os"
	"runtime"

	"golang.org/x/sys/unix"

	"github.com/meshnode/meshnode/internal/feature/sandbox/rootfs"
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

// afterSetUp calls setUp and then, if that succeeds, f. Both run on a thread of their own.
func afterSetUp(setUp, f func() error) error {
	done := make(chan error, 1)
	onOwnThread(func() {
		err := setUp()
		if err == nil {
			err = f()
		}
		done <- err
	})
	return <-done
}

// restrictThread limits the calling thread's access to files, and drops all capabilities but those in keep.
// The view and the rules may be nil.
func restrictThread(v *rootfs.View, rules *ruleset, keep uint32) error {
	if err := v.Enter(); err != nil {
		return err
	}
	// With no_new_privs, not even user 0 regains capabilities when it runs a program.
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return fmt.Errorf("setting no_new_privs: %w", err)
	}
	if err := dropCapabilities(keep); err != nil {
		return err
	}
	return rules.enforce()
}

// dropCapabilities drops the calling thread's capabilities except those in keep, and all that programs would inherit.
func dropCapabilities(keep uint32) error {
	sets := [2]unix.CapUserData{{Effective: keep, Permitted: keep}}
	if err := unix.Capset(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &sets[0]); err != nil {
		return fmt.Errorf("dropping capabilities: %w", err)
	}
	return nil
}
