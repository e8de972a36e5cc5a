package node

import (
	"context"

	"github.com/meshnode/meshnode/internal/core"
	"github.com/meshnode/meshnode/internal/core/data/content"
	"github.com/meshnode/meshnode/internal/core/data/replica"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// Faults connects a node to a simulated network, and injects failures. Package testnet sets it. See [core.Faults].
type Faults = core.Faults

func (c Config) faults() Faults {
	if c.Faults == nil {
		return Faults{}
	}
	return *c.Faults
}

// Kill stops the node without announcing its departure, as a crash would, and waits for it.
//
// Deprecated: This is a test hook. Use the Kill method of testnet.Net.
func (n *Node) Kill() {
	n.core.Kill()
	_ = n.Close()
}

// OnlyHere returns the files, results and jobs that no other live node has.
//
// Deprecated: This is a test hook. Use Short or Holders.
func (n *Node) OnlyHere(ctx context.Context) []protocol.CID { return n.core.Repair.OnlyHere(ctx) }

// EntriesHere returns the keys of a space that this node stores.
//
// Deprecated: This is a test hook. Use KV.List or Tree.List.
func (n *Node) EntriesHere(space protocol.Space) []string {
	var keys []string
	_ = n.core.Store.Entries().List(space, "", "", func(_ protocol.Signed, e *protocol.Entry) (bool, error) {
		if !e.Deleted {
			keys = append(keys, e.Key)
		}
		return true, nil
	})
	return keys
}

// EndLeases ends all leases on this node, as if their time had passed.
//
// Deprecated: This is a test hook. It can cause the loss of content that is being written.
func (n *Node) EndLeases() {
	_ = n.core.Store.Leases(func(l storage.Lease) error {
		if content.IsLegacyLease(l.Name) || replica.Permanent(l) {
			return nil
		}
		return n.core.Store.Unlease(l.Name)
	})
}
