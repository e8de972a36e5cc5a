package swim

import (
	"context"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/lifetime"
)

// The failure detector declares a member dead if its refutation is late, for example behind a file
// transfer or on a long path, even though it is still sending. This node contests such a verdict:
// it keeps the member alive while bytes arrive from it, and asks it to announce itself so that the
// others learn of it too.

// A member counts as active for activityGrace plus stallTrips round trips after its last bytes. A
// transfer over a long path stalls that long when packets are lost. The round trips are capped at
// maxStall.
const (
	activityGrace = time.Second
	stallTrips    = 10
	maxStall      = 3 * time.Second
)

// activeUntil returns how long p, which others have declared dead, still counts as active. A
// connected member is pinged before it is given up.
func (d *Detector) activeUntil(p peer.ID, now time.Time) time.Time {
	act := d.cfg.Activity.of(p)
	until := act.last().Add(activityGrace + min(stallTrips*act.rto(), maxStall))
	if !now.Before(until) && d.transport.host.Network().Connectedness(p) == network.Connected {
		return d.prober.lastChance(p, now)
	}
	return until
}

// settleContests ends each contest when it expires, until ctx is done.
func (d *Detector) settleContests(ctx context.Context) {
	for wait := time.Duration(0); lifetime.Rest(ctx, wait, d.contests); {
		wait = time.Hour // a new contest wakes the loop
		if next := d.expireContests(time.Now()); !next.IsZero() {
			wait = time.Until(next) + time.Millisecond
		}
	}
}

// expireContests marks contested members dead once they are no longer active. It returns the time
// of the next expiry, or the zero time if no contest remains.
func (d *Detector) expireContests(now time.Time) (next time.Time) {
	for _, p := range d.cfg.View.Peers() {
		if !d.cfg.View.Contested(p) {
			continue
		}
		until := d.activeUntil(p, now)
		if !now.Before(until) {
			d.cfg.View.MarkDown(p, now)
			d.cfg.OnDown(p)
		} else if next.IsZero() || until.Before(next) {
			next = until
		}
	}
	return next
}
