package storage

import (
	"context"
	"fmt"
	"sync"

	"github.com/meshnode/meshnode/internal/core/data/extent"
	"github.com/meshnode/meshnode/protocol"
)

// maxHeld is the number of blocks that a Hold tracks individually, at 16 bytes each. That covers 4
// TB of chunks. A larger Hold protects every block.
const maxHeld = 1 << 22

// guard is an in-memory lease.
type guard struct{ roots []protocol.CID }

// Guard protects the stored blocks of the DAGs under roots from collection until release is called
// or the process exits. It is meant for readers. Once Guard has returned, even a running collection
// honors it. The release function may be called more than once.
func (s *Store) Guard(roots []protocol.CID) (release func()) {
	g := &guard{roots: append([]protocol.CID(nil), roots...)}
	u := s.usage
	u.mu.Lock()
	u.guards[g] = struct{}{}
	u.follow(g.roots...)
	busy := u.swept
	u.mu.Unlock()
	if busy != nil {
		<-busy
	}
	return sync.OnceFunc(func() {
		u.mu.Lock()
		defer u.mu.Unlock()
		delete(u.guards, g)
		u.releases.Add(1)
	})
}

// Hold is a Putter whose blocks are protected from collection until Release. It is meant for
// imports, whose root is known only at the end. Before Release, the caller must protect the blocks
// with a lease, a guard or a root in Kept. A Hold is safe for concurrent use.
type Hold struct {
	store       *Store
	blocks      map[digest]struct{} // guarded by usage.mu
	everything  bool                // guarded by usage.mu
	isSuspended bool                // it protects nothing for now; guarded by usage.mu

	files *extent.Owner // those that it reads in place
}

// Hold returns a Putter that protects every block passed to it, new or not, until its Release.
func (s *Store) Hold() *Hold {
	h := &Hold{store: s, blocks: map[digest]struct{}{}, files: s.refs.NewOwner()}
	s.usage.mu.Lock()
	defer s.usage.mu.Unlock()
	s.usage.holds[h] = struct{}{}
	return h
}

// Add is like Store.Add.
func (h *Hold) Add(ctx context.Context, codec uint64, data []byte) (protocol.CID, error) {
	c, _, err := h.AddNew(ctx, codec, data)
	return c, err
}

// AddNew is like Store.AddNew.
func (h *Hold) AddNew(ctx context.Context, codec uint64, data []byte) (c protocol.CID, isNew bool, err error) {
	if len(data) > protocol.MaxBlock {
		return "", false, fmt.Errorf("%w: a block of %d bytes, at most %d", protocol.ErrTooLarge, len(data), protocol.MaxBlock)
	}
	c = protocol.NewCID(codec, data)
	h.protect(digestOf(c))
	isNew, err = h.store.putVerified(ctx, c, data)
	return c, isNew, err
}

// Put is like Store.Put.
func (h *Hold) Put(ctx context.Context, c protocol.CID, data []byte) error {
	_, err := h.PutNew(ctx, c, data)
	return err
}

// PutNew is like Store.PutNew.
func (h *Hold) PutNew(ctx context.Context, c protocol.CID, data []byte) (isNew bool, err error) {
	if c.Defined() {
		h.protect(digestOf(c))
	}
	return h.store.PutNew(ctx, c, data)
}

// protect holds a block that is about to be written.
func (h *Hold) protect(d digest) {
	h.store.usage.mu.Lock()
	defer h.store.usage.mu.Unlock()
	if len(h.blocks) < maxHeld {
		h.blocks[d] = struct{}{}
	} else {
		h.everything = true
	}
}

// Release ends the hold, and closes the files that it reads in place. It may be called more than
// once.
func (h *Hold) Release() {
	h.files.Close()
	u := h.store.usage
	u.mu.Lock()
	defer u.mu.Unlock()
	if _, holds := u.holds[h]; !holds {
		return
	}
	delete(u.holds, h)
	u.releases.Add(1)
	if !u.running { // held blocks never become candidates
		return
	}
	if h.everything {
		u.overrun = true
	}
	for d := range h.blocks {
		u.remember(d) // the running collection has not seen their new root
	}
}

// abandon is like Release for blocks that get no new root, so a running collection need not keep them.
func (h *Hold) abandon() {
	u := h.store.usage
	u.mu.Lock()
	clear(h.blocks)
	h.everything = false
	u.mu.Unlock()
	h.Release()
}
