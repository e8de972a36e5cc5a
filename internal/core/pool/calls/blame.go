package calls

import (
	"errors"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

// This file decides when a call is given up. A worker's crash is reported by its node, so the call is
// the likely cause. A lost node reports nothing: it may have been switched off, or crashed by any of
// the calls that it held. Lost nodes are therefore counted apart from crashes, and the calls that
// keep losing them are separated before any is given up.
//
// All methods in this file require Session.mu.

const (
	// maxDeaths is the number of workers that may crash while running a call before it fails.
	maxDeaths = 3
	// isolateAfter is the number of lost nodes after which a call is isolated: a node gets only one such
	// call at a time. That leaves slots idle, so a few ordinary outages must not cause it.
	isolateAfter = 3
	// maxLostNodes is the number of nodes that may be lost with a call before it fails. It bounds the
	// harm of a call that crashes its nodes.
	maxLostNodes = 5
	// avoidFor is how long a call whose items have failed waits for a slot on another node.
	avoidFor = 5 * time.Second
)

// exitCause says what a worker's exit means for its calls.
type exitCause int

const (
	exitPlanned  exitCause = iota // no call is to blame
	exitCrashed                   // the worker failed, and its node lives
	exitNodeLost                  // the node has stopped or fallen silent
)

// outage is the loss of a node that held a call.
type outage struct {
	node       peer.ID
	lastWorker uint64 // the session's newest worker at that time
}

// blame counts a worker's exit against its calls, and returns the calls that must be given up.
func (s *Session) blame(w *worker, why error, cause exitCause) (given []*call) {
	switch {
	case cause == exitPlanned:
	case cause == exitNodeLost && !s.o.Now:
		// The last replies may have been lost too, so any of these calls may have been running.
		for _, c := range w.assigned {
			if c.done {
				continue
			}
			c.countOutage(w, s.lastWorkerID)
			if len(c.outages) >= maxLostNodes {
				given = append(given, c)
			}
		}
	default:
		c := s.blamedFor(w, why)
		if c == nil || c.done {
			break
		}
		c.deaths++
		if c.deaths >= maxDeaths || s.o.Now { // a process is never repeated
			given = append(given, c)
		}
	}
	return given
}

// blamedFor returns the call that a worker's crash counts against, or nil. If the worker was still
// preparing itself, that is the call that it would have got, so that workers do not restart forever.
func (s *Session) blamedFor(w *worker, why error) *call {
	switch {
	case len(w.assigned) == 0:
		return nil
	case !s.preparing(w):
		return w.assigned[0]
	case errors.As(why, new(*EndedError)):
		return s.queue.peek()
	}
	return nil
}

// countOutage records that the call was lost with the node of w. A node's workers are found dead one
// at a time, and the call may visit several of them. Only a worker that started later is a new outage.
func (c *call) countOutage(w *worker, lastWorker uint64) {
	for _, o := range c.outages {
		if o.node == w.place.ID && w.id <= o.lastWorker {
			return
		}
	}
	c.outages = append(c.outages, outage{w.place.ID, lastWorker})
}

func (c *call) isolated() bool { return len(c.outages) >= isolateAfter }

// mustAvoid reports whether c is isolated, and the node of w already holds such a call.
func (s *Session) mustAvoid(c *call, w *worker) bool {
	if !c.isolated() {
		return false
	}
	return slices.ContainsFunc(s.workers, func(other *worker) bool {
		return other.place.ID == w.place.ID && slices.ContainsFunc(other.assigned, (*call).isolated)
	})
}

// prefersAnother reports whether c has failed on the node of w, and should wait for another node. It does for as long
// as such a node works for the session, and otherwise for avoidFor.
func (s *Session) prefersAnother(now time.Time, c *call, w *worker) bool {
	if !slices.Contains(c.avoid, w.place.ID) {
		return false
	}
	if now.Sub(c.made) < avoidFor {
		return slices.ContainsFunc(s.places, func(p Node) bool { return s.usable(p.ID) && !slices.Contains(c.avoid, p.ID) })
	}
	isUntried := func(other *worker) bool { return other.available() && !slices.Contains(c.avoid, other.place.ID) }
	return slices.ContainsFunc(s.workers, isUntried)
}
