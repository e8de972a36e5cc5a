package scheduler

import (
	"slices"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// TestClaimDuringRestart checks rule R29.
func TestClaimDuringRestart(t *testing.T) {
	const oldBoot, newBoot = 1, 2
	task := []protocol.Key{{}}
	for name, c := range map[string]struct {
		then func(s *Steward, now time.Time, worker peer.ID)
		want bool
	}{
		"the new process has yet to adopt it": {func(s *Steward, now time.Time, w peer.ID) { s.Pinged(now, w, newBoot, nil, 0) }, true},
		"it is adopted":                       {func(s *Steward, now time.Time, w peer.ID) { s.Pinged(now, w, newBoot, task, 1) }, true},
		"it is adopted, and then forgotten": {func(s *Steward, now time.Time, w peer.ID) {
			s.Pinged(now, w, newBoot, task, 1)
			s.Pinged(now, w, newBoot+1, nil, 0)
		}, false},
		"the announcement has expired": {func(s *Steward, now time.Time, w peer.ID) {
			s.SetRestarts(nil)
			s.Pinged(now, w, newBoot, nil, 0)
		}, false},
	} {
		s, now := aloneCoordinator(3, scriptManifest(1))
		s.Begin(now)
		at := slices.IndexFunc(s.cluster.live, func(n Node) bool { return n.ID != s.self })
		nodes := slices.Clone(s.cluster.live)
		worker := nodes[at].ID
		s.Pinged(now, worker, oldBoot, task, 1)

		s.SetRestarts(map[peer.ID]Restart{worker: {Boot: newBoot}})
		s.SetNodes(now, slices.Delete(slices.Clone(nodes), at, at+1))
		for range 50 {
			now = now.Add(time.Second)
			s.Tick(now)
		}
		s.SetNodes(now, nodes)
		c.then(s, now, worker)

		if got := s.claims.primary.of[task[0]].by == worker; got != c.want {
			t.Errorf("%s: the worker has the claim: %v, want %v", name, got, c.want)
		}
	}
}

// TestRunTimeAfterRestart checks that a coordinator shows the whole time of a run that began before it did.
func TestRunTimeAfterRestart(t *testing.T) {
	for name, c := range map[string]struct{ age, want time.Duration }{
		"it began an hour ago":        {time.Hour, time.Hour + time.Second},
		"the worker's clock is ahead": {-time.Hour, time.Second},
	} {
		s, now := aloneCoordinator(3, scriptManifest(1))
		s.Begin(now)
		worker := s.cluster.live[slices.IndexFunc(s.cluster.live, func(n Node) bool { return n.ID != s.self })].ID
		held := &protocol.Claim{Tasks: []protocol.Key{{}}, Running: 1, Generations: []int64{now.Add(-c.age).UnixMilli()}}
		s.Pinged(now, worker, 1, held.Tasks, held.Running)
		s.PingedRuns(now, worker, held)

		now = now.Add(time.Second)
		if got := s.State(now).RunTime.Truncate(time.Millisecond); got != c.want {
			t.Errorf("%s: the job has run for %v, want %v", name, got, c.want)
		}
		if runs := s.LiveRuns(now); len(runs) != 1 || runs[0].Took.Truncate(time.Millisecond) != c.want {
			t.Errorf("%s: the runs are %+v, want one of %v", name, runs, c.want)
		}
	}
}

// A coordinator may award a task to a node that has restarted, before it gets that node's first heartbeat.
func TestFirstHeartbeatKeepsAFreshAward(t *testing.T) {
	const oldBoot, newBoot = 1, 2
	for age, want := range map[time.Duration]bool{0: true, awardGrace: false} {
		s, now := aloneCoordinator(3, scriptManifest(1))
		s.Begin(now)
		worker := s.cluster.live[slices.IndexFunc(s.cluster.live, func(n Node) bool { return n.ID != s.self })].ID
		s.Pinged(now, worker, oldBoot, nil, 0)
		s.claims.awarded(now, protocol.Key{}, claim{by: worker}, false)

		s.Pinged(now.Add(age), worker, newBoot, nil, 0)
		if got := s.claims.isClaimed(protocol.Key{}); got != want {
			t.Errorf("%v after its award, the task is claimed: %t", age, got)
		}
	}
}
