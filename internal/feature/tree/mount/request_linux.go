package mount

import (
	"context"
	"syscall"
	"time"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/base/proc"
)

const (
	// requestTimeout limits every request except those that save a file or wait for a lock. A
	// process that waits for an answer cannot be killed. It exceeds protocol.Grace.
	requestTimeout = 2 * time.Minute
	// interruptDelay is how long an interrupted request may continue. The Go runtime interrupts system
	// calls routinely, without meaning to cancel them.
	interruptDelay = time.Second
)

// request returns the context for one request.
func (m *mounted) request(kernel context.Context) (context.Context, func()) {
	ctx, cancel := context.WithTimeout(m.life, requestTimeout)
	thread := int(threadOf(kernel))
	stop := context.AfterFunc(kernel, func() {
		for lifetime.Sleep(ctx, interruptDelay) { // the kernel reports only the first signal
			if m.failTask == nil || isEnding(thread) {
				cancel()
			}
		}
	})
	return ctx, func() { stop(); cancel() }
}

// isEnding reports whether a thread has been told to exit, or may have been. Other signals, such as that of a
// child's exit, must not make a task's system call fail while it waits for an outage to end.
func isEnding(thread int) bool {
	pending, err := proc.HasPending(thread, syscall.SIGKILL, syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP)
	return pending || err != nil
}
