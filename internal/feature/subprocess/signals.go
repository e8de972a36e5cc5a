package subprocess

import (
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/meshnode/meshnode/protocol"
)

// A machine that shuts down, or a session that ends, signals all processes at once: the node, its children and their
// commands. A child then stops its command as if the parent had asked, so that the command has its grace period.
// However the command exits, the run fails as the host's fault, because the signal may have cut its work short.

// watchSignals handles the signals that ask this process to exit, in the background.
func (s *server) watchSignals() {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP)
	go func() {
		for range signals {
			t := s.running.Load()
			hasProcesses := t != nil && t.Dir != ""
			if !hasProcesses {
				s.shutdown()
			}
			t.signaled.CompareAndSwap(nil, new(time.Now()))
			t.halt()
		}
	}()
}

// Signaled returns when a signal stopped the task, and whether one did. The task's processes have then most likely
// received it too.
func (t *Task) Signaled() (at time.Time, ok bool) {
	if at := t.signaled.Load(); at != nil {
		return *at, true
	}
	return time.Time{}, false
}

// blameSignal turns r into the result of a task that a signal has stopped.
func (r *Result) blameSignal() {
	r.Kind, r.Code, r.Signal = protocol.FailHost, 0, 0
	r.Text = "the node's processes were told to exit, as when its machine shuts down"
	r.Retire = true
}
