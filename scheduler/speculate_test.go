package scheduler

import (
	"testing"
	"time"

	"github.com/meshnode/meshnode/protocol"
)

// TestBackupRuns checks which long tasks are offered to a second node while their worker keeps
// sending heartbeats, and that every task is offered again once the heartbeats stop.
func TestBackupRuns(t *testing.T) {
	for _, c := range []struct {
		name                string
		finished            int // short tasks that ended before the long one
		commands, speculate bool
		ruledOut, want      bool
	}{
		{name: "program with nothing to compare with"},
		{name: "program slower than the others", finished: 5, want: true},
		{name: "backups ruled out", finished: 5, ruledOut: true},
		{name: "only command", commands: true},
		{name: "command slower than the others", finished: 30, commands: true},
		{name: "backups requested", finished: 5, commands: true, speculate: true, want: true},
		{name: "backups requested with nothing to compare with", commands: true, speculate: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			m := simManifest(c.finished+1, 0, false)
			m.Stages[0].Steps[0].Errands, m.Policy.Speculate = c.commands, c.speculate
			m.Policy.NoBackups = c.ruledOut
			s, now := aloneCoordinator(3, m)
			s.Begin(now)
			for i := range c.finished {
				receive(s, now, protocol.Key{Index: i}, "fast", 100*time.Millisecond)
			}
			clear(s.offers.open)
			long := []protocol.Key{{Index: c.finished}}
			for end := now.Add(2 * time.Hour); now.Before(end) && len(s.offers.open) == 0; now = now.Add(protocol.PingEvery) {
				s.Pinged(now, s.cluster.live[0].ID, 1, long, 1)
				s.Tick(now)
			}
			if got := len(s.offers.open) > 0; got != c.want {
				t.Fatalf("backup offered: %v, want %v", got, c.want)
			}
			if s.Tick(now.Add(protocol.ClaimTTL)); !c.want && len(s.offers.open) == 0 {
				t.Error("the task of a silent worker was not offered again")
			}
		})
	}
}
