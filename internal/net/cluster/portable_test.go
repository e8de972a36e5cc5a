package cluster_test

import (
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/net/cluster/clustertest"
	"github.com/meshnode/meshnode/protocol"
)

func TestLiveMemberWithoutMarksSuspendsCoordinatorRanking(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		mesh := clustertest.New(t, clustertest.Config{Members: 3, Portable: map[int]bool{1: true}, Unaware: map[int]bool{2: true}})
		time.Sleep(time.Second) // the members identify each other
		c := mesh.Member(0).Cluster
		for _, n := range c.Nodes() {
			if n.Portable != (n.ID == mesh.ID(1)) || n.RanksAlike != (n.ID == mesh.ID(2)) {
				t.Errorf("%s: portable %v, ranks alike %v", n.Has.Name, n.Portable, n.RanksAlike)
			}
		}
		if got := c.PortableCoordinators(); got != nil {
			t.Errorf("these rank last: %v", got)
		}

		mesh.Kill(2)
		if got := c.PortableCoordinators(); len(got) != 1 || !got[mesh.ID(1)] {
			t.Errorf("without the unaware member, these rank last: %v", got)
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
