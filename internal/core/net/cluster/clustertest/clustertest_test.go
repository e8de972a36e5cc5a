package clustertest

import (
	"context"
	"testing"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
)

func TestMembersFollowTheTest(t *testing.T) {
	Run(t, func(t *testing.T) {
		c := New(t, Config{Members: 3, Setup: func(m *Member) {
			rpc.Handle(m.Wire, protocol.HeldCall, func(context.Context, peer.ID, *protocol.Held) (*protocol.HeldAnswer, error) {
				return &protocol.HeldAnswer{}, nil
			})
		}})
		view := c.Member(0).Cluster
		check := func(when string, answers, alive, storing int) map[peer.ID]*protocol.HeldAnswer {
			t.Helper()
			got := view.Probe(t.Context(), []peer.ID{c.ID(1), c.ID(2)}, rpc.CallWait)
			if len(got) != answers || len(view.Alive()) != alive || len(view.Storing()) != storing {
				t.Fatalf("%s: %d answers, %d alive, %d storing; want %d, %d, %d", when, len(got),
					len(view.Alive()), len(view.Storing()), answers, alive, storing)
			}
			return got
		}
		check("at the start", 2, 3, 3)
		changed := view.Changed()
		c.Kill(1)
		<-changed
		check("after a kill", 1, 2, 2)
		c.Restart(1)
		if boot := check("after a restart", 2, 3, 3)[c.ID(1)].Boot; boot != 2 {
			t.Errorf("boot = %d, want 2", boot)
		}
		c.Add()
		c.Drain(1, true)
		c.SetRoles(2, protocol.RoleWork)
		check("with a new member and two that do not store", 2, 4, 2)
	})
}
