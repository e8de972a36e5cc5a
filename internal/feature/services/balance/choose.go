package balance

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/meshnode/meshnode/internal/base/lifetime"
)

// slowStart is the wait after which the user is told about it.
const slowStart = time.Second

var errGivenUp = errors.New("the replica's state changed before it accepted the connection")

// attempt is a request's place on one replica, and its connection there.
type attempt struct {
	lease    lease
	upstream *upstream
}

// connect returns a connection to the replica that should serve a request. The caller must release the lease.
func (b *Balancer) connect(ctx context.Context, w wish) (attempt, error) {
	deadline := time.Now().Add(StartWait)
	for {
		a, err := b.acquire(ctx, w, deadline)
		if err != nil {
			return attempt{}, err
		}
		if b.establish(ctx, &a, w, deadline) {
			return a, nil
		}
		if ctx.Err() != nil {
			return attempt{}, ctx.Err()
		}
		if !time.Now().Before(deadline) {
			return attempt{}, ErrNoReplica
		}
	}
}

// establish gives an attempt a connection, unless it has one. If that fails, it releases the lease.
func (b *Balancer) establish(ctx context.Context, a *attempt, w wish, deadline time.Time) bool {
	if a.upstream != nil {
		return true
	}
	r := a.lease.replica
	conn, err := b.dial(ctx, r, deadline, func() bool { return b.roster.regrets(time.Now(), w, r) })
	if err == nil {
		a.upstream = &upstream{Conn: conn, group: b.group}
		return true
	}

	b.mu.Lock()
	defer b.mu.Unlock()
	r.open--
	if ctx.Err() == nil && !errors.Is(err, errGivenUp) {
		r.refused = time.Now()
	}
	return false
}

// dial fails with errGivenUp once giveUp, which is a condition as for await, holds.
func (b *Balancer) dial(ctx context.Context, r *replica, deadline time.Time, giveUp func() bool) (Conn, error) {
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	givenUp := false
	stop := lifetime.Start(ctx, func(ctx context.Context) {
		givenUp = b.await(ctx, giveUp)
		cancel()
	})
	conn, err := b.service.Dial(ctx, r.id)
	stop()
	if err != nil && givenUp {
		return nil, errGivenUp
	}
	return conn, err
}

// await reports whether a condition held before ctx ended. It calls that with b.mu held, after each change, and at
// least every maxIdleTime; see follow.
func (b *Balancer) await(ctx context.Context, condition func() bool) bool {
	for ctx.Err() == nil {
		changed := b.changed.Next()
		b.mu.Lock()
		holds := condition()
		b.mu.Unlock()
		if holds {
			return true
		}
		lifetime.Await(ctx, changed)
	}
	return false
}

// acquire waits for a replica. The attempt has a connection only if it reuses an idle one.
func (b *Balancer) acquire(ctx context.Context, w wish, deadline time.Time) (attempt, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	r, err := b.awaitChoice(ctx, w, deadline)
	if err != nil {
		return attempt{}, err
	}
	a := attempt{lease: b.roster.grant(r, w.client)}
	if w.reuse {
		a.upstream = r.takeIdle()
	}
	return a, nil
}

// awaitChoice waits for a replica, but not beyond a deadline other than zero. The caller holds b.mu, which is
// released during the wait.
func (b *Balancer) awaitChoice(ctx context.Context, w wish, deadline time.Time) (*replica, error) {
	for began := time.Now(); b.err == nil; {
		if r := b.roster.choose(time.Now(), w); r != nil {
			b.starved = false
			return r, nil
		}
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		if !deadline.IsZero() && !time.Now().Before(deadline) {
			return nil, ErrNoReplica
		}
		awaitsHome := b.roster.homeOf(time.Now(), w.client) != nil // others may be ready
		if time.Since(began) >= slowStart && !b.starved && !awaitsHome {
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
	if l.takesRequests() && len(l.idle) < maxIdle {
		l.idle = append(l.idle, u)
	} else {
		u.discard()
	}
}

// abort resets the connection of an attempt, and ends its lease.
func (b *Balancer) abort(a attempt) {
	a.upstream.abort()
	b.release(a.lease, nil)
}
