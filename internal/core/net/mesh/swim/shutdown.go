package swim

import (
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

// A probe waits for its ack until its interval ends, even if memberlist has been shut down. So that
// no goroutine outlives the node, the transport acks the last pings itself when it shuts down.

const (
	// maxLoggedPings bounds the remembered pings. Memberlist has one probe of its own at a time,
	// plus a few indirect ones.
	maxLoggedPings = 16
	// finalAckTimeout bounds how long memberlist gets to read those acks.
	finalAckTimeout = 200 * time.Millisecond
)

// sentPing identifies a ping for its ack.
type sentPing struct {
	to  peer.ID
	seq uint32
}

// pingLog holds the most recently sent pings. It is safe for concurrent use.
type pingLog struct {
	mu     sync.Mutex
	closed bool
	pings  []sentPing
}

// sent records the pings in a packet. It returns false after end has been called.
func (u *pingLog) sent(p peer.ID, list [][]byte) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.closed {
		return false
	}
	for _, m := range list {
		var q pingBody
		if !decodeAs(pingMessage, m, &q) || q.SeqNo&ownSeqBit != 0 { // the prober waits for no ack
			continue
		}
		if len(u.pings) == maxLoggedPings {
			u.pings = u.pings[1:]
		}
		u.pings = append(u.pings, sentPing{p, q.SeqNo})
	}
	return true
}

// end closes the log and returns its pings.
func (u *pingLog) end() []sentPing {
	u.mu.Lock()
	defer u.mu.Unlock()
	last := u.pings
	u.closed, u.pings = true, nil
	return last
}

// ackPending acks the pings that memberlist may still be waiting for.
func (w *streamTransport) ackPending() {
	last := w.pings.end()
	for _, p := range last {
		if b := syntheticAckPacket(p.seq, w.label); b != nil {
			w.deliver(p.to, b)
		}
	}
	for end := time.Now().Add(finalAckTimeout); len(last) > 0 && len(w.packets) > 0 && time.Now().Before(end); {
		time.Sleep(time.Millisecond)
	}
}
