package replica

import (
	"context"

	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/sync/semaphore"

	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
)

// ServeWithoutVerify serves placements as a release does that ignores the Verify of an inventory.
func (s *Service) ServeWithoutVerify(ledgers Ledgers) {
	server, w := &Server{service: s, ledgers: ledgers, holds: semaphore.NewWeighted(maxHolds), flush: s.store.Sync}, s.cluster.Wire
	rpc.Handle(w, protocol.HoldCall, func(ctx context.Context, _ peer.ID, q *protocol.Hold) (*protocol.PlainAnswer, error) {
		return &protocol.PlainAnswer{}, server.hold(ctx, "", q)
	})
	rpc.Handle(w, protocol.HeldCall, func(ctx context.Context, _ peer.ID, q *protocol.Held) (*protocol.HeldAnswer, error) {
		held, err := server.held(ctx, q)
		return &protocol.HeldAnswer{Held: held}, err
	})
	rpc.Handle(w, inventoryCall, func(ctx context.Context, from peer.ID, q *inventoryRequest) (*inventoryResponse, error) {
		return server.inventory(ctx, from, &inventoryRequest{Items: q.Items})
	})
}

// SetFlush replaces the store's Sync.
func (s *Server) SetFlush(flush func() error) { s.flush = flush }
