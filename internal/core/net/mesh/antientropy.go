package mesh

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/lifetime"
)

const (
	// antiEntropyInterval is how often a node checks for missing certificates. The broadcast of an
	// admission can be lost, or arrive after the member's alive message.
	antiEntropyInterval = time.Second
	// chainRequestWindow is how long a missing certificate is requested. A peer that has none by
	// then was not invited.
	chainRequestWindow = time.Minute
	// syncFirst and syncAgain are the rounds in which a newly started node does an extra push/pull.
	syncFirst, syncAgain = 3, 9
	// syncAfterReturn is how long after a member's return a node does one. It covers all that return
	// in the meantime.
	syncAfterReturn = 5 * time.Second
)

// antiEntropy repairs lost gossip until ctx is done. It asks a neighbor for the certificates of
// live peers that are not verified yet. It does a push/pull while an admitted member is overdue,
// and twice soon after the start, because nodes that join together have few connections over which
// to learn of each other. It also does one after an outage, in which either side may have missed news.
func (m *Mesh) antiEntropy(ctx context.Context) {
	n := 0 // the rounds since a neighbor appeared
	var synced time.Time
	for now := range lifetime.Ticks(ctx, antiEntropyInterval) {
		n++
		by := m.randomNeighbor()
		if by == "" {
			n = 0
			continue
		}
		returned := m.view.FirstReturn(synced)
		afterOutage := !returned.IsZero() && now.Sub(returned) >= syncAfterReturn
		afterStart := n == syncFirst || n == syncAgain
		if afterStart || afterOutage || m.detector.Overdue(now) {
			synced = now
			if err := m.detector.PushPull(by); err != nil {
				m.log.Debug("push/pull failed", "peer", by, "err", err)
			}
		}
		if ids := m.view.Unverified(now.Add(-chainRequestWindow), now.Add(-antiEntropyInterval)); len(ids) > 0 {
			if err := m.FetchChains(ctx, by, ids); err != nil {
				m.log.Debug("failed to fetch certificates", "by", by, "err", err)
			}
		}
	}
}

// randomNeighbor returns a connected live member of this region, or "".
func (m *Mesh) randomNeighbor() peer.ID {
	live := m.view.Live()
	rand.Shuffle(len(live), func(i, j int) { live[i], live[j] = live[j], live[i] })
	for _, p := range live {
		if p != m.id.ID && m.Connected(p) {
			return p
		}
	}
	return ""
}
