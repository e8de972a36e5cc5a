package content

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/data/pins"
	"github.com/meshnode/meshnode/internal/core/data/replica/replicatest"
	"github.com/meshnode/meshnode/internal/core/net/cluster/clustertest"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
	"github.com/meshnode/meshnode/storage"
)

// sharedEntries stands in for the replicated store. Only the test's goroutine uses it.
type sharedEntries map[string]*protocol.Entry

func (s sharedEntries) Read(_ context.Context, name protocol.EntryName) (*protocol.Entry, error) {
	return s[name.Key], nil
}

func (s sharedEntries) Put(ctx context.Context, name protocol.EntryName, value []byte) (*protocol.Entry, error) {
	return s.Change(ctx, name, func(*protocol.Entry) (*protocol.Entry, error) { return &protocol.Entry{Value: value}, nil })
}

func (s sharedEntries) Change(_ context.Context, name protocol.EntryName, change scheduler.Change) (*protocol.Entry, error) {
	e, err := change(s[name.Key])
	if err == nil {
		e.EntryName, s[name.Key] = name, e
	}
	return e, err
}

func (s sharedEntries) List(_ context.Context, _ protocol.Space, prefix string) (map[string]*protocol.Entry, error) {
	out := maps.Clone(s)
	maps.DeleteFunc(out, func(key string, _ *protocol.Entry) bool { return !strings.HasPrefix(key, prefix) })
	return out, nil
}

type noPending struct{}

func (noPending) Add(_ pins.Pin, _ int64, release func()) { release() }
func (noPending) Pinned(pins.Pin)                         {}
func (noPending) Unpinned(pins.Pin)                       {}

type node struct {
	*replicatest.Node
	*Service
}

func start(t *testing.T, size int) []node {
	nodes, entries := make([]node, size), sharedEntries{}
	clustertest.New(t, clustertest.Config{Members: size, Setup: func(m *clustertest.Member) {
		n := replicatest.Open(t, m)
		n.Serve()
		nodes[m.Index] = node{n, New(Config{
			Cluster: m.Cluster, Store: n.Store, Replicas: n.Replicas, Entries: entries, Pending: noPending{}, Group: m.Group, Logger: m.Logger,
		})}
	}})
	return nodes
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// collect removes everything that no lease or hold keeps.
func (n node) collect(t *testing.T) {
	t.Helper()
	_, err := n.Store.Collect(t.Context(), storage.Kept{}, storage.CollectOptions{All: true})
	must(t, err)
}

func TestAddReplicatesAndPins(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		nodes, ctx := start(t, 4), t.Context()
		path := filepath.Join(t.TempDir(), "file")
		must(t, os.WriteFile(path, []byte("text"), 0o600))
		added, err := nodes[0].Add(ctx, path, api.PinOptions{}, nil)
		must(t, err)
		if got := replicatest.Copies(nodes, added.CID); added.Copies != 3 || added.CopiesWanted != 3 || got < 3 {
			t.Errorf("Add returned %+v, and there are %d copies", added, got)
		}
		for _, n := range nodes {
			var got bytes.Buffer
			if err := n.Cat(ctx, added.CID, &got); err != nil || got.String() != "text" {
				t.Errorf("node %d reads %q, %v", n.Index, &got, err)
			}
		}
		if list, err := nodes[1].Pins(ctx, added.CID); err != nil || len(list) != 1 || list[0].Copies != 3 {
			t.Errorf("Pins returned %+v, %v", list, err)
		}
		must(t, nodes[1].Unpin(ctx, added.CID))
		if err := nodes[2].Unpin(ctx, added.CID); !errors.Is(err, api.ErrNotPinned) {
			t.Errorf("a second Unpin returned %v", err)
		}
	})
}

func TestMissingContentIsNotPinned(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		n := start(t, 2)[0]
		if _, err := n.Pin(t.Context(), protocol.NewCID(protocol.CodecRaw, []byte("missing")), api.PinOptions{}); !errors.Is(err, api.ErrNotFound) {
			t.Errorf("Pin returned %v", err)
		}
		if list, err := n.Pins(t.Context(), ""); err != nil || len(list) != 0 {
			t.Errorf("Pins returned %+v, %v", list, err)
		}
	})
}

func TestPinIsNeverShortened(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		n := start(t, 1)[0]
		root := n.Node.Write("text")
		for _, step := range []struct{ keep, want time.Duration }{
			{2 * time.Hour, 2 * time.Hour}, {time.Hour, 2 * time.Hour}, {3 * time.Hour, 3 * time.Hour}, {0, 0}, {time.Hour, 0},
		} {
			pin, err := n.Pin(t.Context(), root, api.PinOptions{Copies: 1, Keep: step.keep})
			must(t, err)
			if pin.Until.IsZero() != (step.want == 0) || step.want != 0 && time.Until(pin.Until).Round(time.Minute) != step.want {
				t.Errorf("after a pin for %v, it ends at %v, want in %v", step.keep, pin.Until, step.want)
			}
		}
	})
}

func TestFailedImportLeavesNoBlocks(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		n, dir := start(t, 1)[0], t.TempDir()
		for i := range 200 {
			must(t, os.WriteFile(filepath.Join(dir, fmt.Sprint(i)), fmt.Append(nil, "file ", i), 0o600))
		}
		old := n.Node.Write("file 0") // the import finds this block in the store
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		_, err := n.Add(ctx, dir, api.PinOptions{}, func(int64, int64) {
			if blocks, _ := n.Store.Stats(); blocks > 10 {
				cancel()
			}
		})
		if !errors.Is(err, context.Canceled) {
			t.Fatalf("Add returned %v", err)
		}
		if blocks, _ := n.Store.Stats(); blocks != 1 || !n.Holds(old) {
			t.Errorf("%d blocks remain, want only the one that was there before", blocks)
		}
	})
}

func TestInputInPlaceIsServedButIsNoCopy(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		nodes, ctx, path := start(t, 2), t.Context(), filepath.Join(t.TempDir(), "input")
		text := strings.Repeat("a line of text\n", storage.ChunkSize/7)
		must(t, os.WriteFile(path, []byte(text), 0o600))
		hold := nodes[0].Store.Hold()
		defer hold.Release()
		in, err := nodes[0].ImportInPlace(ctx, hold, path, nil)
		must(t, err)
		for _, n := range nodes {
			var got strings.Builder
			if err := n.Cat(ctx, in.Root, &got); err != nil || got.String() != text {
				t.Errorf("node %d reads %d of %d bytes: %v", n.Index, got.Len(), len(text), err)
			}
		}
		if holders := nodes[1].Replicas.HoldersOf(ctx, in.Root); len(holders) > 0 {
			t.Errorf("%v claim to hold the input", holders)
		}
		_, err = nodes[1].Replicas.Hold(ctx, nodes[0].Cluster.ID(), &protocol.Hold{Roots: []protocol.CID{in.Root}})
		must(t, err)
		if hold.Release(); !nodes[0].Holds(in.Root) {
			t.Error("the node that was asked to hold its own input has no copy")
		}
	})
}

func TestTruncatedCARLeavesNoBlocks(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		nodes := start(t, 2)
		var car bytes.Buffer
		must(t, nodes[0].ExportCAR(t.Context(), nodes[0].Node.Write(strings.Repeat("several blocks ", 100_000)), &car))
		if _, err := nodes[1].ImportCAR(t.Context(), bytes.NewReader(car.Bytes()[:car.Len()-1]), 0, nil); !errors.Is(err, api.ErrInput) {
			t.Errorf("ImportCAR returned %v", err)
		}
		if blocks, _ := nodes[1].Store.Stats(); blocks != 0 {
			t.Errorf("%d blocks remain", blocks)
		}
	})
}

func TestLend(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		nodes := start(t, 2)
		root, release, err := nodes[0].Lend(t.Context(), strings.NewReader("lent"))
		must(t, err)
		nodes[0].collect(t)
		must(t, nodes[1].Cat(t.Context(), root, io.Discard))
		release()
		nodes[0].collect(t)
		if err := nodes[1].Cat(t.Context(), root, io.Discard); !errors.Is(err, api.ErrNotFound) {
			t.Errorf("after the release, Cat returned %v", err)
		}
		if _, _, err := nodes[0].Lend(t.Context(), iotest.ErrReader(io.ErrClosedPipe)); !errors.Is(err, api.ErrInput) {
			t.Errorf("with a failing reader, Lend returned %v", err)
		}
	})
}

func TestHandedOverPinLeavesLease(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		n := start(t, 1)[0]
		pin := pins.Pin{CID: n.Node.Write("text"), Copies: 1}
		n.HandedOver(&protocol.Entry{EntryName: pin.Name(), Value: pin.Encode()})
		if n.collect(t); !n.Holds(pin.CID) {
			t.Fatal("the content was collected after its pin moved")
		}
		n.PinDeleted(pin.Name())
		if n.collect(t); n.Holds(pin.CID) {
			t.Error("the content remains after its pin was deleted")
		}
	})
}
