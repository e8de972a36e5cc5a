package lease

import (
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

// Limits on what peers can make a node retain.
const (
	maxHolders   = 1024
	maxAdditions = 2 * protocol.MaxRoots // roots that one holder adds between two full sets
)

// OpenPrefix begins the names of the leases on the content of open files.
const OpenPrefix = "open/"

var errTooMuch = errors.New("too much content is retained already")

// Store is the part of a block store that protects content from collection.
type Store interface {
	Guard(roots []protocol.CID) (release func())
	Lease(name string, roots, alone []protocol.CID, until time.Time) error
	Unlease(name string) error
	Complete(ctx context.Context, root protocol.CID) (bool, error)
	Has(ctx context.Context, block protocol.CID) (bool, error)
}

// retained is the content that this node retains for holders. Additions and full sets are stored,
// so they survive a restart. An addition from before a restart lasts until it expires.
type retained struct {
	store Store

	mu      sync.Mutex
	holders map[string]*additions
}

// additions is what one holder has added since its last full set.
type additions struct {
	guards []guard
	roots  int // in all guards
	expiry *time.Timer
}

type guard struct {
	epoch   uint64
	roots   int
	release func()
}

// dropIf releases the guards that match.
func (a *additions) dropIf(match func(guard) bool) {
	a.guards = slices.DeleteFunc(a.guards, func(g guard) bool {
		if !match(g) {
			return false
		}
		g.release()
		a.roots -= g.roots
		return true
	})
}

func (r *retained) answer(ctx context.Context, from peer.ID, q *api.Retention) (*retainAnswer, error) {
	name := OpenPrefix + from.String() + "/" + q.Holder
	if q.Full {
		return &retainAnswer{}, r.replace(name, q)
	}
	if len(q.Roots) == 0 {
		return &retainAnswer{Stored: true}, nil
	}
	if err := r.add(name, q); err != nil {
		return nil, err
	}
	a := &retainAnswer{Stored: true, Begun: true}
	for _, root := range q.Roots {
		stored, err := r.store.Complete(ctx, root)
		if err == nil && !stored {
			a.Stored = false
			a.Begun, err = r.store.Has(ctx, root)
		}
		if err != nil || !a.Begun {
			return &retainAnswer{}, err
		}
	}
	return a, nil
}

// protect keeps roots from being collected until release is called or RetentionTTL has passed.
func (r *retained) protect(roots []protocol.CID) (release func()) {
	name := OpenPrefix + rand.Text()
	if r.store.Lease(name, roots, nil, time.Now().Add(RetentionTTL)) != nil {
		return r.store.Guard(roots) // the disk is probably full, which is when collections run
	}
	return func() { _ = r.store.Unlease(name) } // if this fails, the lease expires
}

func (r *retained) add(name string, q *api.Retention) error {
	release := r.protect(q.Roots)
	r.mu.Lock()
	defer r.mu.Unlock()
	a := r.holders[name]
	switch {
	case a == nil && len(r.holders) >= maxHolders, a != nil && a.roots+len(q.Roots) > maxAdditions:
		release()
		return errTooMuch
	case a == nil:
		a = &additions{}
		a.expiry = time.AfterFunc(RetentionTTL, func() { r.drop(name, func(guard) bool { return true }) })
		r.holders[name] = a
	}
	a.expiry.Reset(RetentionTTL)
	a.guards = append(a.guards, guard{q.Epoch, len(q.Roots), release})
	a.roots += len(q.Roots)
	return nil
}

// replace stores a holder's full set, and then drops the additions that it supersedes.
func (r *retained) replace(name string, q *api.Retention) (err error) {
	if len(q.Roots) == 0 {
		err = r.store.Unlease(name)
	} else if r.store.Lease(name, q.Roots, nil, time.Now().Add(RetentionTTL)) != nil {
		err = r.add(name, q) // falls back on memory
	}
	if err == nil {
		r.drop(name, func(g guard) bool { return g.epoch < q.Epoch })
	}
	return err
}

// drop releases the additions of a holder that match.
func (r *retained) drop(name string, match func(guard) bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if a := r.holders[name]; a != nil {
		a.dropIf(match)
		if len(a.guards) == 0 {
			a.expiry.Stop()
			delete(r.holders, name)
		}
	}
}
