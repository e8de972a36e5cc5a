package lease

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
)

// RetentionTTL is how long content is retained without a renewal.
const RetentionTTL = 5 * time.Minute

type retainAnswer struct {
	protocol.Answerer
	Stored bool `cbor:"2,keyasint,omitempty"` // the node stores all of the added content
	Begun  bool `cbor:"4,keyasint,omitempty"` // it stores at least the root blocks
}

func (retainAnswer) Bounded() bool { return true }

var retainCall = protocol.Call[api.Retention, retainAnswer]{Number: 40, Name: "retain"}

// RetainerConfig connects a Retainer to its node.
type RetainerConfig struct {
	ID      peer.ID
	Wire    *rpc.Wire
	Members func() []peer.ID // the live nodes of the region, including this one
	Store   Store
}

// Retainer keeps the content of open files from being collected anywhere in the region.
type Retainer struct{ cfg RetainerConfig }

// NewRetainer returns a Retainer and registers its RPC. The wire must not have been started.
func NewRetainer(cfg RetainerConfig) *Retainer {
	held := &retained{store: cfg.Store, holders: map[string]*additions{}}
	rpc.Handle(cfg.Wire, retainCall, held.answer)
	return &Retainer{cfg}
}

// Retain applies a Retention. An addition returns as soon as one node that stores the content has
// confirmed it. Spread content needs all nodes, of which one must have its root block. Otherwise the
// addition fails with api.ErrNotFound.
//
// A full set goes to every live node; a node that misses it gets the next one. Retain also fails with
// api.ErrInput.
func (r *Retainer) Retain(ctx context.Context, q api.Retention) error {
	if !q.Bounded() {
		return fmt.Errorf("%w: a retention needs a holder of 1 to %d bytes and at most %d CIDs", api.ErrInput, api.MaxHolder, protocol.MaxRoots)
	}
	members := r.cfg.Members()
	if q.Full {
		r.send(ctx, members, &q)
		return ctx.Err()
	}
	others := slices.DeleteFunc(slices.Clone(members), func(id peer.ID) bool { return id == r.cfg.ID })
	stored, begunHere := r.send(ctx, []peer.ID{r.cfg.ID}, &q)
	if stored {
		return nil
	}
	if stored, begun := r.send(ctx, others, &q); stored || begun || begunHere {
		return nil
	}
	return fmt.Errorf("retaining content: %w", api.ErrNotFound)
}

// send calls nodes in parallel until one reports that it stores the added content.
func (r *Retainer) send(ctx context.Context, to []peer.ID, q *api.Retention) (stored, begun bool) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var mu sync.Mutex
	fanout.Each(len(to), to, func(_ int, id peer.ID) {
		if a, err := rpc.Ask(ctx, r.cfg.Wire, id, retainCall, q, rpc.CallWait); err == nil {
			mu.Lock()
			defer mu.Unlock()
			if stored, begun = stored || a.Stored, begun || a.Begun; stored {
				cancel()
			}
		}
	})
	return stored, begun
}
