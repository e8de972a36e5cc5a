package replica

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

const (
	// minForwardBlock is the size of the smallest forwarded block. Each costs its holder a lease,
	// which for smaller blocks outweighs the head start.
	minForwardBlock = 256 << 10
	// minForwardBatch and maxForwardBatch bound the blocks of one request. Content with fewer blocks
	// is not forwarded at all.
	minForwardBatch = 8
	maxForwardBatch = 64
	// forwardLease is short, so that an import that fails does not occupy other nodes. A block that
	// is collected too early is only copied again.
	forwardLease = time.Minute
)

// Forwarder copies blocks to their future holders while the rest of a DAG is still being written.
//
// It is an optimization and promises nothing. The caller must still place the finished DAG, under
// the key that Stop returns. That placement verifies the copies and completes them.
type Forwarder struct {
	service *Service
	copies  int
	ctx     context.Context // of the senders, which Add starts
	cancel  context.CancelFunc
	senders sync.WaitGroup

	mu      sync.Mutex
	changed sync.Cond // blocks has grown, or ctx is done
	blocks  []protocol.CID
	key     string // set when the senders start
}

// Forward returns a Forwarder for content that needs the given number of copies. The caller must
// call Stop.
func (s *Service) Forward(ctx context.Context, copies int) *Forwarder {
	f := &Forwarder{service: s, copies: copies}
	f.changed.L = &f.mu
	f.ctx, f.cancel = context.WithCancel(ctx)
	return f
}

// Add queues a block that this node has stored. It does not wait for the network.
func (f *Forwarder) Add(c protocol.CID, size int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if size < minForwardBlock || f.ctx.Err() != nil {
		return
	}
	if f.blocks = append(f.blocks, c); len(f.blocks) == minForwardBatch {
		f.key = string(slices.Min(f.blocks)) // the same content usually goes to the same nodes
		for _, id := range f.targets() {
			f.senders.Go(func() { f.send(id) })
		}
	}
	f.changed.Broadcast()
}

// targets returns the nodes to which a placement under f.key would copy this node's content.
func (f *Forwarder) targets() []peer.ID {
	storing := f.service.cluster.Storing()
	others := f.service.cluster.Others(scheduler.Rank(f.key, storing))
	missing := f.copies - (len(storing) - len(others))
	return others[:max(0, min(missing, len(others)))]
}

// send copies all blocks to one node, until that fails or the Forwarder stops.
func (f *Forwarder) send(to peer.ID) {
	s := f.service
	for sent := 0; ; {
		batch := f.next(sent)
		if batch == nil {
			return
		}
		q := &protocol.Hold{Blocks: batch, Sources: []peer.ID{s.cluster.ID()}, Until: Unix(s.cluster.Clock.Now().Add(forwardLease))}
		if _, err := s.Hold(f.ctx, to, q); err != nil {
			s.log.Debug("stopped forwarding blocks", "peer", to, "sent", sent, "error", err)
			return
		}
		sent += len(batch)
	}
}

// next waits for a batch of the blocks from an index on. It returns nil once the Forwarder stops.
func (f *Forwarder) next(from int) []protocol.CID {
	f.mu.Lock()
	defer f.mu.Unlock()
	for f.ctx.Err() == nil {
		if rest := f.blocks[from:]; len(rest) >= minForwardBatch {
			return slices.Clone(rest[:min(len(rest), maxForwardBatch)])
		}
		f.changed.Wait()
	}
	return nil
}

// Stop abandons the blocks that have not been copied yet. It returns the placement key that selects
// the nodes with the copies, or "" if nothing was forwarded. It may be called twice.
func (f *Forwarder) Stop() (key string) {
	f.mu.Lock()
	f.cancel()
	f.changed.Broadcast()
	key = f.key
	f.mu.Unlock()
	f.senders.Wait()
	return key
}
