package swim

import (
	"maps"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

// Memberlist suspects any member that does not answer a probe within a fixed time, and each false
// suspicion must be refuted to the whole region. So a node acks its own probe when the silence
// proves nothing, which is the case when:
//
//   - other bytes have arrived from the member since the probe, so the ack is queued behind a
//     transfer;
//   - the measured round trip shows that the ack is not due yet;
//   - this node's own timers fire late and the member was active recently. Memberlist detects its
//     own slowness only one failed probe at a time, and with many slow nodes on one machine,
//     suspicions and refutations become most of the load. Nodes that are on time judge the member
//     instead;
//   - the member has never been connected. Otherwise a joining node would suspect everyone while
//     its connections are being set up.

const (
	// suppressAfter is when a probe is acked locally: just before memberlist probes indirectly.
	suppressAfter = probeTimeoutLAN - 10*time.Millisecond
	// A timer that is more than timerSlack late marks this node as overloaded for overloadWindow.
	timerSlack     = 20 * time.Millisecond
	overloadWindow = 2 * time.Second
	// sleepThreshold is the timer delay that means the process was stopped or the machine slept.
	sleepThreshold = time.Second
	// overloadGrace is how long after its last activity a member is covered by an overloaded node.
	// Such a node probes each of 50 members every 12 seconds.
	overloadGrace = 20 * time.Second
	// newPeerGrace is how long a member is covered before its first connection.
	newPeerGrace = 15 * time.Second
	// lossTrips is how many round trips an ack may take when a packet is lost and retransmitted.
	// maxAckTimeout caps the wait.
	lossTrips     = 4
	maxAckTimeout = 1500 * time.Millisecond
	// initialAckTimeout is the wait for a member whose round trip is unknown.
	initialAckTimeout = 600 * time.Millisecond
	// maxIndirect bounds the pending requests for indirect probes.
	maxIndirect = 256
)

// pendingProbe is the latest probe of a member.
type pendingProbe struct {
	seq      uint32
	sent     time.Time
	indirect bool        // the probe is on behalf of another member
	dialing  bool        // there was no connection, so the ack does not measure the round trip
	timer    *time.Timer // fires at suppressAfter
}

// suppressor acks this node's own probes while silence proves nothing. It is safe for concurrent
// use.
type suppressor struct {
	label     string
	activity  func(p peer.ID) *activity
	connected func(p peer.ID) bool
	deliver   func(p peer.ID, b []byte)
	onWake    func(now time.Time) // called when this node resumes after a pause
	// onSilence is called when the extra time granted to p has passed. p may still be silent.
	onSilence func(p peer.ID, since time.Time)

	mu        sync.Mutex
	late      time.Time                 // when a timer last fired late
	last      map[peer.ID]*pendingProbe // the latest probe of each member
	silent    map[peer.ID]time.Time     // the first probe since which nothing has arrived
	requested map[peer.ID]time.Time     // when an indirect probe was requested
}

// newSuppressor returns a suppressor for the region named by label. deliver passes a packet to
// memberlist as if it came from p.
func newSuppressor(label string, deliver func(p peer.ID, b []byte), act func(p peer.ID) *activity, connected func(p peer.ID) bool) *suppressor {
	return &suppressor{
		label: label, activity: act, connected: connected, deliver: deliver,
		onWake: func(time.Time) {}, onSilence: func(peer.ID, time.Time) {},
		last: map[peer.ID]*pendingProbe{}, silent: map[peer.ID]time.Time{}, requested: map[peer.ID]time.Time{},
	}
}

// sent inspects an outgoing packet for p. name is memberlist's name for p.
func (e *suppressor) sent(p peer.ID, name string, list [][]byte, now time.Time) {
	var q pingBody
	for _, m := range list {
		switch {
		case len(m) < 2:
		case m[0] == pingMessage:
			if decodeMessage(m, &q) != nil {
				return
			}
		case m[0] == suspectMessage:
			var s stateBody
			if decodeMessage(m, &s) != nil || s.Node == name {
				return // a suspected member must refute for itself
			}
		}
	}
	if q.Node == "" {
		return
	}
	heard, connected := e.activity(p).last(), e.connected(p)
	e.mu.Lock()
	defer e.mu.Unlock()
	if old := e.last[p]; old != nil {
		old.timer.Stop()
	}
	if since, known := e.silent[p]; !known || heard.After(since) {
		e.silent[p] = now
	}
	// Memberlist sends an indirect probe as soon as it is requested. So the next probe is the
	// indirect one, and later ones are this node's own.
	pending := &pendingProbe{seq: q.SeqNo, sent: now, indirect: now.Sub(e.requested[p]) < probeWAN, dialing: !connected}
	delete(e.requested, p)
	pending.timer = time.AfterFunc(suppressAfter, func() { e.overdue(p, pending, time.Now()) })
	e.last[p] = pending
}

// received inspects an incoming packet from p.
func (e *suppressor) received(p peer.ID, list [][]byte, now time.Time) {
	for _, m := range list {
		if len(m) < 2 {
			continue
		}
		switch m[0] {
		case ackMessage:
			var a ackBody
			if decodeMessage(m, &a) == nil {
				e.acked(p, a.SeqNo, now)
			}
		case indirectMessage:
			var q pingBody
			if decodeMessage(m, &q) == nil {
				e.noteIndirect(q.Node, now)
			}
		}
	}
}

// acked measures the round trip, even if the ack came too late for memberlist.
func (e *suppressor) acked(p peer.ID, seq uint32, now time.Time) {
	e.mu.Lock()
	pending := e.last[p]
	mine := pending != nil && pending.seq == seq
	if mine {
		pending.timer.Stop()
		delete(e.last, p)
		delete(e.silent, p)
	}
	e.mu.Unlock()
	if mine && !pending.dialing {
		e.activity(p).addSample(now.Sub(pending.sent))
	}
}

// noteIndirect records a request to probe the named member.
func (e *suppressor) noteIndirect(name string, now time.Time) {
	p, err := peer.Decode(name)
	if err != nil {
		return
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	maps.DeleteFunc(e.requested, func(_ peer.ID, at time.Time) bool { return now.Sub(at) >= probeWAN })
	if len(e.requested) < maxIndirect {
		e.requested[p] = now
	}
}

// shouldSuppress reports whether the missing ack from p proves nothing. If an ack may still arrive,
// again is the time to wait for it.
func (e *suppressor) shouldSuppress(p peer.ID, pending *pendingProbe, now time.Time) (ok bool, again time.Duration) {
	act, connected := e.activity(p), e.connected(p)
	heard := act.last()
	e.mu.Lock()
	defer e.mu.Unlock()
	if now.Sub(pending.sent) > suppressAfter+timerSlack {
		e.late = now
	}
	since := e.silent[p]
	switch {
	case heard.After(pending.sent):
		return true, 0
	case pending.indirect:
		return false, 0 // the requester wants an observation, not a guess
	case heard.IsZero():
		return now.Sub(since) < newPeerGrace, 0
	case connected && now.Sub(e.late) < overloadWindow:
		return now.Sub(heard) < overloadGrace, 0
	}
	again = act.ackTimeout() - now.Sub(since)
	return connected && again > 0, max(0, again)
}

// silentSince returns since when p has not answered this node's probes. It returns the zero time if
// p answered the last probe or has sent anything else.
func (e *suppressor) silentSince(p peer.ID) time.Time {
	heard := e.activity(p).last()
	e.mu.Lock()
	defer e.mu.Unlock()
	if since := e.silent[p]; since.After(heard) {
		return since
	}
	return time.Time{}
}

// overloaded reports whether this node is too slow to judge others, given a timer that was set for
// due and fires at now.
func (e *suppressor) overloaded(due, now time.Time) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	if now.Sub(due) > timerSlack {
		e.late = now
	}
	return now.Sub(e.late) < overloadWindow
}

// overdue acks a late probe if the silence proves nothing.
func (e *suppressor) overdue(p peer.ID, pending *pendingProbe, now time.Time) {
	if now.Sub(pending.sent) > suppressAfter+sleepThreshold {
		e.onWake(now)
	}
	ok, again := e.shouldSuppress(p, pending, now)
	if !ok {
		return
	}
	if b := syntheticAckPacket(pending.seq, e.label); b != nil {
		e.deliver(p, b)
	}
	if again > 0 { // memberlist would return to p only after probing all other members
		time.AfterFunc(again, func() {
			if !e.overloaded(now.Add(again), time.Now()) {
				e.onSilence(p, pending.sent)
			}
		})
	}
}
