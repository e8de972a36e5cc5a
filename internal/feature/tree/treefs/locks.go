package treefs

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/backoff"
	"github.com/meshnode/meshnode/internal/base/lifetime"
)

// releaseGrace is how long a non-blocking request retries. The kernel reports the close that
// releases a flock only after close(2) has returned, so a lock may briefly outlive its holder.
const releaseGrace = 200 * time.Millisecond

// lockBackoff spaces a waiter's polls for a lock.
var lockBackoff = backoff.Policy{First: 2 * time.Millisecond, Max: 100 * time.Millisecond}

// Lock takes or converts a lock. If the lock is taken, Lock waits until ctx ends, or fails with
// ErrLocked if wait is not set. It also fails with ErrNoLock and ErrLockLost.
//
// An owner's first lock through a handle moves the handle to the file's current version, and
// returns true. The caller must then drop whatever it has cached of the file.
func (h *Handle) Lock(ctx context.Context, l Lock, wait bool) (revalidated bool, err error) {
	locks := &h.at.locks
	if _, blocked := locks.conflict(l); blocked && l.Flock {
		// As in Linux, a conversion first drops the old lock. Otherwise two upgrades would deadlock.
		if err := h.Unlock(l); err != nil {
			return false, err
		}
	}
	began := time.Now()
	for delay := lockBackoff.First; ; delay = lockBackoff.Next(delay) {
		changed := locks.changed.Next()
		revalidated, err := h.tryLock(l, wait)
		if !errors.Is(err, ErrLocked) {
			return revalidated, err
		}
		if !wait {
			releaseMayBeUnderway := l.Flock || locks.count() == 0
			if !releaseMayBeUnderway || time.Since(began) > releaseGrace {
				return false, err
			}
		}
		if !lifetime.Rest(ctx, delay, changed) {
			if !wait {
				return false, err
			}
			locks.turn.Lock()
			defer locks.turn.Unlock()
			h.releaseIdleLease() // gives up the place in the queue
			return false, ctx.Err()
		}
	}
}

// tryLock makes one attempt. It is not interruptible, so that it never leaves a lease half taken.
func (h *Handle) tryLock(l Lock, queue bool) (revalidated bool, err error) {
	locks := &h.at.locks
	locks.turn.Lock()
	defer locks.turn.Unlock()
	if _, blocked := locks.conflict(l); blocked {
		return false, ErrLocked
	}
	if locks.count() >= maxLocks {
		return false, fmt.Errorf("%w: the file has %d locked ranges", ErrNoLock, maxLocks)
	}
	first := locks.count() == 0
	if full, attached := h.t.locate(h.at); attached {
		err = h.at.lease.acquire(full, queue)
	}
	switch {
	case errors.Is(err, ErrLocked), errors.Is(err, ErrLockLost):
		return false, err
	case errors.Is(err, api.ErrInput) && !l.Exclusive:
		// The node's role lets it write neither files nor leases. Its readers have snapshots.
	case err != nil:
		h.releaseIdleLease()
		return false, fmt.Errorf("%w: %w", ErrNoLock, err)
	}
	_, holds := locks.find(func(held heldLock) bool { return held.handle == h && held.sameOwner(l) })
	if !holds {
		if err := h.revalidate(h.t.group.Context(), first); err != nil {
			h.releaseIdleLease()
			return false, err
		}
	}
	locks.add(heldLock{l, h})
	return !holds, nil
}

// revalidate moves the handle to the current version of its path. Changes that were made before
// the path was locked are saved first. If the path is no longer a file, the handle keeps its
// version.
func (h *Handle) revalidate(ctx context.Context, firstLock bool) error {
	if firstLock || !h.Current() {
		if err := ignoreLockLost(h.saveVersions(ctx)); err != nil {
			return err
		}
	}
	full, attached := h.t.locate(h.at)
	if !attached {
		return nil
	}
	f, err := h.t.openCurrent(ctx, full, nil, h.write)
	switch {
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, api.ErrIsFolder), errors.Is(err, api.ErrInput):
		return nil
	case err != nil:
		return err
	case f.at != h.at: // the file was renamed or removed locally meanwhile
		h.t.release(f, h.write, true)
		return nil
	}
	return h.moveTo(ctx, f)
}

// saveVersions saves the handle's file, and the path's current file if that is a different one.
func (h *Handle) saveVersions(ctx context.Context) error {
	own := h.file()
	err := own.save(ctx)
	h.t.mu.Lock()
	current := h.at.current
	h.t.mu.Unlock()
	if ignoreLockLost(err) != nil || current == nil || current == own {
		return err
	}
	if other := current.save(ctx); other != nil {
		return other
	}
	return err
}

// Unlock saves the file and releases a range of the locks of l's owner. If the save fails, the
// range is released anyway, and the error is returned.
func (h *Handle) Unlock(l Lock) error {
	return h.unlock(func(held heldLock) bool { return held.sameOwner(l) }, l.Start, l.End)
}

func (h *Handle) unlock(match func(heldLock) bool, start, end uint64) error {
	locks := &h.at.locks
	if _, holds := locks.find(func(held heldLock) bool { return match(held) && held.overlaps(start, end) }); !holds {
		return nil
	}
	locks.turn.Lock()
	defer locks.turn.Unlock()
	err := h.saveVersions(h.t.group.Context())
	locks.remove(match, start, end)
	h.releaseIdleLease()
	return err
}

// releaseIdleLease returns the path's lease if the path has no locks. The caller holds the turn.
func (h *Handle) releaseIdleLease() {
	if h.at.locks.count() == 0 {
		h.at.lease.release(h.t.group.Context())
	}
}

// Conflict returns a lock that would prevent l. The locks of another FS appear as one exclusive
// lock on the whole file. It fails with ErrNoLock.
func (h *Handle) Conflict(ctx context.Context, l Lock) (other Lock, found bool, err error) {
	if other, found := h.at.locks.conflict(l); found {
		return other, true, nil
	}
	full, attached := h.t.locate(h.at)
	if !attached {
		return Lock{}, false, nil
	}
	free, err := h.at.lease.available(ctx, full)
	if err != nil {
		return Lock{}, false, fmt.Errorf("%w: %w", ErrNoLock, err)
	}
	return Lock{Exclusive: true, End: WholeFile}, !free, nil
}

// relocateLeases makes the leases of locked files follow a local rename or removal.
func (t *FS) relocateLeases(paths []*openPath) {
	for _, p := range paths {
		p.locks.turn.Lock()
		if full, attached := t.locate(p); attached {
			p.lease.move(full)
		} else {
			p.lease.release(t.group.Context())
		}
		p.locks.turn.Unlock()
	}
}
