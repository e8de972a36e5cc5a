package treefs

import (
	"context"
	"crypto/rand"
	"errors"
	"sync"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/data/lease"
)

// renewLockEvery leaves time for several failed renewals before a lock expires.
const renewLockEvery = lease.LockTTL / 4

// pathLease is the region-wide lease behind the local locks of one path.
type pathLease struct {
	t *FS

	mu     sync.Mutex // guards the fields below, and is held during calls to the node
	holder string     // chosen at the first use
	path   string     // that is held or waited for; "" if neither
	held   bool
	lost   bool               // another holder took the lease while it was held here
	stop   context.CancelFunc // ends the renewals
}

// call performs one operation. The caller holds l.mu.
func (l *pathLease) call(ctx context.Context, op api.LockOp, path string) (bool, error) {
	if l.holder == "" {
		l.holder = rand.Text()
	}
	ctx, cancel := context.WithTimeout(ctx, leaseTimeout+l.t.grace)
	defer cancel()
	return l.t.leases.Lock(ctx, api.LockRequest{Op: op, Path: path, Holder: l.holder})
}

// acquire takes the lease unless it is held already. It fails with ErrLocked and ErrLockLost.
func (l *pathLease) acquire(path string, queue bool) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case l.lost:
		return ErrLockLost
	case l.held:
		return nil
	}
	op := api.LockAcquire
	if queue {
		op = api.LockQueue
	}
	ok, err := l.call(l.t.group.Context(), op, path)
	if ok || queue || err != nil { // a failed call may have taken effect
		l.path = path
	}
	switch {
	case err != nil:
		return err
	case !ok:
		return ErrLocked
	}
	ctx, stop := context.WithCancel(l.t.group.Context())
	l.held, l.stop = true, stop
	l.t.group.Go(func() { l.renewUntil(ctx) })
	return nil
}

func (l *pathLease) renewUntil(ctx context.Context) {
	for range lifetime.Ticks(ctx, renewLockEvery) {
		switch err := l.renew(ctx); {
		case errors.Is(err, ErrLockLost):
			return
		case err != nil && ctx.Err() == nil:
			l.t.log.Warn("failed to renew a file lock", "error", err)
		}
	}
}

// renew extends the lease if it is held. It fails with ErrLockLost.
func (l *pathLease) renew(ctx context.Context) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.held && !l.lost {
		ok, err := l.call(ctx, api.LockRenew, l.path)
		if err != nil {
			return err
		}
		if l.lost = !ok; l.lost {
			l.t.log.Warn("a file lock expired and another mount took it", "path", l.path)
		}
	}
	if l.lost {
		return ErrLockLost
	}
	return nil
}

// available reports whether no other holder has the lease of a path.
func (l *pathLease) available(ctx context.Context, path string) (bool, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.call(ctx, api.LockTest, path)
}

// move exchanges a held lease for that of the file's new path. If that fails, the lease is lost.
func (l *pathLease) move(path string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.held || l.lost || l.path == path {
		return
	}
	if ok, err := l.call(l.t.group.Context(), api.LockAcquire, path); !ok {
		l.lost = true
		l.t.log.Warn("a renamed file could not be locked at its new path", "path", path, "error", err)
	}
	l.giveBack(l.t.group.Context())
	l.path = path
}

// release returns the lease, or the place in its queue.
func (l *pathLease) release(ctx context.Context) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.held {
		l.stop()
	}
	if l.path != "" {
		l.giveBack(ctx)
	}
	l.path, l.held, l.lost = "", false, false
}

// giveBack tells the region that l.path is free. The caller holds l.mu.
func (l *pathLease) giveBack(ctx context.Context) {
	if _, err := l.call(ctx, api.LockRelease, l.path); err != nil {
		l.t.log.Info("failed to release a file lock, which will expire", "path", l.path, "error", err)
	}
}
