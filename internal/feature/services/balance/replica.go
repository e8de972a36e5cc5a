package balance

import (
	"slices"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/job/service"
	"github.com/meshnode/meshnode/protocol"
)

// replica is a Balancer's state for one replica.
type replica struct {
	id    api.Replica // without its state; immutable
	tag   tag         // of id; immutable
	state protocol.ReplicaState

	open      int
	lastLease uint64      // the number of its latest
	idle      []*upstream // oldest first; empty unless it takes requests
	answered  time.Time   // when it last completed a response
	refused   time.Time   // when a connection last failed

	doubted chan struct{} // closed while isSilent, and replaced afterward
	left    chan struct{} // closed when it has gone; immutable
}

// gone is the state of a replica that is no longer in the view.
const gone protocol.ReplicaState = "gone"

const (
	// busyGrace is how long a replica counts as merely busy after it has completed a response, whatever its state.
	busyGrace = 2 * time.Second
	// refusalPause is how long a replica gets no request after a connection to it has failed.
	refusalPause = 250 * time.Millisecond
)

// preference lists the states in which a replica takes requests, the best first.
var preference = []protocol.ReplicaState{protocol.ReplicaReady, protocol.ReplicaBusy, protocol.ReplicaLate}

func newReplica(id api.Replica) *replica {
	return &replica{
		id: id, tag: tagOf(id.Job.String(), id.Task, id.Node.String()),
		doubted: make(chan struct{}), left: make(chan struct{}),
	}
}

func (r *replica) rank() int           { return slices.Index(preference, r.state) }
func (r *replica) takesRequests() bool { return r.rank() >= 0 }
func (r *replica) isUnreachable() bool { return r.state == service.Unreachable }

func (r *replica) isAvailable(now time.Time) bool {
	return r.takesRequests() && now.Sub(r.refused) >= refusalPause
}

// isLessBusy orders replicas by their open requests. Equal ones take turns.
func (r *replica) isLessBusy(other *replica) bool {
	if r.open != other.open {
		return r.open < other.open
	}
	return r.lastLease < other.lastLease
}

// isSilent reports whether the state may be that of a frozen replica, or of one on a frozen node.
func (r *replica) isSilent() bool {
	return r.state == protocol.ReplicaLate || r.state == protocol.ReplicaUnready || r.isUnreachable()
}

// seemsFrozen reports whether the replica's open requests may never get an answer.
func (r *replica) seemsFrozen(now time.Time) bool {
	return r.isSilent() && now.Sub(r.answered) >= busyGrace
}

// setState also closes the idle connections that are no longer of use. A replica that drains waits for that.
func (r *replica) setState(state protocol.ReplicaState) {
	wasSilent := r.isSilent()
	r.state = state
	switch {
	case state == gone:
		close(r.left)
	case r.isSilent() && !wasSilent:
		close(r.doubted)
	case !r.isSilent() && wasSilent:
		r.doubted = make(chan struct{})
	}
	r.idle = slices.DeleteFunc(r.idle, func(u *upstream) bool {
		useless := !r.takesRequests() || !u.isFresh()
		if useless {
			u.discard()
		}
		return useless
	})
}

// takeIdle returns the newest connection that can be used again, or nil.
func (r *replica) takeIdle() *upstream {
	for len(r.idle) > 0 {
		last := len(r.idle) - 1
		u := r.idle[last]
		r.idle = slices.Delete(r.idle, last, last+1)
		if u.isFresh() {
			return u
		}
		u.discard()
	}
	return nil
}

// adopt brings the replicas up to date.
func (b *Balancer) adopt(view api.ServiceView) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if view.Job.Defined() && view.Job != b.view.Job {
		b.note("the newest version of the service is now job " + view.Job.String())
	}
	b.view = view
	b.roster.update(view.Replicas)
	b.changed.Notify()
}
