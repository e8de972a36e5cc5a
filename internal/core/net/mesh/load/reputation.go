package load

import (
	"maps"
	"math"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

const (
	// maxFaults is the number of faults above which a peer is ignored. An honest peer forwards only
	// what it has validated, so it normally has none. One or two may result from a member that only
	// part of the mesh knows yet.
	maxFaults = 5
	// faultHalfLife is the time in which half of a peer's faults are forgotten. A peer just over
	// the limit is accepted again after 15 seconds, one with 100 faults after four minutes.
	faultHalfLife = time.Minute
	// minFaults is the level below which faults count as zero.
	minFaults = 0.5
	// faultCap caps the count, so that even a flood is forgiven eventually.
	faultCap = 200

	// frameBurst and frameRate limit the frames from one peer. They allow for a node that was
	// stopped or starved for a minute and then receives its backlog of up to 40 reports a second.
	frameBurst, frameRate = 8192, 100.
	// reportBurst and reportRate limit the reports of one author. An honest author sends at most
	// one a second, plus some early ones. Excess reports are dropped, and the author is penalized
	// once the excess reaches reportFlood.
	reportBurst, reportRate, reportFlood = 32, 2., 96
	// unknownBurst and unknownRate limit the reports that a neighbor may forward from authors
	// unknown here. After a partition heals, the neighbor may learn of many members first.
	unknownBurst, unknownRate = 256, 1.

	// reputationTTL is how long the record of an inactive peer is kept.
	reputationTTL = 10 * time.Minute
)

// bucket is a token bucket. Its zero value is full.
type bucket struct {
	used float64
	at   time.Time
}

// take removes a token and returns the size of the overdraft, which is at most limit.
func (b *bucket) take(burst, rate, limit float64, now time.Time) (over float64) {
	b.used = max(0, b.used-rate*max(0, now.Sub(b.at).Seconds()))
	b.at = now
	b.used = min(b.used+1, burst+limit)
	return b.used - burst
}

// peerRecord holds one peer's faults and rate limits.
type peerRecord struct {
	faults  float64
	at      time.Time // when faults was last updated
	frames  bucket    // frames that the peer sent
	reports bucket    // reports that the peer authored
	unknown bucket    // reports that the peer forwarded from unknown authors
	seen    time.Time
}

// reputation tracks peers that send what no honest member would, and decides which to ignore.
// Gossipsub's own count of invalid messages is not enough: it keeps none for a peer to which it has
// no outbound stream, and the sender controls that. The methods do not block.
type reputation struct {
	mu    sync.Mutex
	peers map[peer.ID]*peerRecord
}

func newReputation() *reputation {
	return &reputation{peers: map[peer.ID]*peerRecord{}}
}

// of returns the record of p. The caller holds c.mu.
func (c *reputation) of(p peer.ID, now time.Time) *peerRecord {
	r := c.peers[p]
	if r == nil {
		r = &peerRecord{at: now}
		c.peers[p] = r
	}
	r.seen = now
	return r
}

// current returns the faults of r after decay.
func (c *reputation) current(r *peerRecord, now time.Time) float64 {
	f := r.faults * math.Exp2(-now.Sub(r.at).Seconds()/faultHalfLife.Seconds())
	if f < minFaults {
		return 0
	}
	return f
}

// penalize counts a fault of p, and reports whether it pushed p over the limit.
func (c *reputation) penalize(p peer.ID, now time.Time) (ignored bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	r := c.of(p, now)
	before := c.current(r, now)
	r.faults = min(before+1, faultCap)
	r.at = now
	return before <= maxFaults && r.faults > maxFaults
}

// faults returns the current faults of p.
func (c *reputation) faults(p peer.ID, now time.Time) float64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	if r := c.peers[p]; r != nil {
		return c.current(r, now)
	}
	return 0
}

func (c *reputation) ignored(p peer.ID, now time.Time) bool { return c.faults(p, now) > maxFaults }

// score returns the gossipsub score of p. Good behavior earns nothing, and faults count
// quadratically.
func (c *reputation) score(p peer.ID, now time.Time) float64 {
	f := c.faults(p, now)
	return -f * f
}

// frame counts a frame from p, and reports whether p exceeds its rate.
func (c *reputation) frame(p peer.ID, now time.Time) (flood bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.of(p, now).frames.take(frameBurst, frameRate, 1, now) > 0
}

// report counts a report authored by p. excess means that the report must be dropped, and flood
// that no honest author sends so many.
func (c *reputation) report(p peer.ID, now time.Time) (excess, flood bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	over := c.of(p, now).reports.take(reportBurst, reportRate, reportFlood+1, now)
	return over > 0, over > reportFlood
}

// unknownAuthor counts a report that p forwarded from an unknown author, and reports whether p
// exceeds its rate.
func (c *reputation) unknownAuthor(p peer.ID, now time.Time) (excess bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.of(p, now).unknown.take(unknownBurst, unknownRate, 1, now) > 0
}

// sweep drops the records of peers that have long been inactive.
func (c *reputation) sweep(now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.peers, func(_ peer.ID, r *peerRecord) bool { return now.Sub(r.seen) > reputationTTL && c.current(r, now) == 0 })
}
