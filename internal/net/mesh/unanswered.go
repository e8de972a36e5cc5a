package mesh

import (
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

// A probe waits for its answer until its interval ends, whether or not memberlist was shut
// down meanwhile. So that no goroutine outlives the node, the wire answers the last pings
// itself when it ends.

const (
	// maxUnanswered bounds the pings that are remembered: memberlist has one probe of its
	// own at a time, and some for others.
	maxUnanswered = 16
	// lastAnswers bounds how long memberlist has to take the answers.
	lastAnswers = 200 * time.Millisecond
)

// ping is what an answer has to name.
type ping struct {
	to  peer.ID
	seq uint32
}

// unanswered are the pings that were sent last. Its methods may be called from any
// goroutine.
type unanswered struct {
	mu    sync.Mutex
	ended bool
	pings []ping
}

// sent notes the pings among the messages of a packet; false when the wire has ended.
func (u *unanswered) sent(p peer.ID, list [][]byte) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.ended {
		return false
	}
	for _, m := range list {
		var q probe
		if len(m) < 2 || m[0] != pingMessage || decodeSwim(m, &q) != nil {
			continue
		}
		if len(u.pings) == maxUnanswered {
			u.pings = u.pings[1:]
		}
		u.pings = append(u.pings, ping{p, q.SeqNo})
	}
	return true
}

// end takes no more pings, and returns the last ones.
func (u *unanswered) end() []ping {
	u.mu.Lock()
	defer u.mu.Unlock()
	last := u.pings
	u.ended, u.pings = true, nil
	return last
}

// answerLast gives memberlist answers to the pings that it may still wait for.
func (w *wire) answerLast() {
	last := w.unanswered.end()
	for _, p := range last {
		if b := excuseFor(p.seq, w.label); b != nil {
			w.deliver(p.to, b)
		}
	}
	for end := time.Now().Add(lastAnswers); len(last) > 0 && len(w.packets) > 0 && time.Now().Before(end); {
		time.Sleep(time.Millisecond)
	}
}

// excuseFor is the packet with which a node answers its own ping; nil if it cannot be made.
func excuseFor(seq uint32, label string) []byte {
	return packetOf(label, message{ackMessage, answer{seq, []byte(excused)}})
}
