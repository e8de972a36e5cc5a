package exchange

import (
	"math"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

const (
	// warmupBytes is the start of a train that is not measured. It takes a round trip however fast
	// the link is, and a token bucket lets it through however slow the link is.
	warmupBytes = 256 << 10
	// A rate is known once minSampleBytes or minSampleTime have been measured.
	minSampleBytes = 512 << 10
	minSampleTime  = 150 * time.Millisecond
	// rateHalfLife is the measured time after which older measurements have half their weight.
	rateHalfLife = time.Second
	// rateTTL is how long a rate is remembered, because a laptop may move to another network.
	rateTTL = 5 * time.Minute
)

// meter estimates the rate at which one peer receives data, from its acknowledgments on all streams.
// It counts bytes after compression, so that the rate describes the link and not the data.
//
// A train is a period in which some data is always unacknowledged. Only the time between the
// acknowledgments of a train is measured, so neither the round trip nor a sender that waits for its
// disk or its own source lowers the rate. A meter reads no clock, and its zero value is ready.
type meter struct {
	inFlight int       // bytes sent, and neither acknowledged nor abandoned
	skip     int       // bytes to be acknowledged before measuring resumes
	lastAck  time.Time // the start of the next measured interval

	bytes, seconds float64 // decaying sums of the measured intervals
	estimate       estimate
}

// estimate is a rate in bytes per second that expires.
type estimate struct {
	rate float64
	at   time.Time
}

// get returns the rate, or 0 if it is unknown.
func (e estimate) get(now time.Time) float64 {
	if now.Sub(e.at) > rateTTL {
		return 0
	}
	return e.rate
}

// sent records that n bytes are about to be written.
func (m *meter) sent(n int) {
	if m.inFlight == 0 {
		m.skip = warmupBytes
	}
	m.inFlight += n
}

// acked records that the peer has read n bytes.
func (m *meter) acked(now time.Time, n int) {
	elapsed := now.Sub(m.lastAck).Seconds()
	m.inFlight, m.lastAck = m.inFlight-n, now
	if m.skip > 0 {
		m.skip -= n
		return
	}
	weight := math.Exp2(-elapsed / rateHalfLife.Seconds())
	if now.Sub(m.estimate.at) > rateTTL {
		weight, m.estimate = 0, estimate{}
	}
	m.bytes = m.bytes*weight + float64(n)
	m.seconds = m.seconds*weight + elapsed
	m.estimate.at = now
	if m.seconds > 0 && (m.bytes >= minSampleBytes || m.seconds >= minSampleTime.Seconds()) {
		m.estimate.rate = m.bytes / m.seconds
	}
}

// interrupt excludes the data in flight, whose acknowledgments will not show the pace of the link.
func (m *meter) interrupt() { m.skip = max(warmupBytes, m.inFlight) }

// abandoned records that n bytes will never be acknowledged. They may still occupy the link.
func (m *meter) abandoned(n int) {
	m.inFlight -= n
	m.interrupt()
}

const (
	// A burst is measured for at most maxBurstTime, and after minBurstTime ends when the link is idle.
	minBurstTime = 20 * time.Millisecond
	maxBurstTime = 100 * time.Millisecond
	// burstHalfLife is how fast a burst is forgotten.
	burstHalfLife = 5 * time.Second
)

// bursts finds a rate that a link has at least. Nodes that are short of CPU time transfer in bursts, so
// a meter shows their pace and not the link's. Only bytes that were both sent and acknowledged within a
// burst count, so no delay can raise the result. The zero value is ready.
type bursts struct {
	began time.Time
	bytes int // acknowledged since then, less those that prove nothing
	best  estimate
}

// sending precedes a write, while some earlier bytes are in flight.
func (b *bursts) sending(now time.Time, inFlight int) {
	limit := maxBurstTime
	if inFlight == 0 {
		limit = minBurstTime
	}
	if now.Sub(b.began) > limit {
		b.began = now
		b.bytes = -inFlight - warmupBytes
	}
}

// acked records that the peer has read n bytes.
func (b *bursts) acked(now time.Time, n int) {
	b.bytes += n
	if !now.After(b.began) {
		return
	}
	if rate := float64(b.bytes) / now.Sub(b.began).Seconds(); rate > b.rate(now) {
		b.best = estimate{rate, now}
	}
}

// rate returns bytes per second, or 0 if it is unknown.
func (b *bursts) rate(now time.Time) float64 {
	return b.best.get(now) * math.Exp2(-now.Sub(b.best.at).Seconds()/burstHalfLife.Seconds())
}

// link holds the rates of both directions between this node and a peer.
type link struct {
	mu     sync.Mutex
	out    meter
	bursts bursts   // of the same direction
	in     estimate // as the peer's meter last reported it
}

// rates returns the current estimates.
func (l *link) rates() (in, out float64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	return l.in.get(now), l.out.estimate.get(now)
}

func (x *Exchange) link(p peer.ID) *link {
	l, ok := x.links.Load(p)
	if !ok {
		l, _ = x.links.LoadOrStore(p, new(link))
	}
	return l.(*link)
}

// Rate returns the bytes per second of recent block transfers between this node and p, or 0 if it is
// unknown. If both directions are known, it returns the slower one. The rate counts bytes as they
// cross the link, and is only p's share of a link that other transfers were using too.
func (x *Exchange) Rate(p peer.ID) float64 {
	in, out := x.link(p).rates()
	if out == 0 || in == 0 {
		return max(out, in)
	}
	return min(out, in)
}

// pace tells when a client, and not its link, limits a response. That takes one long pause between two reads, or
// many short ones, as it does to store small blocks.
type pace struct {
	began, returned time.Time // of the last read

	// Since the last verdict on short pauses:
	bytes          int
	paused, waited time.Duration // between reads, and in them
}

// begin precedes a read, and reports whether the client has made the link look slow.
func (p *pace) begin(now time.Time) (delayed bool) {
	pause := now.Sub(p.returned)
	p.began = now
	p.paused += pause
	if p.bytes >= warmupBytes {
		isSlow := float64(p.bytes) < fastRate*(p.paused+p.waited).Seconds()
		delayed = isSlow && p.paused > p.waited
		*p = pace{began: now}
	}
	return delayed || pause > maxReadPause
}

// end follows a read of n bytes.
func (p *pace) end(now time.Time, n int) {
	p.returned = now
	p.waited += now.Sub(p.began)
	p.bytes += n
}
