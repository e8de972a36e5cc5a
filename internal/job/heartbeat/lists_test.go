package heartbeat

import (
	"slices"
	"testing"
	"time"

	"github.com/meshnode/meshnode/protocol"
)

func TestJobListIsLeftOutOnlyWhileThePeerHasIt(t *testing.T) {
	var a, b JobLists
	now := time.Unix(1e9, 0)
	jobs := []protocol.CID{"x", "y"}
	send := func(when string, wantSent, wantKnown bool) {
		t.Helper()
		now = now.Add(protocol.PingEvery)
		p := &protocol.Ping{Jobs: slices.Clone(jobs)}
		a.Shorten(now, "b", p)
		if got := b.Jobs(now, "a", p); len(p.Jobs) > 0 != wantSent || slices.Equal(got, jobs) != wantKnown {
			t.Fatalf("%s: %d jobs were sent, and the peer knows of %d", when, len(p.Jobs), len(got))
		}
	}
	answer := func() {
		p := &protocol.Ping{}
		b.Shorten(now, "a", p)
		a.Jobs(now, "b", p)
	}

	send("at first", true, true)
	a.Jobs(now, "b", &protocol.Ping{})
	send("to an earlier release", true, true)
	answer()
	send("after a confirmation", false, true)

	jobs = append(jobs, "z")
	send("after a change", true, true)
	answer()
	b = JobLists{}
	send("just after the peer's restart", false, false)
	send("before the confirmation expires", false, false)
	send("to a silent peer", true, true)

	answer()
	jobs = nil
	send("without jobs", false, true)
}
