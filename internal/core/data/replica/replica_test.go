package replica_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/data/replica"
	"github.com/meshnode/meshnode/internal/core/data/replica/replicatest"
	"github.com/meshnode/meshnode/internal/core/job/jobtest"
	"github.com/meshnode/meshnode/internal/core/net/cluster/clustertest"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/internal/core/net/simnet"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
	"github.com/meshnode/meshnode/storage"
)

type node = replicatest.Node

func serve(n *node) { n.Serve() }

func start(t *testing.T, size int, setup func(*node)) (*clustertest.Mesh, []*node) {
	nodes := make([]*node, size)
	return clustertest.New(t, clustertest.Config{Members: size, Setup: func(m *clustertest.Member) {
		nodes[m.Index] = replicatest.Open(t, m)
		setup(nodes[m.Index])
	}}), nodes
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestPlacePinnedUsesRankOrder(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		_, nodes := start(t, 5, serve)
		writer := nodes[0]
		for _, copies := range []int{1, 3, 5, 7} {
			root := writer.Write(fmt.Sprint(copies, " copies"))
			got, err := writer.Replicas.PlacePinned(t.Context(), []protocol.CID{root}, copies)
			want := min(copies, len(nodes))
			if err != nil || got != want {
				t.Errorf("asked for %d copies, got %d, %v", copies, got, err)
			}
			ranked := scheduler.Rank(replica.PinKey(root), writer.Cluster.Storing())[:want]
			for _, n := range nodes[1:] {
				if n.Holds(root) != slices.Contains(ranked, n.ID) {
					t.Errorf("%d copies: node %d holds it: %t", copies, n.Index, n.Holds(root))
				}
			}
		}
	})
}

// TestPiecesAwaitASilentServer cuts the links of a server that has not reported its capacity, but counts as live.
func TestPiecesAwaitASilentServer(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		nodes := make([]*node, 4)
		mesh := clustertest.New(t, clustertest.Config{
			Members: len(nodes), Portable: map[int]bool{1: true, 2: true, 3: true},
			Setup: func(m *clustertest.Member) {
				nodes[m.Index] = replicatest.Open(t, m)
				nodes[m.Index].Serve()
			},
		})
		time.Sleep(time.Second) // the members identify each other
		server, writer := nodes[0], nodes[1]
		writer.Cluster.BeginRanking(t.Context())
		piece := writer.Write("piece")
		p := replica.Placement{Copies: 3, Leases: []protocol.SegmentLease{{Owner: piece, Copies: 3}}}
		place := func() error {
			_, err := writer.Replicas.PlacePieces(t.Context(), storage.Layout{Inner: []protocol.CID{piece}}, p)
			return err
		}

		mesh.Net.Partition([]int{0}, []int{1, 2, 3})
		if err := place(); err == nil || !strings.Contains(err.Error(), server.ID.String()) {
			t.Errorf("without the server, the error is %v", err)
		}
		time.AfterFunc(5*time.Second, mesh.Net.Heal)
		if err := place(); err != nil || !server.Holds(piece) {
			t.Errorf("a slow server holds the piece: %v, after %v", server.Holds(piece), err)
		}
	})
}

func TestPlacedCopySurvivesCollection(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		_, nodes := start(t, 2, serve)
		root := nodes[0].Write("leased")
		_, err := nodes[0].Replicas.PlacePinned(t.Context(), []protocol.CID{root}, 2)
		must(t, err)
		collect := func() int {
			for _, n := range nodes {
				_, err := n.Store.Collect(t.Context(), storage.Kept{}, storage.CollectOptions{All: true})
				must(t, err)
			}
			return replicatest.Copies(nodes, root)
		}
		if got := collect(); got != 2 {
			t.Errorf("%d copies during the lease, want 2", got)
		}
		time.Sleep(replica.PinLease + time.Second)
		if got := collect(); got != 0 {
			t.Errorf("%d copies after the lease, want 0", got)
		}
	})
}

func TestMissingContentIsNotFound(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		c, nodes := start(t, 3, serve)
		root, s := nodes[2].Write("on a dead node"), nodes[0].Replicas
		c.Kill(2)
		_, placed := s.PlacePinned(t.Context(), []protocol.CID{root}, 2)
		_, located := s.Locate(t.Context(), root)
		_, opened := s.Open(t.Context(), root)
		for name, err := range map[string]error{"PlacePinned": placed, "Locate": located, "Open": opened} {
			if !errors.Is(err, api.ErrNotFound) {
				t.Errorf("%s returned %v, want ErrNotFound", name, err)
			}
		}
	})
}

// serveSlowly responds to heartbeats at once, but takes as long for an inventory as a slow disk with
// very many roots would.
func serveSlowly(n *node) {
	rpc.Handle(n.Wire, protocol.HeldCall, func(ctx context.Context, _ peer.ID, q *protocol.Held) (*protocol.HeldAnswer, error) {
		answer := &protocol.HeldAnswer{}
		for _, c := range slices.Concat(q.Roots, q.Blocks) {
			if c != rpc.EmptyBlock && !lifetime.Sleep(ctx, 15*rpc.CallWait) {
				return answer, ctx.Err()
			}
			answer.Held = append(answer.Held, n.Holds(c))
		}
		return answer, nil
	})
}

func TestSlowInventoryIsAwaited(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		_, nodes := start(t, 2, serveSlowly)
		s := nodes[0].Replicas
		local, remote := nodes[0].Write("local"), nodes[1].Write("remote")
		nodes[1].Write("both")
		for root, copies := range map[protocol.CID]int{local: 1, remote: 1, nodes[0].Write("both"): 2} {
			got, err := s.Place(t.Context(), replica.Placement{Key: "key", Roots: []protocol.CID{root}, Copies: copies})
			if err != nil || got != copies {
				t.Errorf("Place found %d copies, want %d: %v", got, copies, err)
			}
		}
		if got := s.HoldersOf(t.Context(), local); !slices.Equal(got, []peer.ID{nodes[0].ID}) {
			t.Errorf("the holders of local content are %v", got)
		}
		if !s.Exist(t.Context(), []protocol.CID{local}) {
			t.Error("Exist does not find local content")
		}
		if _, err := s.Open(t.Context(), remote); err != nil {
			t.Errorf("opening a file on the slow peer: %v", err)
		}
	})
}

func TestDrainingNodeTakesNoCopies(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		c, nodes := start(t, 2, serve)
		root, old := nodes[0].Write("new"), nodes[1].Write("old")
		c.Drain(1, true)
		reply, err := nodes[0].Replicas.Hold(t.Context(), nodes[1].ID, &protocol.Hold{Roots: []protocol.CID{root}, Sources: []peer.ID{nodes[0].ID}})
		if err == nil || !reply.Draining || nodes[1].Holds(root) {
			t.Errorf("Hold returned %+v, %v", reply, err)
		}
		for asker, want := range []bool{false, true} { // only the node itself counts its copies
			held, err := nodes[asker].Replicas.Inventory(t.Context(), nodes[1].ID, []scheduler.Item{{Root: old}})
			if err != nil || !slices.Equal(held, []bool{want}) {
				t.Errorf("the inventory for node %d is %v, %v", asker, held, err)
			}
		}
	})
}

// TestScatteredDAG reads and pins a file that no single node holds, like the result of a job.
func TestScatteredDAG(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		_, nodes := start(t, 4, serve)
		var parts []storage.Part
		var want string
		for _, n := range nodes[2:] {
			text := strings.Repeat(fmt.Sprint(n.Index), 1000)
			parts, want = append(parts, storage.Part{CID: n.Write(text), Size: 1000}), want+text
		}
		root, _, err := storage.Concat(t.Context(), nodes[1].Store, parts)
		must(t, err)
		s := nodes[0].Replicas
		if holders, err := s.Locate(t.Context(), root); err != nil || len(holders) != 1 || holders[0].Whole {
			t.Errorf("Locate returned %+v, %v; want the node with the root block", holders, err)
		}
		file, err := s.Open(t.Context(), root)
		must(t, err)
		var got bytes.Buffer
		_, err = file.WriteTo(&got)
		must(t, err)
		if blocks, _ := nodes[0].Store.Stats(); got.String() != want || blocks != 0 {
			t.Errorf("read %d of %d bytes, and stored %d blocks", got.Len(), len(want), blocks)
		}
		_, err = s.PlacePinned(t.Context(), []protocol.CID{root}, 2)
		must(t, err)
		if got := replicatest.Copies(nodes, root); got != 2 {
			t.Errorf("%d nodes gathered the file, want 2", got)
		}
	})
}

func TestPlacingSmallFilesTakesFewRoundTrips(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		const files, roundTrip = 200, 50 * time.Millisecond
		mesh, nodes := start(t, 2, serve)
		mesh.Net.SetLink(0, 1, simnet.Link{Latency: roundTrip / 2})
		mesh.Net.SetLink(1, 0, simnet.Link{Latency: roundTrip / 2})
		var roots []protocol.CID
		for i := range files {
			roots = append(roots, nodes[0].Write(fmt.Sprint("file ", i)))
		}
		began := time.Now() // in virtual time
		copies, err := nodes[0].Replicas.PlacePinned(t.Context(), roots, 2)
		if trips := time.Since(began) / roundTrip; copies != 2 || err != nil || trips > 15 {
			t.Errorf("got %d copies, %v, after %d round trips", copies, err, trips)
		}
	})
}

func TestManifestOutlastsHungSources(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		mesh, nodes := start(t, 4, serve)
		holder := nodes[3]
		doc, err := protocol.SignManifest(*jobtest.Manifest(1), holder.Cluster.Key())
		must(t, err)
		job := protocol.JobID(doc)
		must(t, holder.Store.Put(t.Context(), job, doc))

		mesh.Net.Hang(1)
		mesh.Net.Hang(2)
		_, err = nodes[0].Replicas.Manifest(t.Context(), job, []peer.ID{nodes[1].ID, nodes[2].ID, holder.ID})
		must(t, err)
	})
}
