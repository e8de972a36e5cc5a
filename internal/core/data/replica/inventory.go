package replica

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

const (
	// maxInventory bounds the items in one inventory RPC.
	maxInventory = 1024
	// inventoryWait bounds one inventory RPC, which reads the disk for each item.
	inventoryWait = 10 * time.Second
)

// inventoryCall asks a node which items it holds. Unlike protocol.HeldCall, it covers the results
// and ledgers of many jobs at once.
//
// The response has one flag for each item, and the caller ignores the copies of a draining node. Neither RPC
// counts an input that is read in place. A piece of spread content counts only together with its lease.
var inventoryCall = protocol.Call[inventoryRequest, inventoryResponse]{Number: 41, Name: "inventory"}

// itemRef identifies a scheduler.Item on the wire.
type itemRef struct {
	Root protocol.CID       `cbor:"1,keyasint"`
	Job  protocol.CID       `cbor:"2,keyasint,omitempty"`
	Kind scheduler.ItemKind `cbor:"3,keyasint,omitempty"`
	// Owner and Copies are set for a piece of spread content.
	Owner  protocol.CID `cbor:"4,keyasint,omitzero"`
	Copies int          `cbor:"5,keyasint,omitempty"`
}

type inventoryRequest struct {
	Items []itemRef `cbor:"1,keyasint"`
	// Verify asks the node to read and hash the items, which are single blocks.
	Verify bool `cbor:"2,keyasint,omitempty"`
}

// Bounded implements protocol.Question.
func (q inventoryRequest) Bounded() bool {
	if q.Verify && len(q.Items) > maxVerified {
		return false
	}
	return len(q.Items) <= maxInventory && !slices.ContainsFunc(q.Items, func(item itemRef) bool {
		return !item.Root.Defined() || item.Kind > scheduler.ItemLedger
	})
}

type inventoryResponse struct {
	protocol.Answerer
	Held []bool `cbor:"2,keyasint,omitempty"`
	// Verified confirms the request's Verify.
	Verified bool `cbor:"4,keyasint,omitempty"`
}

// Bounded implements protocol.Answer.
func (a inventoryResponse) Bounded() bool { return len(a.Held) <= maxInventory }

func (s *Server) inventory(ctx context.Context, _ peer.ID, q *inventoryRequest) (*inventoryResponse, error) {
	if q.Verify {
		intact, err := s.verifyBlocks(ctx, q.Items)
		return &inventoryResponse{Held: intact, Verified: true}, err
	}
	held, err := s.check(ctx, q.Items, true)
	return &inventoryResponse{Held: held}, err
}

// Inventory asks a node, which may be this one, which of the items it holds. The copies of another
// node do not count while it is draining.
func (s *Service) Inventory(ctx context.Context, id peer.ID, items []scheduler.Item) ([]bool, error) {
	self, wait := id == s.cluster.ID(), waitFor(s.cluster, id, inventoryWait)
	held := make([]bool, 0, len(items))
	for some := range slices.Chunk(items, maxInventory) {
		q := &inventoryRequest{Items: make([]itemRef, len(some))}
		for i, item := range some {
			q.Items[i] = itemRef{Root: item.Root, Job: item.Job, Kind: item.Kind}
			if item.Owner.Defined() {
				q.Items[i].Owner, q.Items[i].Copies = item.Owner, item.Copies
			}
		}
		a, err := rpc.Ask(ctx, s.cluster.Wire, id, inventoryCall, q, wait)
		switch {
		case err != nil:
			return nil, err
		case len(a.Held) != len(some):
			return nil, fmt.Errorf("node %s reported on %d of %d items", id, len(a.Held), len(some))
		case a.Draining && !self:
			clear(a.Held)
		}
		held = append(held, a.Held...)
	}
	return held, nil
}
