package overview

import (
	"testing"
	"time"

	"github.com/meshnode/meshnode/protocol"
)

func TestWithTimesIn(t *testing.T) {
	const others = `; not at 2026-13-02T23:04:05Z, run-2026-01-02T23:04:05Z or "backup at 2026-01-02T23:04:05Z"`
	got := WithTimesIn("it waits until 2026-01-02T23:04:05Z"+others, time.FixedZone("", 2*60*60))
	if want := "it waits until 2026-01-03 01:04:05" + others; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestCommandKeepsAValidJobID(t *testing.T) {
	id := protocol.NewCID(protocol.CodecDagCBOR, []byte("job")).String()
	end := id[len(id)-8:]
	got := WithoutJobIDs("job " + id + ": use meshnode job takeover " + id + ", or wait")
	if want := "job ..." + end + ": use meshnode job takeover " + end + ", or wait"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestSplitWaiting(t *testing.T) {
	for _, c := range []struct {
		cause                   protocol.Cause
		waiting, reason, remedy string
	}{
		{protocol.CauseAway, "away; it waits; use meshnode job takeover", "away; it waits", "use meshnode job takeover"},
		{protocol.CauseAway, "woken; it waits until noon", "woken; it waits until noon", ""},
		{protocol.CauseNoNode, "paused; use meshnode resume", "paused; use meshnode resume", ""},
	} {
		if reason, remedy := SplitWaiting(c.cause, c.waiting); reason != c.reason || remedy != c.remedy {
			t.Errorf("%q: got %q and %q", c.waiting, reason, remedy)
		}
	}
}
