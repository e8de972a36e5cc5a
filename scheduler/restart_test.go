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
