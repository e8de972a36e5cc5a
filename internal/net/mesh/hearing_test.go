package mesh

import (
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

// TestAccusedAnswers holds that a member which is accused answers whoever asks it, and
// refutes the accusation before all.
func TestAccusedAnswers(t *testing.T) {
	t.Parallel()
	a, b := pair(t)
	h := a.hearings.Load()
	var known uint32
	await(t, "in which incarnation it is", func() bool {
		known = a.view.incarnation(b.ID())
		return known > 0
	})
	asked := time.Now()
	h.ask(b.ID(), standing{Incarnation: known, Node: b.ID().String(), From: a.ID().String()}, asked)
	await(t, "an answer", func() bool { return h.unanswered(b.ID()).IsZero() && h.pulse(b.ID()).last().After(asked) })
	await(t, "that it refutes", func() bool { return a.view.incarnation(b.ID()) > known })
}

// TestHearings holds who joins in an accusation: who has asked the accused in vain, and is
// not slow itself.
func TestHearings(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ unmet, answers, slow, want bool }{
		"it is silent":            {want: true},
		"it answers":              {answers: true},
		"this node is slow":       {slow: true},
		"it has never been heard": {unmet: true},
	} {
		p, beats, told := somebody(t), &pulse{}, make(chan []byte, 1)
		if !c.unmet {
			beats.beat(time.Now().Add(-time.Second))
		}
		h := &hearings{
			self: somebody(t).String(), label: "here",
			pulse:   func(peer.ID) *pulse { return beats },
			members: func() int { return witnesses },
			slow:    func(time.Time, time.Time) bool { return c.slow },
			silent:  func(peer.ID) time.Time { return time.Time{} },
			send: func(peer.ID, []byte) {
				if c.answers {
					beats.beat(time.Now().Add(time.Millisecond))
				}
			},
			tell: func(b []byte) { told <- b },
		}
		said := messages(swimPacket(t, "here", standing{Incarnation: 4, Node: p.String(), From: somebody(t).String()}))
		h.shown(said, time.Now())
		h.shown(said, time.Now()) // gossip repeats itself
		longest := 4 * hearingFor
		if c.want {
			longest = patience
		}
		var got []byte
		select {
		case got = <-told:
		case <-time.After(longest):
		}
		if (got != nil) != c.want {
			t.Errorf("%s: accused %v, want %v", name, got != nil, c.want)
		}
		if got == nil {
			continue
		}
		var s standing
		if list := messages(got); len(list) != 1 || decodeSwim(list[0], &s) != nil || s != (standing{4, p.String(), h.self}) {
			t.Errorf("%s: said %q", name, got)
		}
	}
}

// TestOneLongRoundTrip holds that one answer which was held up, since a side was stopped
// meanwhile, does not make its sender a far member, and that several do.
func TestOneLongRoundTrip(t *testing.T) {
	p := &pulse{}
	for range 20 {
		p.measured(time.Millisecond)
	}
	p.measured(time.Minute)
	if got := p.longest(); got > 100*time.Millisecond {
		t.Errorf("after one long answer %s", got)
	}
	for range 20 {
		p.measured(time.Second)
	}
	if got := p.smoothed(); got < 900*time.Millisecond {
		t.Errorf("after many answers of a second %s", got)
	}
}

// TestWhoWasAwayIsNoWitness holds that nobody is shown as suspect on the word of a member
// that was away until a moment ago.
func TestWhoWasAwayIsNoWitness(t *testing.T) {
	now := time.Now()
	_, self := newKey(t)
	_, p := newKey(t)
	v := newView(self, func(peer.ID) bool { return true })
	v.becomeUp(self, meta{Boot: 1}, now.Add(-time.Minute))
	v.becomeUp(p, meta{Boot: 7}, now.Add(-time.Minute))
	if v.justBack(p.String(), now) || v.justBack(self.String(), now) {
		t.Error("one that was there all the time counts as just back")
	}
	v.becomeDown(p, now.Add(-time.Second))
	v.becomeUp(p, meta{Boot: 7}, now)
	v.woke(now)
	for _, id := range []peer.ID{p, self} {
		if !v.justBack(id.String(), now) || v.justBack(id.String(), now.Add(backFor)) {
			t.Errorf("%s is just back %v, and later %v", id, v.justBack(id.String(), now), v.justBack(id.String(), now.Add(backFor)))
		}
	}
}
