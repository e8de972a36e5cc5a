package balance

import (
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// The open hedges are limited to hedgePercent of the open requests, or to minHedges if that is more. A service
	// that only seems frozen thus gets little extra load. Envoy limits its retries in the same way.
	hedgePercent = 5
	minHedges    = 3
	// maxRemembered bounds the clients whose replicas a roster remembers.
	maxRemembered = 1 << 16
)

// roster decides which replica gets a request.
type roster struct {
	replicas   []*replica  // those of the view
	leases     uint64      // how many it has granted
	open       int         // requests, including those that wait
	hedges     int         // requests that are open on two replicas
	remembered map[tag]tag // the replica for a client's key
}

// wish is what a request asks of the choice of its replica.
type wish struct {
	client identity
	avoid  *replica // it has failed this request, and comes last among those of its state
	reuse  bool     // a connection that has served another request will do
}

// lease is one open request on a replica.
type lease struct {
	*replica
	inDoubt <-chan struct{} // closed once the replica has been silent
}

// update adopts the replicas of a view.
func (ro *roster) update(listed []api.Replica) {
	known := map[api.Replica]*replica{}
	for _, r := range ro.replicas {
		known[r.id] = r
	}

	ro.replicas = nil
	for _, id := range listed {
		state := id.State
		id.State = ""
		r := known[id]
		if r == nil {
			r = newReplica(id)
		}
		delete(known, id)
		r.setState(state)
		ro.replicas = append(ro.replicas, r)
	}
	for _, r := range known {
		r.setState(gone)
	}
}

// choose returns the replica for a request, or nil if the request must wait.
func (ro *roster) choose(now time.Time, w wish) (best *replica) {
	if home := ro.homeOf(now, w.client); home != nil {
		if home.isUnreachable() {
			return nil
		}
		return home
	}
	for _, r := range ro.replicas {
		if r.isAvailable(now) && (best == nil || w.prefers(r, best)) {
			best = r
		}
	}
	return best
}

// prefers reports whether r is a better choice than other.
func (w wish) prefers(r, other *replica) bool {
	switch {
	case r.state != other.state:
		return r.rank() < other.rank()
	case r == w.avoid || other == w.avoid:
		return other == w.avoid
	case w.client.isKnown():
		return w.client.affinity(r) > w.client.affinity(other)
	}
	return r.isLessBusy(other)
}

// homeOf returns the replica that has a client's session, or nil. It is available or unreachable. The replica that
// a client has moved to comes first, because its cookie may still name the one that it left.
func (ro *roster) homeOf(now time.Time, client identity) *replica {
	if t, ok := ro.remembered[client.key]; ok {
		if r := ro.find(now, t); r != nil {
			return r
		}
	}
	for _, t := range client.replicas {
		if r := ro.find(now, t); r != nil {
			return r
		}
	}
	return nil
}

func (ro *roster) find(now time.Time, t tag) *replica {
	for _, r := range ro.replicas {
		if r.tag == t && (r.isAvailable(now) || r.isUnreachable()) {
			return r
		}
	}
	return nil
}

// regrets reports whether a request that has not reached its replica yet should go to another, or wait.
func (ro *roster) regrets(now time.Time, w wish, chosen *replica) bool {
	if !chosen.takesRequests() {
		return true
	}
	best := ro.choose(now, w)
	return best != nil && best.rank() < chosen.rank()
}

// grant opens a request on a replica.
func (ro *roster) grant(r *replica, client identity) lease {
	r.open++
	ro.leases++
	r.lastLease = ro.leases
	if client.namesFirst(r) {
		delete(ro.remembered, client.key)
	} else if client.isKnown() {
		ro.remember(client.key, r)
	}
	return lease{r, r.doubted}
}

// remember keeps a client with its replica when further ones start. A client that was forgotten goes by its affinity
// again, which leads to the same replica unless the replicas have changed.
func (ro *roster) remember(key tag, r *replica) {
	if ro.remembered == nil || len(ro.remembered) >= maxRemembered {
		ro.remembered = map[tag]tag{}
	}
	ro.remembered[key] = r.tag
}

// hedgeFor returns the replica that should get a copy of a request that is open on first, or nil.
func (ro *roster) hedgeFor(now time.Time, first *replica) *replica {
	budget := max(minHedges, ro.open*hedgePercent/100)
	if ro.hedges >= budget || !first.seemsFrozen(now) {
		return nil
	}
	if r := ro.choose(now, wish{}); r != nil && r.state == protocol.ReplicaReady {
		return r
	}
	return nil
}
