// Package account admits blocks to a store, according to the class of each write.
//
// It is safe for concurrent use.
package account

import (
	"context"
	"errors"
	"fmt"
	"math/bits"
	"sync"
	"sync/atomic"

	"github.com/meshnode/meshnode/internal/base/disk"
	"github.com/meshnode/meshnode/internal/base/disk/budget"
	"github.com/meshnode/meshnode/internal/base/quantity"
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

// Accountant admits every block to a store, by the rules of package budget.
//
// Admitted bytes count as used at once, and as taken from the disk until they are written. However many
// writers there are, no class therefore exceeds its limit.
type Accountant struct {
	// DiskFree returns how many bytes of blocks the disk can take, or disk.ErrFull.
	DiskFree func() (int64, error)

	Quota    atomic.Int64 // 0 for none
	Blocks   atomic.Int64 // bytes
	Scratch  atomic.Int64 // bytes
	capacity atomic.Int64 // see Space; 0 until it is first measured

	mu        sync.Mutex // held from measuring the disk until the bytes are admitted
	unwritten int64
}

// statement is a balance, with the reason that it has no more free space.
type statement struct {
	budget.Balance
	limit error // matches disk.ErrFull, unless the store is closed
}

func (a *Accountant) statement() statement {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.measure()
}

// measure is like statement. The caller holds mu.
func (a *Accountant) measure() statement {
	free, full := a.DiskFree()
	st := statement{budget.Balance{Used: a.Blocks.Load() + a.Scratch.Load(), Free: max(0, free-a.unwritten)}, full}
	if quota := a.Quota.Load(); full == nil && quota > 0 && quota-st.Used <= st.Free {
		st.Free = max(0, quota-st.Used)
		st.limit = quotaError{quota}
	}
	if st.limit == nil {
		st.limit = disk.ErrFull
	}
	return st
}

// refusal returns the error for n bytes of a class that do not fit.
func (st statement) refusal(class protocol.SpaceClass, n int64) error {
	if !class.Background() || !errors.Is(st.limit, disk.ErrFull) {
		return st.limit
	}
	_, limited := st.limit.(quotaError)
	return reserveError{n, st.Balance, limited}
}

// Admit calls write if n more bytes fit in the class of ctx, and counts them unless it fails.
func (a *Accountant) Admit(ctx context.Context, n int64, write func() error) error {
	if err := a.take(classOf(ctx), n); err != nil {
		return err
	}
	err := write()
	a.mu.Lock()
	defer a.mu.Unlock()
	a.unwritten -= n
	if err != nil {
		a.Blocks.Add(-n)
	}
	return err
}

func (a *Accountant) take(class protocol.SpaceClass, n int64) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if st := a.measure(); n > st.Limit(class) {
		return st.refusal(class, 0) // the size of one block says nothing about its copy
	}
	a.Blocks.Add(n)
	a.unwritten += n
	return nil
}

// quotaError reports that the store's quota is exhausted. It matches disk.ErrFull but has its own
// message, because the disk itself may have free space.
type quotaError struct{ quota int64 }

func (e quotaError) Error() string {
	return fmt.Sprintf("the store's quota of %d bytes is used up: raise --store-quota, "+
		"or remove files (meshnode rm) or jobs (meshnode job rm) and run meshnode gc --all", e.quota)
}

// Is makes a quotaError match disk.ErrFull.
func (quotaError) Is(target error) bool { return target == disk.ErrFull }

// reserveError reports that a background copy would take a part of the reserve.
type reserveError struct {
	size    int64 // 0 if it is unknown
	balance budget.Balance
	quota   bool // the quota is the limit, and not the disk
}

// CopySize returns the size of the refused copy, or 0 if it is unknown.
func (e reserveError) CopySize() int64 { return e.size }

func (e reserveError) Error() string {
	limit := "the disk"
	if e.quota {
		limit = "the store's quota"
	}
	what := "more copies"
	if e.size > 0 {
		what = "a copy of " + quantity.FormatBytes(e.size)
	}
	return fmt.Sprintf("no room for %s: %s leaves %s free, and %s is reserved for tasks and writes",
		what, limit, quantity.FormatBytes(e.balance.Free), quantity.FormatBytes(e.balance.Reserve()))
}

// Is makes a reserveError match disk.ErrFull.
func (reserveError) Is(target error) bool { return target == disk.ErrFull }

// Free returns how many more bytes the disk and the quota allow.
func (a *Accountant) Free() int64 { return a.statement().Free }

// Room returns disk.ErrFull if there is no space for the result of another task.
func (a *Accountant) Room() error {
	if st := a.statement(); st.Full() {
		return st.limit
	}
	return nil
}

// Admits returns disk.ErrFull unless a write of n bytes may begin in the class of ctx.
func (a *Accountant) Admits(ctx context.Context, n int64) error {
	if st, class := a.statement(), classOf(ctx); n > st.Room(class) {
		return st.refusal(class, n)
	}
	return nil
}

// Space returns the free space. The capacity is what the disk and the quota allowed when Space was first
// called. That is rounded to four bits, so that a restart seldom changes it.
func (a *Accountant) Space() protocol.StoreSpace {
	st := a.statement()
	size := uint64(max(1, st.Free+st.Used))
	low := max(0, bits.Len64(size)-4)
	a.capacity.CompareAndSwap(0, int64(min(size>>low<<low, protocol.MaxBytes)))
	return protocol.StoreSpace{
		Capacity: a.capacity.Load(),
		Free:     min(st.Free, protocol.MaxBytes),
		Spare:    min(max(0, st.Room(protocol.SpaceWrite)-1), protocol.MaxBytes), // the last byte would make it full
		Reserve:  min(st.Reserve(), st.Free),
	}
}
