package scheduler

import (
	"cmp"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

const (
	// ackTimeout is how long to wait for an acknowledgment. It allows for the receiver's write to
	// disk.
	ackTimeout = time.Second
	// maxPending bounds the unacknowledged messages. Any excess is still in this node's ledger, and
	// reaches the coordinators through announcements.
	maxPending = 8192
)

// Courier delivers receipts and facts to a job's coordinators. It resends each message until all
// current coordinators have acknowledged it, even if the coordinators change.
type Courier struct {
	last    uint64
	pending []*pendingMessage // sorted by number
}

type pendingMessage struct {
	done  *protocol.Done
	acked map[peer.ID]bool
	sent  map[peer.ID]time.Time
}

// NewCourier returns an empty Courier whose message numbers follow first. Use a different value
// after each restart, so that an acknowledgment of an earlier message cannot match a new one.
func NewCourier(first uint64) *Courier { return &Courier{last: first} }

// Post sends a message to the coordinators and keeps it until they acknowledge it.
func (c *Courier) Post(now time.Time, d *protocol.Done, coordinators []peer.ID) []Effect {
	c.last++
	d.Number = c.last
	p := &pendingMessage{done: d, acked: map[peer.ID]bool{}, sent: map[peer.ID]time.Time{}}
	if len(c.pending) < maxPending {
		c.pending = append(c.pending, p)
	}
	return p.send(now, coordinators)
}

func (p *pendingMessage) send(now time.Time, to []peer.ID) []Effect {
	var out []Effect
	for _, id := range to {
		if !p.acked[id] && now.Sub(p.sent[id]) >= ackTimeout {
			p.sent[id] = now
			out = append(out, Send{To: id, Message: p.done})
		}
	}
	return out
}

// Acked records an acknowledgment.
func (c *Courier) Acked(from peer.ID, a *protocol.Ack) {
	for _, number := range a.Numbers {
		at, found := slices.BinarySearchFunc(c.pending, number, func(p *pendingMessage, n uint64) int { return cmp.Compare(p.done.Number, n) })
		if found && c.pending[at].done.Job == a.Job {
			c.pending[at].acked[from] = true
		}
	}
}

// Tick drops the messages that all current coordinators have acknowledged or whose job has no
// coordinators, and resends those that have timed out.
func (c *Courier) Tick(now time.Time, coordinators func(job protocol.CID) []peer.ID) []Effect {
	var out []Effect
	c.pending = slices.DeleteFunc(c.pending, func(p *pendingMessage) bool {
		to := coordinators(p.done.Job)
		if !slices.ContainsFunc(to, func(id peer.ID) bool { return !p.acked[id] }) {
			return true
		}
		out = append(out, p.send(now, to)...)
		return false
	})
	return out
}

// Waiting returns the number of messages that still await an acknowledgment.
func (c *Courier) Waiting() int { return len(c.pending) }
