package engine

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/meshnode/meshnode/protocol"
)

func TestJobListIsLeftOutOnlyWhileThePeerHasIt(t *testing.T) {
	var a, b jobLists
	now := time.Unix(1e9, 0)
	jobs := []protocol.CID{"x", "y"}
	heard, version := map[protocol.CID]*time.Time{}, uint64(0)
	send := func(when string, wantSent, wantKnown bool) {
		t.Helper()
		now = now.Add(protocol.PingEvery)
		p := &protocol.Ping{Jobs: slices.Clone(jobs)}
		a.shorten(now, "b", p)
		listed, at := b.receive(now, "a", p, version)
		for _, job := range listed {
			heard[job] = at
		}

		var current []protocol.CID
		for _, job := range slices.Sorted(maps.Keys(heard)) {
			if heard[job].Equal(now) {
				current = append(current, job)
			}
		}
		if len(p.Jobs) > 0 != wantSent || slices.Equal(current, jobs) != wantKnown {
			t.Fatalf("%s: %d jobs were sent, and the peer has just heard of %q", when, len(p.Jobs), current)
		}
	}
	answer := func() {
		p := &protocol.Ping{}
		b.shorten(now, "a", p)
		a.receive(now, "b", p, 0)
	}

	send("at first", true, true)
	a.receive(now, "b", &protocol.Ping{}, 0)
	send("to an earlier release", true, true)
	answer()
	send("after a confirmation", false, true)

	clear(heard)
	version++
	send("after the peer has loaded the jobs", false, true)

	jobs = []protocol.CID{"x", "z"}
	send("after a change", true, true)
	answer()
	b = jobLists{}
	send("just after the peer's restart", false, false)
	send("before the confirmation expires", false, false)
	send("to a silent peer", true, true)

	answer()
	jobs = nil
	send("without jobs", false, true)
}
