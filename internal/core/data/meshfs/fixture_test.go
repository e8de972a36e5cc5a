package meshfs

import (
	"context"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"pgregory.net/rapid"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/data/content"
	"github.com/meshnode/meshnode/internal/core/data/entries"
	"github.com/meshnode/meshnode/internal/core/data/meshfs/treewalk"
	"github.com/meshnode/meshnode/internal/core/data/pins"
	"github.com/meshnode/meshnode/internal/core/data/replica/replicatest"
	"github.com/meshnode/meshnode/internal/core/net/cluster"
	"github.com/meshnode/meshnode/internal/core/net/cluster/clustertest"
	_ "github.com/meshnode/meshnode/internal/testkit/needs/needstest"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

// fixedMesh adds what package entries needs to a membership that never changes.
type fixedMesh struct{ *cluster.Cluster }

func (fixedMesh) MeshID() string                             { return "test" }
func (fixedMesh) NameOf(peer.ID) string                      { return "test" }
func (a fixedMesh) RolesAt(id peer.ID, _ time.Time) []string { return a.Roles(id) }
func (a fixedMesh) Storing() ([]peer.ID, bool)               { return a.Alive(), true }

// nothingPending is the content.Pending of a node that has nowhere to copy content to.
type nothingPending struct{}

func (nothingPending) Add(_ pins.Pin, _ int64, release func()) { release() }
func (nothingPending) Pinned(pins.Pin)                         {}
func (nothingPending) Unpinned(pins.Pin)                       {}

// newTree returns the tree of a node that is alone in its mesh. Its repairs do not run.
func newTree(t *testing.T) *Tree { return newTrees(t, time.Now)[0] }

// newTrees is like newTree for a mesh that has a node for each clock.
func newTrees(t *testing.T, clocks ...func() time.Time) []*Tree {
	trees := make([]*Tree, len(clocks))
	clustertest.New(t, clustertest.Config{Members: len(clocks), Setup: func(m *clustertest.Member) {
		clock := clocks[m.Index]
		n, mesh := replicatest.Open(t, m), fixedMesh{m.Cluster}
		n.Serve()
		names, err := entries.New(entries.Config{
			Portables: func() scheduler.Portables { return nil }, Skipped: m.Cluster.WarnSkipped,
			ID: m.ID, Boot: mesh.Boot(), Mesh: mesh, Region: mesh, Wire: m.Wire, Store: n.Store.Entries(), Logger: m.Logger,
			Live: m.Cluster.Storing, Clock: clock, Over: m.Group.Err, Refused: m.Refused.Refuse,
			MayWrite:   func(protocol.Space) error { return nil },
			HandedOver: func(*protocol.Entry) {},
			Stored: func(previous, record *protocol.Entry) {
				if record.Space == protocol.SpaceFiles {
					trees[m.Index].Observe(previous, record)
				}
			},
		})
		check(t, err)
		names.Handle(m.Wire)
		m.Run(names.Run)
		files := content.New(content.Config{
			Cluster: m.Cluster, Store: n.Store, Replicas: n.Replicas, Entries: names, Pending: nothingPending{},
			Group: m.Group, Logger: m.Logger,
		})
		trees[m.Index] = New(Config{
			ID: m.ID, Entries: names, Content: files, Replicas: n.Replicas, Store: n.Store, Logger: m.Logger,
			Storing: m.Cluster.Storing, Clock: clock, Changed: mesh.Changed, MayWrite: func() error { return nil },
		})
	}})
	return trees
}

func check(t rapid.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// write stores a file in a directory that exists.
func write(tree *Tree, name, text string, base *api.Base) (api.FileInfo, error) {
	return tree.Write(context.Background(), api.FileInfo{Path: name, Mode: 0o644, Base: base}, strings.NewReader(text), true)
}

// dir stands for a directory in a snapshot.
const dir = "(folder)"

// snapshot maps each path below root to its content, its link target or the constant directory.
func snapshot(t rapid.TB, tree *Tree, root string) map[string]string {
	t.Helper()
	all := map[string]string{}
	check(t, treewalk.Walk(context.Background(), tree, root, func(info api.FileInfo) (err error) {
		var text strings.Builder
		switch info.Kind {
		case api.KindFolder:
			text.WriteString(dir)
		case api.KindLink:
			text.WriteString("-> " + info.Target)
		default:
			err = tree.Read(context.Background(), info, 0, -1, &text)
		}
		all[info.Path] = text.String()
		return err
	}))
	return all
}

// contents returns the sorted values of a snapshot of the whole tree, without directories.
func contents(t rapid.TB, tree *Tree) string {
	t.Helper()
	all := slices.Sorted(maps.Values(snapshot(t, tree, "/")))
	return strings.Join(slices.DeleteFunc(all, func(text string) bool { return text == dir }), " ")
}

// livePins returns the pins of the tree's node, sorted by path.
func livePins(t rapid.TB, tree *Tree) (all []pins.Pin) {
	t.Helper()
	check(t, pins.Each(context.Background(), tree.cfg.Store.Entries(), time.Now(), func(p pins.Pin) { all = append(all, p) }))
	slices.SortFunc(all, func(a, b pins.Pin) int { return strings.Compare(a.Path, b.Path) })
	return all
}
