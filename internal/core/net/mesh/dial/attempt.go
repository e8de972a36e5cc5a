package dial

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/backoff"
	"github.com/meshnode/meshnode/internal/core/net/mesh/auth"
	"github.com/meshnode/meshnode/internal/core/net/mesh/link"
	"github.com/meshnode/meshnode/internal/core/net/mesh/view"
	"github.com/meshnode/meshnode/protocol"
)

// attempt dials p, or syncs with it if it is connected, and schedules the next attempt.
func (k *Dialer) attempt(ctx context.Context, p peer.ID) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	k.mu.Lock()
	c := k.targets[p] // a busy target is never dropped
	c.cancel = cancel
	k.mu.Unlock()
	var err error
	if k.net.Connectedness(p) == network.Connected {
		err = k.introduce(p)
		if state, _ := k.cfg.View.State(p); err != nil && state == view.StateDead {
			// The connection is dead too. TCP has not noticed, or takes half a minute to
			// retransmit, so after a partition a new connection is faster.
			_ = k.net.ClosePeer(p)
		}
	} else {
		err = k.connect(ctx, p)
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.end(c, time.Now())
	if errors.Is(context.Cause(ctx), errRestarted) {
		c.resetBackoff()
		return
	}
	if c.failed = err != nil; !c.failed {
		c.failing = time.Time{}
	} else if c.failing.IsZero() {
		c.failing = time.Now()
	}
	if !c.failed {
		c.absent = time.Time{}
	} else if c.absent.IsZero() {
		c.absent = time.Now()
	}
	// Back off after a success too. The target is dropped once p is connected and in the failure
	// detector's list, and until then there is something to retry.
	longest := max(k.maxDelay(p), k.absenceDelay(p, c, time.Now()))
	c.wait = backoff.Policy{First: minRetryDelay, Max: longest}.Next(c.wait)
	if c.failed && c.inOutage(time.Now()) {
		c.wait = min(c.wait, outageRetryDelay)
	}
	c.next = k.nextAttempt(time.Now(), c.wait)
}

// nextAttempt returns a random time within wait.
func (k *Dialer) nextAttempt(now time.Time, wait time.Duration) time.Time {
	next := now.Add(wait/2 + rand.N(wait/2+1))
	if wait < minBatchedDelay {
		return next
	}
	return k.epoch.Add(next.Sub(k.epoch).Truncate(batchEvery))
}

// introduce gets a connected peer into the failure detector's list.
func (k *Dialer) introduce(p peer.ID) error {
	k.mu.Lock()
	c, now := k.targets[p], time.Now()
	ask := k.cfg.View.NumUp() > 1 && (c.pokes < maxPokes || now.Before(k.nextPushPull))
	if ask {
		c.pokes++
	} else {
		c.pokes = 0
		k.nextPushPull = now.Add(pushPullGap)
	}
	k.mu.Unlock()
	if ask {
		return k.cfg.Detector.Poke(p)
	}
	return k.cfg.Detector.PushPull(p)
}

// maxDelay returns the longest delay between two dials to p, unless p has long been absent.
// The caller holds k.mu.
func (k *Dialer) maxDelay(p peer.ID) time.Duration {
	spread := time.Duration(len(k.targets)) * deadDialGap
	switch state, _ := k.cfg.View.State(p); state {
	case view.StateLeft:
		return min(maxRetryDelay, max(farRetryDelay, spread))
	case view.StateDead:
		return min(maxRetryDelay, max(nearRetryDelay, spread))
	case view.StateAlive, view.StateSuspect:
		return nearRetryDelay
	}
	for _, a := range k.cfg.Book.Addrs(p) {
		if manet.IsPrivateAddr(a) || manet.IsIPLoopback(a) {
			return min(maxRetryDelay, max(nearRetryDelay, spread))
		}
	}
	return min(maxRetryDelay, max(farRetryDelay, spread))
}

// absenceDelay returns a delay that grows with the time for which p has not answered. It stays short
// for a peer that may be unable to dial this node. A peer with only private addresses is either on this
// node's network, where it dials when it returns, or out of reach. The caller holds k.mu.
func (k *Dialer) absenceDelay(p peer.ID, c *target, now time.Time) time.Duration {
	if c.absent.IsZero() || !k.settled {
		return 0
	}
	absence := now.Sub(c.absent)
	if absence >= departedAfter {
		return departedRetryDelay
	}
	delay := min(absence/absenceDivisor, maxRetryDelay)
	isPublic := func(a ma.Multiaddr) bool { return manet.IsPublicAddr(a) && !link.IsRelayed(a) }
	if k.cfg.Book.hasGiven(p) || slices.ContainsFunc(k.cfg.Book.Addrs(p), isPublic) {
		return min(delay, max(farRetryDelay, absence/farAbsenceDivisor))
	}
	return delay
}

// connect dials p once.
func (k *Dialer) connect(ctx context.Context, p peer.ID) error {
	ctx, cancel := context.WithTimeout(ctx, link.DialTimeout+LookupTimeout)
	defer cancel()
	info := peer.AddrInfo{ID: p, Addrs: append(k.cfg.View.AddrsOf(p), k.cfg.Book.Addrs(p)...)}
	if len(info.Addrs) == 0 {
		found, err := k.cfg.Lookup(ctx, p)
		if err != nil {
			k.record(p, err)
			return err
		}
		for _, f := range found {
			info.Addrs = append(info.Addrs, f.Addrs...)
		}
	}
	k.clearBackoff(p) // the dialer has its own
	err := k.cfg.Host.Connect(ctx, info)
	k.record(p, err)
	if k.net.Connectedness(p) == network.Connected {
		return nil
	}
	if err == nil || errors.Is(ctx.Err(), context.Canceled) {
		return err
	}
	if refused, ok := errors.AsType[*auth.RefusedError](err); ok {
		if errors.Is(refused.Reason, protocol.ErrWrongMesh) {
			k.cfg.Book.drop(p) // meshes never merge, so retrying is pointless
		}
		k.cfg.OnRefused(refused)
		return err
	}
	k.Suspect(p, err)
	k.warnIsolated(p, err)
	return err
}

// Suspect records that a dial to p failed with err. The suspicion ends with p's next connection.
func (k *Dialer) Suspect(p peer.ID, err error) {
	if k.net.Connectedness(p) == network.Connected || !k.cfg.View.MarkUnreachable(p) {
		return
	}
	if k.net.Connectedness(p) == network.Connected { // it may have connected just before the mark
		k.cfg.View.MarkConnected(p, time.Now())
		return
	}
	k.cfg.Logger.Info("suspecting a member: its connection closed and it cannot be dialed", "peer", p, "err", err)
}

// warnIsolated periodically logs that no member is reachable, once all have been tried.
func (k *Dialer) warnIsolated(p peer.ID, err error) {
	if state, _ := k.cfg.View.State(p); len(k.net.Peers()) > 0 || state == view.StateLeft || !k.Isolated() {
		return // a member that left is no reason to warn
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if time.Since(k.lastWarning) < warnInterval {
		return
	}
	k.lastWarning = time.Now()
	k.cfg.Logger.Warn("no member can be reached, still trying; check that one is running and that no firewall blocks its port; "+
		"if all have moved, run: meshnode peer add ADDRESS", "peer", p, "err", err)
}

// Isolated reports whether every known peer of the region has been tried without success.
func (k *Dialer) Isolated() bool {
	peers := k.cfg.Book.Peers()
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, p := range peers {
		if p == k.self || k.cfg.Skip(p) {
			continue
		}
		if c := k.targets[p]; c == nil || !c.failed {
			return false
		}
	}
	return true
}

// HasUnreachable reports whether some live member has had no connection to this node for a while,
// in either direction. Indirect probes keep such a member alive.
func (k *Dialer) HasUnreachable() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	for p, c := range k.targets {
		state, _ := k.cfg.View.State(p)
		if !c.failing.IsZero() && time.Since(c.failing) > unreachableAfter && isUp(state) {
			return true
		}
	}
	return false
}

// StaleAfter is how long a dead member may be silent on an open connection before the connection is
// dropped. TCP retransmits after 0.2 s, 0.4 s and so on. After a 15 s outage an old connection
// stalls for 12 s more, while a new one works at once. A member that was wrongly declared dead has
// this long to refute, because a new connection would only add to the load that caused the mistake.
const StaleAfter = 5 * time.Second

// DropStale closes the connections to dead and silent members, so that they are dialed again.
func (k *Dialer) DropStale(now time.Time) {
	var wg sync.WaitGroup
	defer wg.Wait()
	for _, p := range k.cfg.View.Silent(now, StaleAfter) {
		if k.net.Connectedness(p) != network.Connected {
			continue
		}
		k.cfg.Logger.Debug("dropping the connection to a dead and silent member", "peer", p)
		// Close concurrently, because each close may block briefly.
		wg.Go(func() { _ = k.net.ClosePeer(p) })
	}
}

// UnreachedError reports why a member could not be reached.
type UnreachedError struct{ Failure *Failure }

func (e *UnreachedError) Error() string { return "reaching a member: " + e.Failure.Err.Error() }

func (e *UnreachedError) Unwrap() error { return e.Failure.Err }

// Connect dials a peer at addresses that the user supplied, and remembers them if they work. It
// fails with an *UnreachedError.
func (k *Dialer) Connect(ctx context.Context, info peer.AddrInfo) error {
	ctx, cancel := context.WithTimeout(ctx, link.DialTimeout+time.Second) // let each address report its own failure
	defer cancel()
	k.clearBackoff(info.ID)
	err := k.cfg.Host.Connect(ctx, info)
	if k.net.Connectedness(info.ID) != network.Connected && err != nil {
		return &UnreachedError{newFailure(err, api.LinkNone, time.Now())}
	}
	k.cfg.Book.AddGiven(info.ID, info.Addrs, time.Now())
	k.Check(info.ID)
	return nil
}
