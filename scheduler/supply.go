package scheduler

import (
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

const (
	// startWait is how long a commit waits for the job's first worker. The job is probably queued after that.
	startWait = time.Second
	// stragglerWait is how long it waits for other workers once one has the files.
	stragglerWait = 10 * time.Second
	// fetcherTimeout is how long it waits for a silent worker. Heartbeats are late on a saturated link.
	fetcherTimeout = 5 * time.Second
)

// supply decides when to commit an early job whose large files only its submitter has. The workers fetch them first,
// and the holders then copy them from the workers, so that the submitter sends them once. It only orders transfers,
// so a wrong decision costs time and bytes.
type supply struct {
	started  time.Time
	fetching map[peer.ID]time.Time // the last heartbeat of each worker that lacks files
	relays   []peer.ID             // the workers that have them
	supplied time.Time             // when the first one did
}

// newSupply returns the supply of a job that has just started.
func newSupply(now time.Time) *supply {
	return &supply{started: now, fetching: map[peer.ID]time.Time{}}
}

// pinged handles the job's claim in a heartbeat of any node but the submitter. The claim may be empty.
func (s *supply) pinged(now time.Time, from peer.ID, c *protocol.Claim) {
	switch {
	case c.Running == 0:
		delete(s.fetching, from)
	case !c.Fetching:
		s.addRelay(now, from)
	case !slices.Contains(s.relays, from):
		s.fetching[from] = now
	}
}

// addRelay records that a worker has the files, as its receipt shows.
func (s *supply) addRelay(now time.Time, worker peer.ID) {
	delete(s.fetching, worker)
	if len(s.relays) == 0 {
		s.supplied = now
	}
	if !slices.Contains(s.relays, worker) {
		s.relays = append(s.relays, worker)
	}
}

// waits reports whether the copies should leave the submitter's link to a worker.
func (s *supply) waits(now time.Time) bool {
	hasRelay := len(s.relays) > 0
	if hasRelay && now.Sub(s.supplied) >= stragglerWait {
		return false
	}
	for _, heard := range s.fetching {
		if now.Sub(heard) < fetcherTimeout {
			return true
		}
	}
	return !hasRelay && now.Sub(s.started) < startWait
}

// firstRelays returns the first workers that got the files.
func (s *supply) firstRelays() []peer.ID {
	return slices.Clone(s.relays[:min(len(s.relays), protocol.DefaultCopies)])
}

// tracksSupply reports whether this node has started the job early, awaits its commit, and is not the given worker.
func (s *Steward) tracksSupply(worker peer.ID) bool {
	return s.supply != nil && worker != s.self && s.plan.Uncommitted()
}

// Supply reports whether the commit of an early job that began on this node should wait for workers that fetch its
// files. It also returns some workers that have them.
func (s *Steward) Supply(now time.Time) (waits bool, relays []peer.ID) {
	if s.supply == nil {
		return false, nil
	}
	return s.plan.Ended() == nil && s.supply.waits(now), s.supply.firstRelays()
}
