package content

import (
	"math"
	"time"
)

const (
	// A stream may always have minPlacing segments in placement. On a long link it may have up to
	// maxPlacing, as long as they hold less than maxPlacingBytes. They wait on disk, not in memory.
	minPlacing      = 4
	maxPlacing      = 32
	maxPlacingBytes = 64 << 20
)

// placements runs the placements of one stream's segments, as many at once as keep the link busy. It is
// not safe for concurrent use.
type placements struct {
	fastest time.Duration // of the placements so far
	limit   int           // from minPlacing to maxPlacing
	running int           // started, and not yet taken from took
	took    chan time.Duration
}

func newPlacements() *placements {
	return &placements{fastest: math.MaxInt64, limit: minPlacing, took: make(chan time.Duration, maxPlacing)}
}

// start waits until there is room for a segment of some size, and calls place in a goroutine.
func (p *placements) start(size int64, place func()) {
	fitting := max(minPlacing, int(maxPlacingBytes/size))
	for p.running >= min(p.limit, fitting) {
		p.awaitOne()
	}

	p.running++
	go func() {
		began := time.Now()
		place()
		p.took <- time.Since(began)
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
	took := <-p.took
	p.running--
	p.fastest = min(p.fastest, took)
	if took < p.fastest*3/2 {
		p.limit = min(p.limit+1, maxPlacing)
	} else {
		p.limit = max(p.limit-1, minPlacing)
	}
}
