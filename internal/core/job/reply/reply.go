// Package reply paces a node's replies to the messages about jobs. The zero values of its types are ready for use,
// and are not safe for concurrent use.
package reply

import (
	"maps"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// To identifies the exchange with one peer about one job.
type To struct {
	Peer peer.ID
	Job  protocol.CID
}

// Acks batches acknowledgments, so that many small messages cost one reply.
type Acks struct {
	owed    map[To]*protocol.Ack
	flushed time.Time
}

// Add queues an acknowledgment. It returns a batch to send at once if it is full or may not wait.
func (q *Acks) Add(to To, number uint64, mayWait bool) *protocol.Ack {
	if q.owed == nil {
		q.owed = map[To]*protocol.Ack{}
	}
	ack := q.owed[to]
	if ack == nil {
		ack = &protocol.Ack{Job: to.Job}
		q.owed[to] = ack
	}
	if ack.Numbers = append(ack.Numbers, number); mayWait && len(ack.Numbers) < protocol.MaxAcks {
		return nil
	}
	delete(q.owed, to)
	return ack
}

// Pending reports whether an acknowledgment is queued.
func (q *Acks) Pending() bool { return len(q.owed) > 0 }

// Flush sends the queued acknowledgments if they are due.
func (q *Acks) Flush(now time.Time, send func(peer.ID, protocol.Message)) {
	if len(q.owed) == 0 || now.Sub(q.flushed) < protocol.AckEvery {
		return
	}
	q.flushed = now
	for to, ack := range q.owed {
		send(to.Peer, ack)
	}
	clear(q.owed)
}

const (
	// Every is how often one peer may get all the receipts of a job that it lacks. Honest peers
	// ask every protocol.DigestEvery, and when the members change.
	Every = protocol.DigestEvery / 2
	// maxReplies bounds the replies that are remembered. While there are this many, others must wait.
	maxReplies = 16384
)

// Limiter limits how often each peer gets the receipts of each job.
type Limiter struct{ last map[To]time.Time }

// Allow reports whether a peer may get the receipts of a job now.
func (r *Limiter) Allow(now time.Time, to To) bool {
	if at, known := r.last[to]; known {
		return now.Sub(at) >= Every
	}
	if len(r.last) >= maxReplies {
		maps.DeleteFunc(r.last, func(_ To, at time.Time) bool { return now.Sub(at) >= Every })
	}
	return len(r.last) < maxReplies
}

// Record records a reply that Allow permitted.
func (r *Limiter) Record(now time.Time, to To) {
	if r.last == nil {
		r.last = map[To]time.Time{}
	}
	r.last[to] = now
}
