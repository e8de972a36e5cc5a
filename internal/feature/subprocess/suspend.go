package subprocess

import (
	"errors"
	"sync"
	"time"

	"github.com/meshnode/meshnode/internal/base/proc"
	"github.com/meshnode/meshnode/internal/core/task/resource"
)

// A worker that may be kept is suspended soon after its task. Its processes are stopped, and so is the child that would
// sample them. None of them uses the processor, and so none can take more memory, whatever threads the task has left.
// The memory that they have goes to any other work that needs it; see resource.Claim.

const (
	// Config.Idle divided by these is the idle time before a worker is suspended, and the time between two checks that
	// it still is. The former spares the tasks of one job the cost. The latter is for a program that arranges to get SIGCONT.
	suspendDivisor = 30
	recheckDivisor = 3

	// freezeTimeout limits the wait for a worker's processes to stop.
	freezeTimeout = 2 * time.Second
)

var errNotSuspended = errors.New("a process of the idle worker ran or exited while it was suspended")

// suspension connects a worker with its run, so that the pool can suspend it. It is safe for concurrent use. A nil
// suspension belongs to a run that is never suspended.
//
// The processes are frozen only while timer is set, and that never is after detach.
type suspension struct {
	stop func(cause error) // stops the worker without waiting for it

	mu         sync.Mutex
	child      int // the ID of the child, or 0 until attach
	isDetached bool
	claim      *resource.Claim
	timer      *time.Timer // set from begin until resume or detach
	frozen     *proc.Frozen
}

// attach says that the program runs, and counts against the node's memory.
func (s *suspension) attach(child int, claim *resource.Claim) {
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.child = child
	s.claim = claim
}

// detach lets the processes continue permanently, so that the child can kill them.
func (s *suspension) detach() {
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.isDetached = true
	s.thaw()
}

// begin suspends the worker soon, unless resume is called first. The argument is Config.Idle.
func (s *suspension) begin(idle time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.isDetached {
		return
	}

	var timer *time.Timer
	timer = time.AfterFunc(idle/suspendDivisor, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.timer == timer {
			s.tick(idle / recheckDivisor)
		}
	})
	s.timer = timer
}

// tick freezes the processes, or checks that they still are frozen. The caller must hold mu.
func (s *suspension) tick(next time.Duration) {
	if s.frozen != nil && !s.frozen.IsIntact() {
		s.thaw()
		s.stop(errNotSuspended)
		return
	}

	if s.frozen == nil && s.child != 0 {
		// After a failure, the worker is sampled and expires like any other, unless a later attempt succeeds.
		if frozen, err := proc.Freeze(s.child, freezeTimeout); err == nil {
			s.frozen = frozen
			s.claim.Suspend()
		}
	}
	s.timer.Reset(next)
}

// isFrozen reports whether the worker is suspended.
func (s *suspension) isFrozen() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.frozen != nil
}

// resume prepares the worker for a task. It reports false if its memory has gone to other work, or if one of its
// processes has run or exited since the last check.
func (s *suspension) resume() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	isIntact := s.frozen == nil || s.frozen.IsIntact()
	s.thaw()
	return s.claim.Resume() && isIntact
}

// thaw undoes begin. The caller must hold mu.
func (s *suspension) thaw() {
	if s.timer != nil {
		s.timer.Stop()
		s.timer = nil
	}
	s.frozen.Thaw()
	s.frozen = nil
}
