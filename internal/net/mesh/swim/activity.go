package swim

import (
	"cmp"
	"sync"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/sec"
)

// Any byte from a member proves that it is alive, whether it is part of a file or an ack that was
// queued behind that file. So every connection records when bytes arrive. It does so below the
// muxer, whose own messages count too. A hung process sends nothing: its kernel acknowledges
// packets but originates no data.

// rttSlack is how much a sample may exceed twice the retransmission timeout before it is clamped.
const rttSlack = 10 * time.Millisecond

// activity holds the time of the last bytes from a member and its round-trip estimate. It is safe
// for concurrent use.
type activity struct {
	lastRead atomic.Int64 // Unix nanoseconds; 0 before the first byte

	mu          sync.Mutex
	rtt, rttVar time.Duration // smoothed; 0 before the first sample
}

// touch records that bytes arrived.
func (p *activity) touch(now time.Time) { p.lastRead.Store(now.UnixNano()) }

// last returns when bytes last arrived, or the zero time.
func (p *activity) last() time.Time {
	if at := p.lastRead.Load(); at != 0 {
		return time.Unix(0, at)
	}
	return time.Time{}
}

// addSample updates the estimate as TCP does (RFC 6298), but with twice the weight. There is one
// sample per second rather than per packet, and a delay caused by a transfer should be forgotten
// soon. An outlier is clamped, because one side may have been stopped or cut off. It takes several
// samples to show that the path has become longer.
func (p *activity) addSample(rtt time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.rtt == 0 {
		p.rtt, p.rttVar = rtt, rtt/2
		return
	}
	rtt = min(rtt, 2*(p.rtt+4*p.rttVar)+rttSlack)
	p.rttVar += ((p.rtt - rtt).Abs() - p.rttVar) / 2
	p.rtt += (rtt - p.rtt) / 4
}

// smoothed returns the round-trip estimate, or 0 if there is no sample.
func (p *activity) smoothed() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.rtt
}

// rto returns the retransmission timeout, as TCP computes it.
func (p *activity) rto() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.rtt + 4*p.rttVar
}

// ackTimeout returns how long to wait for an ack, allowing for a retransmission.
// Until a round trip has been measured, the member may be on another continent.
func (p *activity) ackTimeout() time.Duration {
	return min(cmp.Or(lossTrips*p.rto(), initialAckTimeout), maxAckTimeout)
}

// Activities holds the activity of every admitted peer, so the roster bounds its size. The zero
// value is ready for concurrent use.
type Activities struct{ by sync.Map } // peer.ID -> *activity

// of returns the activity of p, which is always the same object.
func (a *Activities) of(p peer.ID) *activity {
	if found, ok := a.by.Load(p); ok {
		return found.(*activity)
	}
	found, _ := a.by.LoadOrStore(p, &activity{})
	return found.(*activity)
}

// trackedConn is a connection that records when bytes arrive.
type trackedConn struct {
	sec.SecureConn
	activity *activity
}

func (c *trackedConn) Read(b []byte) (int, error) {
	n, err := c.SecureConn.Read(b)
	if n > 0 {
		c.activity.touch(time.Now())
	}
	return n, err
}

// Track returns a connection that records when bytes arrive on conn.
func (a *Activities) Track(conn sec.SecureConn) sec.SecureConn {
	return &trackedConn{conn, a.of(conn.RemotePeer())}
}

// RTT returns the smoothed round trip to p, or 0 if none was measured.
func (a *Activities) RTT(p peer.ID) time.Duration { return a.of(p).smoothed() }

// MaxRTT returns an upper estimate of the round trip to p, or 0 if none was measured.
func (a *Activities) MaxRTT(p peer.ID) time.Duration { return a.of(p).rto() }

// LastRead returns when bytes last arrived from p, or the zero time.
func (a *Activities) LastRead(p peer.ID) time.Time { return a.of(p).last() }
