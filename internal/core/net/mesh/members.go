package mesh

import (
	"cmp"
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/net/mesh/link"
	"github.com/meshnode/meshnode/internal/core/net/mesh/view"
	"github.com/meshnode/meshnode/protocol"
)

// maxAway bounds the members that Away returns.
const maxAway = 64

// Members returns the members of this region, sorted by ID. It includes this node and members that
// died or left in the last ten minutes. Away returns the rest.
func (m *Mesh) Members() []view.Member {
	out, slots := m.view.Members(), m.slots()
	for i := range out {
		out[i].Region = m.id.Region
		if rtt := m.activity.RTT(out[i].ID); rtt > 0 {
			out[i].RTT = rtt // this estimate includes late acks
		}
		if out[i].Self {
			out[i].Load, out[i].Draining = m.gossip.Latest().Clone(), m.Draining(m.id.ID)
			out[i].Slots, out[i].Paused = slots, slots == 0
		}
	}
	if !slices.ContainsFunc(out, func(x view.Member) bool { return x.Self }) {
		out = append(out, view.Member{
			ID: m.id.ID, Name: m.cfg.Name, State: view.StateAlive, Self: true, Addrs: m.Addrs(), Version: m.cfg.Version,
			Boot: m.cfg.Boot, Slots: slots, Paused: slots == 0, Draining: m.Draining(m.id.ID), Load: m.gossip.Latest().Clone(), LastSeen: time.Now(),
			Region: m.id.Region,
		})
		slices.SortFunc(out, func(a, b view.Member) int { return cmp.Compare(a.ID, b.ID) })
	}
	return out
}

// Away returns up to maxAway members of this region that Members does not list, most recently seen
// first. They receive no requests and count toward nothing.
func (m *Mesh) Away() []view.Member {
	all := m.lastSeen.All()
	listed := map[peer.ID]bool{m.id.ID: true}
	for _, t := range all {
		listed[t.Peer] = true
	}
	for _, t := range m.book.Sightings() { // members from before the last-seen file existed
		if !listed[t.Peer] {
			all = append(all, t)
		}
	}
	var out []view.Member
	for _, t := range all {
		if len(out) == maxAway {
			break
		}
		if state, _ := m.view.State(t.Peer); state != "" || !m.isLocal(t.Peer) || m.departures.has(t.Peer) {
			continue
		}
		seen := time.Unix(t.Seen, 0)
		out = append(out, view.Member{
			ID: t.Peer, Name: t.Name, Version: t.Version, State: view.StateAway, Region: m.id.Region, LastSeen: seen, Since: seen, Turned: seen,
			Addrs: link.WithID(m.book.Addrs(t.Peer), t.Peer),
		})
	}
	return out
}

// Roll returns the members of this node's region that were not removed and have not departed, whether they
// are online or not, sorted. Known is false while a node that joined someone else's mesh may not have learned the
// roster yet.
func (m *Mesh) Roll() (ids []peer.ID, known bool) {
	known = m.joined.Load()
	// A member's region is learned when it or its region is contacted, or from its mark. In a mesh of
	// one region, members that were never contacted must be in that region.
	single := len(m.regions.Names()) == 0
	for _, e := range m.roster.Current() {
		region := cmp.Or(m.regions.RegionOf(e.Peer), m.marks.Of(e.Peer).Region)
		presumed := region == "" && single
		local := e.Peer == m.id.ID || region == m.id.Region || presumed
		if local && m.roster.IsMember(e.Peer) && !m.departures.has(e.Peer) {
			ids = append(ids, e.Peer)
		}
	}
	slices.Sort(ids)
	return ids, known || m.id.Chain.Inviter() == ""
}

// Storing is like Roll for the members that have the store role.
func (m *Mesh) Storing() (ids []peer.ID, known bool) {
	ids, known = m.Roll()
	return slices.DeleteFunc(ids, func(p peer.ID) bool { return !slices.Contains(m.roster.Roles(p), protocol.RoleStore) }), known
}

// NameOf returns the name that a member had when it was last seen, or its ID if it never was.
func (m *Mesh) NameOf(p peer.ID) string { return cmp.Or(m.LastName(p), p.String()) }

// LastName is like NameOf, but returns "" for a member that was never seen.
func (m *Mesh) LastName(p peer.ID) string {
	for _, member := range slices.Concat(m.Members(), m.Away()) {
		if member.ID == p && member.Name != "" {
			return member.Name
		}
	}
	return m.lastSeen.NameOf(p)
}

// drainTimeout bounds the announcement that this node is draining or paused. Members learn of it
// from the next gossip round, or else from this node's RPC replies.
const drainTimeout = time.Second

// SetDraining sets whether this node refuses new work and new replicas. Calling tell announces the
// change to the other members, which takes up to a second.
func (m *Mesh) SetDraining(on bool) (tell func()) { return m.setFlag(&m.draining, on) }

// SetPaused is like SetDraining, for a node that refuses only work.
func (m *Mesh) SetPaused(on bool) (tell func()) { return m.setFlag(&m.paused, on) }

// slots returns the number of slots that this node offers now.
func (m *Mesh) slots() int {
	if m.paused.Load() {
		return 0
	}
	return m.cfg.Slots
}

func (m *Mesh) setFlag(flag *atomic.Bool, on bool) (tell func()) {
	if flag.Swap(on) == on {
		return func() {}
	}
	return func() {
		if err := m.detector.Announce(drainTimeout); err != nil {
			m.log.Debug("failed to announce whether the node accepts work", "err", err)
		}
	}
}

// Draining reports whether p is known to refuse new work and new replicas.
func (m *Mesh) Draining(p peer.ID) bool {
	if p != m.id.ID {
		return m.view.Draining(p)
	}
	return m.draining.Load()
}

// While returns a child of ctx that is canceled with the cause ErrGone once p is Gone. It probes p
// quickly in the meantime, so it is for callers that are waiting for p and can turn elsewhere. The
// caller must call the cancel function.
func (m *Mesh) While(ctx context.Context, p peer.ID) (context.Context, context.CancelFunc) {
	release := m.detector.Watch(p)
	ctx, cancel := m.view.While(ctx, func() bool { return m.Gone(p) })
	return ctx, func() {
		release()
		cancel()
	}
}

// Expect probes p quickly for a moment, because it owes this node an answer or a heartbeat.
func (m *Mesh) Expect(p peer.ID) { m.detector.Expect(p) }

// Gone reports whether p was alive in its region and no longer is. A peer that was never seen does not
// count as gone, because it may be new. See also Exited.
func (m *Mesh) Gone(p peer.ID) bool {
	if m.regions.IsForeign(p) {
		return m.bridge.Gone(m.regions.RegionOf(p), p)
	}
	return m.view.Gone(p)
}
