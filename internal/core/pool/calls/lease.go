package calls

import (
	"context"
	"slices"
	"time"

	"github.com/meshnode/meshnode/protocol"
)

const (
	// leaseInterval is how often an idle worker checks whether its lease is wanted.
	leaseInterval = 250 * time.Millisecond
	// relocateAfter is how long a worker may wait to start before it moves to a node that has room.
	// It exceeds loadRefreshInterval, so that the session has seen fresh loads.
	relocateAfter = 2 * loadRefreshInterval
)

// Lease is a claim on the memory, GPUs and named resources that a worker holds until it exits. It is
// not safe for concurrent use.
type Lease interface {
	// Ask requests the lease. The channel is closed when it is granted.
	Ask() (granted <-chan struct{}, err error)
	// Wanted reports whether the worker should exit because other work needs its resources.
	Wanted(idle bool) bool
	// Give releases the lease, or withdraws the request.
	Give()
}

// errLeaseWanted is the exit reason of a worker that makes room for other work.
var errLeaseWanted = &EndedError{Text: "the worker exited to free its resources for other work", Preempted: true}

// awaitCall waits for a call while the worker has no slot. It returns the reason if the worker exits
// first, or must exit. The lease may be nil.
func (p *workerServer) awaitCall(ctx context.Context, program Program, lease Lease) error {
	var check <-chan time.Time
	if lease != nil {
		check = time.Tick(leaseInterval)
	}
	for !p.await(ctx, program, check) {
		if err := exitReason(ctx, program); err != nil {
			return err
		}
		if lease != nil && lease.Wanted(true) {
			return errLeaseWanted
		}
	}
	return nil
}

// relocate stops one worker that is still waiting for its lease while another node has room. A
// session that is at its limit of workers would otherwise never use that node. The caller must hold
// Session.mu.
func (s *Session) relocate(now time.Time) {
	atLimit := len(s.workers) >= s.capacity()
	hasWork := s.o.Now || s.queue.peek() != nil
	if !NeedsLease(s.o.Reserve) || !atLimit || !hasWork {
		return
	}
	at := slices.IndexFunc(s.workers, func(w *worker) bool {
		waitsToStart := w.paused && !w.started && !w.retired
		return waitsToStart && now.Sub(w.created) > relocateAfter
	})
	if at < 0 {
		return
	}
	if w, place := s.workers[at], s.pickNode(); place != nil && place.ID != w.place.ID && place.Load < place.Slots {
		w.retired = true
		w.stop()
	}
}

// NeedsLease reports whether a worker with this reservation needs more than one slot.
func NeedsLease(r protocol.Require) bool { return r.Cores > 1 || r.Reserves() }
