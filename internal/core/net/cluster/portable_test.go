package cluster_test

import (
	"context"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/net/cluster/clustertest"
	"github.com/meshnode/meshnode/internal/core/net/mesh/datadir"
	"github.com/meshnode/meshnode/internal/core/net/mesh/mark"
	"github.com/meshnode/meshnode/protocol"
)

func TestPortableMembersRankLastAsCoordinators(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		mesh := clustertest.New(t, clustertest.Config{Members: 3, Portable: map[int]bool{1: true}})
		time.Sleep(time.Second) // the members exchange their marks
		c := mesh.Member(0).Cluster
		for _, n := range c.Nodes() {
			if n.Portable != (n.ID == mesh.ID(1)) {
				t.Errorf("%s: portable %v", n.Has.Name, n.Portable)
			}
		}
		if got := c.PortableCoordinators(); len(got) != 1 || !got[mesh.ID(1)] {
			t.Errorf("these rank last: %v", got)
		}
	})
}

func TestMissingLeavesOutDrainedMembers(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		mesh := clustertest.New(t, clustertest.Config{Members: 4, Portable: map[int]bool{1: true}})
		mesh.SetRoles(1, protocol.RoleWork)
		mesh.Member(2).Cluster.Marks().SetDrained(true)
		mesh.Kill(1)
		mesh.Kill(2)

		missing := mesh.Restart(0).Cluster.Missing()
		if len(missing) != 1 || missing[0].ID != mesh.ID(1) {
			t.Fatalf("missing are %+v", missing)
		}
		if n := missing[0]; !n.Offline || !n.Portable || !n.NoStore || n.NoWork || n.Has.Cores != 2 {
			t.Errorf("the missing member is %+v", n)
		}
	})
}

func TestHolderRankingOutlastsRestart(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		mesh := clustertest.New(t, clustertest.Config{Members: 3, Portable: map[int]bool{1: true}})
		mesh.Kill(2)
		c := mesh.Member(0).Cluster
		if got := c.HolderRanking(); got != nil {
			t.Fatalf("before it has begun, the ranking is %v", got)
		}

		c.BeginRanking(t.Context())
		time.Sleep(time.Second) // the members exchange their marks
		if got := mesh.Restart(0).Cluster.HolderRanking(); len(got) != 1 || !got[mesh.ID(1)] {
			t.Errorf("the ranking is %v", got)
		}

		mesh.SetRoles(0, protocol.RoleWork)
		mesh.SetRoles(2, protocol.RoleWork)
		if got := mesh.Member(1).Cluster.HolderRanking(); got != nil {
			t.Errorf("without a stationary storing member, the ranking is %v", got)
		}
	})
}

// TestBeginRankingWaitsWhileItCannotSign has a second node with the same key, so that the first stops signing
// marks. Virtual time would never pass if BeginRanking did not block.
func TestBeginRankingWaitsWhileItCannotSign(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		m := clustertest.New(t, clustertest.Config{Members: 2, Portable: map[int]bool{1: true}}).Member(1)
		marks := m.Cluster.Marks()
		twin, err := mark.Load(mark.Config{
			Dir: datadir.Dir(t.TempDir()), Key: m.Cluster.Key(), Self: marks.Of(m.ID), Logger: m.Logger,
			IsMember: func(peer.ID) bool { return true }, Changed: func(bool) {},
		})
		if err != nil {
			t.Fatal(err)
		}
		for range 5 {
			for _, drained := range []bool{false, true, false, true} {
				twin.SetDrained(drained)
			}
			marks.Add(twin.MissingFrom(nil))
		}

		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		m.Cluster.BeginRanking(ctx)
		if ctx.Err() == nil || marks.Of(m.ID).RanksHolders {
			t.Errorf("it returned with %v, and the mark is %+v", ctx.Err(), marks.Of(m.ID))
		}
	})
}
