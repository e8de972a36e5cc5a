package balance

import (
	"context"
	"fmt"
	"time"

	"github.com/meshnode/meshnode/internal/base/lifetime"
)

const (
	// refusalPause is how long a replica gets no request after a connection to it has failed.
	refusalPause = 250 * time.Millisecond
	// slowStart is the wait after which the user is told about it.
	slowStart = time.Second
)

// lease is one open request on a replica.
type lease struct {
	*replica
	// abandoned is closed when the replica has gone, or has stalled while another could serve the request.
	abandoned <-chan struct{}
}

// connect returns a connection to the replica that should serve a request. With reuse, that may be one that
// has served another. The caller must release the lease.
func (b *Balancer) connect(ctx context.Context, avoid *replica, reuse bool) (lease, *upstream, error) {
	deadline := time.Now().Add(StartWait)
	for {
		l, u, err := b.acquire(ctx, avoid, deadline, reuse)
		if err != nil || u != nil {
			return l, u, err
		}
		conn, err := b.dial(ctx, l.replica, deadline)
		if err == nil {
			return l, &upstream{Conn: conn, group: b.group}, nil
		}
		b.releaseRefused(l)
		if ctx.Err() != nil {
			return lease{}, nil, ctx.Err()
		}
		if !time.Now().Before(deadline) {
			return lease{}, nil, ErrNoReplica
		}
	}
}

func (b *Balancer) dial(ctx context.Context, r *replica, deadline time.Time) (Conn, error) {
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	return b.service.Dial(ctx, r.id)
}

// acquire waits for a replica. With reuse, it also returns an idle connection to it, if there is one.
func (b *Balancer) acquire(ctx context.Context, avoid *replica, deadline time.Time, reuse bool) (l lease, u *upstream, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	r, err := b.awaitChoice(ctx, avoid, deadline)
	if err != nil {
		return lease{}, nil, err
	}
	r.open++
	b.leases++
	r.lastLease = b.leases
	if reuse {
		u = r.takeIdle()
	}
	return lease{r, r.stuck.Done()}, u, nil
}

// awaitChoice waits for leastBusy, but not beyond a deadline other than zero. The caller holds b.mu, which is
// released during the wait.
func (b *Balancer) awaitChoice(ctx context.Context, avoid *replica, deadline time.Time) (*replica, error) {
	for began := time.Now(); b.err == nil; {
		if r := b.leastBusy(avoid); r != nil {
			b.starved = false
			return r, nil
		}
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		if !deadline.IsZero() && !time.Now().Before(deadline) {
			return nil, ErrNoReplica
		}
		if time.Since(began) >= slowStart && !b.starved {
			b.starved = true
			b.noteWait()
		}
		changed := b.changed.Next()
		b.mu.Unlock()
		lifetime.Rest(ctx, refusalPause, changed)
		b.mu.Lock()
	}
	return nil, b.err
}

func (b *Balancer) noteWait() {
	text := fmt.Sprintf("no replica is ready; a request waits up to %d minutes for one", StartWait/time.Minute)
	if b.view.Waiting != "" {
		text += " (" + b.view.Waiting + ")"
	}
	b.note(text)
}

// leastBusy returns the ready replica with the fewest open requests, or nil. It returns avoid only if there is
// no other. The caller holds b.mu.
func (b *Balancer) leastBusy(avoid *replica) (best *replica) {
	for _, r := range b.replicas {
		hasRefused := !r.refused.IsZero() && time.Since(r.refused) < refusalPause
		if !r.isReady() || hasRefused {
			continue
		}
		isFirstChoice := best == nil || best == avoid
		if isFirstChoice || r != avoid && r.isBefore(best) {
			best = r
		}
	}
	return best
}

// release ends a lease. If u is not nil, it has delivered a complete response and can take another request.
func (b *Balancer) release(l lease, u *upstream) {
	b.mu.Lock()
	defer b.mu.Unlock()
	l.open--
	if u == nil {
		return
	}
	l.answered = time.Now()
	u.idleSince = l.answered
	if l.isReady() && len(l.idle) < maxIdle {
		l.idle = append(l.idle, u)
	} else {
		u.discard()
	}
}

// releaseRefused ends a lease whose replica could not be reached.
func (b *Balancer) releaseRefused(l lease) {
	b.mu.Lock()
	defer b.mu.Unlock()
	l.open--
	l.refused = time.Now()
}
