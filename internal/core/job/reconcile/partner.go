package reconcile

import (
	"context"
	"crypto/subtle"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/meshnode/meshnode/internal/base/backoff"
	"github.com/meshnode/meshnode/internal/core/job/catalog"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// rowsPerStep bounds the rows that one step lists, so that a peer which lacks many jobs does not delay the others.
	rowsPerStep = 4096
	// restPerRow paces the lists of buckets that have been checked before. However many jobs a node has, it then spends
	// about a hundredth of its time on each peer.
	restPerRow = time.Millisecond
)

// Failed steps, and the buckets on which a peer does not come to agree, are repeated with these delays.
var (
	stepBackoff   = backoff.Policy{First: time.Second, Max: 30 * time.Second}
	bucketBackoff = backoff.Policy{First: time.Second, Max: 30 * time.Minute}
)

// partner is the state of the comparisons with one boot of a peer. Only the holder of the Reconciler's turn uses it.
type partner struct {
	courier
	members   *catalog.Members
	boot      uint64
	recheckAt time.Time // see recheckAfter; zero once that has passed

	buckets   map[protocol.JobBucket]*comparison // nil until the step after restart
	unchecked int                                // among those
	isBehind  bool                               // the last step has left some bucket due

	listAt   time.Time // see restPerRow
	failures int
	stepAt   time.Time
}

// comparison is what is known about one bucket of a peer.
type comparison struct {
	agreed      catalog.PeerSums // this node's sums when the peer last had all of these jobs
	isUnchecked bool             // the bucket has not been compared since restart

	// Jobs end at different moments on the two nodes, so the sums of a busy bucket often differ. The exclusive or of both
	// stays the same only if the difference lasts.
	lastDifference protocol.JobSum
	harmless       protocol.JobSum // a difference that a list has found not to be this node's concern

	disputes int // the consecutive lists after which the peer still disagreed
	listAt   time.Time
}

// restart forgets all that the peer has agreed on.
func (p *partner) restart() { p.buckets, p.unchecked = nil, 0 }

func (p *partner) isUnchecked() bool { return p.buckets == nil || p.unchecked > 0 }

func (p *partner) hasWork(now time.Time) bool {
	return (p.isUnchecked() || p.isBehind) && !now.Before(p.stepAt)
}

// agrees reports whether the peer is known to have all that it should of a bucket with the given sums.
func (p *partner) agrees(b protocol.JobBucket, sums catalog.Sums) bool {
	c := p.buckets[b]
	return c != nil && !c.isUnchecked && c.agreed == sums.ByPeer[p.peer]
}

// step compares the buckets that are due, and resolves some of their differences.
func (p *partner) step(ctx context.Context, now time.Time, sums map[protocol.JobBucket]catalog.Sums) {
	due := p.due(now, sums)
	if len(due) == 0 || now.Before(p.stepAt) {
		return
	}

	differences, err := p.differences(ctx, due, sums)
	if err == nil {
		err = p.list(ctx, p.choose(now, due, sums, differences), sums, differences)
	}
	if err != nil {
		p.cfg.Logger.Debug("failed to compare jobs", "peer", p.peer, "error", err)
		p.stepAt = time.Now().Add(stepBackoff.Delay(p.failures))
		p.failures++
		return
	}
	p.failures = 0
}

// due returns the buckets on which the peer is not known to agree, in random order.
func (p *partner) due(now time.Time, sums map[protocol.JobBucket]catalog.Sums) (due []protocol.JobBucket) {
	isRestart := p.buckets == nil
	if isRestart {
		p.buckets = map[protocol.JobBucket]*comparison{}
	}
	isEmpty := func(b protocol.JobBucket) bool { return sums[b].ByPeer[p.peer] == catalog.PeerSums{} }
	maps.DeleteFunc(p.buckets, func(b protocol.JobBucket, _ *comparison) bool { return isEmpty(b) })

	p.unchecked, p.isBehind = 0, false
	for b := range sums {
		if isEmpty(b) || p.agrees(b, sums[b]) {
			continue
		}
		if p.buckets[b] == nil {
			p.buckets[b] = &comparison{isUnchecked: isRestart}
		}
		if p.buckets[b].isUnchecked {
			p.unchecked++
		}
		p.isBehind = true
		if !now.Before(p.buckets[b].listAt) {
			due = append(due, b)
		}
	}
	rand.Shuffle(len(due), func(i, j int) { due[i], due[j] = due[j], due[i] })
	return due
}

// differences returns the exclusive or of both nodes' sums for some buckets.
func (p *partner) differences(
	ctx context.Context, due []protocol.JobBucket, sums map[protocol.JobBucket]catalog.Sums,
) (map[protocol.JobBucket]protocol.JobSum, error) {
	differences := map[protocol.JobBucket]protocol.JobSum{}
	for some := range slices.Chunk(due, protocol.MaxJobBuckets) {
		theirs, err := p.askSums(ctx, some)
		if err != nil {
			return nil, err
		}
		for i, b := range some {
			difference := sums[b].ByPeer[p.peer].Shared
			subtle.XORBytes(difference[:], difference[:], theirs[i][:])
			differences[b] = difference
		}
	}
	return differences, nil
}

// choose records the buckets on which the sums show agreement, and returns those to list now.
func (p *partner) choose(
	now time.Time, due []protocol.JobBucket, sums map[protocol.JobBucket]catalog.Sums, differences map[protocol.JobBucket]protocol.JobSum,
) (listed []protocol.JobBucket) {
	rows := 0
	for _, b := range due {
		c, own, difference := p.buckets[b], sums[b].ByPeer[p.peer], differences[b]
		hasLasted := difference == c.lastDifference
		c.lastDifference = difference
		if difference == (protocol.JobSum{}) || difference == c.harmless {
			c.agreed.Shared = own.Shared
		}

		isWorthListing := hasLasted || c.agreed.Extra != own.Extra
		switch {
		case c.agreed == own:
			p.noteChecked(c)
		case rows >= rowsPerStep:
		case c.isUnchecked:
			listed = append(listed, b)
			rows += sums[b].Rows
		case isWorthListing && !now.Before(p.listAt):
			listed = append(listed, b)
			rows += sums[b].Rows
		}
	}
	if rows > 0 {
		p.listAt = now.Add(time.Duration(rows) * restPerRow)
	}
	return listed
}

func (p *partner) noteChecked(c *comparison) {
	if c.isUnchecked {
		c.isUnchecked = false
		p.unchecked--
	}
}

// list makes the peer agree on the jobs of some buckets, as far as it will.
func (p *partner) list(
	ctx context.Context, buckets []protocol.JobBucket, sums map[protocol.JobBucket]catalog.Sums, differences map[protocol.JobBucket]protocol.JobSum,
) error {
	var rows []catalog.Row
	for _, b := range buckets {
		sharesAll := p.buckets[b].agreed.Shared == sums[b].ByPeer[p.peer].Shared
		err := p.cfg.Catalog.EachIn(b, func(r *catalog.Row) error {
			holders := p.members.Holders(r)
			isKnown := sharesAll && slices.Contains(holders, p.members.Self)
			if slices.Contains(holders, p.peer) && !isKnown {
				rows = append(rows, *r)
			}
			return ctx.Err()
		})
		if err != nil {
			return err
		}
	}

	differed, disputed, err := p.deliver(ctx, rows)
	if err != nil {
		return err
	}
	hasDiffered, isDisputed := bucketsOf(differed), bucketsOf(disputed)
	for _, b := range buckets {
		c := p.buckets[b]
		p.noteChecked(c)
		if isDisputed[b] {
			c.listAt = time.Now().Add(bucketBackoff.Delay(c.disputes))
			c.disputes++
			continue
		}
		c.agreed, c.disputes = sums[b].ByPeer[p.peer], 0
		if !hasDiffered[b] {
			c.harmless = differences[b]
		}
	}
	return nil
}

func bucketsOf(rows []catalog.Row) map[protocol.JobBucket]bool {
	buckets := map[protocol.JobBucket]bool{}
	for i := range rows {
		buckets[rows[i].Bucket()] = true
	}
	return buckets
}
