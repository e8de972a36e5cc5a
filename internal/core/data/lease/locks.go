package lease

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

const (
	// LockTTL is how long a lock lasts without a renewal. It outlasts the time that a region
	// needs to replace a failed voter, during which renewals may fail.
	LockTTL = 20 * time.Second
	// queueTTL is how long a waiter stays next in line after it stops polling.
	queueTTL = time.Second
	// farFutureYears exceeds the error of any clock.
	farFutureYears = 100
	// maxSightings bounds the leases whose age a node remembers.
	maxSightings = 4096
)

func validate(q api.LockRequest) error {
	switch q.Op {
	case api.LockAcquire, api.LockQueue, api.LockRenew, api.LockRelease, api.LockTest:
	default:
		return fmt.Errorf("%w: unknown lock operation %.20q", api.ErrInput, q.Op)
	}
	switch {
	case q.Path == "" || len(q.Path) > protocol.MaxEntryKey:
		return fmt.Errorf("%w: the path must have 1 to %d bytes", api.ErrInput, protocol.MaxEntryKey)
	case q.Holder == "" || len(q.Holder) > api.MaxHolder:
		return fmt.Errorf("%w: the holder must have 1 to %d bytes", api.ErrInput, api.MaxHolder)
	}
	return nil
}

// lockState is the stored state of a lock. Times are Unix milliseconds.
type lockState struct {
	Holder  string `cbor:"1,keyasint,omitempty"`
	Expires int64  `cbor:"2,keyasint,omitempty"`
	// Next is the only caller that may take the lock until NextExpires. Without it, a holder that
	// locks in a loop would starve the waiters, which poll.
	Next        string `cbor:"3,keyasint,omitempty"`
	NextExpires int64  `cbor:"4,keyasint,omitempty"`
}

// apply returns the state after a request, and the request's result.
// Held and queued are the time that is left to Holder and to Next.
func (s lockState) apply(q api.LockRequest, now time.Time, held, queued time.Duration) (lockState, bool) {
	mine := s.Holder == q.Holder
	taken := !mine && held > 0
	reserved := s.Next != q.Holder && queued > 0
	switch {
	case q.Op == api.LockTest:
		return s, !taken
	case q.Op == api.LockRelease:
		if mine {
			s.Holder, s.Expires = "", 0
		}
		if !reserved {
			s.Next, s.NextExpires = "", 0
		}
		return s, true
	case mine, q.Op != api.LockRenew && !taken && !reserved:
		s.Holder = q.Holder
		s.Expires = now.Add(LockTTL).UnixMilli()
		if !reserved {
			s.Next, s.NextExpires = "", 0
		}
		return s, true
	case q.Op == api.LockQueue && !reserved && queued < queueTTL/2:
		s.Next = q.Holder
		s.NextExpires = now.Add(queueTTL).UnixMilli()
	}
	return s, false
}

// stateOf decodes an entry. A malformed entry counts as a free lock, so that it gets replaced.
func stateOf(e *protocol.Entry) lockState {
	var s lockState
	if e == nil || e.Deleted || protocol.Decode(e.Value, &s) != nil {
		return lockState{}
	}
	return s
}

// Registers is a set of linearizable registers.
type Registers interface {
	Read(ctx context.Context, name protocol.EntryName) (*protocol.Entry, error)
	Change(ctx context.Context, name protocol.EntryName, change scheduler.Change) (*protocol.Entry, error)
}

// Locks grants exclusive leases on paths.
type Locks struct {
	Registers Registers
	Now       func() time.Time // the clock that the region agrees on
	// ClocksDiffer reports that the region does not agree on the time. It may be nil.
	ClocksDiffer func() bool

	once      sync.Once
	sightings sightings // when this node first saw each lease
}

// grant identifies one lease on a lock, or on the place in its queue.
type grant struct {
	path, holder string
	expires      int64
	ttl          time.Duration
}

// left returns how long a lease still lasts. Its expiry is a time on the holder's clock, which may be
// wrong. But it began before this node first saw it, so it ends at most its TTL after that.
func (l *Locks) left(g grant, now time.Time) time.Duration {
	if g.holder == "" {
		return 0
	}
	l.once.Do(func() { l.sightings, _ = lru.New[grant, time.Time](maxSightings) }) // fails only for a size below one
	left := g.ttl
	if first, seen, _ := l.sightings.PeekOrAdd(g, time.Now()); seen {
		left -= time.Since(first)
	}
	if l.doClocksDiffer() {
		return left
	}
	return min(left, time.UnixMilli(g.expires).Sub(now))
}

// decide applies a request to a state at the current time.
func (l *Locks) decide(s lockState, q api.LockRequest) (lockState, bool) {
	now := l.Now()
	held, queued := grant{q.Path, s.Holder, s.Expires, LockTTL}, grant{q.Path, s.Next, s.NextExpires, queueTTL}
	heldFor, queuedFor := l.left(held, now), l.left(queued, now)
	if l.doClocksDiffer() { // another node may not know that, and must not take the lease for an expired one
		now = now.AddDate(farFutureYears, 0, 0)
	}
	return s.apply(q, now, heldFor, queuedFor)
}

func (l *Locks) doClocksDiffer() bool { return l.ClocksDiffer != nil && l.ClocksDiffer() }

// errUnchanged aborts a change that would write the same state again.
var errUnchanged = errors.New("the lock is unchanged")

// Lock performs one operation without waiting for the lock, and returns its result; see LockOp. It
// fails with api.ErrInput, api.ErrUnreachable and api.ErrMaybe.
func (l *Locks) Lock(ctx context.Context, q api.LockRequest) (ok bool, err error) {
	if err := validate(q); err != nil {
		return false, err
	}
	name := protocol.EntryName{Space: protocol.SpaceLocks, Key: q.Path}
	if q.Op != api.LockRenew && q.Op != api.LockRelease {
		// Read first, so that polling waiters do not compete with the holder's writes.
		e, err := l.Registers.Read(ctx, name)
		if err != nil {
			return false, fmt.Errorf("reading the lock of %s: %w", q.Path, err)
		}
		state := stateOf(e)
		if next, ok := l.decide(state, q); next == state {
			return ok, nil
		}
	}
	_, err = l.Registers.Change(ctx, name, func(e *protocol.Entry) (*protocol.Entry, error) {
		state := stateOf(e)
		var next lockState
		switch next, ok = l.decide(state, q); next {
		case state:
			return nil, errUnchanged
		case lockState{}:
			return &protocol.Entry{Deleted: true}, nil
		}
		return &protocol.Entry{Value: protocol.Encode(next)}, nil
	})
	if err != nil && !errors.Is(err, errUnchanged) {
		return false, fmt.Errorf("changing the lock of %s: %w", q.Path, err)
	}
	return ok, nil
}

// sightings is the part of an LRU cache that Locks uses. It keeps importers from compiling the generic
// type again.
type sightings interface {
	PeekOrAdd(g grant, now time.Time) (first time.Time, seen, evicted bool)
}
