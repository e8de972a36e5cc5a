package treefstest

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/data/lease"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

// Leases is a lease service in memory, for several file systems over one Tree.
type Leases struct {
	locks lease.Locks

	mu       sync.Mutex
	retained map[string][]protocol.CID // by holder
}

// NewLeases returns a lease service with the real locking rules.
func NewLeases() *Leases {
	store := &registers{entries: map[protocol.EntryName]*protocol.Entry{}}
	return &Leases{locks: lease.Locks{Registers: store, Now: time.Now}, retained: map[string][]protocol.CID{}}
}

// Lock performs one operation on the lock of a path.
func (l *Leases) Lock(ctx context.Context, q api.LockRequest) (bool, error) {
	return l.locks.Lock(ctx, q)
}

// Retain records the content that a holder retains.
func (l *Leases) Retain(_ context.Context, q api.Retention) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if q.Full {
		delete(l.retained, q.Holder)
	}
	l.retained[q.Holder] = append(l.retained[q.Holder], q.Roots...)
	return nil
}

// Retained reports whether any holder retains the content.
func (l *Leases) Retained(root protocol.CID) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, roots := range l.retained {
		if slices.Contains(roots, root) {
			return true
		}
	}
	return false
}

type registers struct {
	mu      sync.Mutex
	entries map[protocol.EntryName]*protocol.Entry
}

func (r *registers) Read(_ context.Context, name protocol.EntryName) (*protocol.Entry, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.entries[name], nil
}

func (r *registers) Change(_ context.Context, name protocol.EntryName, change scheduler.Change) (*protocol.Entry, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	e, err := change(r.entries[name])
	if err == nil {
		r.entries[name] = e
	}
	return e, err
}
