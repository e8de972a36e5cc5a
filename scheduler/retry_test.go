package scheduler

import (
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/protocol"
)

// TestLostInputIsWaitedFor checks that a task with an unavailable input is retried with backoff,
// never fails the job, and is retried at once when a node joins.
func TestLostInputIsWaitedFor(t *testing.T) {
	s, now := aloneCoordinator(3, simManifest(1, 0, false))
	s.Begin(now)
	k, tries := protocol.Key{}, 0
	for range 4000 { // 100 s
		now = now.Add(25 * time.Millisecond)
		endBackoffs(s)
		if text := concluded(s.Tick(now)); text != "" {
			t.Fatalf("the job failed: %s", text)
		}
		if len(s.offers.open) > 0 {
			tries++
			s.offers.open = map[uint64]*offer{}
			endBackoffs(s)
			failedRun(s, "a", protocol.FailInput, tries)
			s.FailedRun(now, "a", &protocol.Failure{Task: k, Kind: protocol.FailInput, Lost: s.plan.Job})
		}
		endBackoffs(s)
	}
	if tries < 8 || tries > 20 {
		t.Errorf("tried %d times in 100 s", tries)
	}
	if !strings.Contains(s.Waiting(), s.plan.Job.String()) {
		t.Errorf("the reason %q does not name the input", s.Waiting())
	}
	s.SetNodes(now, append(s.cluster.live, Node{ID: "zz", Slots: 1, Has: s.cluster.live[0].Has}))
	s.Tick(now)
	if len(s.offers.open) == 0 {
		t.Error("the task was not offered after a node joined")
	}
}

// TestPartitionedCoordinatorDoesNotFailJob checks that a coordinator that sees too few nodes does
// not fail a job that others may finish, unless the condition persists.
func TestPartitionedCoordinatorDoesNotFailJob(t *testing.T) {
	s, now := aloneCoordinator(1, simManifest(1, 0, false))
	fact := &protocol.Fact{Job: s.plan.Job, Kind: protocol.Committed, At: now, Copies: 3, Root: ""}
	s.plan.AddFact(protocol.Signed{Body: protocol.Encode(fact)}, fact)
	s.plan.Ledger.facts.job[protocol.Committed] = s.plan.Ledger.facts.job[protocol.Committed][1:]
	s.SetNodes(now, s.cluster.live)
	s.Begin(now)
	failedRun(s, s.self, protocol.FailExit, 3)
	if text := concluded(s.Tick(now.Add(partitionWait / 2))); text != "" {
		t.Fatalf("failed the job during a partition: %s", text)
	}
	if !s.retries.delayed(now.Add(partitionWait/2), protocol.Key{}) {
		t.Error("the task runs again while its verdict is put off")
	}
	if concluded(s.Tick(now.Add(2*partitionWait))) == "" {
		t.Fatal("a lone coordinator never fails the job")
	}
}

// TestRestartFreesClaims checks that the tasks of a restarted node are offered again at once.
func TestRestartFreesClaims(t *testing.T) {
	s, now := aloneCoordinator(3, simManifest(2, 0, false))
	for i := range s.cluster.live {
		s.cluster.live[i].Boot = 1
	}
	s.Begin(now)
	s.Pinged(now, "a", 1, []protocol.Key{{}}, 1)
	again := append([]Node(nil), s.cluster.live...)
	for i := range again {
		if again[i].ID == "a" {
			again[i].Boot = 2
		}
	}
	s.SetNodes(now.Add(time.Second), again)
	if _, held := s.claims.primary.of[protocol.Key{}]; held {
		t.Error("a claim survived the restart")
	}
}

// TestNodeThatStartsNothingBacksOff checks that a node that bids and then drops its tasks is not
// asked for a while.
func TestNodeThatStartsNothingBacksOff(t *testing.T) {
	s, now := aloneCoordinator(3, simManifest(1, 0, false))
	s.Begin(now)
	for range dropThreshold {
		s.claims.primary.set(protocol.Key{}, claim{by: "a", awarded: now, until: now.Add(protocol.ClaimTTL)})
		now = now.Add(2 * awardGrace)
		s.Pinged(now, "a", 1, nil, 0)
	}
	if !s.backoffs.askAfter["a"].After(now) {
		t.Error("it is asked again at once")
	}
	receive(s, now, protocol.Key{}, "a", time.Second)
	if s.backoffs.askAfter["a"].After(now) {
		t.Error("the node is still not asked after delivering a result")
	}
}

func endBackoffs(s *Steward) {
	for id := range s.backoffs.askAfter {
		s.backoffs.end(id)
	}
}
