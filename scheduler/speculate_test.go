package scheduler

import (
	"slices"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/effect/effecttest"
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

// TestCoordinatorFollowsTheft checks that a coordinator moves the claim to the thief, and ignores
// the victim's last heartbeats.
func TestCoordinatorFollowsTheft(t *testing.T) {
	s, now := aloneCoordinator(3, simManifest(1, 0, false))
	s.Begin(now)
	k := protocol.Key{}
	s.Pinged(now, "victim", 1, []protocol.Key{k}, 0)
	s.Stolen(now, "thief", &protocol.Stolen{From: "victim", Tasks: []protocol.Key{k, {Stage: 60}}})
	s.Pinged(now, "victim", 1, []protocol.Key{k}, 0)
	if c := s.claims.primary.of[k]; c.by != "thief" || len(s.claims.backup.of) > 0 {
		t.Fatalf("claimed by %q, and beside it %v", c.by, s.claims.backup)
	}
	s.Stolen(now, "liar", &protocol.Stolen{From: "somebody", Tasks: []protocol.Key{k}})
	if c := s.claims.primary.of[k]; c.by != "thief" {
		t.Fatalf("claimed by %q, which did not steal it from its holder", c.by)
	}
	s.Pinged(now.Add(awardGrace+1), "thief", 1, nil, 0)
	if _, held := s.claims.primary.of[k]; held {
		t.Fatal("a thief that dropped its stolen tasks keeps the claim")
	}
}

// TestSlowTaskRunsTwice checks that a straggler is offered to another node, and that the slower of
// the two runs is stopped.
func TestSlowTaskRunsTwice(t *testing.T) {
	s, now := aloneCoordinator(3, simManifest(30, 0, false))
	s.Begin(now)
	slow := protocol.Key{Index: 29}
	for i := range 29 {
		receive(s, now, protocol.Key{Index: i}, "fast", 100*time.Millisecond)
	}
	s.offers.open = map[uint64]*offer{}
	slower := s.cluster.live[0].ID
	for at := now.Add(3 * time.Second); now.Before(at) && len(s.offers.open) == 0; now = now.Add(protocol.PingEvery) {
		s.Pinged(now, slower, 1, []protocol.Key{slow}, 1)
		s.Tick(now)
	}
	var o *offer
	for _, open := range s.offers.open {
		o = open
	}
	if o == nil || o.backupFor != slower || len(o.keys) != 1 || o.keys[0] != slow {
		t.Fatalf("offers %+v", s.offers.open)
	}
	if o.asked[0] == slower {
		t.Fatal("the slow node itself was asked")
	}
	second := o.asked[0]
	for id := range s.offers.open {
		for _, who := range o.asked {
			s.Bid(now, who, &protocol.Bid{Job: s.plan.Job, Reservation: id, Tasks: 1, Start: map[peer.ID]time.Duration{second: 0}[who]})
		}
	}
	if s.claims.backup.of[slow].by == "" || s.claims.primary.of[slow].by != slower {
		t.Fatalf("claims %+v and %+v", s.claims.primary, s.claims.backup)
	}
	if len(s.speculator.stragglers(now)) > 0 {
		t.Fatal("a third run is due")
	}
	release := effecttest.Sent[*protocol.Release](t, receive(s, now, slow, s.claims.backup.of[slow].by, 100*time.Millisecond))
	if release.Tasks[0] != slow {
		t.Fatalf("released %v", release.Tasks)
	}
}

// TestRunThatLostFreesItsSlot checks that a stopped run takes a slot only while its node still lists it.
func TestRunThatLostFreesItsSlot(t *testing.T) {
	for _, backupLoses := range []bool{true, false} {
		s, now := aloneCoordinator(3, simManifest(2, 0, false))
		s.Begin(now)
		k := protocol.Key{}
		winner, loser := s.cluster.live[0].ID, s.cluster.live[1].ID
		s.claims.awarded(now, k, claim{by: winner}, !backupLoses)
		s.claims.awarded(now, k, claim{by: loser}, backupLoses)
		wantHeld := func(when string, want int) {
			t.Helper()
			if got := s.claims.on(loser); got != want {
				t.Errorf("%s, the loser (backup: %v) holds %d tasks, want %d", when, backupLoses, got, want)
			}
		}

		receive(s, now, k, winner, time.Millisecond)
		wantHeld("after the receipt", 0)
		if !slices.Contains(s.Involved(), loser) {
			t.Error("the loser would not learn of the job's end")
		}
		s.Pinged(now, loser, 1, []protocol.Key{k}, 1)
		wantHeld("while it is slow to stop", 1)
		s.Pinged(now.Add(protocol.PingEvery), loser, 1, nil, 0)
		wantHeld("once it has stopped", 0)
	}
}

func receive(s *Steward, now time.Time, k protocol.Key, by peer.ID, took time.Duration) []Effect {
	digest, _ := s.plan.InputsDigest(k)
	r := &protocol.Receipt{Job: s.plan.Job, Task: k, Inputs: digest, Result: protocol.NewCID(protocol.CodecRaw, []byte(k.String())), Worker: by, Took: took}
	s.plan.AddReceipt(protocol.SignedReceipt{Body: protocol.Encode(r)}, r)
	return s.Received(now, r)
}

// TestEquallySlowTasksGetNoBackup runs the same stages on machines of very different speeds.
func TestEquallySlowTasksGetNoBackup(t *testing.T) {
	for _, c := range []struct {
		name     string
		finished []float64 // run times, of a stage of eight tasks
		size     int64     // of the last task, which still runs; the others have 1
		elapsed  float64
		want     bool
	}{
		{"like the slowest", []float64{2, 2, 2, 2, 3, 4, 4}, 1, 5, false},
		{"far slower", []float64{2, 2, 2, 2, 3, 4, 4}, 1, 7, true},
		{"behind one straggler", []float64{2, 2, 2, 2, 2, 2, 90}, 1, 7, true},
		{"only the fastest has finished", []float64{2}, 1, 5, false},
		{"most are stuck", []float64{2}, 1, 7, true},
		{"larger", []float64{2, 2, 2, 2, 2, 2, 2}, 4, 11, false},
		{"slow for its size", []float64{2, 2, 2, 2, 2, 2, 2}, 4, 13, true},
	} {
		for _, unit := range []float64{float64(time.Second), float64(time.Hour)} {
			s, now := aloneCoordinator(3, simManifest(8, 0, false))
			splits := slices.Repeat([]Split{{Bytes: 1 << 20, Holders: []peer.ID{"holder"}}}, 8)
			splits[7].Bytes *= c.size
			s.SetSplits(Splits{0: splits})
			for i, took := range c.finished {
				receive(s, now, protocol.Key{Index: i}, "holder", time.Duration(took*unit))
			}
			limit, known := s.speculator.stragglerLimit(protocol.Key{Index: 7}, true)
			if got := known && time.Duration(c.elapsed*unit) >= limit; got != c.want {
				t.Errorf("%s: the limit is %s, in units of %s", c.name, limit, time.Duration(unit))
			}
		}
	}
}
