package ranks

import (
	"context"
	"errors"
	"testing"
	"time"
)

func TestFailureDuringAnOutageRestartsTheAttempt(t *testing.T) {
	m := newMesh(t, `[ $NODE_RANK != 0 ] || { await up1; await up2; exit 1; }; `+runsForever)
	m.nodes[2].isAway = true
	if r := m.run(nil); !errors.Is(r.err, context.Canceled) || !m.returned || r.end != nil {
		t.Errorf("got %+v, and the task was returned: %v", r, m.returned)
	}
	wantText(t, "the notes", string(m.notes.Bytes()), "rank 2 on node c was out of reach")
}

func TestSleepExplainsOnlyAFailureSoonAfter(t *testing.T) {
	for awake, want := range map[time.Duration]bool{0: true, outageEcho / 2: true, 2 * outageEcho: false} {
		var o outages
		o.peers = &node{}
		now := time.Unix(1000, 0)
		o.check(now)
		woke := now.Add(minSleep)
		for now = woke; now.Sub(woke) < awake; now = now.Add(outageEvery) {
			o.check(now)
		}
		o.noteFailure(now)
		if got := o.explainFailure(); got != want {
			t.Errorf("a failure %v after the sleep is explained: %t, want %t", awake, got, want)
		}
	}
}
