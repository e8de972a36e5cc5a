package balance

import (
	"context"
	"slices"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

// replica is a Balancer's state for one replica.
type replica struct {
	id    api.Replica // without its state; immutable
	state protocol.ReplicaState

	open      int
	lastLease uint64      // the number of its latest
	idle      []*upstream // oldest first; empty unless it is ready
	answered  time.Time   // when it last completed a response
	refused   time.Time   // when a connection last failed

	stuck  context.Context // see lease
	giveUp context.CancelFunc
}

// gone is the state of a replica that is no longer in the view.
const gone protocol.ReplicaState = "gone"

// busyGrace is how long a replica that fails its check counts as merely busy after it has completed a response.
const busyGrace = 2 * time.Second

func (r *replica) isReady() bool { return r.state == protocol.ReplicaReady }

// isBefore orders replicas by their open requests. Equal ones take turns.
func (r *replica) isBefore(other *replica) bool {
	if r.open != other.open {
		return r.open < other.open
	}
	return r.lastLease < other.lastLease
}

// hasStalled reports whether the replica's open requests will probably get no answer.
func (r *replica) hasStalled() bool {
	return r.state == protocol.ReplicaUnready && time.Since(r.answered) >= busyGrace
}

// setState also closes the idle connections that are no longer of use. A replica that drains waits for that.
func (r *replica) setState(state protocol.ReplicaState) {
	r.state = state
	if r.stuck == nil || r.isReady() && r.stuck.Err() != nil {
		r.stuck, r.giveUp = context.WithCancel(context.Background())
	}
	r.idle = slices.DeleteFunc(r.idle, func(u *upstream) bool {
		useless := !r.isReady() || !u.isFresh()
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
	known := map[api.Replica]*replica{}
	for _, r := range b.replicas {
		known[r.id] = r
	}
	b.replicas = nil
	for _, id := range view.Replicas {
		state := id.State
		id.State = ""
		r := known[id]
		if r == nil {
			r = &replica{id: id}
		}
		delete(known, id)
		r.setState(state)
		b.replicas = append(b.replicas, r)
	}
	for _, r := range known {
		r.setState(gone)
		r.giveUp()
	}
	canRepeat := slices.ContainsFunc(b.replicas, (*replica).isReady)
	for _, r := range b.replicas {
		if canRepeat && r.hasStalled() {
			r.giveUp()
		}
	}
	b.changed.Notify()
}
