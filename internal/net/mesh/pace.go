package mesh

import (
	"time"
)

const (
	// loadBudget is how many bytes of reports a node may receive a second, at
	// any size of the mesh, copies, signatures and framing included.
	loadBudget = 12_000
	// loadAim leaves a part of it to gossip's own messages, and to nodes whose
	// neighbours are more than most have.
	loadAim = 9_000
	// loadCopies is how often gossipsub delivers each: once from every
	// neighbour in its overlay that had it first.
	loadCopies = gossipD
	// loadOverhead is what surrounds a report: author, number, topic and
	// signature (145 bytes), and what the muxer and TLS add (34).
	loadOverhead = 180
	loadMinEvery = time.Second
	// loadSoon is the least time between two reports; loadBurst of them are
	// saved up, but never more than a node's share of loadSpan.
	loadSoon  = 100 * time.Millisecond
	loadBurst = 4
	loadSpan  = 4 * time.Second
	// loadSpread is which part of an interval early reports are spread over: a
	// job makes all nodes busy at once, and a queue holds so much.
	loadSpread = 8
	// loadRepeat is how many intervals may pass without a change before the
	// report is repeated; it is good for twice that.
	loadRepeat = 10
	// abilityPart is how many bytes of reports go out for each byte of the
	// ability that is only repeated.
	abilityPart = 4
	// overlayWait is how long a newcomer needs to get neighbours in the overlay:
	// gossipsub looks for them once a second, and until then nothing reaches it.
	overlayWait = 2 * time.Second
)

// pace is when reports may go out, and whether with the sender's ability: a
// share of the budget fills a bucket, and each report empties it by its size.
// It is pure.
type pace struct {
	last   time.Time // when one went out
	filled time.Time // until when spare was counted
	spare  float64   // bytes
	spoke  bool
	said   Load
	early  time.Time // when a change was seen that deserves an early report
	jitter float64   // 0 to 1, drawn anew for each report

	whole   string    // hash of the ability that was said last
	members int       // who could hear it
	without int       // bytes said since
	grown   time.Time // when there were more members than that
}

// share is how many bytes a second one of n members may send.
func share(n int) float64 { return loadAim / float64(max(1, n)*loadCopies) }

// interval keeps what n members send within what one may receive.
func interval(n, size int) time.Duration {
	every := time.Duration(float64(size+loadOverhead) / share(n) * float64(time.Second))
	return max(loadMinEvery, every)
}

// goodFor is how long a report may be believed: two repetitions, and a second
// in which an ability that was said meanwhile used up the share.
func goodFor(n, size int) time.Duration {
	return min(maxLoadFor, 2*loadRepeat*interval(n, size)+interval(n, maxAbility))
}

// tells reports whether the ability with that hash and size belongs into the
// next report: as news, since it has changed or somebody came, or because much
// was said without it.
func (p *pace) tells(id string, size, n int) (whole, news bool) {
	news = p.whole != id || n > p.members
	return news || p.without >= abilityPart*size, news
}

// due is whether l goes out now as size bytes, or else when to ask again. News
// are that not everybody knows this node's ability.
func (p *pace) due(l Load, n, size, slots int, news bool, now time.Time) (bool, time.Time) {
	every, cost, rate := interval(n, size), float64(size+loadOverhead), share(n)
	limit := max(cost, min(loadBurst*cost, rate*loadSpan.Seconds()))
	p.spare = min(limit, p.spare+rate*now.Sub(p.filled).Seconds())
	p.filled = now
	if n <= p.members {
		p.grown = time.Time{}
	} else if p.grown.IsZero() {
		p.grown = now
	}
	at := now
	switch {
	case !p.spoke:
	case l.equal(p.said) && !news:
		at, p.early = p.last.Add(min(loadRepeat*every, maxLoadFor/2)), time.Time{}
	case l.equal(p.said):
		at, p.early = later(p.last.Add(every), p.grown.Add(overlayWait)), time.Time{}
	case l.differs(p.said, slots):
		if p.early.IsZero() {
			p.early = now
		}
		at = later(p.last.Add(loadSoon), p.early.Add(time.Duration(p.jitter*float64(every)/loadSpread)))
	default:
		at = p.last.Add(every)
	}
	if lacks := cost - p.spare; lacks > 0 {
		at = later(at, now.Add(time.Duration(lacks/rate*float64(time.Second))+time.Millisecond))
	}
	return !at.After(now), at
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

// sent notes that l went out as size bytes, with the ability of that hash if
// whole says so.
func (p *pace) sent(l Load, n, size int, id string, whole bool, jitter float64, now time.Time) {
	p.spare -= float64(size + loadOverhead)
	p.last, p.spoke, p.said, p.early, p.jitter = now, true, l, time.Time{}, jitter
	p.without += size
	if whole {
		p.whole, p.without = id, 0
	}
	// When there are fewer, whoever comes next counts as new.
	if n < p.members || whole && now.Sub(p.grown) >= overlayWait {
		p.members, p.grown = n, time.Time{}
	}
}
