package voting

import (
	"context"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// AskTick is how often a waiting World.Ask looks whether it has enough.
const AskTick = 250 * time.Millisecond

// World is everything outside a Node. Its methods are safe for concurrent use.
type World interface {
	// Ask sends a request to some nodes at once. It returns when all have responded or failed, or as soon as isEnough
	// is true of the responses so far. Unless isEnough is nil, it is called after each response, after each
	// VoterConfig.Wake, and at each AskTick. The requests go on after Ask has returned.
	Ask(ctx context.Context, to []peer.ID, q *Request, wait time.Duration, isEnough func(Responses) bool) Responses
	// Sleep reports false if ctx ends first.
	Sleep(ctx context.Context, d time.Duration) bool
	// Now is for durations, and Clock is the time that the mesh agrees on. Safety depends on neither.
	Now() time.Time
	Clock() time.Time
	Random() uint64
	View() *View
	// HeardFrom returns when anything last arrived from another node.
	HeardFrom(peer.ID) time.Time
	Sign(*protocol.Entry) (protocol.Signed, error)
	// Verify fails unless each row from a node is absent, or was signed by a member that may write it.
	Verify(ctx context.Context, from peer.ID, rows []protocol.Row) error
}

// Member is a member of the region.
type Member struct {
	ID       peer.ID
	Boot     uint64
	IsAlive  bool
	Stores   bool
	Portable bool
	Leaving  bool
	Outdated bool // it runs an earlier release
}

// View is a node's knowledge of its region. It is immutable, and may be wrong.
type View struct {
	// Members leaves out the nodes that have drained and left. IsWhole is false while a node that has
	// just joined may not know them all.
	Members []Member
	IsWhole bool
	// IsRemoved reports whether a node will never be a member of the region again.
	IsRemoved func(peer.ID) bool
}

func (v *View) member(id peer.ID) Member {
	if i := slices.IndexFunc(v.Members, func(m Member) bool { return m.ID == id }); i >= 0 {
		return v.Members[i]
	}
	return Member{ID: id}
}

func (v *View) isAlive(id peer.ID) bool { return v.member(id).IsAlive }

// without returns a view in which some more members are offline.
func (v *View) without(isOffline func(peer.ID) bool) *View {
	other := *v
	other.Members = slices.Clone(v.Members)
	for i, m := range other.Members {
		other.Members[i].IsAlive = m.IsAlive && !isOffline(m.ID)
	}
	return &other
}

func (v *View) isOffline(id peer.ID) bool { return !v.isAlive(id) }

func (v *View) remains(id peer.ID) bool { return !v.IsRemoved(id) }

func (v *View) where(matches func(Member) bool) (ids []peer.ID) {
	for _, m := range v.Members {
		if matches(m) {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

func (v *View) storing() []peer.ID { return v.where(func(m Member) bool { return m.Stores }) }

func (v *View) outdated() []peer.ID { return v.where(func(m Member) bool { return m.Outdated }) }

// eligible returns the members that may vote: the stationary storing ones, or else the portable ones.
func (v *View) eligible() []peer.ID {
	if stationary := v.where(func(m Member) bool { return m.Stores && !m.Portable }); len(stationary) > 0 {
		return stationary
	}
	return v.storing()
}

// candidates returns the members that could vote now.
func (v *View) candidates() []peer.ID {
	return filter(v.eligible(), func(id peer.ID) bool {
		m := v.member(id)
		return m.IsAlive && !m.Leaving && !m.Outdated
	})
}
