package swim

import (
	"context"
	"math"
	"math/rand/v2"
	"net"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/net/mesh/view"
)

const (
	// watchInterval is how often the watches advance. Without any, the prober only measures its lag,
	// every lagInterval.
	watchInterval = quietTime / 6
	lagInterval   = time.Second
	// confirmers is the average number of members that ping a suspect when they hear of it. A live
	// member then refutes at once, and a dead one is confirmed quickly.
	confirmers = 6
	// minConfirmers is the smallest region in which a suspicion can be confirmed.
	minConfirmers = 3
	// rttSamples is how many pings measure a new path.
	rttSamples = 6
	// sweepGap is the least time between two sweeps.
	sweepGap = 10 * time.Second
	// ownSeqBit is set in the sequence numbers of the prober's pings. Memberlist counts from 1.
	ownSeqBit = 1 << 31
)

// prober pings the members from which something is expected, and tells memberlist when it suspects
// one or finds it dead. Memberlist ignores a verdict that the member has refuted in the meantime. A
// prober is safe for concurrent use, and never holds its lock while it calls memberlist.
type prober struct {
	self, label string        // memberlist's names for this node and its region
	scale       time.Duration // of all times; see Config.Calm
	view        *view.View
	activity    *Activities
	wake        chan struct{} // signaled when the first watch begins

	// These are set before run is called and before any packet is observed.
	net    network.Network
	send   func(p peer.ID, packet []byte)
	inject func(packet []byte) // passes a packet to this node's own memberlist

	suspicions dedupSet // of others, each of which arrives several times

	mu      sync.Mutex
	watches map[peer.ID]*watch
	lag     lagMeter
	swept   time.Time
}

// watchOf returns the watch of p, and creates it if necessary. The caller holds r.mu.
func (r *prober) watchOf(p peer.ID, now time.Time) *watch {
	w := r.watches[p]
	if w != nil {
		return w
	}
	if len(r.watches) == 0 {
		lifetime.Signal(r.wake)
	}
	w = &watch{began: now}
	r.watches[p] = w
	return w
}

// expect watches p for a moment.
func (r *prober) expect(p peer.ID, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.watchOf(p, now).until = now.Add(r.scale * expectTime)
}

// hold watches p until release is called. If p has sent nothing by then, it is still pinged.
func (r *prober) hold(p peer.ID, now time.Time) (release func()) {
	act := r.activity.of(p)
	reads := act.reads.Load()
	r.mu.Lock()
	defer r.mu.Unlock()
	w := r.watchOf(p, now)
	w.holds++
	return sync.OnceFunc(func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		w.holds--
		if act.reads.Load() == reads {
			w.until = time.Now().Add(r.scale * expectTime)
		}
	})
}

// sample pings p at least n more times, beginning at once.
func (r *prober) sample(p peer.ID, n int, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	w := r.watchOf(p, now)
	w.samples = max(w.samples, n)
}

// measures reports whether round trips are measured. Between nodes that share a process, they would
// show only its load.
func (r *prober) measures() bool { return r.scale == 1 }

// run advances the watches until ctx is done.
func (r *prober) run(ctx context.Context) {
	var closing sync.WaitGroup
	defer closing.Wait()
	for wait := time.Duration(0); ; {
		due := time.Now().Add(wait)
		if !lifetime.Rest(ctx, wait, r.wake) {
			return
		}
		now := time.Now()
		if now.Sub(due) > sleepThreshold {
			r.view.RecordWake(now)
		}
		actions, watching := r.advance(now, now.Sub(due))
		for _, a := range actions {
			if a.step == stepDisconnect {
				closing.Go(func() { _ = r.net.ClosePeer(a.peer) })
			} else {
				r.perform(a)
			}
		}
		wait = r.scale * lagInterval
		if watching {
			wait = r.scale * watchInterval
		}
	}
}

// action is a step for one incarnation of a member.
type action struct {
	step        step
	peer        peer.ID
	incarnation uint32
}

// advance returns the steps that are due, and whether any member is still watched.
func (r *prober) advance(now time.Time, lag time.Duration) (actions []action, watching bool) {
	members := r.view.NumUp()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.lag.add(lag, now)
	for p, w := range r.watches {
		switch next := r.next(p, w, members, now); next {
		case stepWait:
		case stepForget:
			r.forget(p, w, now)
		case stepDisconnect:
			actions = append(actions, action{step: next, peer: p})
			r.forget(p, w, now)
		default:
			actions = append(actions, action{next, p, w.silence.incarnation})
			if next == stepDeclare && r.net.Connectedness(p) == network.Connected {
				r.sweep(now)
			}
		}
	}
	return actions, len(r.watches) > 0
}

// sweep pings every connected member. When one falls silent, the network may have cut off many, and the
// slow probes would take minutes to find them all. The caller holds r.mu.
func (r *prober) sweep(now time.Time) {
	if now.Sub(r.swept) < r.scale*sweepGap {
		return
	}
	r.swept = now
	for _, p := range r.net.Peers() {
		r.watchOf(p, now).until = now.Add(r.scale * expectTime)
	}
}

// next returns the next step for one member. The caller holds r.mu.
func (r *prober) next(p peer.ID, w *watch, members int, now time.Time) step {
	if state, _ := r.view.State(p); state != view.StateAlive && state != view.StateSuspect {
		return stepForget
	}
	act := r.activity.of(p)
	e := evidence{
		heard: act.last(), reads: act.reads.Load(), incarnation: r.view.Incarnation(p),
		connected: r.net.Connectedness(p) == network.Connected,
	}
	if !e.connected && w.silence.accused.IsZero() && act.accusedAt == e.reads {
		// It has refuted this silence through others. Memberlist's indirect probes judge it from now on.
		return stepForget
	}
	next := w.next(now, e, r.timeouts(act, members))
	if next == stepAccuse {
		act.accusedAt = e.reads
	}
	return next
}

// forget ends the watch of p, or restarts it if callers still hold it. The caller holds r.mu.
func (r *prober) forget(p peer.ID, w *watch, now time.Time) {
	if w.holds == 0 {
		delete(r.watches, p)
		return
	}
	*w = watch{began: now, holds: w.holds}
}

// timeouts returns the waits for a member in a region of the given size. The caller holds r.mu.
func (r *prober) timeouts(act *activity, members int) timeouts {
	ack := max(r.scale*minAckTimeout, act.ackTimeout())
	spread := max(1, math.Log10(float64(max(1, members))))
	refute := time.Duration(spread * float64(r.scale*refuteTime))
	extra := act.ackTimeout() + r.lag.slack()
	t := timeouts{
		quiet: r.scale * quietTime, ack: ack + r.lag.slack(), broken: r.scale*brokenAfter + 2*extra,
		confirmed: refute + extra, unconfirmed: unconfirmedFactor*refute + extra,
	}
	if members < minConfirmers {
		t.unconfirmed = t.confirmed
	}
	return t
}

func (r *prober) perform(a action) {
	verdict := stateBody{Incarnation: a.incarnation, Node: a.peer.String(), From: r.self}
	switch a.step {
	case stepPing:
		r.send(a.peer, buildPacket(r.label, r.ping(verdict.Node)))
	case stepAccuse:
		r.inject(buildPacket(r.label, message{suspectMessage, verdict}))
		r.confront(a.peer, verdict)
	case stepDeclare:
		r.inject(buildPacket(r.label, message{deadMessage, verdict}))
	}
}

func (r *prober) ping(name string) message {
	return message{pingMessage, fullPingBody{ownSeqBit | rand.Uint32(), name, net.ParseIP(dummyIP), dummyPort, r.self}}
}

// confront pings p together with a suspicion, of which it would otherwise hear only by chance.
func (r *prober) confront(p peer.ID, suspicion stateBody) {
	r.send(p, buildPacket(r.label, r.ping(suspicion.Node), message{suspectMessage, suspicion}))
}

// sent observes a packet for p. A ping from memberlist begins a watch like one of the prober's own.
func (r *prober) sent(p peer.ID, list [][]byte, now time.Time) {
	for _, m := range list {
		var ping pingBody
		if !decodeAs(pingMessage, m, &ping) {
			continue
		}
		act := r.activity.of(p)
		if r.measures() && r.net.Connectedness(p) == network.Connected { // a dial is no part of a round trip
			act.sentPing(ping.SeqNo, now)
		}
		r.mu.Lock()
		r.watchOf(p, now).sentPing(now, act.reads.Load())
		r.mu.Unlock()
	}
}

// received observes a packet from p.
func (r *prober) received(p peer.ID, list [][]byte, now time.Time) {
	for _, m := range list {
		var ack ackBody
		var suspicion stateBody
		switch {
		case decodeAs(ackMessage, m, &ack):
			if settled := r.activity.of(p).acked(ack.SeqNo, now); !settled {
				r.sample(p, 1, now)
			}
		case decodeAs(suspectMessage, m, &suspicion) && r.suspicions.add(m):
			r.heardSuspicion(suspicion)
		}
	}
}

// heardSuspicion handles another member's suspicion. A few of the members that hear it ping the suspect.
func (r *prober) heardSuspicion(s stateBody) {
	p, err := peer.Decode(s.Node)
	if err != nil || s.Node == r.self || s.From == r.self {
		return
	}
	if s.Incarnation < r.view.Incarnation(p) {
		return // it has been refuted
	}
	if asked := r.confirm(p); asked || r.view.Gone(p) {
		return
	}
	if rand.N(max(1, r.view.NumUp())) < confirmers {
		r.confront(p, s)
		r.confirm(p)
	}
}

// confirm notes that another member suspects p, and reports whether p owes this node an answer.
func (r *prober) confirm(p peer.ID) bool {
	reads := r.activity.of(p).reads.Load()
	r.mu.Lock()
	defer r.mu.Unlock()
	w := r.watches[p]
	if w == nil || !w.silent(reads) {
		return false
	}
	w.silence.confirmed = true
	return true
}

// lastChance returns how long to wait for p, which has been declared dead. It pings p first unless a
// ping is already unanswered, because a node that returns from a partition spreads outdated verdicts.
//
// The deadline must not move while p is silent. A watch keeps it, but not for a member that has never sent
// anything, so such a member gets no time.
func (r *prober) lastChance(p peer.ID, now time.Time) time.Time {
	act, members := r.activity.of(p), r.view.NumUp()
	if act.last().IsZero() {
		return now
	}
	reads := act.reads.Load()
	r.mu.Lock()
	w := r.watchOf(p, now)
	owed := w.silent(reads)
	if !owed {
		w.sentPing(now, reads)
	}
	deadline := w.silence.asked.Add(r.timeouts(act, members).ack)
	if !now.Before(deadline) { // gossip may have missed the others that were cut off with p
		r.sweep(now)
	}
	r.mu.Unlock()
	if !owed {
		suspicion := stateBody{Incarnation: r.view.Incarnation(p), Node: p.String(), From: r.self}
		go r.confront(p, suspicion) // the caller may hold memberlist's locks
	}
	return deadline
}
