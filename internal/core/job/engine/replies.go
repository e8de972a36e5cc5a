package engine

import (
	"maps"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// replyKey identifies the exchange with one peer about one job.
type replyKey struct {
	peer peer.ID
	job  protocol.CID
}

// ackQueue batches acknowledgments, so that many small messages cost one reply.
// The zero value is ready for use.
type ackQueue struct {
	owed    map[replyKey]*protocol.Ack
	flushed time.Time
}

// add queues an acknowledgment. It returns a batch to send at once if it is full or may not wait.
func (q *ackQueue) add(to replyKey, number uint64, mayWait bool) *protocol.Ack {
	if q.owed == nil {
		q.owed = map[replyKey]*protocol.Ack{}
	}
	ack := q.owed[to]
	if ack == nil {
		ack = &protocol.Ack{Job: to.job}
		q.owed[to] = ack
	}
	if ack.Numbers = append(ack.Numbers, number); mayWait && len(ack.Numbers) < protocol.MaxAcks {
		return nil
	}
	delete(q.owed, to)
	return ack
}

// pending reports whether an acknowledgment is queued.
func (q *ackQueue) pending() bool { return len(q.owed) > 0 }

// flush sends the queued acknowledgments if they are due.
func (q *ackQueue) flush(now time.Time, send func(peer.ID, *protocol.Ack)) {
	if len(q.owed) == 0 || now.Sub(q.flushed) < protocol.AckEvery {
		return
	}
	q.flushed = now
	for to, ack := range q.owed {
		send(to.peer, ack)
	}
	clear(q.owed)
}

const (
	// replyEvery is how often one peer may get all the receipts of a job that it lacks. Honest peers
	// ask every protocol.DigestEvery, and when the members change.
	replyEvery = protocol.DigestEvery / 2
	// maxReplies bounds the replies that are remembered. While there are this many, others must wait.
	maxReplies = 16384
)

// replyLimiter limits how often each peer gets the receipts of each job. The zero value is ready for use.
type replyLimiter struct{ last map[replyKey]time.Time }

// allow reports whether a peer may get the receipts of a job now.
func (r *replyLimiter) allow(now time.Time, to replyKey) bool {
	if at, known := r.last[to]; known {
		return now.Sub(at) >= replyEvery
	}
	if len(r.last) >= maxReplies {
		maps.DeleteFunc(r.last, func(_ replyKey, at time.Time) bool { return now.Sub(at) >= replyEvery })
	}
	return len(r.last) < maxReplies
}

// record records a reply that allow permitted.
func (r *replyLimiter) record(now time.Time, to replyKey) {
	if r.last == nil {
		r.last = map[replyKey]time.Time{}
	}
	r.last[to] = now
}

// forget lets some peers get the receipts of a job at once. One that has just become a coordinator lacks those that were
// reported while it was none, and would otherwise offer their tasks again.
func (r *replyLimiter) forget(job protocol.CID, peers []peer.ID) {
	for _, id := range peers {
		delete(r.last, replyKey{peer: id, job: job})
	}
}
