package entries

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// In a small region, the writer of a name forwards it to the storing nodes that are not its replicas.
// Forwarding is best effort and no write waits for it; anti-entropy repairs what it misses.

const (
	// forwardDelay is how long writes are collected into a batch.
	forwardDelay = 50 * time.Millisecond
	// maxOutbox bounds the pages that wait for one node.
	maxOutbox = 8
)

// outbox holds the records that are waiting to be forwarded.
type outbox struct {
	mu    sync.Mutex
	pages map[peer.ID][]*page
	ready chan struct{}
}

func newOutbox() outbox { return outbox{ready: make(chan struct{}, 1)} }

// add queues a record and reports whether there was room.
func (o *outbox) add(to peer.ID, r protocol.Record) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.pages == nil {
		o.pages = map[peer.ID][]*page{}
	}
	pages, records := o.pages[to], protocol.Records{r}
	if len(pages) == 0 || !pages[len(pages)-1].add(records) {
		if len(pages) == maxOutbox {
			return false
		}
		next := &page{}
		next.add(records)
		o.pages[to] = append(pages, next)
	}
	lifetime.Signal(o.ready)
	return true
}

func (o *outbox) take() map[peer.ID][]*page {
	o.mu.Lock()
	defer o.mu.Unlock()
	pages := o.pages
	o.pages = nil
	return pages
}

// forward distributes a record that the first of ranked have accepted. It stores the record here at
// once, so that this node still sees its own write if it goes offline the next moment.
func (e *Entries) forward(r protocol.Record, ranked []peer.ID) {
	if !r.Entry.Space.IsNamespace() || len(ranked) > SmallRegion {
		return
	}
	replicas := ranked[:min(entryCopies, len(ranked))]
	ok := true
	if !slices.Contains(replicas, e.cfg.ID) && e.cfg.stores(e.cfg.ID) {
		_, err := e.local.mergeAll([]storage.Merging{storage.Merging(r)}, false)
		ok = err == nil
	}
	for _, id := range ranked[len(replicas):] {
		if id != e.cfg.ID {
			ok = e.outbox.add(id, r) && ok
		}
	}
	if !ok {
		e.local.wakeRounds()
	}
}

func (e *Entries) runOutbox(ctx context.Context) {
	for lifetime.Await(ctx, e.outbox.ready) && lifetime.Sleep(ctx, forwardDelay) {
		pages := e.outbox.take()
		fanout.Each(len(pages), slices.Collect(maps.Keys(pages)), func(_ int, to peer.ID) {
			for _, p := range pages[to] {
				if e.client.send(ctx, to, p) != nil {
					e.local.wakeRounds()
					return
				}
			}
		})
	}
}
