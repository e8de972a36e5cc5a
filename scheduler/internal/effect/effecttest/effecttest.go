// Package effecttest helps tests to drive a machine and to read its effects. It has no state.
package effecttest

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/effect"
)

// Peers returns n IDs.
func Peers(n int) []peer.ID {
	var out []peer.ID
	for i := range n {
		out = append(out, peer.ID(fmt.Sprintf("\x00\x02%02d", i)))
	}
	return out
}

// HeldReply builds the reply to a request about one root.
func HeldReply(a effect.Ask, boot uint64, held bool) effect.Reply {
	return effect.Reply{Ask: a, Boot: boot, Held: []bool{held}}
}

// Sent returns the only message of type M among the effects.
func Sent[M protocol.Message](t *testing.T, effects []effect.Effect) M {
	t.Helper()
	var found []M
	for _, e := range effects {
		if s, ok := e.(effect.Send); ok {
			if m, ok := s.Message.(M); ok {
				found = append(found, m)
			}
		}
	}
	if len(found) != 1 {
		t.Fatalf("%d messages of type %T among %v", len(found), *new(M), effects)
	}
	return found[0]
}

// Starts returns the Start effects.
// Starts returns the Start effects.
func Starts(effects []effect.Effect) []effect.Start {
	var out []effect.Start
	for _, e := range effects {
		if s, ok := e.(effect.Start); ok {
			out = append(out, s)
		}
	}
	return out
}

// Machine sends requests until it has ended.
type Machine interface {
	Tick(now time.Time) []effect.Effect
	Answered(now time.Time, r effect.Reply) []effect.Effect
	Ended() bool
}

// Play runs a machine to completion in virtual time, and returns how long that took. A reply with a delay of
// zero is never delivered.
func Play(m Machine, start time.Time, answer func(a effect.Ask, now time.Time) (effect.Reply, time.Duration)) time.Duration {
	type due struct {
		at time.Time
		r  effect.Reply
	}
	var open []due
	now := start
	perform := func(effects []effect.Effect) {
		for _, e := range effects {
			if r, after := answer(e.(effect.Ask), now); after > 0 {
				open = append(open, due{now.Add(after), r})
			}
		}
	}
	for perform(m.Tick(now)); !m.Ended() && now.Sub(start) < time.Minute; now = now.Add(time.Millisecond) {
		for len(open) > 0 {
			at := slices.IndexFunc(open, func(d due) bool { return !d.at.After(now) })
			if at < 0 {
				break
			}
			r := open[at].r
			open = slices.Delete(open, at, at+1)
			perform(m.Answered(now, r))
		}
		perform(m.Tick(now))
	}
	return now.Sub(start)
}
