package mesh

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/sec"
)

// Whatever arrives from a member shows that it lives: a part of a file as well as the
// answer to a probe, which may be queued behind that file. So every connection notes when
// bytes came, beneath the muxer, whose own messages count too. A process that hangs sends
// none; its kernel answers for it, but says nothing of its own.

// surprise is what a round trip may have grown by since the one before, beside twice its
// length.
const surprise = 10 * time.Millisecond

// pulse is when bytes last came from a member, and how long a round trip to it takes. Its
// methods may be called from any goroutine.
type pulse struct {
	came atomic.Int64 // nanoseconds since 1970; 0 before any

	mu          sync.Mutex
	rtt, spread time.Duration // smoothed; 0 before any was measured
}

// beat notes that bytes came.
func (p *pulse) beat(now time.Time) { p.came.Store(now.UnixNano()) }

// last is when bytes last came; the zero time before any.
func (p *pulse) last() time.Time {
	if at := p.came.Load(); at != 0 {
		return time.Unix(0, at)
	}
	return time.Time{}
}

// measured takes in how long a probe and its answer took, as TCP does (RFC 6298), but
// with twice the weight: there is one a second, not one for each packet, and what a
// file has delayed is to be forgotten soon after it. One answer that took much longer than
// those before it counts in part only: it waited while one side was stopped or cut off, and
// it takes several to show that the way has become longer.
func (p *pulse) measured(rtt time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.rtt == 0 {
		p.rtt, p.spread = rtt, rtt/2
		return
	}
	rtt = min(rtt, 2*(p.rtt+4*p.spread)+surprise)
	p.spread += ((p.rtt - rtt).Abs() - p.spread) / 2
	p.rtt += (rtt - p.rtt) / 4
}

// smoothed is how long a round trip takes; 0 if none was measured.
func (p *pulse) smoothed() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.rtt
}

// longest is how long an answer may take: what TCP waits before it sends again.
func (p *pulse) longest() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.rtt + 4*p.spread
}

// patience is how long an answer is awaited: one that was lost on its way is sent again.
func (p *pulse) patience() time.Duration { return min(lossTrips*p.longest(), maxLoss) }

// pulses are those of all who were let in, who are members, so that there are no more
// than the roster has. Its methods may be called from any goroutine.
type pulses struct{ by sync.Map } // peer.ID -> *pulse

// of is the pulse of p, which stays the same.
func (a *pulses) of(p peer.ID) *pulse {
	if found, ok := a.by.Load(p); ok {
		return found.(*pulse)
	}
	found, _ := a.by.LoadOrStore(p, &pulse{})
	return found.(*pulse)
}

// beating is a connection that notes when bytes come.
type beating struct {
	sec.SecureConn
	pulse *pulse
}

func (c *beating) Read(b []byte) (int, error) {
	n, err := c.SecureConn.Read(b)
	if n > 0 {
		c.pulse.beat(time.Now())
	}
	return n, err
}

// RoundTrip is how long a question to p and its answer may take on the way, as far as
// this node has measured; 0 if it has not.
func (m *Mesh) RoundTrip(p peer.ID) time.Duration { return m.gate.pulses.of(p).longest() }
