package treefstest

import (
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/data/content"
	"github.com/meshnode/meshnode/internal/core/data/entries"
	"github.com/meshnode/meshnode/internal/core/data/meshfs"
	"github.com/meshnode/meshnode/internal/core/data/repair"
	"github.com/meshnode/meshnode/internal/core/data/replica/replicatest"
	"github.com/meshnode/meshnode/internal/core/net/cluster"
	"github.com/meshnode/meshnode/internal/core/net/cluster/clustertest"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

// startAlone returns the tree of a node that is alone in its mesh.
func startAlone(t testing.TB) (tree *meshfs.Tree) {
	clustertest.New(t, clustertest.Config{Setup: func(m *clustertest.Member) {
		n, mesh := replicatest.Open(t, m), alone{m.Cluster}
		n.Serve()
		names, err := entries.New(entries.Config{
			ID: m.ID, Boot: mesh.Boot(), Mesh: mesh, Region: mesh, Wire: m.Wire, Store: n.Store.Entries(), Logger: m.Logger,
			Live: m.Cluster.Storing, Clock: time.Now, Over: m.Group.Err, Refused: m.Refused.Refuse,
			Portables: func() scheduler.Portables { return nil }, Skipped: m.Cluster.WarnSkipped,
			MayWrite: func(protocol.Space) error { return nil },
			Stored:   func(_, _ *protocol.Entry) {}, HandedOver: func(*protocol.Entry) {},
		})
		if err != nil {
			t.Fatal(err)
		}
		names.Handle(m.Wire)
		m.Run(names.Run)
		files := content.New(content.Config{
			Cluster: m.Cluster, Store: n.Store, Replicas: n.Replicas, Entries: names, Pending: repair.NewPending(),
			Group: m.Group, Logger: m.Logger,
		})
		tree = meshfs.New(meshfs.Config{
			ID: m.ID, Entries: names, Content: files, Replicas: n.Replicas, Store: n.Store, Logger: m.Logger,
			Storing: m.Cluster.Storing, Clock: time.Now, Changed: mesh.Changed, MayWrite: func() error { return nil },
		})
	}})
	return tree
}

// alone adds what package entries needs to the membership of a single node.
type alone struct{ *cluster.Cluster }

func (alone) MeshID() string                             { return "test" }
func (alone) NameOf(peer.ID) string                      { return "test" }
func (a alone) RolesAt(id peer.ID, _ time.Time) []string { return a.Roles(id) }
func (a alone) Storing() ([]peer.ID, bool)               { return a.Alive(), true }
