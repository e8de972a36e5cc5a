package mesh

import (
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

// Memberlist takes whoever does not answer a probe within a fixed time for one that may
// be dead, and each such mistake has somebody accused, who must refute it before all. So
// a node answers its own probes (excuses the member) while their silence says nothing:
//
//   - something else came from the member since the probe was sent: the answer waits
//     behind a file;
//   - an answer is not due yet, as far as the round trip has been measured;
//   - the node's own timers fire late, and the member was heard from a short while ago.
//     Memberlist learns of its own lateness from probes that failed, one by one; with many
//     such nodes on one machine, accusations and refutations are what takes its time.
//     Others, who are in time, judge the member;
//   - the member was never met. While their connection is being made, a newcomer would
//     accuse everybody.

const (
	// excuseAfter is when a probe is answered here: before others are asked to probe.
	excuseAfter = probeTimeoutLAN - 10*time.Millisecond
	// timerLate is by how much a timer is late on a node that is, and lateFor for how
	// long it is taken to be.
	timerLate = 20 * time.Millisecond
	lateFor   = 2 * time.Second
	// timerSlept is by how much it is late on a node that was stopped, or whose machine
	// slept.
	timerSlept = time.Second
	// excusedFor is how long after it was heard from a member is excused. A late node
	// probes each of fifty every twelve seconds.
	excusedFor = 20 * time.Second
	// unmetFor is for how long a member is excused that has not been met yet.
	unmetFor = 15 * time.Second
	// lossTrips is how many round trips an answer may take when a packet is lost on the
	// way, and sent again, and maxLoss for how long it is awaited at most.
	lossTrips = 4
	maxLoss   = 1500 * time.Millisecond
	// maxWanted bounds whom others may want probed at a time.
	maxWanted = 256
)

// excused is what stands in answers that a node gives itself.
const excused = "excused"

// probing is the last probe of a member.
type probing struct {
	seq   uint32
	sent  time.Time
	asked bool        // for another member, who wants to know what this node finds
	dials bool        // there was no connection, so that the answer tells nothing of the way
	timer *time.Timer // fires when somebody has to be asked else
}

// probe is the part of a ping, or of a request for one, that matters here.
type probe struct {
	SeqNo uint32
	Node  string
}

// answer is an answer to a ping.
type answer struct {
	SeqNo   uint32
	Payload []byte
}

// excuses answers this node's own probes while silence says nothing. Its methods may be
// called from any goroutine.
type excuses struct {
	label     string
	pulse     func(p peer.ID) *pulse
	connected func(p peer.ID) bool
	deliver   func(p peer.ID, b []byte)
	woke      func(now time.Time) // is told that this node did not run for a while
	// silence is told after an excuse who may have sent nothing since a probe, though there
	// was time.
	silence func(p peer.ID, since time.Time)

	mu     sync.Mutex
	late   time.Time             // when a timer was last late
	last   map[peer.ID]*probing  // of each member
	silent map[peer.ID]time.Time // since which probe nothing has come
	asked  map[peer.ID]time.Time // whom others wanted probed, and when
}

// newExcuses answers probes of members of the region that label names. Deliver takes a
// packet for one that came from a member.
func newExcuses(label string, deliver func(p peer.ID, b []byte), pulse func(p peer.ID) *pulse, connected func(p peer.ID) bool) *excuses {
	return &excuses{
		label: label, pulse: pulse, connected: connected, deliver: deliver,
		woke: func(time.Time) {}, silence: func(peer.ID, time.Time) {},
		last: map[peer.ID]*probing{}, silent: map[peer.ID]time.Time{}, asked: map[peer.ID]time.Time{},
	}
}

// sent is shown the messages of a packet to p, whose name is how memberlist calls it.
func (e *excuses) sent(p peer.ID, name string, list [][]byte, now time.Time) {
	var q probe
	for _, m := range list {
		switch {
		case len(m) < 2:
		case m[0] == pingMessage:
			if decodeSwim(m, &q) != nil {
				return
			}
		case m[0] == suspectMessage:
			var s standing
			if decodeSwim(m, &s) != nil || s.Node == name {
				return // who has been suspected refutes that, or does not
			}
		}
	}
	if q.Node == "" {
		return
	}
	heard, connected := e.pulse(p).last(), e.connected(p)
	e.mu.Lock()
	defer e.mu.Unlock()
	if old := e.last[p]; old != nil {
		old.timer.Stop()
	}
	if since, known := e.silent[p]; !known || heard.After(since) {
		e.silent[p] = now
	}
	// Memberlist probes for others as soon as they ask: the next probe is for them, and
	// those behind it are this node's own again.
	this := &probing{seq: q.SeqNo, sent: now, asked: now.Sub(e.asked[p]) < probeWAN, dials: !connected}
	delete(e.asked, p)
	this.timer = time.AfterFunc(excuseAfter, func() { e.overdue(p, this, time.Now()) })
	e.last[p] = this
}

// came is shown the messages of a packet from p.
func (e *excuses) came(p peer.ID, list [][]byte, now time.Time) {
	for _, m := range list {
		if len(m) < 2 {
			continue
		}
		switch m[0] {
		case ackMessage:
			var a answer
			if decodeSwim(m, &a) == nil {
				e.answered(p, a.SeqNo, now)
			}
		case indirectMessage:
			var q probe
			if decodeSwim(m, &q) == nil {
				e.wanted(q.Node, now)
			}
		}
	}
}

// answered measures the round trip, also where the answer came too late for memberlist.
func (e *excuses) answered(p peer.ID, seq uint32, now time.Time) {
	e.mu.Lock()
	this := e.last[p]
	mine := this != nil && this.seq == seq
	if mine {
		this.timer.Stop()
		delete(e.last, p)
		delete(e.silent, p)
	}
	e.mu.Unlock()
	if mine && !this.dials {
		e.pulse(p).measured(now.Sub(this.sent))
	}
}

// wanted notes that another member wants one probed.
func (e *excuses) wanted(name string, now time.Time) {
	p, err := peer.Decode(name)
	if err != nil {
		return
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	for id, at := range e.asked {
		if now.Sub(at) >= probeWAN {
			delete(e.asked, id)
		}
	}
	if len(e.asked) < maxWanted {
		e.asked[p] = now
	}
}

// excuse reports whether that p has not answered says nothing of it.
//
// Where an answer may still come, again says when to look for it.
func (e *excuses) excuse(p peer.ID, this *probing, now time.Time) (ok bool, again time.Duration) {
	pulse, connected := e.pulse(p), e.connected(p)
	heard := pulse.last()
	e.mu.Lock()
	defer e.mu.Unlock()
	if now.Sub(this.sent) > excuseAfter+timerLate {
		e.late = now
	}
	since := e.silent[p]
	switch {
	case heard.After(this.sent):
		return true, 0
	case this.asked:
		return false, 0 // others ask what this node finds, not what it thinks
	case heard.IsZero():
		return now.Sub(since) < unmetFor, 0
	case connected && now.Sub(e.late) < lateFor:
		return now.Sub(heard) < excusedFor, 0
	}
	again = pulse.patience() - now.Sub(since)
	return connected && again > 0, max(0, again)
}

// silentSince is since when p has not answered this node's probes; the zero time if it has
// answered the last one, or if something else has come from it.
func (e *excuses) silentSince(p peer.ID) time.Time {
	heard := e.pulse(p).last()
	e.mu.Lock()
	defer e.mu.Unlock()
	if since := e.silent[p]; since.After(heard) {
		return since
	}
	return time.Time{}
}

// slow reports whether this node is too slow to judge others, given when a timer was due
// that fires now.
func (e *excuses) slow(due, now time.Time) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	if now.Sub(due) > timerLate {
		e.late = now
	}
	return now.Sub(e.late) < lateFor
}

// overdue answers a probe, if what it says of p is nothing.
func (e *excuses) overdue(p peer.ID, this *probing, now time.Time) {
	if now.Sub(this.sent) > excuseAfter+timerSlept {
		e.woke(now)
	}
	ok, again := e.excuse(p, this, now)
	if !ok {
		return
	}
	if b := excuseFor(this.seq, e.label); b != nil {
		e.deliver(p, b)
	}
	if again > 0 { // memberlist comes back to p when it has probed all others
		time.AfterFunc(again, func() {
			if !e.slow(now.Add(again), time.Now()) {
				e.silence(p, this.sent)
			}
		})
	}
}
