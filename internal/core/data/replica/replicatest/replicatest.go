// Package replicatest gives the members of a clustertest.Mesh a store and a replica service, for the
// tests of the services that build on those. A Node is safe for concurrent use.
package replicatest

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/data/exchange"
	"github.com/meshnode/meshnode/internal/core/data/replica"
	"github.com/meshnode/meshnode/internal/core/net/cluster/clustertest"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// Node is a member that stores content.
type Node struct {
	*clustertest.Member
	Store    *storage.Store
	Replicas *replica.Service

	t testing.TB
}

// Open opens a member's store, and closes it when the member stops. Call it from the mesh's Setup.
// The node does not respond to replica RPCs until Serve is called.
func Open(t testing.TB, m *clustertest.Member) *Node {
	t.Helper()
	store, err := storage.OpenConfig(storage.Config{Dir: filepath.Join(m.Dir, "store"), Volatile: true})
	if err != nil {
		t.Fatal(err)
	}
	blocks := exchange.New(exchange.Config{Host: m.Host, Store: store, While: m.Cluster.While})
	blocks.Start()
	m.OnStop(blocks.Close)
	m.AfterStop(func() {
		if err := store.Close(); err != nil {
			t.Error(err)
		}
	})
	replicas := replica.New(replica.Config{Cluster: m.Cluster, Store: store, Exchange: blocks, Index: m, Group: m.Group, Logger: m.Logger})
	return &Node{Member: m, Store: store, Replicas: replicas, t: t}
}

// Serve registers the RPC handlers of a node that has no job ledgers.
func (n *Node) Serve() *replica.Server {
	return replica.NewServer(n.Replicas, NoLedgers{}, func() *protocol.Short { return nil }, func(context.Context) bool { return false })
}

// Write stores a file on this node only, without a pin or a lease.
func (n *Node) Write(text string) protocol.CID {
	n.t.Helper()
	root, _, err := storage.Write(context.Background(), n.Store, strings.NewReader(text))
	if err != nil {
		n.t.Fatal(err)
	}
	return root
}

// Rot changes a byte in each of the node's block files. It waits until the store has forgotten what it
// read, so call it in virtual time.
func (n *Node) Rot() {
	n.t.Helper()
	files, err := filepath.Glob(filepath.Join(n.Dir, "store", "blocks", "*", "*.data"))
	if err != nil || len(files) == 0 {
		n.t.Fatalf("found %d block files: %v", len(files), err)
	}
	for _, path := range files {
		data, err := os.ReadFile(path)
		if err == nil {
			data[0]++
			err = os.WriteFile(path, data, 0o600)
		}
		if err != nil {
			n.t.Fatal(err)
		}
	}
	time.Sleep(2 * time.Second)
}

// Holds reports whether the node is running and has the whole DAG below root.
func (n *Node) Holds(root protocol.CID) bool {
	n.t.Helper()
	if n.Group.Err() != nil {
		return false
	}
	complete, err := n.Store.Complete(context.Background(), root)
	if err != nil {
		n.t.Fatal(err)
	}
	return complete
}

// Copies counts the nodes that hold root.
func Copies[N interface{ Holds(protocol.CID) bool }](nodes []N, root protocol.CID) (copies int) {
	for _, n := range nodes {
		if n.Holds(root) {
			copies++
		}
	}
	return copies
}

// NoLedgers is the replica.Ledgers of a node without jobs.
type NoLedgers struct{}

// CheckReceipts implements replica.Ledgers.
func (NoLedgers) CheckReceipts(context.Context, peer.ID, *protocol.Hold) (func() error, error) {
	return func() error { return nil }, nil
}

// Vouched implements replica.Ledgers.
func (NoLedgers) Vouched(context.Context, protocol.CID, []protocol.CID) map[protocol.CID]bool {
	return nil
}

// HasEnded implements replica.Ledgers.
func (NoLedgers) HasEnded(context.Context, protocol.CID) bool { return false }
