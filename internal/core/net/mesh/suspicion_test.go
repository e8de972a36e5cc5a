package mesh

import (
	"slices"
	"sync/atomic"
	"testing"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	libp2pproto "github.com/libp2p/go-libp2p/core/protocol"

	"github.com/meshnode/meshnode/internal/core/net/mesh/meshtest"
	"github.com/meshnode/meshnode/internal/core/net/mesh/view"
	"github.com/meshnode/meshnode/protocol"
)

// deafHost is a host that can be made to drop the failure detector's streams, as if its node hung
// with its connections open.
type deafHost struct {
	host.Host
	deaf *atomic.Bool
}

func (h deafHost) SetStreamHandler(id libp2pproto.ID, next network.StreamHandler) {
	h.Host.SetStreamHandler(id, func(s network.Stream) {
		if id == protocol.GossipProtocol && h.deaf.Load() {
			_ = s.Reset()
			return
		}
		next(s)
	})
}

// deafen makes the host refuse new failure detector streams, and resets the open ones.
func (h deafHost) deafen(others []*testNode) {
	h.deaf.Store(true)
	for _, other := range others {
		for _, c := range other.Host().Network().ConnsToPeer(h.ID()) {
			for _, s := range c.GetStreams() {
				if s.Protocol() == protocol.GossipProtocol {
					_ = s.Reset()
				}
			}
		}
	}
}

// TestHungMemberIsShownAsSuspect checks that a member that answers no probes is shown as suspect
// but still counts as alive. It must consider itself unhealthy, and be cleared when it answers
// again.
func TestHungMemberIsShownAsSuspect(t *testing.T) {
	simulate(t, func(t *testing.T) {
		wan := func(cfg Config) Config { // slow probes leave time to look before the member dies
			cfg.Calm = 1
			return cfg
		}
		founder := start(t, wan(testConfig(t)))
		nodes := []*testNode{founder}
		for range 2 {
			nodes = append(nodes, launch(t, wan(joining(t, founder))))
		}
		var sick deafHost
		nodes = append(nodes, launch(t, wan(joining(t, founder)), func(m *Mesh) {
			sick = deafHost{m.host, &atomic.Bool{}}
			m.host = sick
		}))
		awaitAlive(t, 4, nodes...)
		hung, rest := nodes[3], nodes[:3]
		shown := func(r *testNode) view.Member {
			for _, m := range r.Members() {
				if m.ID == hung.ID() {
					return m
				}
			}
			return view.Member{}
		}
		for _, r := range rest {
			meshtest.Await(t, "a round trip", func() bool { return shown(r).RTT > 0 })
		}
		sick.deafen(rest)
		for _, r := range rest {
			meshtest.Await(t, "doubt", func() bool { return shown(r).Doubt != "" })
			if m := shown(r); m.State == view.StateSuspect && (m.Doubt != view.DoubtProbes || !slices.Contains(r.Alive(), hung.ID())) {
				t.Errorf("suspect for its %s, alive %v", m.Doubt, r.Alive())
			}
		}
		meshtest.Await(t, "the hung member to consider itself unhealthy", func() bool { return hung.HealthScore() > 0 })
		sick.deaf.Store(false)
		for _, r := range rest {
			meshtest.Await(t, "the suspicion to be cleared", func() bool { m := shown(r); return m.State == view.StateAlive && m.Doubt == "" })
		}
	})
}
