package replica

import (
	"context"
	"sync"

	"github.com/meshnode/meshnode/protocol"
)

// maxLocatedAlone bounds the links of one block that a reader locates one by one.
const maxLocatedAlone = 16

// pendingLinks are the links of a block whose DAG no node has whole, until they have been located.
//
// Locating them all makes every node look up each, which is wasted on a task that reads what its own node
// holds. So they are located together only for a reader that starts at the first, or has missed many.
type pendingLinks struct {
	mu     sync.Mutex // held during a lookup, so that concurrent reads share it
	links  []protocol.CID
	misses int
}

// find returns the location of a block, or nil if it was local or is unknown.
func (r *reader) find(ctx context.Context, c protocol.CID) *location {
	at := r.known(c)
	if at == nil || at.pending == nil {
		return at
	}
	s := at.pending
	isFirst := c == s.links[0]
	if local, err := r.service.store.Readable(ctx, c); err == nil && local && !isFirst {
		return nil
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	if r.known(c) == at {
		s.misses++
		wanted := []protocol.CID{c}
		if isFirst || s.misses > maxLocatedAlone {
			wanted = s.links
		}
		r.locate(ctx, wanted)
		r.forget(wanted, at)
	}
	return r.known(c)
}

func (r *reader) known(c protocol.CID) *location {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.locations[c]
}

// forget removes the locations of some blocks, if they are still at.
func (r *reader) forget(cids []protocol.CID, at *location) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, c := range cids {
		if r.locations[c] == at {
			delete(r.locations, c)
		}
	}
}
