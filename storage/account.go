package storage

import (
	"context"
	"fmt"
	"math/bits"
	"sync"
	"sync/atomic"

	"github.com/meshnode/meshnode/internal/disk/budget"
	"github.com/meshnode/meshnode/internal/quantity"
	"github.com/meshnode/meshnode/protocol"
)

type classKey struct{}

// WithClass returns a context whose writes of blocks belong to a class. The default is
// protocol.SpaceWrite.
func WithClass(ctx context.Context, class protocol.SpaceClass) context.Context {
	return context.WithValue(ctx, classKey{}, class)
}

func classOf(ctx context.Context) protocol.SpaceClass {
	class, _ := ctx.Value(classKey{}).(protocol.SpaceClass)
	return class
}

// accountant admits every block to a store, by the rules of package budget.
//
// Admitted bytes count as used at once, and as taken from the disk until they are written. However many
// writers there are, no class therefore exceeds its limit.
type accountant struct {
	// diskFree returns how many bytes of blocks the disk can take, or ErrFull if it is none.
	diskFree func() (int64, error)

	quota    atomic.Int64
	blocks   atomic.Int64 // bytes
	scratch  atomic.Int64 // bytes
	capacity atomic.Int64 // see Store.Space; 0 until it is first measured

	mu        sync.Mutex // held from measuring the disk until the bytes are admitted
	unwritten int64
}

// statement is a balance, with the reason that it has no more free space.
type statement struct {
	budget.Balance
	limit error // matches ErrFull
}

func (a *accountant) statement() statement {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.measure()
}

// measure is like statement. The caller holds mu.
func (a *accountant) measure() statement {
	free, full := a.diskFree()
	st := statement{budget.Balance{Used: a.blocks.Load() + a.scratch.Load(), Free: max(0, free-a.unwritten)}, full}
	if quota := a.quota.Load(); quota > 0 && quota-st.Used <= st.Free {
		st.Free, st.limit = max(0, quota-st.Used), quotaError{quota}
	}
	if st.limit == nil {
		st.limit = ErrFull
	}
	return st
}

// refusal returns the error for n bytes of a class that do not fit.
func (st statement) refusal(class protocol.SpaceClass, n int64) error {
	if class.Background() {
		return reserveError{n, st.Balance}
	}
	return st.limit
}

// admit calls write if n more bytes fit in the class of ctx, and counts them unless it fails.
func (a *accountant) admit(ctx context.Context, n int64, write func() error) error {
	if err := a.take(classOf(ctx), n); err != nil {
		return err
	}
	err := write()
	a.mu.Lock()
	defer a.mu.Unlock()
	a.unwritten -= n
	if err != nil {
		a.blocks.Add(-n)
	}
	return err
}

func (a *accountant) take(class protocol.SpaceClass, n int64) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if st := a.measure(); n > st.Limit(class) {
		return st.refusal(class, n)
	}
	a.blocks.Add(n)
	a.unwritten += n
	return nil
}

// quotaError reports that the store's quota is exhausted. It matches ErrFull but has its own
// message, because the disk itself may have free space.
type quotaError struct{ quota int64 }

func (e quotaError) Error() string {
	return fmt.Sprintf("the store's quota of %d bytes is used up: raise --store-quota, "+
		"or remove files (meshnode rm) or jobs (meshnode job rm) and run meshnode gc --all", e.quota)
}

// Is makes a quotaError match ErrFull.
func (quotaError) Is(target error) bool { return target == ErrFull }

// reserveError reports that a background copy would take a part of the reserve.
type reserveError struct {
	size    int64
	balance budget.Balance
}

func (e reserveError) Error() string {
	return fmt.Sprintf("no room for a copy of %s: the store has %s free, and reserves %s for tasks and writes",
		quantity.FormatBytes(e.size), quantity.FormatBytes(e.balance.Free), quantity.FormatBytes(e.balance.Reserve()))
}

// Is makes a reserveError match ErrFull.
func (reserveError) Is(target error) bool { return target == ErrFull }

// Quota returns the limit on the total size of blocks and scratch files, or 0 for no limit. Metadata
// does not count, because a node that cannot write metadata cannot free space either.
func (s *Store) Quota() int64 { return s.account.quota.Load() }

// SetQuota changes the quota, and 0 removes it. Existing blocks remain even if they exceed it.
func (s *Store) SetQuota(bytes int64) { s.account.quota.Store(max(bytes, 0)) }

// statement returns the store's balance. A closed store has no free space.
func (s *Store) statement() statement {
	release, err := s.use()
	if err != nil {
		return statement{limit: err}
	}
	defer release()
	return s.account.statement()
}

// FreeDisk returns how many more bytes the disk and the quota allow the store to accept.
func (s *Store) FreeDisk() int64 { return s.statement().Free }

// Room returns ErrFull if the store has no space for the result of another task. Small blocks may still
// fit.
func (s *Store) Room() error {
	if st := s.statement(); st.Full() {
		return st.limit
	}
	return nil
}

// Admits returns ErrFull unless a write of n bytes may begin in the class of ctx. It takes no space.
func (s *Store) Admits(ctx context.Context, n int64) error {
	if st, class := s.statement(), classOf(ctx); n > st.Room(class) {
		return st.refusal(class, n)
	}
	return nil
}

// Space returns the free space of the store. Its capacity is what the disk and the quota allowed when
// Space was first called. That is rounded to four bits, so that a restart seldom changes it.
func (s *Store) Space() protocol.StoreSpace {
	st := s.statement()
	size := uint64(max(1, st.Free+st.Used))
	low := max(0, bits.Len64(size)-4)
	s.account.capacity.CompareAndSwap(0, int64(min(size>>low<<low, protocol.MaxBytes)))
	return protocol.StoreSpace{
		Capacity: s.account.capacity.Load(),
		Free:     min(st.Free, protocol.MaxBytes),
		Spare:    min(max(0, st.Room(protocol.SpaceWrite)-1), protocol.MaxBytes), // the last byte would make it full
		Reserve:  min(st.Reserve(), st.Free),
	}
}
