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

const (
	// rttSlack is how much a sample may exceed twice the retransmission timeout before it is clamped.
	rttSlack = 10 * time.Millisecond
	// lossTrips is how many round trips an ack may take when a packet is lost and retransmitted.
	// maxAckTimeout caps the wait.
	lossTrips     = 4
	maxAckTimeout = 3 * time.Second
	// initialAckTimeout is the wait for a member whose round trip is unknown.
	initialAckTimeout = 600 * time.Millisecond
)

// activity holds the time of the last bytes from a member and its round-trip estimate. It is safe
// for concurrent use.
type activity struct {
	lastRead atomic.Int64  // Unix nanoseconds; 0 before the first byte
	reads    atomic.Uint64 // unlike a time, it orders a ping and an answer within one tick of the clock
	// accusedAt is the value of reads when this node last accused the member. The prober's lock guards it.
	accusedAt uint64

	mu          sync.Mutex
	rtt, rttVar time.Duration // smoothed; 0 before the first sample
	seq         uint32        // of the ping that is being timed
	pinged      time.Time     // when that was sent; zero if no ping is timed
}

// touch records that bytes arrived.
func (p *activity) touch(now time.Time) {
	p.lastRead.Store(now.UnixNano())
	p.reads.Add(1)
}

// sentPing begins to time a ping, unless an earlier one may still be answered.
func (p *activity) sentPing(seq uint32, now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if now.Sub(p.pinged) > maxAckTimeout {
		p.seq, p.pinged = seq, now
	}
}

// acked measures the round trip of the ping that is being timed. It returns false if the sample was
// too long to be believed at once, so that another is needed.
func (p *activity) acked(seq uint32, now time.Time) (settled bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.pinged.IsZero() || seq != p.seq {
		return true
	}
	rtt := now.Sub(p.pinged)
	p.pinged = time.Time{}
	return p.addSample(rtt)
}

// last returns when bytes last arrived, or the zero time.
func (p *activity) last() time.Time {
	if at := p.lastRead.Load(); at != 0 {
		return time.Unix(0, at)
	}
	return time.Time{}
}

// addSample updates the estimate as TCP does (RFC 6298), but with twice the weight. Samples are rare,
// and a delay caused by a transfer should be forgotten soon. An outlier is clamped, because one side
// may have been stopped or cut off, and addSample then returns false. It takes several samples to show
// that the path has become longer. The caller holds p.mu.
func (p *activity) addSample(rtt time.Duration) bool {
	if p.rtt == 0 {
		p.rtt, p.rttVar = rtt, rtt/2
		return true
	}
	believed := min(rtt, 2*(p.rtt+4*p.rttVar)+rttSlack)
	p.rttVar += ((p.rtt - believed).Abs() - p.rttVar) / 2
	p.rtt += (believed - p.rtt) / 4
	return believed == rtt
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

// Track returns a connection that records when bytes arrive on conn. Its handshake has just ended, and
// counts too.
func (a *Activities) Track(conn sec.SecureConn) sec.SecureConn {
	act := a.of(conn.RemotePeer())
	act.touch(time.Now())
	return &trackedConn{conn, act}
}

// RTT returns the smoothed round trip to p, or 0 if none was measured.
func (a *Activities) RTT(p peer.ID) time.Duration { return a.of(p).smoothed() }

// MaxRTT returns an upper estimate of the round trip to p, or 0 if none was measured.
func (a *Activities) MaxRTT(p peer.ID) time.Duration { return a.of(p).rto() }

// LastRead returns when bytes last arrived from p, or the zero time.
func (a *Activities) LastRead(p peer.ID) time.Time { return a.of(p).last() }
