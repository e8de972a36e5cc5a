package pull

import (
	"context"
	"crypto/rand"
	"slices"
	"sync"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// renewEvery is far below lease.RetentionTTL, because the first renewal protects the layers that were found.
	renewEvery = 5 * time.Second
	// releaseTimeout bounds the release of the lease, which otherwise expires.
	releaseTimeout = time.Second
)

// hold keeps layers from being collected until a job retains them. Unlike a pin, it makes no copies. It is safe
// for concurrent use.
type hold struct {
	client *localapi.Client
	holder string
	stop   func()

	mu    sync.Mutex
	roots []protocol.CID
	epoch uint64
	used  bool // a node may have a lease
}

func newHold(ctx context.Context, c *localapi.Client) *hold {
	h := &hold{client: c, holder: rand.Text()}
	h.stop = lifetime.Start(ctx, func(ctx context.Context) {
		for range lifetime.Ticks(ctx, renewEvery) {
			_ = route.Retain.Call(ctx, c, h.fullSet()) // the next one tries again
		}
	})
	return h
}

// add includes a layer in the renewals. A submission that is faster than those needs no lease.
func (h *hold) add(root protocol.CID) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.roots = append(h.roots, root)
}

// addNow is like add, and returns when the layer is protected.
func (h *hold) addNow(ctx context.Context, root protocol.CID) error {
	h.mu.Lock()
	h.roots = append(h.roots, root)
	h.used = true
	q := api.Retention{Holder: h.holder, Epoch: h.epoch, Roots: []protocol.CID{root}}
	h.mu.Unlock()
	return route.Retain.Call(ctx, h.client, q)
}

func (h *hold) fullSet() api.Retention {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.epoch++
	h.used = true
	return api.Retention{Holder: h.holder, Epoch: h.epoch, Roots: slices.Clone(h.roots), Full: true}
}

// release must follow all other calls.
func (h *hold) release() {
	h.stop()
	if !h.used {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), releaseTimeout)
	defer cancel()
	h.roots = nil
	_ = route.Retain.Call(ctx, h.client, h.fullSet())
}
