package swim

import "time"

// Timing of the prober on a LAN. A member that hangs while it is watched is declared dead after
// about quietTime + minAckTimeout + refuteTime. The last two grow with the measured round trip and
// with this node's own lag.
const (
	// quietTime is how long a watched member may send nothing before it is pinged. It exceeds
	// protocol.PingEvery, so that a member that sends heartbeats needs no pings.
	quietTime = 300 * time.Millisecond
	// expectTime is how long a member is watched after something became due from it.
	expectTime = 2 * quietTime
	// minAckTimeout is the least time that a member has to answer a ping.
	minAckTimeout = 150 * time.Millisecond
	// refuteTime, times log10 of the member count, is how long a suspect has to refute. It has
	// unconfirmedFactor times as long while no other member suspects it.
	refuteTime        = 600 * time.Millisecond
	unconfirmedFactor = 3
	// brokenAfter is how long a member that answers others may be silent on a connection.
	brokenAfter = 5 * time.Second
)

// step is what the prober must do next about a member.
type step int

const (
	stepWait       step = iota
	stepForget          // nothing is expected from the member any more
	stepPing            // it has been quiet
	stepAccuse          // it has not answered
	stepDeclare         // it has not refuted
	stepDisconnect      // it has refuted through others, so the connection is at fault
)

// timeouts are the waits that apply to one member at one moment.
type timeouts struct {
	quiet       time.Duration // before a ping
	ack         time.Duration // from the ping to the suspicion
	confirmed   time.Duration // from the suspicion to the verdict, if another member shares it
	unconfirmed time.Duration // the same otherwise
	broken      time.Duration // from the ping to closing the connection
}

// evidence is what this node knows of a member at one moment.
type evidence struct {
	heard       time.Time // when bytes last arrived; zero if never
	reads       uint64    // grows whenever bytes arrive
	connected   bool
	incarnation uint32
}

// watch is the prober's state for one member. It does no I/O and reads no clock.
//
// Any byte from the member ends a silence, whichever stage it has reached. A silence passes through
// its stages in order, so no member is accused without a ping, or declared dead without an accusation.
type watch struct {
	began   time.Time // quiet before this time does not count
	holds   int       // callers that are waiting for the member
	until   time.Time // without holds, pings that fall due later are not sent
	samples int       // further pings to send for the sake of their round trips
	pinged  time.Time // when the last ping was sent
	silence silence
}

// silence is a ping that nothing has followed. The zero value means that no answer is owed.
type silence struct {
	asked       time.Time
	reads       uint64    // the member's count when it was asked
	accused     time.Time // zero until then
	incarnation uint32    // that was accused
	confirmed   bool      // another member suspects it too
	declared    bool
}

// sentPing records a ping from any part of this node.
func (w *watch) sentPing(now time.Time, reads uint64) {
	w.pinged = now
	if !w.silent(reads) {
		w.silence = silence{asked: now, reads: reads}
	}
}

// silent reports whether the member owes an answer, given its current count of reads.
func (w *watch) silent(reads uint64) bool {
	return !w.silence.asked.IsZero() && w.silence.reads == reads
}

// next advances the watch, and returns what to do.
func (w *watch) next(now time.Time, e evidence, t timeouts) step {
	if w.silent(e.reads) {
		return w.silence.next(now, e, t)
	}
	w.silence = silence{}
	due := later(w.began, e.heard).Add(t.quiet)
	needed := w.holds > 0 || !due.After(w.until)
	sampleDue := w.samples > 0 && now.Sub(w.pinged) >= t.quiet
	switch {
	case sampleDue || needed && !now.Before(due):
		w.samples = max(0, w.samples-1)
		return stepPing
	case needed || w.samples > 0:
		return stepWait
	}
	return stepForget
}

func (s *silence) next(now time.Time, e evidence, t timeouts) step {
	switch {
	case e.heard.IsZero():
		return stepForget // a joining node would otherwise accuse everyone that it has not met yet
	case s.accused.IsZero():
		return s.accuseAfter(s.asked.Add(t.ack), now, e)
	case !s.declared:
		return s.declareIfDue(now, t)
	case !e.connected:
		return stepForget
	case now.Sub(s.asked) >= t.broken:
		return stepDisconnect
	case e.incarnation > s.incarnation: // it may have refuted an earlier suspicion just before it hung
		return s.accuseAfter(now, now, e)
	}
	return stepWait
}

func (s *silence) accuseAfter(due, now time.Time, e evidence) step {
	if now.Before(due) {
		return stepWait
	}
	s.accused = now
	s.incarnation = e.incarnation
	s.declared = false
	return stepAccuse
}

func (s *silence) declareIfDue(now time.Time, t timeouts) step {
	wait := t.unconfirmed
	if s.confirmed {
		wait = t.confirmed
	}
	if now.Sub(s.accused) < wait {
		return stepWait
	}
	s.declared = true
	return stepDeclare
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}
