package content

import (
	"math"
	"time"
)

const (
	// A stream may have minPlacing segments in placement. On a long link it may have up to
	// maxPlacing, as long as they hold less than maxPlacingBytes. They wait on disk, not in memory.
	minPlacing      = 4
	maxPlacing      = 32
	maxPlacingBytes = 128 << 20
	// maxSlowdown is how many times longer than the fastest a placement may take before the limit falls.
	// It is below minPlacing, so a link that lacks bandwidth gets no more than those.
	maxSlowdown = 3
)

// placements runs the placements of one stream's segments, as many at once as keep the link busy. It is
// not safe for concurrent use.
type placements struct {
	fastest time.Duration // of the placements so far
	limit   int           // 1 until a placement has been timed alone, and then at least minPlacing
	running int           // started, and not yet taken from ended
	ended   chan timing
}

// timing describes a placement that has ended.
type timing struct {
	took    time.Duration
	crowded bool // it began as one of minPlacing or more; any other may be quick on a full link too
}

func newPlacements() *placements {
	return &placements{fastest: math.MaxInt64, limit: 1, ended: make(chan timing, maxPlacing)}
}

// start waits until there is room for a segment of some size, and calls place in a goroutine.
func (p *placements) start(size int64, place func()) {
	fitting := max(minPlacing, int(maxPlacingBytes/size))
	for p.running >= min(p.limit, fitting) {
		p.awaitOne()
	}

	p.running++
	crowded := p.running >= minPlacing
	go func() {
		began := time.Now()
		place()
		p.ended <- timing{time.Since(began), crowded}
	}()
}

// wait returns when all placements have ended.
func (p *placements) wait() {
	for p.running > 0 {
		p.awaitOne()
	}
}

// awaitOne waits for a placement, and adjusts the limit. One that took much longer than the fastest has
// waited for bandwidth or for a holder, so further ones would only queue.
func (p *placements) awaitOne() {
	last := <-p.ended
	p.running--
	p.fastest = min(p.fastest, last.took)
	if last.took >= maxSlowdown*p.fastest {
		p.limit--
	} else if last.crowded {
		p.limit++
	}
	p.limit = min(max(p.limit, minPlacing), maxPlacing)
}
