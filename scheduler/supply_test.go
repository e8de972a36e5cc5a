package scheduler

import (
	"testing"
	"time"

	"github.com/meshnode/meshnode/protocol"
)

func TestSupply(t *testing.T) {
	now := time.Unix(1000, 0)
	s := newSupply(now)
	fetching := &protocol.Claim{Running: 1, Fetching: true}
	want := func(when string, waits bool, relays int) {
		t.Helper()
		if s.waits(now) != waits || len(s.firstRelays()) != relays {
			t.Errorf("%s: waits %t, with the relays %v", when, s.waits(now), s.firstRelays())
		}
	}

	want("at the start", true, 0)
	now = now.Add(startWait)
	want("queued", false, 0)
	s.pinged(now, "a", fetching)
	want("fetching", true, 0)
	now = now.Add(fetcherTimeout)
	want("silent", false, 0)

	s.pinged(now, "a", &protocol.Claim{Running: 1})
	s.pinged(now, "a", fetching)
	want("at the worker's next task", false, 1)
	s.pinged(now, "b", fetching)
	want("with a second worker", true, 1)
	now = now.Add(stragglerWait)
	s.pinged(now, "b", fetching)
	want("with a straggler", false, 1)
}
