package callhost

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/job/borrow"
	"github.com/meshnode/meshnode/internal/core/pool/calls"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

// lenderTimeout is how long a region may be silent before a session suspects its nodes. It allows for the dials of another
// region's dead contacts, which delay the polls of all regions.
const lenderTimeout = 20 * time.Second

// loans holds the nodes that a session has borrowed from other regions. A loan lasts for as long as the session, or
// until the node restarts.
type loans struct {
	mu      sync.Mutex
	nodes   map[peer.ID]scheduler.Node
	regions []string // of those nodes
}

// borrow implements calls.Options.Extend.
func (m *sessionMesh) borrow(ctx context.Context, slots int) {
	q := protocol.Lend{Needs: m.needs, Slots: min(slots, protocol.MaxTasks)}
	for _, place := range m.borrowedPlaces() {
		q.Except = append(q.Except, place.ID)
	}
	lent := borrow.Workers(ctx, m.cluster, q)
	lent = lent[:min(len(lent), protocol.MaxBorrowed-len(q.Except))]
	var regions []string
	for _, n := range lent {
		if region := m.cluster.RegionOf(n.ID); !slices.Contains(regions, region) {
			regions = append(regions, region)
			_ = m.cluster.LearnRegion(ctx, region) // otherwise its nodes are listed once it answers
		}
	}

	l := &m.loans
	l.mu.Lock()
	defer l.mu.Unlock()
	before := l.nodes
	l.nodes = map[peer.ID]scheduler.Node{}
	for _, id := range q.Except { // the others have left
		l.nodes[id] = before[id]
	}
	for _, n := range lent {
		l.nodes[n.ID] = n
	}
	l.regions = slices.Compact(slices.Sorted(slices.Values(append(l.regions, regions...))))
}

// borrowedPlaces returns the borrowed nodes that their regions list as alive.
func (m *sessionMesh) borrowedPlaces() (places []calls.Node) {
	l := &m.loans
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, region := range l.regions {
		members, _ := m.cluster.WatchRegion(region)
		if m.isCutOff(region) {
			continue
		}
		for _, member := range members {
			n, isBorrowed := l.nodes[member.ID]
			takesWork := !member.Draining && m.cluster.HasRole(n.ID, protocol.RoleWork)
			if isBorrowed && n.Boot == member.Boot && takesWork {
				slots := min(n.Slots, n.Fits(m.needs, protocol.Usage{}))
				places = append(places, calls.Node{ID: n.ID, Name: member.Name, Slots: slots, Load: n.Load, Paused: member.Paused})
			}
		}
	}
	return places
}

// isCutOff reports whether another region has stopped answering.
func (m *sessionMesh) isCutOff(name string) bool {
	for _, r := range m.cluster.Regions() {
		if r.Name == name {
			return !r.Answered.IsZero() && time.Since(r.Answered) > lenderTimeout
		}
	}
	return true
}

// RemoteSlots returns the slots of the other regions.
func (h *Host) RemoteSlots() (slots int) {
	for _, r := range h.cfg.Cluster.Regions() {
		if !r.Own {
			slots += r.Slots
		}
	}
	return slots
}
