package relay

import (
	"fmt"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

// TestSearchAsksEveryoneAndThenRarely dials a dead target every second for a day.
func TestSearchAsksEveryoneAndThenRarely(t *testing.T) {
	began := time.Now()
	var members []candidate
	for i := range 3 * maxAsked {
		members = append(members, candidate{id: peer.ID(fmt.Sprint(i)), since: began.Add(-time.Hour), direct: true})
	}
	members[len(members)-1].carrier = true
	s, counts := newSearch(), map[peer.ID]int{}
	now := began
	for dial := 0; now.Sub(began) < 24*time.Hour; dial++ {
		due := s.next(members, now)
		if dial == 0 && !due[0].carrier {
			t.Error("the relay in use is not asked first")
		}
		for _, c := range due {
			counts[c.id]++
		}
		if dial == 2 && len(counts) != len(members) {
			t.Errorf("three dials asked %d of %d members", len(counts), len(members))
		}
		now = now.Add(time.Second)
	}
	if n := counts["0"]; n > 170 {
		t.Errorf("a member was asked %d times", n)
	}
	s.next(members[:1], now)
	members[0].since = now.Add(time.Millisecond)
	if len(s.next(members[:1], now.Add(time.Second))) != 1 {
		t.Error("a member that has reconnected is not asked at once")
	}
}

func TestDetoursWait(t *testing.T) {
	s, now := newSearch(), time.Now()
	detour := offer{relay: "a", connected: true, detour: 1}
	for _, step := range []struct {
		after time.Duration
		offer offer
		want  bool
	}{
		{0, offer{relay: "b", connected: true}, true},
		{0, detour, false},
		{detourDelay, detour, true},
		{detourDelay, offer{relay: "c", connected: true, detour: maxDetour + 1}, false},
		{detourDelay, offer{relay: "a"}, false},
		{detourDelay, detour, false},
	} {
		if got := s.accept(step.offer, now.Add(step.after)); got != step.want {
			t.Errorf("%+v after %s: accepted %v", step.offer, step.after, got)
		}
	}
}
