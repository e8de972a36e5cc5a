package cluster_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/net/cluster"
	"github.com/meshnode/meshnode/internal/core/net/cluster/clustertest"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
)

func answerProbes(m *clustertest.Member) {
	rpc.Handle(m.Wire, protocol.HeldCall, func(context.Context, peer.ID, *protocol.Held) (*protocol.HeldAnswer, error) {
		return &protocol.HeldAnswer{Can: &protocol.Needs{Cores: 7, Funcs: []string{"f@1"}}}, nil
	})
}

func TestQueriesDoNotWaitForHungNode(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		mesh := clustertest.New(t, clustertest.Config{Members: 3, Setup: answerProbes})
		c, q := mesh.Member(0).Cluster, &protocol.Held{Roots: []protocol.CID{rpc.EmptyBlock}}
		mesh.Net.Hang(1)
		defer mesh.Net.Resume(1)
		for useful, want := range map[bool]time.Duration{true: cluster.StragglerWait, false: cluster.BroadcastWait} {
			began := time.Now()
			got := cluster.AskAll(t.Context(), c, c.Alive(), protocol.HeldCall, q, cluster.BroadcastWait, func(*protocol.HeldAnswer) bool { return useful })
			if took := time.Since(began); len(got) != 2 || took != want {
				t.Errorf("useful=%v: got %d responses after %v, want 2 after %v", useful, len(got), took, want)
			}
		}
		if _, err := cluster.AskAny(t.Context(), c, []peer.ID{mesh.ID(1), mesh.ID(2)}, protocol.HeldCall, q, cluster.BroadcastWait); err != nil {
			t.Errorf("AskAny did not reach the second contact: %v", err)
		}
	})
}

func TestReportedCapabilitiesLastForOneBoot(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		mesh := clustertest.New(t, clustertest.Config{Members: 2, Setup: answerProbes})
		c := mesh.Member(0).Cluster
		c.Probe(t.Context(), []peer.ID{mesh.ID(1)}, rpc.CallWait)
		if id, err := c.ResolveFunc("f"); id != "f@1" || err != nil {
			t.Errorf("after a probe: got %q, %v", id, err)
		}
		mesh.Restart(1)
		if id, err := c.ResolveFunc("f"); !errors.Is(err, api.ErrNoCapableNode) {
			t.Errorf("after a restart: got %q, %v", id, err)
		}
	})
}

func TestSourcesPutPreferredNodesFirst(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		mesh := clustertest.New(t, clustertest.Config{Members: 5, Region: func(i int) string { return []string{"a", "a", "a", "a", "b"}[i] }})
		mesh.Kill(3)
		got := mesh.Member(0).Cluster.Sources([]peer.ID{mesh.ID(0), mesh.ID(2), mesh.ID(3), mesh.ID(4)})
		if len(got) != 3 || !slices.Contains(got[:2], mesh.ID(2)) || !slices.Contains(got[:2], mesh.ID(4)) || got[2] != mesh.ID(1) {
			t.Errorf("got %v, want members 2 and 4, and then 1", got)
		}
	})
}
